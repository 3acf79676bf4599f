// Leases for keys. A key only names its lease, so a renewal touches no partition, and a watch does not see
// it. The leader of a partition deletes the keys once its replica of the control group shows that the lease
// has ended. A release also deletes them itself, so that they are gone when it resolves.

import { type GroupId, type LogIndex, logIndex } from '../../../core/model/ids.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import type { ExpiryOptions, Lease, LeaseOptions, ReadOptions } from '../api.ts';
import { leaseLost } from '../dispatch/failures.ts';
import { checkTtl, invalid, type Requests } from '../dispatch/requests.ts';
import { deleteInPartitions } from './range-deletes.ts';
import {
  beginLease,
  checkLeaseTtl,
  type RenewedLease,
  requestMs,
  ttlMsDefault,
} from './renewed-lease.ts';

/** For each lease of this process: notes that a key uses it, or throws if the key cannot use it. */
const binders = new WeakMap<object, (key: string, user: Requests) => void>();

export async function beginKeyLease(
  requests: Requests,
  client: string,
  { ttlMs = ttlMsDefault, signal }: LeaseOptions,
): Promise<Lease> {
  checkLeaseTtl(ttlMs, 'lease');
  const options = signal ? { signal } : {};
  await requests.expectUpgraded(options, requestMs);
  const partitions = await requests.partitions();
  const terms = {
    ttlMs,
    client,
    lostError: () => ended('lost, because no node confirmed it in time'),
  };
  return new KeyLease(requests, await beginLease(requests, terms, options), partitions);
}

class KeyLease implements Lease {
  readonly id: number;
  readonly #requests: Requests;
  readonly #lease: RenewedLease;
  /** The partitions to which this process has sent keys of the lease. */
  readonly #groups = new Set<GroupId>();

  constructor(requests: Requests, lease: RenewedLease, partitions: number) {
    this.id = lease.id;
    this.#requests = requests;
    this.#lease = lease;
    binders.set(this, (key, { engine }) => {
      const clusters = [engine.clusterId, requests.engine.clusterId];
      if (!clusters.includes(null) && clusters[0] !== clusters[1])
        throw invalid('the lease belongs to another cluster');
      this.#expectHeld();
      this.#groups.add(groupOfKey(key, partitions));
    });
  }

  get lost(): AbortSignal {
    return this.#lease.lost;
  }

  async release(): Promise<void> {
    this.#expectHeld();
    await this.#lease.end();
    const range = { lease: this.#lease.id, timeoutMs: requestMs };
    await deleteInPartitions(this.#requests, [...this.#groups], range);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#lease.hasEnded && !this.lost.aborted) await this.release();
  }

  #expectHeld(): void {
    if (this.#lease.hasEnded) throw ended('released');
    this.lost.throwIfAborted();
  }
}

/** Checks when the value of a put ends. `ttlMs` is 0 for never, and null to keep the key's expiry. */
export function checkExpiry(
  requests: Requests,
  key: string,
  { ttlMs, lease, consistency = 'quorum' }: ExpiryOptions & Pick<ReadOptions, 'consistency'>,
): { readonly ttlMs: number | null; readonly lease?: LogIndex } {
  if (lease === undefined && ttlMs !== 'keep')
    return { ttlMs: ttlMs === undefined ? 0 : (checkTtl({ ttlMs, consistency }) ?? 0) };
  if (consistency === 'one')
    throw invalid('a lease or a kept TTL needs quorum or all: writes at one have no order yet');
  if (lease === undefined) return { ttlMs: null };
  if (ttlMs !== undefined) throw invalid('a value can have a TTL or a lease, not both');
  const id = typeof lease === 'object' ? lease.id : lease;
  if (!Number.isSafeInteger(id) || id < 1)
    throw invalid(`the id of a lease must be a whole number from 1, not ${id}`);
  if (typeof lease === 'object') binders.get(lease)?.(key, requests);
  return { ttlMs: 0, lease: logIndex(id) };
}

function ended(how: string): DsysError {
  return new DsysError({
    ...leaseLost,
    message: `the lease was ${how}`,
  });
}
