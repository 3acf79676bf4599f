// Commands that wait for a key, such as BLPOP. They hold nothing in the cluster while they wait: each time
// that one of their keys changes, they try again, in the order in which they came.

import { DsysError } from '../foundation/errors.ts';
import { type Keyspace, timeOfDay } from './keyspace.ts';
import {
  hadNoEffect,
  isOutage,
  nullArray,
  type RedisError,
  type Reply,
  type Words,
} from './resp.ts';

/** Tries a blocked command again. Returns undefined if it must keep waiting. */
export type Retry = (space: Keyspace) => Reply | undefined;

/** What a command returns instead of a reply if it wants to wait. */
export class Blocked {
  /** How long to wait; 0 means forever. */
  readonly timeoutMs: number;
  readonly retry: Retry;
  /** The reply if the command runs between MULTI and EXEC, where commands never block. */
  readonly atOnce: Reply;

  constructor(timeoutMs: number, retry: Retry, atOnce = nullArray) {
    this.timeoutMs = timeoutMs;
    this.retry = retry;
    this.atOnce = atOnce;
  }
}

export function withoutWaiting(result: Reply | Blocked): Reply {
  return result instanceof Blocked ? result.atOnce : result;
}

/**
 * Blocked commands also poll at this interval, to notice changes by other programs, writes with an unknown
 * outcome, and clock jumps.
 */
const lookMs = 1000;
/** The pause after an attempt that found the cluster down. */
const outageMs = 100;

type Attempt = (space: Keyspace) => Reply | Blocked | undefined;
type Transact = <Result>(work: (space: Keyspace) => Result) => Promise<Result>;

/**
 * One running blocking command, such as BLPOP. Its timeout never interrupts an attempt that has begun, so an
 * element cannot be popped without being returned.
 */
export class Waiter {
  isBlocked = false;
  #hasNews = false;
  #stop: { readonly error: RedisError | undefined } | null = null;
  /** Wakes the waiter. Set only while it sleeps. */
  #endSleep: (() => void) | null = null;
  #onAttempted: (() => void) | null = null;

  /**
   * Runs the command until it has a reply. If the cluster is down at the first attempt, the command waits for
   * `timeoutMsOf()`, or fails at once if that is undefined.
   */
  async run(
    first: Attempt,
    transact: Transact,
    timeoutMsOf: () => number | undefined,
  ): Promise<Reply> {
    const startedAt = timeOfDay();
    const result = await tryOnce(first, transact);
    if (!(result instanceof Blocked || result instanceof Outage)) return result ?? null;
    const timeoutMs = result instanceof Blocked ? result.timeoutMs : timeoutMsOf();
    if (timeoutMs === undefined) throw (result as Outage).cause;
    this.isBlocked = true;
    const deadline = startedAt + (timeoutMs || Infinity);
    if (result instanceof Outage) return this.#wait(first, transact, deadline, outageMs);
    return this.#wait(result.retry, transact, deadline, lookMs);
  }

  async #wait(first: Attempt, transact: Transact, deadline: number, firstPauseMs: number) {
    let next = first;
    let pauseMs = firstPauseMs;
    const attempt: Attempt = (space) => (this.#stop === null ? next(space) : undefined);
    for (;;) {
      if (!this.#hasNews) await this.#sleep(Math.min(pauseMs, deadline - timeOfDay()));
      this.#hasNews = false;
      try {
        if (this.#stop?.error) throw this.#stop.error;
        if (this.#stop !== null || timeOfDay() >= deadline) return nullArray;
        const result = await tryOnce(attempt, transact);
        pauseMs = result instanceof Outage ? outageMs : lookMs;
        if (result instanceof Blocked) next = result.retry;
        else if (result !== undefined && !(result instanceof Outage)) return result;
      } finally {
        this.#onAttempted?.();
      }
    }
  }

  /** Makes the waiter try again. If it was asleep, resolves after that attempt. */
  async wake(): Promise<void> {
    this.#hasNews = true;
    if (this.#endSleep === null) return;
    this.#endSleep();
    await new Promise<void>((resolve) => {
      this.#onAttempted = resolve;
    });
  }

  stop(error?: RedisError): void {
    this.#stop = { error };
    void this.wake();
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#endSleep = () => {
        this.#endSleep = null;
        clearTimeout(timer);
        resolve();
      };
      const timer = setTimeout(this.#endSleep, Math.max(1, ms));
    });
  }
}

/** The result of an attempt that failed because the cluster is down, and certainly took no element. */
class Outage {
  readonly cause: unknown;

  constructor(cause: unknown) {
    this.cause = cause;
  }
}

async function tryOnce(attempt: Attempt, transact: Transact) {
  let hasFound = false;
  try {
    return await transact((space) => {
      const result = attempt(space);
      hasFound ||= result !== undefined && !(result instanceof Blocked);
      return result;
    });
  } catch (cause) {
    const isRefused = cause instanceof DsysError && cause.retryable && cause.outcome !== 'unknown';
    // If the command found no element, it wrote nothing. It can then be retried even if the outcome of the
    // transaction, which it shares with other commands, is unknown.
    if (isRefused || (hasFound ? hadNoEffect(cause) : isOutage(cause))) return new Outage(cause);
    throw cause;
  }
}

/** Who waits for which key. */
export class Waiters {
  readonly #byKey = new Map<string, Set<Waiter>>();

  add(waiter: Waiter, keys: Words): void {
    for (const key of keys) this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(waiter));
  }

  remove(waiter: Waiter, keys: Words): void {
    for (const key of keys) {
      this.#byKey.get(key)?.delete(waiter);
      if (this.#byKey.get(key)?.size === 0) this.#byKey.delete(key);
    }
  }

  /** True if a client is blocked on one of these keys. */
  hasBlocked(keys: Words): boolean {
    if (this.#byKey.size === 0) return false;
    return keys.some((key) => [...(this.#byKey.get(key) ?? [])].some(({ isBlocked }) => isBlocked));
  }

  /** Wakes the waiters of these keys, and resolves when they have tried again. */
  wake(keys: Words): Promise<unknown> {
    const waiters = new Set(keys.flatMap((key) => [...(this.#byKey.get(key) ?? [])]));
    return Promise.all([...waiters].map((waiter) => waiter.wake()));
  }
}
