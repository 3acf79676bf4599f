// Locks and elections. A lease proves that this client is alive. It is renewed three times per TTL, and the
// client counts the TTL from when it sent each renewal. So the client considers the lock lost before the
// nodes do, whatever the network does.

import { controlGroup, type LogIndex, logIndex } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { LockOperation } from '../../../core/model/operation.ts';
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

export const ttlMsDefault = 10_000;
/** The client considers its lock lost after this share of the TTL has passed without a renewal. */
const trustedShare = 0.9;
const renewalsPerTtl = 3;
/** If this many leases in a row begin slowly and are then lost, more attempts would end the same way. */
const slowLeasesMax = 3;
/** The timeout of a single request. A longer wait for a lock takes several requests. */
const requestMs = 5000;
const retryMs = 50;
/** How often a holder checks whether the cluster's clock has jumped. */
export const leaseCheckMs = 50;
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
    checkDurations(ttlMs, waitMs);
    const { platform } = this.#requests;
    const deadline = platform.nowMs() + waitMs;
    for (let slowLeases = 0; ;) {
      const askedAt = platform.nowMs();
      const lease = await this.#beginLease(ttlMs, { waitMs: deadline - askedAt, signal });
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

  async #beginLease(
    ttlMs: number,
    { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal | undefined },
  ): Promise<Lease> {
    const sentAt = leaseTime(this.#requests);
    const client = this.#client;
    const timeoutMs = Math.min(requestMs, Math.max(waitMs, 1000));
    const result = await this.#ask({ kind: 'lease-begin', ttlMs, client }, timeoutMs, signal);
    const { lease: id } = expectKind(result, 'lease');
    const ask = (operation: LockOperation, ms: number) => this.#ask(operation, ms, undefined);
    return new Lease({ id, ttlMs, sentAt, requests: this.#requests, ask });
  }

  /** Waits for the lock and returns its token, or null if the lease has ended in the meantime. */
  async #await(candidate: {
    readonly name: string;
    readonly value: string;
    readonly lease: Lease;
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

/** The clock for leases. Unlike timeouts, leases follow the jumps of the cluster's clock. */
function leaseTime({ platform }: Requests): number {
  return platform.nowMs() + (platform.aheadMs?.() ?? 0);
}

interface LeaseOptions {
  readonly id: LogIndex;
  readonly ttlMs: number;
  /** When the lease was asked for. */
  readonly sentAt: number;
  readonly requests: Requests;
  readonly ask: (operation: LockOperation, timeoutMs: number) => Promise<Success>;
}

/** A lease that renews itself until it is ended or lost. */
class Lease {
  readonly #options: LeaseOptions;
  readonly #lost = new AbortController();
  #trustedUntil: number;
  #hasEnded = false;
  #stopTimer: () => void = () => undefined;

  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#trustedUntil = this.#endOf(options.sentAt);
    this.#schedule(options.sentAt);
  }

  get id(): LogIndex {
    return this.#options.id;
  }

  get lost(): AbortSignal {
    // After a pause or a jump of time, the timer may not have run yet.
    if (leaseTime(this.#options.requests) > this.#trustedUntil) this.#lose();
    return this.#lost.signal;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Releases the lock. If no node can be reached, the lease expires by itself. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#stopTimer();
    await this.#options.ask({ kind: 'lease-end', lease: this.id }, requestMs);
  }

  #endOf(sentAt: number): number {
    return sentAt + this.#options.ttlMs * trustedShare;
  }

  #schedule(lastSentAt: number): void {
    this.#renewAt(Math.min(lastSentAt + this.#options.ttlMs / renewalsPerTtl, this.#trustedUntil));
  }

  #renewAt(dueMs: number): void {
    const { requests } = this.#options;
    const leftMs = Math.max(0, dueMs - leaseTime(requests));
    const looksFirst = requests.platform.aheadMs !== undefined && leftMs > leaseCheckMs;
    this.#stopTimer = requests.platform.startTimer(looksFirst ? leaseCheckMs : leftMs, () => {
      if (looksFirst && leaseTime(requests) < dueMs) this.#renewAt(dueMs);
      else this.#renew().catch(ignoreExpected);
    });
  }

  async #renew(): Promise<void> {
    const { requests, ttlMs, ask, id } = this.#options;
    const sentAt = leaseTime(requests);
    if (this.#hasEnded) return;
    if (sentAt >= this.#trustedUntil) {
      this.#lose();
      return;
    }
    this.#schedule(sentAt);
    try {
      // The response counts even if it arrives after the next renewal was sent.
      await ask({ kind: 'lease-renew', lease: id }, ttlMs * trustedShare);
      this.#trustedUntil = Math.max(this.#trustedUntil, this.#endOf(sentAt));
    } catch (error) {
      if (error instanceof DsysError && error.code === 'lock-lost') this.#lose();
    }
  }

  #lose(): void {
    if (this.#hasEnded || this.#lost.signal.aborted) return;
    this.#stopTimer();
    this.#lost.abort(lost());
  }
}

class HeldLock implements Office {
  readonly name: string;
  readonly value: string;
  readonly holder: string;
  readonly token: number;
  readonly #lease: Lease;

  constructor(name: string, value: string, holder: string, token: LogIndex, lease: Lease) {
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

function checkDurations(ttlMs: number, waitMs: number): void {
  const { leaseMsMin: least, leaseMsMax: most } = limits;
  if (!Number.isSafeInteger(ttlMs) || ttlMs < least || ttlMs > most)
    throw invalid(
      `the ttlMs of a lock must be a whole number from ${least} to ${most}, not ${ttlMs}`,
    );
  if (typeof waitMs !== 'number' || !(waitMs >= 0))
    throw invalid(`waitMs must be 0 or more, not ${waitMs}`);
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

/** Ignores a failure to end a lease, because the lease expires by itself. */
function ignoreExpected(error: unknown): void {
  if (!(error instanceof DsysError)) throw error;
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
