// Writes with consistency `quorum` or `all`: the leader proposes them and answers when their entry is
// applied. Only a limited number of bytes is on its way into the logs at a time. A write of a key that a
// transaction uses waits, and is proposed again.

import type { ClusterTime, HybridClock } from '../clocks/hlc.ts';
import type { ApplyResult, Partition } from '../data/partition.ts';
import { firstKeyOf } from '../data/ranges.ts';
import type { ExpiryRow, SessionResult } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { commandSize } from '../model/command.ts';
import type { Supports } from '../model/control-row.ts';
import {
  type LogIndex,
  type NodeId,
  type Tick,
  type Version,
  zeroTimestamp,
} from '../model/ids.ts';
import type { RangeDelete } from '../model/key-range.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { Result, SessionRef, WriteOperation } from '../model/operation.ts';
import type { Fence } from '../model/transaction.ts';
import type { Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';
import type { Holds } from './holds.ts';

interface WriteRequest {
  readonly call: Call;
  readonly replica: Replica;
  readonly operation: WriteOperation | RangeDelete;
  readonly session: SessionRef;
}

export const clientClockAhead = {
  reason: 'clock-ahead',
  message: 'the clock of the client is weeks ahead of this node',
} as const;

type Written = Extract<SessionResult, { kind: 'written' | 'deleted' }>;

export class Writes {
  readonly #calls: Calls;
  readonly #allReplicas: AllReplicas;
  readonly #liveness: Liveness;
  readonly #clock: HybridClock;
  readonly #time: ClusterTime;
  readonly #bounds: WriteBounds;
  readonly #supports: Supports;
  readonly #queue: WriteQueue;
  /** The total size of the writes that wait because a transaction has locked their key. */
  #lockedBytes = 0;

  constructor(
    calls: Calls,
    allReplicas: AllReplicas,
    liveness: Liveness,
    clock: HybridClock,
    time: ClusterTime,
    bounds: WriteBounds,
    supports: Supports,
  ) {
    this.#supports = supports;
    this.#calls = calls;
    this.#allReplicas = allReplicas;
    this.#liveness = liveness;
    this.#clock = clock;
    this.#time = time;
    this.#bounds = bounds;
    this.#queue = new WriteQueue(calls, bounds);
  }

  /** Refuses the call when this leader cannot accept a change by a client now. */
  refuseChange(call: Call, replica: Replica, { issuedAt }: SessionRef): boolean {
    if (this.#calls.refuseWithoutQuorum(call, replica)) return true;
    // Refuse a client whose clock is weeks ahead. Accepting its timestamp would make the writes of clients
    // with correct clocks look old.
    const latestMs = Math.max(this.#clock.wallMs, this.#clock.last.wallMs);
    if (issuedAt.wallMs <= latestMs + limits.issuedAheadMsMax) return false;
    this.#calls.refuse(call, replica, clientClockAhead);
    return true;
  }

  /** This node leads the group: proposes the write as soon as there is room, or refuses it. */
  start(request: WriteRequest): void {
    const { call, replica, operation, session } = request;
    if (this.refuseChange(call, replica, session)) return;
    // Do not propose a write of a locked key, because the state machine would refuse it anyway.
    if (isLocked(request)) this.#waitForLock(request);
    else if (!this.#expireFirst(request)) {
      const size = commandSize({ kind: 'write', operation, session, hlc: zeroTimestamp });
      this.#queue.add({ call, replica, size, begin: () => this.#propose(request, size) });
    }
  }

  /**
   * Records a fence in the log, so that earlier holders of the lock are refused from then on. A fenced read
   * needs this first.
   */
  raise(call: Call, replica: Replica, fence: Fence, onRaised: () => void): void {
    const isOver = () => transactionsOf(replica)?.locks.blocks(fence) !== true;
    const retry = () => this.raise(call, replica, fence, onRaised);
    this.#calls.propose<ApplyResult>(
      call,
      replica,
      { kind: 'raise', fence },
      {
        onApplied: (result) => {
          if (result.kind !== 'locked') onRaised();
          else this.#calls.wait(call, { for: 'key', replica, isOver, next: retry });
        },
      },
    );
  }

  /**
   * If an increment would add to a value whose time has passed, has that value deleted and returns true. The
   * increment then starts again, because an earlier one in the log may have changed the version to delete.
   */
  #expireFirst(request: WriteRequest): boolean {
    const { call, replica, operation } = request;
    if (operation.kind !== 'increment' || replica.machine.kind !== 'data') return false;
    const expiry = replica.machine.partition.expiryOf(operation.key);
    if (expiry === undefined || expiry.at > this.#time.reachedMs) return false;
    if (!proposeExpiry(replica, expiry, this.#clock)) return false;
    const isOver = () => !replica.isProposed(nameOf(expiry));
    this.#calls.wait(call, { for: 'expiry', replica, isOver, next: () => this.start(request) });
    return true;
  }

  #waitForLock(request: WriteRequest): void {
    const { call, replica, operation } = request;
    const size = operation.kind === 'put' ? operation.value.length : 0;
    if (this.#lockedBytes > 0 && this.#lockedBytes + size > this.#bounds.waitingBytesMax) {
      const message = 'too many writes are waiting for transactions on this node';
      this.#calls.refuse(call, replica, { reason: 'overloaded', message });
      return;
    }
    this.#lockedBytes += size;
    this.#calls.wait(call, {
      for: 'key',
      replica,
      isOver: () => !isLocked(request),
      next: () => this.start(request),
      onEnd: () => {
        this.#lockedBytes -= size;
      },
    });
  }

  #propose(request: WriteRequest, size: number): void {
    const { call, replica, operation, session } = request;
    const { fence = null } = call.request;
    const isPlain = fence === null && !('ttlMs' in operation);
    const options = isPlain ? {} : { options: { fence, wallMs: this.#time.latestMs } };
    // Advance this node's clock past the client's timestamp, so that the write gets a later one. `update`
    // ignores a timestamp that is too far ahead.
    this.#clock.update(session.issuedAt);
    const hlc = this.#clock.now();
    const command = {
      kind: 'write',
      operation,
      session,
      hlc,
      ...options,
      ...this.#siblingRule(request),
    } as const;
    this.#calls.propose<ApplyResult>(call, replica, command, {
      onApplied: (result, index) => {
        if (result.kind === 'locked') this.#waitForLock(request);
        else if (result.kind === 'written' || result.kind === 'deleted')
          this.#onWritten(request, result, index);
        else this.#calls.refuse(call, replica, refusalOf(result));
      },
      onEnd: () => this.#queue.end(size),
    });
  }

  #siblingRule({ replica: { machine }, operation }: WriteRequest): { keepsUnseen?: true } | null {
    if (operation.kind === 'delete-range') return null;
    if (operation.kind !== 'increment' && operation.context === null) return null;
    const policy = machine.kind === 'data' && machine.partition.resolver.policyOf(operation.key);
    return policy === 'siblings' && this.#supports('mergedExpiry') ? { keepsUnseen: true } : null;
  }

  #onWritten({ call, replica }: WriteRequest, result: Written, index: LogIndex): void {
    const { version } = result;
    const written = (acks: readonly NodeId[]): Result => {
      if (result.kind === 'deleted') return result;
      return { kind: 'written', version, acks, number: result.number, via: this.#liveness.self };
    };
    if (call.request.consistency === 'all') {
      this.#allReplicas.start({ call, replica, index, written: version, result: written });
    } else this.#calls.answer(call, written(replica.raft.holdersOf(index)));
  }
}

/** Why a write was not executed. */
export function refusalOf(result: ApplyResult) {
  switch (result.kind) {
    case 'refused': {
      const { reason, version } = result;
      return { reason, message: refusals[reason](version), version } as const;
    }
    case 'prepared':
    case 'committed':
    case 'aborted': {
      const message = 'the client has used the number of this write for a transaction';
      return { reason: 'invalid', message } as const;
    }
    case 'session-expired': {
      const message =
        'the session of this write has expired: an earlier attempt may have succeeded';
      return { reason: 'session-expired', message, issueAfter: result.horizon } as const;
    }
    default:
      assert(false, () => `a client's write was applied as ${result.kind}`);
  }
}

function transactionsOf({ machine }: Replica): Partition['transactions'] | null {
  return machine.kind === 'data' ? machine.partition.transactions : null;
}

function isLocked({ call, replica, operation }: WriteRequest): boolean {
  const locks = transactionsOf(replica)?.locks;
  if (locks === undefined || locks.isEmpty) return false;
  const { fence } = call.request;
  return locks.isLocked(firstKeyOf(operation)) || (fence !== undefined && locks.blocks(fence));
}

/** Why the state machine has refused a write. */
const refusals = {
  'condition-failed': (version: Version | null) =>
    `the condition does not match: the key has version ${version?.index ?? 0}`,
  'not-a-number': () => 'the value is not a whole number, or the key has several values',
  fenced: () => fencedMessage,
} as const;

export const fencedMessage = 'a later holder of the lock has been active here';

type WriteBounds = Pick<Bounds, 'proposedBytesMax' | 'waitingBytesMax'>;

interface QueuedWrite {
  readonly call: Call;
  readonly replica: Replica;
  readonly size: number;
  /** Called once, when there is room, unless the call was answered before. */
  readonly begin: () => void;
}

/**
 * Limits the bytes of clients' writes that are on their way into the logs, so that heartbeats and
 * elections are not delayed by large values.
 */
class WriteQueue {
  readonly #calls: Calls;
  readonly #bounds: WriteBounds;
  readonly #waiting: QueuedWrite[] = [];
  #proposedBytes = 0;
  #waitingBytes = 0;
  /**
   * True while `end` is running, to prevent recursion. `end` starts the queued writes. If this node is no
   * longer the leader, each of those fails at once and calls `end` again.
   */
  #isEnding = false;

  constructor(calls: Calls, bounds: WriteBounds) {
    this.#calls = calls;
    this.#bounds = bounds;
  }

  add(write: QueuedWrite): void {
    if (this.#waiting.length === 0 && this.#hasRoomFor(write)) {
      this.#begin(write);
      return;
    }
    const { call, replica, size } = write;
    this.#calls.wait(call, { for: 'room', replica });
    if (this.#waitingBytes + size > this.#bounds.waitingBytesMax) this.#calls.expire(call);
    else {
      this.#waiting.push(write);
      this.#waitingBytes += size;
    }
  }

  /** Frees the room of a write that has ended, whatever its outcome, and begins waiting writes. */
  end(size: number): void {
    this.#proposedBytes -= size;
    if (this.#isEnding) return;
    this.#isEnding = true;
    let next = this.#waiting[0];
    while (next !== undefined && (next.call.answered || this.#hasRoomFor(next))) {
      this.#waiting.shift();
      this.#waitingBytes -= next.size;
      if (!next.call.answered) this.#begin(next);
      next = this.#waiting[0];
    }
    this.#isEnding = false;
  }

  /** If nothing is being proposed, one write is always admitted, whatever its size. */
  #hasRoomFor({ size }: QueuedWrite): boolean {
    const bytes = this.#proposedBytes;
    return bytes === 0 || bytes + size <= this.#bounds.proposedBytesMax;
  }

  #begin({ size, begin }: QueuedWrite): void {
    this.#proposedBytes += size;
    begin();
  }
}

interface Committed {
  readonly call: Call;
  readonly replica: Replica;
  readonly index: LogIndex;
  /** The committed version of a write; null for a read. */
  readonly written: Version | null;
  /** Builds the result when all replicas have the index, from the state at that moment. */
  readonly result: (acks: readonly NodeId[]) => Result;
}

/**
 * Consistency `all`: after a quorum has committed, waits until every voter of the group has applied the
 * index (a learner is still catching up and does not count as a copy). A write that waits here is
 * already committed, and a refusal says so. A read has no effect.
 */
export class AllReplicas {
  readonly #calls: Calls;
  readonly #liveness: Liveness;

  constructor(calls: Calls, liveness: Liveness) {
    this.#calls = calls;
    this.#liveness = liveness;
  }

  /**
   * Starts waiting for all replicas. The call's index must be committed and applied here. If this node no
   * longer leads, `Calls.onFollowing` ends the wait in the same step.
   */
  start(committed: Committed): void {
    committed.replica.raft.broadcastCommit();
    this.#check(committed, this.#calls.now);
  }

  /** Checks the waiting calls again. Call it after an acknowledgement, and when a connection has changed. */
  check(replica: Replica): void {
    if (!replica.raft.isLeader) return;
    this.#calls.wake(replica, 'copies', undefined);
    this.#calls.wake(replica, 'proofs', undefined);
  }

  #check(committed: Committed, announcedAt: Tick): void {
    const { call, replica, written, result } = committed;
    const { isLeader } = replica.raft;
    const missing = this.#missing(committed);
    // Give up at once if a replica is down, because waiting would only use up the deadline.
    const down = missing.filter((node) => !this.#liveness.reachable(node));
    if (isLeader && missing.length === 0) this.#calls.answer(call, result(replica.voters));
    else if (isLeader && down.length > 0) this.#giveUp(committed, down);
    else {
      const event = written === null ? 'proofs' : 'copies';
      // After a pause, the deadline can come in the step in which this node loses the leadership. It then
      // no longer knows which replicas are behind.
      const atDeadline = () =>
        replica.raft.isLeader
          ? this.#giveUp(committed, this.#missing(committed))
          : this.#calls.onFollowing(replica, event);
      const next = () =>
        this.#isReportLost(committed, announcedAt)
          ? this.start(committed)
          : this.#check(committed, announcedAt);
      this.#calls.wait(call, { for: event, replica, next, atDeadline });
    }
  }

  /**
   * A follower reports what it has applied in its responses to heartbeats. If only those get lost, the leader
   * announces the commit again, because the response to an append has that index too.
   */
  #isReportLost({ replica, index }: Committed, announcedAt: Tick): boolean {
    if (this.#calls.now - announcedAt < limits.electionTicksMax) return false;
    const isHeard = (node: NodeId) => this.#liveness.silentTicks(node) < limits.electionTicksMin;
    return replica.raft
      .progressOf()
      .some((each) => each.matchIndex >= index && each.appliedIndex < index && isHeard(each.node));
  }

  /**
   * The voters that lack the index. For a read, an unreachable voter counts as missing even if it
   * acknowledged earlier.
   */
  #missing({ replica, index, written }: Committed): readonly NodeId[] {
    if (!replica.raft.isLeader) return replica.voters;
    const applied = new Map(replica.raft.progressOf().map((p) => [p.node, p.appliedIndex]));
    return replica.voters.filter((node) => {
      if (node === this.#liveness.self) return false;
      const behind = (applied.get(node) ?? 0) < index;
      return behind || (written === null && !this.#liveness.reachable(node));
    });
  }

  #giveUp({ call, replica, written }: Committed, missing: readonly NodeId[]): void {
    const names = missing.join(', ');
    if (written === null) {
      const message = `every replica must answer; missing: ${names}`;
      this.#calls.refuse(call, replica, { reason: 'unavailable', message, missing });
      return;
    }
    const have = missing.length === 1 ? 'has' : 'have';
    this.#calls.refuse(call, replica, {
      reason: 'not-at-all',
      effect: 'committed',
      message: `committed by a quorum; ${names} ${have} not applied it yet`,
      missing,
      version: written,
    });
  }
}

const checkTicks = 10;
/** The maximum number of expiries that are proposed for one partition in one check. */
const proposalsMax = 1024;
/**
 * The maximum number of a node's expiries that are proposed and not applied. They must be a small part of the
 * changes that it keeps, or watchers that are between two requests would lose their place.
 */
const openMax = 4096;

/** Drops unused pins, sorts keys, and has expired values deleted in the partitions that this node leads. */
export class Expirations {
  readonly #replicas: Replicas;
  readonly #clock: HybridClock;
  readonly #time: ClusterTime;
  readonly #holds: Holds;
  /** How many expiries each replica has proposed in its last check. */
  readonly #proposed = new WeakMap<Replica, number>();
  /** The position of the replica that is checked first, so that each gets its turn. */
  #first = 0;
  #ticks = 0;

  constructor(replicas: Replicas, clock: HybridClock, time: ClusterTime, holds: Holds) {
    this.#holds = holds;
    this.#replicas = replicas;
    this.#clock = clock;
    this.#time = time;
  }

  tick(ticks: number): void {
    this.#ticks += ticks;
    if (this.#ticks < checkTicks) return;
    const { all } = this.#replicas;
    let room = openMax;
    for (const replica of all) {
      if (replica.machine.kind === 'data') replica.machine.partition.pins.tick(this.#ticks);
      if (replica.raft.isLeader && replica.isProposed('expire'))
        room -= this.#proposed.get(replica) ?? 0;
    }
    this.#ticks = 0;
    // The first scan or range delete after a load would sort all partitions, and keep other clients waiting.
    all.some(({ machine }) => machine.kind === 'data' && machine.partition.sortIfStale());
    const first = this.#first;
    for (let at = 0; at < all.length && room > 0; at++) {
      const replica = all[(first + at) % all.length];
      if (replica?.raft.isLeader && !this.#holds.has(replica)) room -= this.#check(replica, room);
      if (room <= 0) this.#first = first + at + 1;
    }
  }

  /** Returns the number of expiries that it has tried to propose. */
  #check(replica: Replica, room: number): number {
    const { machine } = replica;
    // Skip a partition until its last proposed expiry has been applied.
    if (machine.kind !== 'data' || replica.isProposed('expire')) return 0;
    const { partition } = machine;
    if (!partition.hasExpiries) return 0;
    const due = partition.expired(this.#time.reachedMs, Math.min(room, proposalsMax));
    this.#proposed.set(replica, due.length);
    for (const expiry of due) if (!proposeExpiry(replica, expiry, this.#clock, 'expire')) break;
    return due.length;
  }
}

/** Returns true if the expiry is in the log, now or from before. `names`: see `Replica.propose`. */
function proposeExpiry(
  replica: Replica,
  expiry: ExpiryRow,
  clock: HybridClock,
  ...names: string[]
): boolean {
  if (replica.isProposed(nameOf(expiry))) return true;
  const { key, version } = expiry;
  const command = { kind: 'expire', key, version, hlc: clock.now() } as const;
  return replica.propose(command, nameOf(expiry), ...names).kind === 'proposed';
}

function nameOf({ key, version }: ExpiryRow): string {
  return `expire ${version} ${key}`;
}
