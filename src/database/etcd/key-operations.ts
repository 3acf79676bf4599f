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
import type { ReadValue, TransactionRead } from '../../core/model/transaction.ts';
import { DsysError } from '../../foundation/errors.ts';
import { monotonicMs, setTimeout, wallMs } from '../../foundation/real-time.ts';
import type { Call, Success } from '../client/dispatch/call.ts';
import type { ResultOf } from '../client/dispatch/requests.ts';
import { deadlineOf, unlessExpired } from './leases.ts';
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
import { type Aborted, type Committed, EtcdTransaction } from './txn.ts';
import {
  bytesOf,
  isReserved,
  keyBytes,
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

type Kept = { readonly lease: bigint | undefined };

const backoffMsMin = 10;
const backoffMsMax = 200;
/** etcd times out on a very large delete, but counts all remaining keys of the range for each page. */
const deletedKeysMax = 10_000;

export class KeyOperations {
  readonly #servers: Servers;

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  async get(call: EtcdCall, { key }: Of<'get'>): Promise<ResultOf<'read'>> {
    const read = call.fence
      ? await this.#readFenced(call, key)
      : await readKey(this.#servers, call, key);
    const { missing, via } = read;
    const found = unlessExpired(read.found);
    if (found === undefined) return { kind: 'read', value: null, version: missing, via };
    return { kind: 'read', ...(await this.#stored(call, found)), via };
  }

  async write(call: EtcdCall, operation: Of<'put' | 'delete'>): Promise<Success> {
    const { key, ifVersion } = operation;
    const keeps = operation.kind === 'put' && operation.keepsTtl ? [key] : [];
    const done = await this.#commit(
      call,
      keeps,
      ifVersion === null ? [] : [{ key, version: ifVersion }],
      (transaction, kept) =>
        operation.kind === 'delete'
          ? transaction.delete(key)
          : transaction.put(key, operation.value, kept.get(key) ?? operation),
    );
    if (done.why !== null) throw refusedBy(call, done);
    const { version, via } = done;
    return { kind: 'written', version, acks: [], number: null, via };
  }

  /**
   * Commits the steps if the `checks` hold. The keys in `keeps` keep their leases, and thus their TTLs. So
   * they are read first, and again if another client changes one in between.
   */
  async #commit(
    call: EtcdCall,
    keeps: readonly string[],
    checks: readonly TransactionRead[],
    addSteps: (transaction: EtcdTransaction, kept: ReadonlyMap<string, Kept>) => void,
  ): Promise<Committed | Aborted> {
    const expected = new Map(
      checks.flatMap(({ key, version }) => (version === null ? [] : [[key, version]])),
    );
    for (let conflicts = 0; ; await backOff(call, ++conflicts)) {
      const transaction = new EtcdTransaction(this.#servers, call);
      for (const [key, version] of expected) transaction.expect(key, version);
      const kept = keeps.map(async (key) => {
        if (expected.get(key) === 0) return [key, { lease: undefined }] as const;
        const { found } = await readKey(this.#servers, call, key);
        if (!expected.has(key)) transaction.expectUnchanged(key, found);
        return [key, { lease: unlessExpired(found)?.lease }] as const;
      });
      addSteps(transaction, new Map(await Promise.all(kept)));
      const done = await transaction.commit();
      if (done.why?.reason !== 'changed' || expected.has(done.why.name)) return done;
    }
  }

  async deleteRange(call: EtcdCall, operation: RangeDelete): Promise<Success> {
    // etcd has deleted the keys of a lease when it was revoked.
    if (operation.lease)
      return { kind: 'deleted', version: missingAt(undefined), count: 0, next: null };
    const { rest, ...range } = rangeWithoutLocks(operation);
    const { kvs, more, header } = await this.#page(
      call,
      { ...range, keysOnly: true },
      deletedKeysMax,
    );
    const [first] = kvs;
    const last = kvs.at(-1);
    if (first === undefined || last === undefined)
      return { kind: 'deleted', version: missingAt(header), count: 0, next: rest };
    const end = `${keyText(last.key)}\0`;
    const transaction = new EtcdTransaction(this.#servers, call);
    const done = await transaction.deleteRange(first.key, keyBytes(end)).commit();
    if (done.why !== null) throw refusedBy(call, done);
    return { kind: 'deleted', version: done.version, count: done.deleted, next: more ? end : rest };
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
    const { kvs, more } = page;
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
        .filter((each) => !isReserved(each.key) && unlessExpired(each))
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
    const reads = parts.flatMap(({ part }) => part.reads);
    const writes = parts.flatMap(({ part }) => part.writes);
    const gets = reads.filter(({ version }) => version === null);
    const keeps = writes.flatMap(({ key, value, ttlMs }) => (value && ttlMs === null ? key : []));
    const done = await this.#commit(call, keeps, reads, (transaction, kept) => {
      for (const fence of parts.flatMap(({ part }) => part.fences)) transaction.fence(fence);
      for (const { key } of gets) transaction.read(key);
      for (const { key, value, ttlMs, lease } of writes) {
        if (value === null) transaction.delete(key);
        else transaction.put(key, value, kept.get(key) ?? { lease, ttlMs: ttlMs ?? 0 });
      }
    });
    if (done.why !== null)
      return { kind: 'transacted', txn: '', outcome: 'aborted', why: done.why, values: [] };
    const values = gets.map(async ({ key }, at): Promise<ReadValue> => {
      const found = done.values[at];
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

  async #readFenced(call: EtcdCall, key: string): Promise<Found> {
    const done = await new EtcdTransaction(this.#servers, call).read(key).commit();
    if (done.why !== null) throw refusedBy(call, done);
    const missing = { ...done.version, index: logIndex(0) };
    return { found: done.values[0], missing, via: done.via };
  }

  async #stored(call: EtcdCall, found: KeyValue): Promise<Stored> {
    const { value, lease } = found;
    const stored = { value, version: versionOf(found) };
    if (lease === 0n) return stored;
    const expiresAt = deadlineOf(lease);
    if (expiresAt !== null) return { ...stored, expiresAt };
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

/** The value may have expired. */
export async function readKey(servers: Servers, call: EtcdCall, key: string): Promise<Found> {
  const isLocal = call.consistency === 'one';
  const request = RangeRequest.fromPartial({ key: keyBytes(key), serializable: isLocal });
  const { response, via } = await servers.ask(call, [KVService.range, request], { isLocal });
  return { found: response.kvs[0], missing: missingAt(response.header), via };
}

/** Waits for a random time after a conflict, so that the same clients do not collide again. */
export async function backOff(call: EtcdCall, conflicts: number): Promise<void> {
  const leftMs = call.deadline - monotonicMs();
  // A write that is sent just before the deadline would end with an unknown outcome.
  if (leftMs < 2 * backoffMsMax && leftMs < call.timeoutMs / 8)
    throw refusal(call, 'timeout', { message: 'other clients changed the key each time' });
  const delayMs = Math.random() * Math.min(backoffMsMin * 2 ** conflicts, backoffMsMax, leftMs / 8);
  await new Promise((resolve) => setTimeout(resolve, delayMs));
}

/** Why a read or write of a single key was not executed. */
export function refusedBy(call: Call, { why, version }: Aborted): DsysError {
  if (why.reason !== 'fenced') return refusal(call, 'condition-failed', { version });
  return refusal(call, 'fenced', { message: `another client has held the lock ${why.name} since` });
}
