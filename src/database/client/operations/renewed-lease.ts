// A lease proves that this client is alive. It is renewed three times per TTL, and the client counts the TTL
// from when it sent each renewal. So the client considers the lease lost before the nodes do, whatever the
// network does.

import { controlGroup, type LogIndex } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { ReadOptions } from '../api.ts';
import { expectKind, invalid, type Requests } from '../dispatch/requests.ts';

export const ttlMsDefault = 10_000;
/** The client considers its lease lost after this share of the TTL has passed without a renewal. */
const trustedShare = 0.9;
export const renewalsPerTtl = 3;
/** The timeout of a single request. A longer wait for a lock takes several requests. */
export const requestMs = 5000;
/** How often a holder checks whether the cluster's clock has jumped. */
export const leaseCheckMs = 50;
const earlyMsMax = 5;

/** The clock for leases. Unlike timeouts, leases follow the jumps of the cluster's clock. */
function leaseTime({ platform }: Requests): number {
  return platform.nowMs() + (platform.aheadMs?.() ?? 0);
}

interface Terms {
  readonly ttlMs: number;
  /** Shown to people who ask who holds a lock. */
  readonly client: string;
  readonly lostError: () => DsysError;
}

interface LeaseOptions extends Terms {
  readonly id: LogIndex;
  /** When the lease was asked for. */
  readonly sentAt: number;
  readonly requests: Requests;
}

export async function beginLease(
  requests: Requests,
  terms: Terms,
  options: Pick<ReadOptions, 'timeoutMs' | 'signal'>,
): Promise<RenewedLease> {
  const sentAt = leaseTime(requests);
  const begin = { kind: 'lease-begin', ttlMs: terms.ttlMs, client: terms.client } as const;
  const result = await requests.run(begin, { ...options, group: controlGroup }, requestMs);
  return new RenewedLease({ ...terms, id: expectKind(result, 'lease').lease, sentAt, requests });
}

/** A lease that renews itself until it is ended or lost. */
export class RenewedLease {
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

  /** If no node can be reached, the lease expires by itself. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#stopTimer();
    await this.#ask('lease-end', requestMs);
  }

  #ask(kind: 'lease-renew' | 'lease-end', timeoutMs: number): Promise<unknown> {
    return this.#options.requests.run({ kind, lease: this.id }, { group: controlGroup }, timeoutMs);
  }

  #endOf(sentAt: number): number {
    return sentAt + this.#options.ttlMs * trustedShare;
  }

  /**
   * Leases with the same TTL are renewed at the same moments, so they share a frame and a confirmation of the
   * leadership. A timer may fire a little early, which must not cause a second renewal.
   */
  #schedule(lastSentAt: number): void {
    const periodMs = this.#options.ttlMs / renewalsPerTtl;
    const dueMs = Math.ceil((lastSentAt + earlyMsMax) / periodMs) * periodMs;
    this.#renewAt(Math.min(dueMs, this.#trustedUntil));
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
    const { requests, ttlMs } = this.#options;
    const sentAt = leaseTime(requests);
    if (this.#hasEnded) return;
    if (sentAt >= this.#trustedUntil) {
      this.#lose();
      return;
    }
    this.#schedule(sentAt);
    try {
      // The response counts even if it arrives after the next renewal was sent.
      await this.#ask('lease-renew', ttlMs * trustedShare);
      this.#trustedUntil = Math.max(this.#trustedUntil, this.#endOf(sentAt));
    } catch (error) {
      if (error instanceof DsysError && error.code === 'lock-lost') this.#lose();
    }
  }

  #lose(): void {
    if (this.#hasEnded || this.#lost.signal.aborted) return;
    this.#stopTimer();
    this.#lost.abort(this.#options.lostError());
  }
}

export function checkLeaseTtl(ttlMs: number, owner: 'lock' | 'lease'): void {
  const { leaseMsMin: least, leaseMsMax: most } = limits;
  if (Number.isSafeInteger(ttlMs) && ttlMs >= least && ttlMs <= most) return;
  throw invalid(
    `the ttlMs of a ${owner} must be a whole number from ${least} to ${most}, not ${ttlMs}`,
  );
}

/** Ignores a failure to end a lease, because the lease expires by itself. */
export function ignoreExpected(error: unknown): void {
  if (!(error instanceof DsysError)) throw error;
}
