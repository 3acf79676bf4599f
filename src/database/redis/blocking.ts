// Commands that wait for a key, such as BLPOP. They hold nothing in the cluster while they wait: each time
// that one of their keys changes, they try again, in the order in which they came.

import { type Keyspace, timeOfDay } from './keyspace.ts';
import { hadNoEffect, nullArray, type RedisError, type Reply, type Words } from './resp.ts';

/** undefined: there is still nothing. */
export type Retry = (space: Keyspace) => Reply | undefined;

/** What a command returns instead of a reply if it wants to wait. */
export class Blocked {
  /** 0: without limit. */
  readonly timeoutMs: number;
  readonly retry: Retry;
  /** The reply between MULTI and EXEC, where nothing waits. */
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

/** Finds what nobody announces: changes by other programs, writes with unknown outcome, jumps in time. */
const lookMs = 1000;

type Transact = <Result>(work: (space: Keyspace) => Result) => Promise<Result>;

/** One blocking command. An attempt that has begun always counts, so a timeout loses no element. */
export class Waiter {
  isBlocked = false;
  #hasNews = false;
  #stop: { readonly error: RedisError | undefined } | null = null;
  /** Set while it sleeps. */
  #endSleep: (() => void) | null = null;
  #onAttempted: (() => void) | null = null;

  async run(first: (space: Keyspace) => Reply | Blocked, transact: Transact): Promise<Reply> {
    const blocked = await transact(first);
    if (!(blocked instanceof Blocked)) return blocked;
    this.isBlocked = true;
    const deadline = timeOfDay() + (blocked.timeoutMs || Infinity);
    const retry: Retry = (space) => (this.#stop === null ? blocked.retry(space) : undefined);
    for (;;) {
      if (!this.#hasNews) await this.#sleep(Math.min(lookMs, deadline - timeOfDay()));
      this.#hasNews = false;
      try {
        if (this.#stop?.error) throw this.#stop.error;
        if (this.#stop !== null || timeOfDay() >= deadline) return nullArray;
        const reply = await transact(retry);
        if (reply !== undefined) return reply;
      } catch (cause) {
        if (!hadNoEffect(cause)) throw cause;
      } finally {
        this.#onAttempted?.();
      }
    }
  }

  /** If it was asleep, resolves after its next attempt. */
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

  /** Resolves when they have had their turn. */
  wake(keys: Words): Promise<unknown> {
    const waiters = new Set(keys.flatMap((key) => [...(this.#byKey.get(key) ?? [])]));
    return Promise.all([...waiters].map((waiter) => waiter.wake()));
  }
}
