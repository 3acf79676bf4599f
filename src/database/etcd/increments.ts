// etcd cannot add, so an increment reads its key and writes the sum if the key is unchanged. Concurrent
// increments of one client would only get in each other's way. So those that arrive during a write wait, and
// share the next one:
//
//   incr, incr, incr ──► read 7 ──► write 10 ──► 8, 9, 10

import { parseDecimal } from '../../core/data/merges.ts';
import type { WriteOperation } from '../../core/model/operation.ts';
import type { DsysError } from '../../foundation/errors.ts';
import { clearTimeout, setTimeout } from '../../foundation/real-time.ts';
import { mayHaveEffect, type Success } from '../client/dispatch/call.ts';
import { outcomeUnknown } from '../client/dispatch/failures.ts';
import { backOff, readKey, refusedBy } from './key-operations.ts';
import { unlessExpired } from './leases.ts';
import { refusal } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import { EtcdTransaction } from './txn.ts';
import { bytesOf, versionAt } from './values.ts';

type Operation = Extract<WriteOperation, { readonly kind: 'increment' }>;

interface Increment {
  readonly call: EtcdCall;
  readonly operation: Operation;
  readonly resolve: (result: Success) => void;
  readonly reject: (error: unknown) => void;
}

/** An increment gives up this much after its deadline, so that the shared request can report the reason. */
const graceMs = 20;

export class Increments {
  readonly #servers: Servers;
  /** Only increments with the same key, fence and server can share a write. */
  readonly #queues = new Map<string, Set<Increment>>();

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  async add(call: EtcdCall, operation: Operation): Promise<Success> {
    const { promise, resolve, reject } = Promise.withResolvers<Success>();
    const name = JSON.stringify([operation.key, call.fence, call.via]);
    const queue = this.#queues.getOrInsertComputed(name, () => new Set());
    if (queue.add({ call, operation, resolve, reject }).size === 1) void this.#drain(name, queue);
    const timer = setTimeout(() => {
      call.hasEnded = true;
      reject(tooLate(call));
    }, call.timeoutMs + graceMs);
    return promise.finally(() => clearTimeout(timer));
  }

  async #drain(name: string, queue: Set<Increment>): Promise<void> {
    for (let conflicts = 0; queue.size > 0;) {
      const sharing = [...queue];
      const shared = callFor(sharing);
      try {
        if (!(await this.#attempt(shared, sharing))) {
          await backOff(shared, ++conflicts);
          continue;
        }
      } catch (error) {
        for (const { reject } of sharing) reject(error);
      }
      conflicts = 0;
      for (const each of sharing) queue.delete(each);
    }
    this.#queues.delete(name);
  }

  /** Returns false if another client has changed the key in between. Otherwise it settles all increments. */
  async #attempt(shared: EtcdCall, sharing: readonly Increment[]): Promise<boolean> {
    const { key } = shared.operation as Operation;
    const { found } = await readKey(this.#servers, shared, key);
    const live = unlessExpired(found);
    const sums = new Map<Increment, number>();
    let sum = live === undefined ? 0 : (parseDecimal(live.value) ?? Number.NaN);
    for (const each of sharing) {
      if (each.call.hasEnded || !Number.isSafeInteger(sum + each.operation.delta)) continue;
      sum += each.operation.delta;
      sums.set(each, sum);
    }
    const [first] = sums.keys();
    if (first !== undefined) {
      const expiry = live === undefined ? first.operation : { lease: live.lease };
      const transaction = new EtcdTransaction(this.#servers, shared).expectUnchanged(key, found);
      for (const { call } of sums.keys()) call.unresolved = 1;
      const done = await transaction.put(key, bytesOf(String(sum)), expiry).commit();
      if (done.why !== null) {
        if (done.why.reason === 'fenced') throw refusedBy(shared, done);
        for (const { call } of sums.keys()) call.unresolved = 0;
        return false;
      }
      // Only the last sum is ever stored. With its version, a conditional write that is based on an earlier
      // sum would succeed. So those get the revision before, which the key can never have again.
      const earlier = versionAt(BigInt(done.version.index - 1));
      let left = sums.size;
      for (const [{ resolve }, number] of sums) {
        const version = --left === 0 ? done.version : earlier;
        resolve({ kind: 'written', version, acks: [], number, via: done.via });
      }
    }
    const message = `the value of ${key} is not a whole number, or it or the sum is beyond ±(2^53 - 1)`;
    for (const each of sharing)
      if (!sums.has(each)) each.reject(refusal(each.call, 'not-a-number', { message }));
    return true;
  }
}

/** The shared requests get the time of the increment that can wait longest, and end with the last one. */
function callFor(sharing: readonly Increment[]): EtcdCall {
  const { call } = sharing.reduce((a, b) => (b.call.deadline > a.call.deadline ? b : a));
  return {
    ...call,
    get hasEnded() {
      return sharing.every((each) => each.call.hasEnded);
    },
  };
}

function tooLate(call: EtcdCall): DsysError {
  if (mayHaveEffect(call)) return outcomeUnknown(call, 'no response arrived in time');
  return refusal(call, 'timeout', { message: 'the key could not be changed in time' });
}
