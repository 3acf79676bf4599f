// Decides who handles a request: this node, if it can answer with the consistency level that was asked
// for, or else the leader of the group.
//
//   status, topology and the other queries      this node, always
//   unpin, and a scan of a pin, at `one`        this node, if it has a replica of the partition
//   get, scan, put, delete and watch at `one`   any replica of the partition
//   everything else                             the leader of the partition or of the control group

import { assert } from '../model/assert.ts';
import type { Supports } from '../model/control-row.ts';
import { controlGroup, type GroupId, groupId, type NodeId } from '../model/ids.ts';
import { precedes } from '../model/key-intervals.ts';
import type { RangeDelete } from '../model/key-range.ts';
import { type Bounds, limits, utf8Length } from '../model/limits.ts';
import type { LockOperation } from '../model/lock-operation.ts';
import {
  isOf,
  type NodeQuery,
  type Operation,
  type ReadOperation,
  type Request,
  type TentativeWrite,
  type TransactOperation,
  type WatchOperation,
  type WriteOperation,
} from '../model/operation.ts';
import { leasesOf, needsKeyspace } from '../model/request-needs.ts';
import { type GroupPart, partBytes } from '../model/transaction.ts';
import type { Hash } from '../placement/ring.ts';
import type { Durability } from '../replicas/durability.ts';
import type { KnownLeases } from '../replicas/known-leases.ts';
import { hasQuorum, type Liveness, nameOfGroup } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Administration, Leases } from './administration.ts';
import type { Call, Caller, Calls } from './calls.ts';
import { type Forwarding, Route } from './forwarding.ts';
import type { Heaps } from './heaps.ts';
import type { Holds } from './holds.ts';
import type { Load } from './load.ts';
import { type Reads, readResult, scanResult, type Turns } from './reads.ts';
import type { StatusQueries } from './status-queries.ts';
import type { TentativeWrites } from './tentative-writes.ts';
import type { TransactionCalls } from './transaction-calls.ts';
import type { Watches } from './watches.ts';
import type { Writes } from './writes.ts';

interface RouterOptions {
  readonly hash: Hash;
  readonly partitions: number;
  readonly supports: Supports;
  readonly latencyMsTo: (node: NodeId) => number;
  readonly replicas: Replicas;
  readonly calls: Calls;
  readonly liveness: Liveness;
  readonly writes: Writes;
  readonly reads: Reads;
  readonly turns: Turns;
  readonly heaps: Heaps;
  readonly holds: Holds;
  readonly load: Load;
  readonly tentativeWrites: TentativeWrites;
  readonly forwarding: Forwarding;
  readonly status: StatusQueries;
  readonly administration: Administration;
  readonly transactions: TransactionCalls;
  readonly leases: Leases;
  readonly knownLeases: KnownLeases;
  readonly watches: Watches;
  readonly durability: Pick<Durability, 'isSlow'>;
  readonly bounds: Pick<Bounds, 'pendingRequestsMax'>;
}

export class Router {
  readonly #options: RouterOptions;
  /** True while the node is stopping: new requests are refused without effect. */
  draining = false;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  onRequest(caller: Caller, request: Request): void {
    this.route(this.#options.calls.start(caller, request));
  }

  /** Routes a call. Also called for a forwarded call when this node has become the leader itself. */
  route(call: Call): void {
    const { operation } = call.request;
    const { calls, status } = this.#options;
    if (isOf(operation, 'query')) calls.answer(call, status.answer(operation));
    else this.#routeToGroup(call, operation);
  }

  #routeToGroup(call: Call, operation: GroupOperation): void {
    const { calls, replicas, liveness, heaps, knownLeases } = this.#options;
    const refused =
      this.#validate(call.request, operation) ??
      this.#missingFeature(operation) ??
      this.#overload() ??
      knownLeases.refusalOf(leasesOf(operation)) ??
      heaps.refusalOf(operation);
    if (refused !== null) {
      calls.refuse(call, null, refused);
      return;
    }
    const group = this.#groupOf(operation);
    const replica = replicas.get(group);
    if (replica !== undefined && this.#servePin(call, replica, operation)) return;
    const isAtOne = call.request.consistency === 'one' && isOf(operation, 'read', 'write', 'watch');
    // A replica that is still catching up has old state, or none.
    const { self } = liveness;
    const isUseless =
      isAtOne && !(isOf(operation, 'read') ? replica?.isReadable(self) : replica?.isCopy(self));
    if (replica === undefined || replica.hasLeftGroup || isUseless) {
      this.#passOn(call, new Route(group, this.#options));
      return;
    }
    replica.touch();
    if (isAtOne && !this.#isTooSlowFor(call, replica))
      this.#executeAtOne(call, replica, operation as KeyOperation | WatchOperation);
    else if (replica.raft.isLeader) this.#executeAsLeader(call, replica, operation);
    else this.#passOn(call, new Route(group, this.#options, replica));
  }

  /** A pin has only committed data, so its replica needs no role in the group. False for other operations. */
  #servePin(call: Call, replica: Replica, operation: GroupOperation): boolean {
    const { calls, holds } = this.#options;
    if (replica.machine.kind !== 'data') return false;
    const { partition } = replica.machine;
    const isAtOne = call.request.consistency === 'one';
    if (operation.kind === 'scan' && operation.pin && isAtOne) {
      this.#options.load.count(call, replica.group);
      calls.answer(call, scanResult(operation, partition));
    } else if (operation.kind === 'unpin' && (isAtOne || replica.raft.isLeader)) {
      if (!operation.keepsKeys) partition.pins.drop(operation.name);
      calls.answer(call, { kind: 'unpinned' });
      holds.end(replica, operation.name);
    } else return false;
    return true;
  }

  /**
   * A write at `one` is never sent twice, so a follower with a slow disk sends it to the leader instead of
   * letting it time out. A client that has chosen this node with `via` gets what it has asked for.
   */
  #isTooSlowFor({ request }: Call, replica: Replica): boolean {
    const { durability, liveness } = this.#options;
    if (!durability.isSlow || request.forward || replica.raft.isLeader) return false;
    return isOf(request.operation, 'write') && hasQuorum(replica, liveness);
  }

  /** Forwards the call if the client wants that, or tells the client which node to ask. */
  #passOn(call: Call, route: Route): void {
    const { forwarding, liveness, calls } = this.#options;
    const { operation, consistency } = call.request;
    // A scan at `one` must not wait for dead replicas on each of its pages. If no replica is reachable, it is
    // refused at once, so that the client learns the reason before its timeout.
    const isScanAtOne = operation.kind === 'scan' && consistency === 'one';
    const hasTarget = !isScanAtOne || route.chooseReachable(liveness);
    // If the route leads to this node itself, refuse instead of forwarding. This happens on a leader that is
    // about to leave the group, and so may no longer answer reads or writes at `one`.
    if (call.request.forward && !route.isHere && hasTarget) {
      forwarding.start(call, route);
      return;
    }
    const reach = route.reach(liveness);
    const message = `this node does not lead the group; the leader is ${reach.leader ?? 'unknown'}`;
    calls.refuse(call, reach, { reason: 'not-leader', message });
  }

  #executeAsLeader(call: Call, replica: Replica, operation: GroupOperation): void {
    const { calls, holds, writes, reads, turns, administration, transactions, leases } =
      this.#options;
    const { session } = call.request;
    this.#options.load.count(call, replica.group);
    if (isOf(operation, 'administration')) administration.start(call, operation, replica);
    else if (isOf(operation, 'lock')) leases.start(call, operation, replica);
    else if (isOf(operation, 'hand-in')) this.#handIn(call, replica, operation.write);
    else if (isOf(operation, 'read')) {
      if (replica.machine.kind !== 'data' || operation.kind === 'unpin') return;
      if (operation.kind === 'pin') holds.begin(replica, operation);
      const read = { call, replica, partition: replica.machine.partition, operation };
      if (operation.kind === 'get' && operation.turn) turns.start(read, operation.key);
      else reads.start(read);
    } else if (isOf(operation, 'watch')) this.#executeAtOne(call, replica, operation);
    else if (session === null) return;
    else if (holds.delays(call, replica)) {
      const isOver = () => !holds.delays(call, replica);
      calls.wait(call, { for: 'hold', replica, isOver, next: () => this.route(call) });
    } else if (isOf(operation, 'write', 'range'))
      writes.start({ call, replica, operation, session });
    else transactions.start({ call, replica, parts: this.#partsOf(operation), session });
  }

  /** An older replica would ignore `expiresAt` and differ from the others, so all of them use `ttlMs`. */
  #partsOf({ parts }: TransactOperation): readonly GroupPart[] {
    if (this.#options.supports('mergedExpiry')) return parts;
    return parts.map(({ group, part }) => {
      const writes = part.writes.map(({ expiresAt, ...write }) => write);
      return { group, part: { ...part, writes } };
    });
  }

  #executeAtOne(call: Call, replica: Replica, operation: KeyOperation | WatchOperation): void {
    const { calls, tentativeWrites, watches, liveness } = this.#options;
    const { session } = call.request;
    if (replica.machine.kind !== 'data') return;
    const { partition, journal } = replica.machine;
    this.#options.load.count(call, replica.group);
    if (operation.kind === 'watch') {
      watches.start({ call, replica, partition, operation });
      return;
    }
    if (isOf(operation, 'write')) {
      if (session)
        tentativeWrites.accept({ call, replica, partition, journal, operation, session });
      return;
    }
    if (operation.kind === 'scan') {
      const page = { kind: 'scanned', ...journal.scan(operation, partition) } as const;
      const isUndecided = replica.isUndecided(operation);
      calls.answer(call, isUndecided ? { ...page, isUndecided } : page);
      return;
    }
    assert(operation.kind === 'get', 'other reads at `one` are refused earlier');
    const { key } = operation;
    if (replica.isUndecided(operation) && !journal.hasOverwritten(key, partition)) {
      const { self } = liveness;
      const message = `${self} was restarted, and does not know whether the key's last write was committed`;
      calls.refuse(call, replica, { reason: 'unavailable', message, missing: [self] });
      return;
    }
    calls.answer(
      call,
      readResult(journal.read(operation.key, partition), partition, liveness.self),
    );
  }

  /**
   * Merges a write from a removed node. The call is refused until the write is merged, so that the client
   * retries.
   */
  #handIn(call: Call, replica: Replica, write: TentativeWrite): void {
    const { calls, tentativeWrites } = this.#options;
    if (replica.machine.kind !== 'data') return;
    if (replica.machine.partition.hasMerged(write.dot)) calls.answer(call, { kind: 'handed-in' });
    else {
      tentativeWrites.propose(replica, [write]);
      const message = 'the write is being merged';
      calls.refuse(call, replica, { reason: 'overloaded', message });
    }
  }

  /** Checked before forwarding too, because an older node drops a frame with an unknown operation. */
  #missingFeature(operation: GroupOperation) {
    if (this.#options.supports('keyspace') || !needsKeyspace(operation)) return null;
    const message = 'some nodes are too old for this request';
    return { reason: 'feature-missing', message } as const;
  }

  #overload() {
    if (this.draining) return { reason: 'stopping', message: 'this node is stopping' } as const;
    const { calls, bounds } = this.#options;
    if (calls.working <= bounds.pendingRequestsMax) return null;
    const message = `${calls.working} requests are waiting on this node`;
    return { reason: 'overloaded', message } as const;
  }

  #groupOf(operation: GroupOperation): GroupId {
    if ('group' in operation) return operation.group;
    if (operation.kind === 'transact') return operation.parts[0]?.group ?? controlGroup;
    if (operation.kind === 'hand-in') return this.#groupOfKey(operation.write.key);
    return 'key' in operation ? this.#groupOfKey(operation.key) : controlGroup;
  }

  #groupOfKey(key: string): GroupId {
    return groupId(1 + (this.#options.hash(key) % this.#options.partitions));
  }

  /** Returns the refusal for an invalid request, or null. */
  #validate(request: Request, operation: GroupOperation) {
    const { partitions } = this.#options;
    const groupOf = (key: string) => this.#groupOfKey(key);
    const fault = validateRequest(request, operation, { partitions, groupOf });
    return fault === null ? null : ({ reason: 'invalid', message: fault } as const);
  }
}

/** Operations that belong to one group. */
type GroupOperation = Exclude<Operation, NodeQuery>;
/** Operations on keys, which have a consistency level. */
type KeyOperation = WriteOperation | ReadOperation;

interface Partitioning {
  readonly partitions: number;
  readonly groupOf: (key: string) => GroupId;
}

/**
 * Returns what is wrong with a request, or null if it is valid. The client library makes the same checks
 * before sending; these protect the log from other clients.
 */
export function validateRequest(
  request: Request,
  operation: GroupOperation,
  partitioning: Partitioning,
): string | null {
  if (isOf(operation, 'read', 'write')) return validateKeys(request, operation, partitioning);
  if (isOf(operation, 'range')) return validateRange(request, operation, partitioning);
  if (isOf(operation, 'lock')) return validateLock(operation);
  if (isOf(operation, 'watch')) return validateGroup(operation.group, partitioning);
  if (!isOf(operation, 'transaction')) return null;
  if (request.session === null) return 'a transaction needs a session';
  return validateTransaction(operation, partitioning);
}

function validateKeys(
  { session, consistency, fence }: Request,
  operation: KeyOperation,
  partitioning: Partitioning,
): string | null {
  if (isOf(operation, 'write') && session === null) return 'a write needs a session';
  const ttlMs = 'ttlMs' in operation ? operation.ttlMs : undefined;
  const expires = ttlMs !== undefined || (operation.kind === 'put' && needsKeyspace(operation));
  if (consistency === 'one' && (fence !== undefined || expires)) {
    return 'a fence, a TTL or a lease needs consistency quorum or all';
  }
  if (ttlMs !== undefined && ttlMs > limits.ttlMsMax) return 'the TTL is over a year';
  if ('group' in operation) {
    if (consistency === 'one' && operation.kind !== 'scan' && operation.kind !== 'unpin')
      return `${operation.kind} needs consistency quorum or all`;
    return validateGroup(operation.group, partitioning);
  }
  const keyBytes = utf8Length(operation.key);
  if (keyBytes === 0) return 'the key is empty';
  if (keyBytes > limits.keyBytesMax)
    return `the key has ${keyBytes} bytes; the maximum is ${limits.keyBytesMax}`;
  if (operation.kind === 'put' && operation.value.length > limits.valueBytesMax)
    return `the value has ${operation.value.length} bytes; the maximum is ${limits.valueBytesMax}`;
  return null;
}

function validateRange(
  { session, consistency }: Request,
  { group, prefix, from }: RangeDelete,
  partitioning: Partitioning,
): string | null {
  if (session === null) return 'a write needs a session';
  if (consistency === 'one') return 'deleting a range needs consistency quorum or all';
  return precedes(from, prefix)
    ? 'the range begins before its prefix'
    : validateGroup(group, partitioning);
}

function validateGroup(group: GroupId, { partitions }: Partitioning): string | null {
  if (group >= 1 && group <= partitions) return null;
  return `${nameOfGroup(group)} is not a partition; there are partitions 1 to ${partitions}`;
}

/**
 * Checks that the parts are sorted, and that each key is in the right part at most once. The locks rely on
 * that.
 */
function validateTransaction(
  { parts }: TransactOperation,
  partitioning: Partitioning,
): string | null {
  if (parts.length === 0) return 'the transaction is empty';
  const keys = parts.flatMap(({ part }) => [...part.reads, ...part.writes].map(({ key }) => key));
  const distinct = keys.length > limits.transactionKeysMax ? new Set(keys).size : keys.length;
  const bytes = parts.reduce((sum, { part }) => sum + partBytes(part), 0);
  if (distinct > limits.transactionKeysMax)
    return `the transaction has ${distinct} keys; the maximum is ${limits.transactionKeysMax}`;
  if (bytes > 2 * limits.transactionBytesMax)
    return `the transaction has ${bytes} bytes; the maximum is ${limits.transactionBytesMax}`;
  let last = 0;
  for (const { group, part } of parts) {
    if (group <= last) return 'the parts of the transaction are not sorted by partition';
    last = group;
    const fault = validateGroup(group, partitioning) ?? validatePart({ group, part }, partitioning);
    if (fault !== null) return fault;
  }
  return null;
}

function validatePart({ group, part }: GroupPart, partitioning: Partitioning): string | null {
  for (const list of [part.reads, part.writes]) {
    const keys = list.map(({ key }) => key);
    if (new Set(keys).size < keys.length) return 'the transaction contains a key twice';
    const wrong = keys.find((key) => partitioning.groupOf(key) !== group);
    if (wrong !== undefined) return `the key ${wrong} does not belong to ${nameOfGroup(group)}`;
  }
  const isLong = part.writes.some(({ ttlMs }) => ttlMs !== null && ttlMs > limits.ttlMsMax);
  return isLong ? 'the TTL is over a year' : null;
}

function validateLock(operation: LockOperation): string | null {
  if (operation.kind !== 'lease-begin') return null;
  const { leaseMsMin: least, leaseMsMax: most } = limits;
  const { ttlMs } = operation;
  if (ttlMs >= least && ttlMs <= most) return null;
  return `a lease must have a ttl of ${least} to ${most} ms, not ${ttlMs}`;
}
