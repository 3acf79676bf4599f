// One transaction of etcd: if all conditions hold, its reads and writes are executed at one moment. Single
// writes are transactions too, because their conditions and fences are the same.

import { randomInt } from 'node:crypto';
import type { LogIndex, NodeId, Version } from '../../core/model/ids.ts';
import { type AbortCause, because, type Fence } from '../../core/model/transaction.ts';
import { ignoreFailure } from '../../foundation/errors.ts';
import {
  Compare_CompareTarget,
  type KeyValue,
  KVService,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  LeaseService,
  RangeRequest,
  type RequestOp,
  TxnRequest,
  type TxnResponse,
} from './rpc.ts';
import { hasReason, notExecutedWhenFull } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import { bytesOf, lockKey, versionAt, versionOf } from './values.ts';

/**
 * A condition on the revision at which a key was created or last modified. Revision 0 means that it does
 * not exist.
 */
interface Condition {
  readonly key: string;
  readonly target: 'createRevision' | 'modRevision';
  readonly revision: LogIndex;
  readonly cause: AbortCause;
}

interface Committed {
  readonly why: null;
  readonly version: Version;
  readonly via: NodeId;
  /** The keys that were read and exist. */
  readonly values: ReadonlyMap<string, KeyValue>;
  readonly deleted: number;
}

export interface Aborted {
  readonly why: AbortCause;
  /** The present version of the key in `why`. */
  readonly version: Version | null;
}

export class EtcdTransaction {
  readonly #servers: Servers;
  readonly #call: EtcdCall;
  readonly #conditions: Condition[] = [];
  readonly #requests: RequestOp['request'][] = [];
  /** The leases of the written values that have a TTL. */
  readonly #leases: bigint[] = [];
  #isWrite = false;

  constructor(servers: Servers, call: EtcdCall) {
    this.#servers = servers;
    this.#call = call;
    if (call.fence !== undefined) this.fence(call.fence);
  }

  /** Requires the key to have this version. 0 means that it must not exist. */
  expect(key: string, version: LogIndex): this {
    const cause = because('changed', key);
    this.#conditions.push({ key, target: 'modRevision', revision: version, cause });
    return this;
  }

  /** Requires the lock to be held with this token. */
  fence({ name, token }: Fence): this {
    const cause = because('fenced', name);
    this.#conditions.push({ key: lockKey(name), target: 'createRevision', revision: token, cause });
    return this;
  }

  read(key: string): this {
    return this.#add({ $case: 'requestRange', value: rangeOf(key) });
  }

  /** `lease` 0: the value does not expire. */
  put(key: string, value: Uint8Array, lease = 0n): this {
    this.#isWrite = true;
    return this.#add({
      $case: 'requestPut',
      value: { key: bytesOf(key), value: Buffer.from(value), lease },
    });
  }

  async putFor(ttlMs: number, key: string, value: Uint8Array): Promise<void> {
    const lease = await beginLease(this.#servers, this.#call, ttlMs);
    this.#leases.push(BigInt(lease));
    this.put(key, value, BigInt(lease));
  }

  /** With `before`, it also deletes the following keys below that one. */
  delete(key: string, before = ''): this {
    this.#isWrite = true;
    const value = { key: bytesOf(key), rangeEnd: bytesOf(before) };
    return this.#add({ $case: 'requestDeleteRange', value });
  }

  /** `isRepeatable`: a second execution does no harm. */
  async commit({ isRepeatable = false } = {}): Promise<Committed | Aborted> {
    const request = TxnRequest.fromPartial({
      compare: this.#conditions.map(({ key, target, revision }) => ({
        key: bytesOf(key),
        target: Compare_CompareTarget[target === 'modRevision' ? 'MOD' : 'CREATE'],
        targetUnion: { $case: target, value: BigInt(revision) },
      })),
      success: this.#requests.map((each) => ({ request: each })),
      // On failure, read the keys of the conditions to find out which one does not hold.
      failure: this.#conditions.map(({ key }) => ({
        request: { $case: 'requestRange', value: { ...rangeOf(key), keysOnly: true } },
      })),
    });
    const how = { isWrite: this.#isWrite && !isRepeatable };
    const { response, via } = await this.#servers
      .ask(this.#call, [KVService.txn, request], how)
      .catch((error: unknown) => this.#explain(error));
    const found = valuesIn(response);
    if (!response.succeeded) {
      // A failure to revoke the lease does no harm, because it expires by itself.
      for (const lease of this.#leases)
        await endLease(this.#servers, this.#call, lease).catch(ignoreFailure);
      return this.#abortedBy(found);
    }
    const { revision = 0n } = response.header ?? {};
    return {
      why: null,
      version: versionAt(revision),
      via,
      values: found,
      deleted: countDeleted(response),
    };
  }

  /**
   * etcd reports the same error for a write that it refuses because it is full, and for the executed write
   * that fills it. This reads one of the written keys to tell the two cases apart.
   */
  async #explain(error: unknown): Promise<never> {
    const written = this.#requests.find((each) => each?.$case === 'requestPut')?.value.key;
    if (written === undefined || !hasReason(error, /^database space exceeded/)) throw error;
    const request = RangeRequest.fromPartial({ key: written });
    const { response } = await this.#servers
      .ask(this.#call, [KVService.range, request])
      .catch(() => {
        throw error;
      });
    // The write was not executed if the key has not changed since before it was sent. A missing key may have
    // been written and deleted again, so in that case the whole store must be unchanged.
    const newest = Number(response.kvs[0]?.modRevision ?? response.header?.revision);
    if (newest > this.#call.revisionBefore) throw error;
    this.#call.unresolved -= 1;
    throw notExecutedWhenFull(this.#call);
  }

  #add(request: RequestOp['request']): this {
    this.#requests.push(request);
    return this;
  }

  #abortedBy(found: ReadonlyMap<string, KeyValue>): Aborted {
    const broken = this.#conditions.find(
      ({ key, target, revision }) => Number(found.get(key)?.[target] ?? 0n) !== revision,
    );
    const now = found.get(broken?.key ?? '');
    return { why: broken?.cause ?? because('changed'), version: now ? versionOf(now) : null };
  }
}

function rangeOf(key: string): RangeRequest {
  return RangeRequest.fromPartial({ key: bytesOf(key) });
}

function countDeleted({ responses }: TxnResponse): number {
  let count = 0;
  for (const { response } of responses)
    if (response?.$case === 'responseDeleteRange') count += Number(response.value.deleted);
  return count;
}

function valuesIn({ responses }: TxnResponse): ReadonlyMap<string, KeyValue> {
  const found = responses.flatMap(({ response }) =>
    response?.$case === 'responseRange' ? response.value.kvs : [],
  );
  return new Map(found.map((each) => [each.key.toString(), each]));
}

/**
 * Creates a lease, with its TTL rounded up to seconds. The id is chosen here, because etcd's own ids may
 * not fit into a JavaScript number.
 */
export async function beginLease(servers: Servers, call: EtcdCall, ttlMs: number): Promise<number> {
  const id = randomInt(1, 2 ** 48 - 1);
  const request = LeaseGrantRequest.create({
    ID: BigInt(id),
    TTL: BigInt(Math.ceil(ttlMs / 1000)),
  });
  await servers.ask(call, [LeaseService.leaseGrant, request]).catch((error: unknown) => {
    // If the lease exists, an earlier attempt created it and its response was lost.
    if (!hasReason(error, /lease already exists/)) throw error;
  });
  return id;
}

export async function endLease(servers: Servers, call: EtcdCall, lease: bigint): Promise<void> {
  const request = LeaseRevokeRequest.create({ ID: lease });
  const { tries } = call;
  await servers.ask(call, [LeaseService.leaseRevoke, request]).catch((error: unknown) => {
    const isRepeated = call.tries > tries;
    if (!isRepeated || !hasReason(error, /lease not found/)) throw error;
  });
}
