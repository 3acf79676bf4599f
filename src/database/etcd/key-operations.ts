// Reads and writes of single keys, scans, and transactions.

import { type LogIndex, logIndex, type NodeId, type Version } from '../../core/model/ids.ts';
import { type Interval, intersect, intervalOf, isEmpty } from '../../core/model/key-intervals.ts';
import type { RangeDelete } from '../../core/model/key-range.ts';
import type {
  ReadOperation,
  Stored,
  TransactOperation,
  WriteOperation,
} from '../../core/model/operation.ts';
import type { ReadValue } from '../../core/model/transaction.ts';
import { DsysError } from '../../foundation/errors.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import type { Call, Success } from '../client/dispatch/call.ts';
import { textOf } from '../client/dispatch/requests.ts';
import {
  type KeyValue,
  KVService,
  LeaseService,
  LeaseTimeToLiveRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  type RangeResponse,
} from './rpc.ts';
import { hasReason, refusal } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import { type Aborted, EtcdTransaction } from './txn.ts';
import {
  bytesOf,
  isReserved,
  keyText,
  lockPrefix,
  missingAt,
  rangeOf,
  rangeWithoutLocks,
  revisionIn,
  versionOf,
} from './values.ts';

type Of<Kind> = Extract<ReadOperation | WriteOperation, { readonly kind: Kind }>;

interface Found {
  readonly found: KeyValue | undefined;
  /** The version to report if the key does not exist. */
  readonly missing: Version;
  readonly via: NodeId;
}

const wholeNumber = /^-?\d+$/;
/** etcd times out on a very large delete, but counts all remaining keys of the range for each page. */
const deletedKeysMax = 10_000;

export class KeyOperations {
  readonly #servers: Servers;

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  async get(call: EtcdCall, { key }: Of<'get'>): Promise<Success> {
    const { found, missing, via } = call.fence
      ? await this.#readFenced(call, key)
      : await this.#read(call, key);
    if (found === undefined) return { kind: 'read', value: null, version: missing, via };
    return { kind: 'read', ...(await this.#stored(call, found)), via };
  }

  async write(call: EtcdCall, operation: Of<'put' | 'delete'>): Promise<Success> {
    const { key, ifVersion } = operation;
    const transaction = new EtcdTransaction(this.#servers, call);
    if (ifVersion !== null) transaction.expect(key, ifVersion);
    if (operation.kind === 'delete') transaction.delete(key);
    else if (operation.keepsTtl) return this.#putKeepingTtl(call, operation);
    else if (operation.ttlMs === undefined)
      transaction.put(key, operation.value, BigInt(operation.lease ?? 0));
    else await transaction.putFor(operation.ttlMs, key, operation.value);
    const done = await transaction.commit();
    if (done.why !== null) throw refusedBy(call, done);
    const { version, via } = done;
    return { kind: 'written', version, acks: [], number: null, via };
  }

  #putKeepingTtl(call: EtcdCall, { key, value, ifVersion }: Of<'put'>): Promise<Success> {
    return this.#replace(call, key, (found, transaction) => {
      if (ifVersion !== null && ifVersion !== Number(found?.modRevision ?? 0n))
        throw refusal(call, 'condition-failed', { version: found ? versionOf(found) : null });
      transaction.put(key, value, found?.lease);
      return null;
    });
  }

  async deleteRange(call: EtcdCall, operation: RangeDelete): Promise<Success> {
    // etcd has deleted the keys of a lease when it was revoked.
    if (operation.lease)
      return { kind: 'deleted', version: missingAt(undefined), count: 0, next: null };
    const { rest, ...range } = rangeWithoutLocks(operation);
    const page = await this.#page(call, { ...range, keysOnly: true }, deletedKeysMax);
    const { kvs, more } = textKeysOf(page);
    const [first, last] = [kvs[0], kvs.at(-1)].map((each) => each && keyText(each.key));
    if (first === undefined)
      return { kind: 'deleted', version: missingAt(page.header), count: 0, next: rest };
    const end = `${last}\0`;
    const done = await new EtcdTransaction(this.#servers, call).delete(first, end).commit();
    if (done.why !== null) throw refusedBy(call, done);
    return { kind: 'deleted', version: done.version, count: done.deleted, next: more ? end : rest };
  }

  increment(call: EtcdCall, { key, delta, ttlMs }: Of<'increment'>): Promise<Success> {
    return this.#replace(call, key, async (found, transaction) => {
      const number = numberIn(found) + delta;
      if (!Number.isSafeInteger(number))
        throw refusal(call, 'not-a-number', {
          message: `the value of ${key} is not a whole number, or it or the sum is beyond ±(2^53 - 1)`,
        });
      const value = bytesOf(String(number));
      if (found === undefined && ttlMs !== undefined) await transaction.putFor(ttlMs, key, value);
      else transaction.put(key, value, found?.lease);
      return number;
    });
  }

  /**
   * Compare-and-swap, again if another client changed the key in between. `write` returns the sum, if any.
   */
  async #replace(
    call: EtcdCall,
    key: string,
    write: (found: KeyValue | undefined, transaction: EtcdTransaction) => Promise<number> | null,
  ): Promise<Success> {
    for (;;) {
      const { found } = await this.#read(call, key);
      const transaction = new EtcdTransaction(this.#servers, call);
      const number = await write(
        found,
        transaction.expect(key, logIndex(Number(found?.modRevision ?? 0n))),
      );
      const done = await transaction.commit();
      if (done.why === null)
        return { kind: 'written', version: done.version, acks: [], number, via: done.via };
      if (done.why.reason === 'fenced') throw refusedBy(call, done);
      if (monotonicMs() >= call.deadline)
        throw refusal(call, 'timeout', { message: 'other clients changed the key each time' });
    }
  }

  /** etcd keeps every revision until it is compacted, so a pin is only the present revision. */
  async pin(call: EtcdCall, { prefix }: Of<'pin'>): Promise<Success> {
    const request = RangeRequest.fromPartial({ key: bytesOf(prefix || '\0'), countOnly: true });
    const { response } = await this.#servers.ask(call, [KVService.range, request]);
    return { kind: 'pinned', index: logIndex(Number(response.header?.revision)), holder: null };
  }

  async scan(call: EtcdCall, operation: Of<'scan'>): Promise<Success> {
    const { limit, pin, asOf, reverse, counts } = operation;
    const interval = intervalOf(operation);
    const range = {
      ...rangeOf(interval),
      sortOrder: reverse ? RangeRequest_SortOrder.DESCEND : RangeRequest_SortOrder.NONE,
      countOnly: counts ?? false,
    };
    let revision: number = pin?.index ?? asOf ?? 0;
    const read = () => this.#page(call, { ...range, revision: BigInt(revision) }, limit);
    const page = await read().catch((error: unknown) => {
      if (asOf === undefined || !hasReason(error, /compacted/)) throw error;
      revision = 0;
      return read();
    });
    const index = revision > 0 ? logIndex(revision) : revisionIn(page.header);
    const { kvs, more } = textKeysOf(page);
    const count = counts && {
      count: Number(page.count) - (await this.#countLocks(call, interval, index)),
    };
    if (call.fence) {
      // A token is never issued twice, so a lock that is still held was also held while the page was read.
      const done = await new EtcdTransaction(this.#servers, call).commit();
      if (done.why !== null) throw refusedBy(call, done);
    }
    const entries = await Promise.all(
      kvs
        .filter(({ key }) => !isReserved(key))
        .map(async (each) => {
          return {
            ...(await this.#stored(call, each)),
            key: keyText(each.key),
            value: each.value,
          };
        }),
    );
    const last = kvs.at(-1);
    return {
      kind: 'scanned',
      entries,
      next: more && last ? keyText(last.key) : null,
      ...count,
      // Another member may not have reached the revision of a local read.
      ...(call.consistency !== 'one' && { indexes: [index] }),
    };
  }

  async #countLocks(call: EtcdCall, within: Interval, index: LogIndex): Promise<number> {
    const locks = intersect(within, intervalOf({ prefix: lockPrefix, after: null }));
    if (isEmpty(locks)) return 0;
    const revision = BigInt(call.consistency === 'one' ? 0 : index);
    return Number(
      (await this.#page(call, { ...rangeOf(locks), revision, countOnly: true }, 1)).count,
    );
  }

  /** Reads one page of a scan, with fewer keys if their values are too large for one response. */
  async #page(call: EtcdCall, range: Partial<RangeRequest>, limit: number): Promise<RangeResponse> {
    const isLocal = call.consistency === 'one';
    const request = RangeRequest.fromPartial({
      ...range,
      limit: BigInt(limit),
      serializable: isLocal,
    });
    try {
      return (await this.#servers.ask(call, [KVService.range, request], { isLocal })).response;
    } catch (error) {
      if (limit === 1 || !hasReason(error, /^oversized$/)) throw error;
      return this.#page(call, range, Math.ceil(limit / 8));
    }
  }

  async transact(call: EtcdCall, { parts }: TransactOperation): Promise<Success> {
    const transaction = new EtcdTransaction(this.#servers, call);
    for (const { part } of parts) {
      for (const fence of part.fences) transaction.fence(fence);
      for (const { key, version } of part.reads) {
        if (version === null) transaction.read(key);
        else transaction.expect(key, version);
      }
      for (const { key, value, ttlMs, lease = 0 } of part.writes) {
        if (value === null) transaction.delete(key);
        else if (ttlMs === 0) transaction.put(key, value, BigInt(lease));
        else if (ttlMs !== null) await transaction.putFor(ttlMs, key, value);
        else {
          // Keep the key's lease, and thus its TTL, on the condition that nobody changes the key in the
          // meantime.
          const { found } = await this.#read(call, key);
          const isExpected = part.reads.some((read) => read.key === key && read.version !== null);
          if (!isExpected) transaction.expect(key, logIndex(Number(found?.modRevision ?? 0n)));
          transaction.put(key, value, found?.lease);
        }
      }
    }
    const done = await transaction.commit();
    if (done.why !== null)
      return { kind: 'transacted', txn: '', outcome: 'aborted', why: done.why, values: [] };
    // The transaction has committed, but the lookups below can still fail. Count it as unresolved, so that
    // such an error does not claim that nothing was changed.
    call.unresolved += 1;
    const read = parts.flatMap(({ part }) => part.reads.filter(({ version }) => version === null));
    const values = read.map(async ({ key }): Promise<ReadValue> => {
      const found = done.values.get(key);
      return found === undefined
        ? { key, value: null, version: null }
        : { key, ...(await this.#stored(call, found)) };
    });
    return {
      kind: 'transacted',
      txn: String(done.version.index),
      outcome: 'committed',
      why: null,
      values: await Promise.all(values),
      written: parts.map(({ group }) => ({ group, index: done.version.index })),
    };
  }

  async #read(call: EtcdCall, key: string): Promise<Found> {
    const isLocal = call.consistency === 'one';
    const request = RangeRequest.fromPartial({ key: bytesOf(key), serializable: isLocal });
    const { response, via } = await this.#servers.ask(call, [KVService.range, request], {
      isLocal,
    });
    return { found: response.kvs[0], missing: missingAt(response.header), via };
  }

  async #readFenced(call: EtcdCall, key: string): Promise<Found> {
    const done = await new EtcdTransaction(this.#servers, call).read(key).commit();
    if (done.why !== null) throw refusedBy(call, done);
    const missing = { ...done.version, index: logIndex(0) };
    return { found: done.values.get(key), missing, via: done.via };
  }

  async #stored(call: EtcdCall, found: KeyValue): Promise<Stored> {
    const { value, lease } = found;
    const stored = { value, version: versionOf(found) };
    if (lease === 0n) return stored;
    const request = LeaseTimeToLiveRequest.create({ ID: lease });
    // Only the leader knows the remaining TTL, but reads at `one` must also work without a leader.
    const isOptional = call.consistency === 'one';
    const method = LeaseService.leaseTimeToLive;
    try {
      const { response } = await this.#servers.ask(call, [method, request], { isOptional });
      // etcd rounds down to seconds. A value must not look expired before it is.
      return { ...stored, expiresAt: wallMs() + Math.max(0, Number(response.TTL) + 1) * 1000 };
    } catch (error) {
      if (isOptional && error instanceof DsysError) return stored;
      throw error;
    }
  }
}

/** Cuts a page before the first key that is not text. Throws if that is the very first key. */
function textKeysOf({ kvs, more }: RangeResponse): Pick<RangeResponse, 'kvs' | 'more'> {
  const end = kvs.findIndex(({ key }) => textOf(key) === null);
  if (end < 0) return { kvs, more };
  if (end === 0) keyText(kvs[0]?.key ?? Buffer.alloc(0));
  return { kvs: kvs.slice(0, end), more: true };
}

/** The value as an integer: 0 if it is missing, and NaN if it is not a safe integer. */
function numberIn(found: KeyValue | undefined): number {
  if (found === undefined) return 0;
  const text = textOf(found.value) ?? '';
  return wholeNumber.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : Number.NaN;
}

/** Why a read or write of a single key was not executed. */
function refusedBy(call: Call, { why, version }: Aborted): DsysError {
  if (why.reason !== 'fenced') return refusal(call, 'condition-failed', { version });
  return refusal(call, 'fenced', { message: `another client has held the lock ${why.name} since` });
}
