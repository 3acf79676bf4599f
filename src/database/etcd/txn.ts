// One transaction of etcd: if all conditions hold, its reads and writes are executed at one moment. Single
// writes are transactions too, because their conditions and fences are the same. A value whose TTL is over
// counts as missing, although etcd may still have it (leases.ts).

import { type LogIndex, logIndex, type NodeId, type Version } from '../../core/model/ids.ts';
import { type AbortCause, because, type Fence } from '../../core/model/transaction.ts';
import { DsysError } from '../../foundation/errors.ts';
import { beginTtl, endTtls, unlessExpired } from './leases.ts';
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type KeyValue,
  KVService,
  type PutRequest,
  RangeRequest,
  RangeRequest_SortTarget,
  type RequestOp,
  TxnRequest,
  type TxnResponse,
} from './rpc.ts';
import { hasReason, notExecutedWhenFull } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import { bytesOf, keyBytes, lockKey, versionAt, versionOf } from './values.ts';

/** The default of etcd's `--max-txn-ops`. */
const comparesMax = 128;

/**
 * A condition on the revision at which a key was created or last modified. Revision 0 means that it does
 * not exist.
 */
interface Condition {
  readonly key: Buffer;
  readonly target: 'createRevision' | 'modRevision';
  readonly revision: LogIndex;
  readonly cause: AbortCause;
  /** What etcd is known to have at the key, which may have expired. null if that is not known. */
  stored: { readonly found: KeyValue | undefined } | null;
}

export interface Committed {
  readonly why: null;
  readonly version: Version;
  readonly via: NodeId;
  /** The results of `read`, in its order. */
  readonly values: readonly (KeyValue | undefined)[];
  /** The number of keys that `deleteRange` has deleted. */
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
  readonly #reads: RangeRequest[] = [];
  readonly #writes: Exclude<RequestOp['request'], { $case: 'requestRange' } | undefined>[] = [];
  readonly #ttls = new Map<PutRequest, number>();
  #isRange = false;

  constructor(servers: Servers, call: EtcdCall) {
    this.#servers = servers;
    this.#call = call;
    if (call.fence !== undefined) this.fence(call.fence);
  }

  /** Requires the key to have this version. 0 means that it must not exist. */
  expect(key: string, revision: LogIndex, stored: Condition['stored'] = null): this {
    const cause = because('changed', key);
    this.#conditions.push({ key: keyBytes(key), target: 'modRevision', revision, cause, stored });
    return this;
  }

  /** Requires the key to be as a read has just found it. */
  expectUnchanged(key: string, found: KeyValue | undefined): this {
    return this.expect(key, logIndex(Number(found?.modRevision ?? 0n)), { found });
  }

  /** Requires the lock to be held with this token. */
  fence({ name, token: revision }: Fence): this {
    const key = bytesOf(lockKey(name));
    const cause = because('fenced', name);
    this.#conditions.push({ key, target: 'createRevision', revision, cause, stored: null });
    return this;
  }

  read(key: string): this {
    this.#reads.push(RangeRequest.fromPartial({ key: keyBytes(key) }));
    return this;
  }

  /** Without a lease and a TTL, the value does not expire. */
  put(
    key: string,
    value: Uint8Array,
    {
      lease = 0,
      ttlMs,
    }: { readonly lease?: bigint | number | undefined; readonly ttlMs?: number | undefined } = {},
  ): this {
    const put = {
      key: keyBytes(key),
      value: Buffer.from(value),
      lease: BigInt(lease),
      prevKv: true,
    };
    if (ttlMs) this.#ttls.set(put, ttlMs);
    this.#writes.push({ $case: 'requestPut', value: put });
    return this;
  }

  delete(key: string): this {
    const value = { key: keyBytes(key), rangeEnd: Buffer.alloc(0), prevKv: true };
    this.#writes.push({ $case: 'requestDeleteRange', value });
    return this;
  }

  /** It must be the only step. The values of a range could be too large for a response. */
  deleteRange(key: Buffer, rangeEnd: Buffer): this {
    this.#isRange = true;
    this.#reads.push(withoutValues(key, rangeEnd));
    this.#writes.push({ $case: 'requestDeleteRange', value: { key, rangeEnd, prevKv: false } });
    return this;
  }

  /** `isRepeatable`: a second execution does no harm. */
  async commit({ isRepeatable = false } = {}): Promise<Committed | Aborted> {
    const isWrite = this.#writes.length > 0 && !isRepeatable;
    let unused: readonly Pick<KeyValue, 'key' | 'lease'>[] = [...this.#ttls.keys()];
    try {
      await this.#beginTtls();
      const done = await this.#decide(isWrite);
      if ('why' in done) return done;
      // Later steps can fail or be aborted. Their error must not claim that nothing was changed.
      if (isWrite) this.#call.unresolved += 1;
      const { response, via } = done;
      const read = readIn(response);
      const ranged = this.#isRange ? read.flat() : [];
      const kept = new Set(this.#writes.map(({ value }) => 'lease' in value && value.lease));
      unused = [...ranged, ...replacedIn(response)].filter(({ lease }) => !kept.has(lease));
      return {
        why: null,
        version: versionAt(response.header?.revision ?? 0n),
        via,
        values: read.map(([found]) => unlessExpired(found)),
        deleted: ranged.filter(unlessExpired).length,
      };
    } catch (error) {
      if (!(error instanceof DsysError) || error.outcome === 'unknown') unused = [];
      throw error;
    } finally {
      await endTtls(this.#servers, this.#call, unused);
    }
  }

  /** Waits for all leases also after a failure, so that they can be revoked. */
  async #beginTtls(): Promise<void> {
    const begun = [...this.#ttls].map(async ([put, ttlMs]) => {
      put.lease = await beginTtl(this.#servers, this.#call, ttlMs);
    });
    await Promise.allSettled(begun);
    await Promise.all(begun);
  }

  /** etcd knows no deadlines. If its comparisons fail although the conditions hold, they are corrected. */
  async #decide(isWrite: boolean): Promise<{ response: TxnResponse; via: NodeId } | Aborted> {
    for (;;) {
      const done = await this.#send(isWrite);
      if (done.response.succeeded) return done;
      const read = readIn(done.response);
      for (const [at, condition] of this.#conditions.entries()) {
        const { target, revision, cause } = condition;
        const found = read[at]?.[0];
        const live = unlessExpired(found);
        if (Number(live?.[target] ?? 0n) !== revision)
          return { why: cause, version: live ? versionOf(live) : null };
        condition.stored = { found };
      }
    }
  }

  async #send(isWrite: boolean): Promise<{ response: TxnResponse; via: NodeId }> {
    const asRead = (value: RangeRequest) =>
      ({ request: { $case: 'requestRange', value } }) as const;
    const request = TxnRequest.fromPartial({
      compare: comparesOf(this.#conditions),
      success: [...this.#reads.map(asRead), ...this.#writes.map((each) => ({ request: each }))],
      failure: this.#conditions.map(({ key }) => asRead(withoutValues(key))),
    });
    try {
      return await this.#servers.ask(this.#call, [KVService.txn, request], { isWrite });
    } catch (error) {
      const asksForValues = this.#writes.some(({ value }) => value.prevKv);
      if (!asksForValues || !hasReason(error, /^permission denied/)) return this.#explain(error);
      // A user may be allowed to write keys, but not to read them.
      for (const { value } of this.#writes) value.prevKv = false;
      return this.#send(isWrite);
    }
  }

  /**
   * etcd reports the same error for a write that it refuses because it is full, and for the executed write
   * that fills it. This reads one of the written keys to tell the two cases apart.
   */
  async #explain(error: unknown): Promise<never> {
    const written = this.#writes.find((each) => each.$case === 'requestPut')?.value.key;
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
}

/**
 * A value with the expected version may have expired. So the comparisons fail if it has a lease that was not
 * seen yet, or always if there is no room to compare that.
 */
function comparesOf(conditions: readonly Condition[]): Compare[] {
  const { MOD, CREATE, LEASE } = Compare_CompareTarget;
  const compares = conditions.flatMap(({ key, target, revision, stored }) => {
    const value = stored === null ? BigInt(revision) : (stored.found?.[target] ?? 0n);
    const isVersion = target === 'modRevision';
    const same = { key, target: isVersion ? MOD : CREATE, targetUnion: { $case: target, value } };
    if (!isVersion || revision === 0 || stored !== null) return [same];
    return [same, { key, target: LEASE, targetUnion: { $case: 'lease', value: 0n } } as const];
  });
  const isSent = compares.length <= comparesMax || conditions.length > comparesMax;
  const never = { key: conditions[0]?.key ?? Buffer.of(0), result: Compare_CompareResult.LESS };
  return (isSent ? compares : [never]).map((each) => Compare.fromPartial(each));
}

/** etcd 3.7 leaves out the leases too, unless it must sort by value. */
function withoutValues(key: Buffer, rangeEnd: Buffer = Buffer.alloc(0)): RangeRequest {
  const sortTarget = RangeRequest_SortTarget.VALUE;
  return RangeRequest.fromPartial({ key, rangeEnd, keysOnly: true, sortTarget });
}

function readIn({ responses }: TxnResponse): KeyValue[][] {
  return responses.flatMap(({ response }) =>
    response?.$case === 'responseRange' ? [response.value.kvs] : [],
  );
}

function replacedIn({ responses }: TxnResponse): KeyValue[] {
  return responses.flatMap(({ response }) => {
    if (response?.$case === 'responsePut') return response.value.prevKv ?? [];
    return response?.$case === 'responseDeleteRange' ? response.value.prevKvs : [];
  });
}
