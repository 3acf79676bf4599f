// Locks and elections. Each is held with a lease of its own (renewed-lease.ts).

import { controlGroup, type LogIndex, logIndex } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { LockOperation } from '../../../core/model/lock-operation.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import type { Holder, LockOptions, Office, ReadOptions } from '../api.ts';
import type { Success } from '../dispatch/call.ts';
import {
  checkLockName,
  expectKind,
  invalid,
  lockEndings,
  type Requests,
} from '../dispatch/requests.ts';
import {
  beginLease,
  checkLeaseTtl,
  ignoreExpected,
  type RenewedLease,
  renewalsPerTtl,
  requestMs,
  ttlMsDefault,
} from './renewed-lease.ts';

/** If this many leases in a row begin slowly and are then lost, more attempts would end the same way. */
const slowLeasesMax = 3;
const retryMs = 50;
/** How long `observe` keeps retrying without getting any response. */
const silenceMsMax = 15_000;

export class LeasedLocks {
  readonly #requests: Requests;
  /** Shown to people who ask who holds a lock. */
  readonly #client: string;

  constructor(requests: Requests, client: string) {
    this.#requests = requests;
    this.#client = client;
  }

  async acquire(name: string, value: string, options: LockOptions): Promise<Office> {
    checkLockName(name);
    checkOfficeValue(value);
    const { ttlMs = ttlMsDefault, waitMs = Number.POSITIVE_INFINITY, signal } = options;
    checkLeaseTtl(ttlMs, 'lock');
    if (typeof waitMs !== 'number' || !(waitMs >= 0))
      throw invalid(`waitMs must be 0 or more, not ${waitMs}`);
    const { platform } = this.#requests;
    const deadline = platform.nowMs() + waitMs;
    for (let slowLeases = 0; ;) {
      const askedAt = platform.nowMs();
      const timeoutMs = Math.min(requestMs, Math.max(deadline - askedAt, 1000));
      const terms = { ttlMs, client: this.#client, lostError: lost };
      const lease = await beginLease(this.#requests, terms, {
        timeoutMs,
        ...(signal && { signal }),
      });
      const roundTripMs = platform.nowMs() - askedAt;
      const candidate = { name, value, lease, deadline, waits: waitMs > 0, signal };
      try {
        const token = await this.#await(candidate);
        if (token !== null) return new HeldLock(name, value, this.#client, token, lease);
      } catch (error) {
        await lease.end().catch(ignoreExpected);
        throw error;
      }
      slowLeases = roundTripMs > ttlMs / renewalsPerTtl ? slowLeases + 1 : 0;
      if (slowLeases === slowLeasesMax) throw ttlTooShort(name, ttlMs, roundTripMs);
    }
  }

  /** The holder now, and after each change. */
  async *observe(
    name: string,
    { signal }: Pick<ReadOptions, 'signal'>,
  ): AsyncGenerator<Holder | null, void, undefined> {
    checkLockName(name);
    const { platform } = this.#requests;
    let after: LogIndex | null = null;
    let heardAt = platform.nowMs();
    for (;;) {
      const found = await this.#ask({ kind: 'observe', name, after }, requestMs, signal).catch(
        (error: unknown) => {
          const isOver = platform.nowMs() - heardAt > silenceMsMax;
          if (isOver || !isTemporary(error)) throw error;
          return null;
        },
      );
      if (found === null) {
        await this.#requests.sleep(retryMs);
        continue;
      }
      heardAt = platform.nowMs();
      const { holder } = expectKind(found, 'holder');
      const token: LogIndex = holder?.token ?? logIndex(0);
      if (token === after) continue;
      after = token;
      yield holder === null ? null : { value: holder.value, token, since: new Date(holder.since) };
    }
  }

  /** Waits for the lock and returns its token, or null if the lease has ended in the meantime. */
  async #await(candidate: {
    readonly name: string;
    readonly value: string;
    readonly lease: RenewedLease;
    readonly deadline: number;
    readonly waits: boolean;
    readonly signal: AbortSignal | undefined;
  }): Promise<LogIndex | null> {
    const { name, value, lease, deadline, waits, signal } = candidate;
    const { platform } = this.#requests;
    const ask = { kind: 'lock-ask', name, lease: lease.id, value, waits } as const;
    for (;;) {
      const leftMs = deadline - platform.nowMs();
      if (leftMs <= 0 && waits) throw stillHeld(name);
      const timeoutMs = waits ? Math.min(requestMs, leftMs) : requestMs;
      try {
        const result = expectKind(await this.#ask(ask, timeoutMs, signal), 'holder');
        const { holder } = result;
        if (holder?.lease !== lease.id) return null;
        if (!lease.lost.aborted) return holder.token;
        // The lock was granted, but this client already considers the lease lost. End the lease, or the next
        // attempt would have to wait for a lock that this client itself holds.
        await lease.end().catch(ignoreExpected);
        return null;
      } catch (error) {
        if (error instanceof DsysError && error.code === 'lock-lost') return null;
        // Keep waiting after temporary errors: the wait may be long, and nodes may fail during it.
        if (!waits || !isTemporary(error)) throw error;
        await this.#requests.sleep(retryMs);
      }
    }
  }

  #ask(
    operation: LockOperation,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Success> {
    const options = { group: controlGroup, timeoutMs, ...(signal && { signal }) };
    return this.#requests.run(operation, options, requestMs);
  }
}

class HeldLock implements Office {
  readonly name: string;
  readonly value: string;
  readonly holder: string;
  readonly token: number;
  readonly #lease: RenewedLease;

  constructor(name: string, value: string, holder: string, token: LogIndex, lease: RenewedLease) {
    this.name = name;
    this.value = value;
    this.holder = holder;
    this.token = token;
    this.#lease = lease;
    lockEndings.set(this, () => {
      if (lease.hasEnded) return 'released';
      return lease.lost.aborted ? 'lost' : null;
    });
  }

  get lease(): number {
    return this.#lease.id;
  }

  get lost(): AbortSignal {
    return this.#lease.lost;
  }

  async release(): Promise<void> {
    if (this.#lease.hasEnded) throw invalid(`the lock ${this.name} was already released`);
    if (this.lost.aborted) throw lost();
    await this.#lease.end();
  }

  resign(): Promise<void> {
    return this.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#lease.hasEnded && !this.lost.aborted) await this.#lease.end();
  }
}

function checkOfficeValue(value: string): void {
  if (typeof value === 'string' && value.length * 3 <= limits.lockValueBytesMax) return;
  throw invalid(
    `the value must be text of at most ${Math.floor(limits.lockValueBytesMax / 3)} characters`,
  );
}

/** Could the same request succeed soon? */
function isTemporary(error: unknown): boolean {
  return error instanceof DsysError && error.retryable;
}

function lost(): DsysError {
  return new DsysError({
    code: 'lock-lost',
    message: 'the lock was lost, because no node confirmed it in time',
    hint: 'check what was written without its fence, then take the lock again',
  });
}

function ttlTooShort(name: string, ttlMs: number, roundTripMs: number): DsysError {
  const took = `a request takes ${Math.round(roundTripMs)} ms`;
  return new DsysError({
    code: 'lock-lost',
    message: `lock: ${name} cannot be held with a TTL of ${ttlMs} ms, because ${took}`,
    hint: `use a TTL that is more than ${renewalsPerTtl} times as long as a request`,
  });
}

function stillHeld(name: string): DsysError {
  return new DsysError({
    code: 'lock-held',
    message: `lock: ${name} did not become free in time`,
    hint: advice`wait longer, or see who holds it: ${dsys`locks`}`,
  });
}
