// What a leader knows about another member, and how it sends the log to it (modeled on etcd's
// tracker):
//
//   probe      one append at a time, to find where the logs agree
//   replicate  appends are sent without waiting for acknowledgments, up to a limit
//   snapshot   the member needs compacted entries; one chunk of a snapshot is in flight

import { compareIds, type Lane, type NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';

export type Mode = 'probe' | 'replicate' | 'snapshot';

/** The snapshot chunk that is in flight to a member. */
export interface SnapshotTransfer {
  readonly index: number;
  readonly chunks: number;
  chunk: number;
  sentAt: number;
  /**
   * True if this chunk was sent a second time. Only then may an acknowledgment make the transfer go back to
   * an earlier chunk.
   */
  resent: boolean;
  /** How long to wait for an acknowledgment. It follows the time that the earlier chunks took. */
  resendTicks: number;
}

export class Progress {
  readonly node: NodeId;
  /** Tells whether a learner may become a voter. */
  readonly catchUp: CatchUp;
  /** The logs agree, durably, up to this index. Invariant: match < next. */
  match = 0;
  next: number;
  /** The applied index that the member reported. */
  applied = 0;
  mode: Mode = 'probe';
  /** In mode `probe`: an append is unanswered. */
  paused = false;
  /** True if the connection was lost and nothing has been received since. */
  cut = false;
  /** When the last message arrived, in ticks of the group. */
  heardAt: number;
  /** When the last append with entries was sent. */
  #appendedAt = Number.NEGATIVE_INFINITY;
  #probedAt = Number.NEGATIVE_INFINITY;
  /** The last entry that was sent before the latest heartbeat. */
  askedIndex = 0;
  /** The latest read round that the member confirmed. */
  readRound = 0;
  transfer: SnapshotTransfer | null = null;
  /** The last index of each unanswered append, in rising order. */
  #inFlight: number[] = [];

  /** The lane of the appends in flight. */
  #lane: Lane = 'raft';
  readonly #inFlightMax: number;

  constructor(options: {
    node: NodeId;
    next: number;
    now: number;
    inFlightMax: number;
  }) {
    this.node = options.node;
    this.#inFlightMax = options.inFlightMax;
    this.next = options.next;
    this.heardAt = options.now;
    this.catchUp = new CatchUp({ target: options.next, now: options.now });
  }

  get isWindowFull(): boolean {
    return this.#inFlight.length >= this.#inFlightMax;
  }

  get inFlight(): number {
    return this.#inFlight.length;
  }

  /** True when nothing more is sent until a response arrives. */
  get isPaused(): boolean {
    return this.mode === 'replicate' ? this.isWindowFull : this.paused || this.mode === 'snapshot';
  }

  /** The next entry to send. */
  get nextIndex(): number {
    return this.transfer === null ? this.next : this.transfer.index + 1;
  }

  isActive(now: number): boolean {
    return !this.cut && now - this.heardAt < limits.electionTicksMax;
  }

  /**
   * True when a heartbeat is not needed, because entries were just sent, or appends and answers are being
   * exchanged.
   */
  isInTouch(now: number): boolean {
    if (this.#appendedAt === now && this.#lane === 'raft') return true;
    const since = now - limits.heartbeatTicks;
    return this.mode === 'replicate' && this.#appendedAt > since && this.heardAt > since;
  }

  heard(now: number): void {
    this.heardAt = now;
    this.cut = false;
  }

  /**
   * Switches to probing. After a snapshot transfer, the probe checks whether the snapshot was installed
   * despite a missing response.
   */
  becomeProbe(): void {
    if (this.mode === 'replicate') this.next = this.match + 1;
    else if (this.transfer !== null) this.next = Math.max(this.match, this.transfer.index) + 1;
    this.mode = 'probe';
    this.paused = false;
    this.transfer = null;
    this.#inFlight = [];
  }

  becomeReplicate(): void {
    this.mode = 'replicate';
    this.next = this.match + 1;
    this.paused = false;
    this.transfer = null;
    this.#inFlight = [];
  }

  becomeSnapshot(transfer: SnapshotTransfer): void {
    this.mode = 'snapshot';
    this.paused = false;
    this.transfer = transfer;
    this.#inFlight = [];
  }

  /**
   * A large append on the bulk lane takes longer than a heartbeat, so it gets more time before it
   * is repeated.
   */
  mayProbeAgain(now: number): boolean {
    return this.#lane === 'raft' || now - this.#probedAt >= limits.electionTicksMin;
  }

  /**
   * The lane for the next append; `wanted` depends on its size. The two lanes are not ordered, and
   * a member refuses an append that arrives before the previous one. So small appends follow large
   * ones on the bulk lane, and a large append waits (null) until the small ones before it are
   * acknowledged.
   */
  laneFor(wanted: Lane): Lane | null {
    if (this.#inFlight.length === 0) this.#lane = wanted;
    return this.#lane === 'raft' && wanted === 'bulk' ? null : this.#lane;
  }

  /** `lastIndex`: the last entry of the append; 0 when it was empty. */
  sent(lastIndex: number, now: number): void {
    if (this.mode === 'probe') {
      this.paused = true;
      this.#probedAt = now;
    } else if (lastIndex > 0) {
      this.next = lastIndex + 1;
      this.#appendedAt = now;
      this.#inFlight.push(lastIndex);
    }
  }

  /** The member confirmed that the logs agree up to `index`. */
  matched(index: number): void {
    this.match = Math.max(this.match, index);
    this.next = Math.max(this.next, this.match + 1);
    while (this.#inFlight.length > 0 && (this.#inFlight[0] ?? 0) <= index) this.#inFlight.shift();
  }

  /**
   * The member refused an append after the index `refused`; `guess` is where the logs may agree.
   * Returns false when the response belongs to an earlier append.
   */
  refused(refused: number, guess: number): boolean {
    if (refused <= this.match) return false;
    if (this.mode === 'replicate') {
      this.becomeProbe();
      return true;
    }
    if (this.mode !== 'probe' || refused !== this.next - 1) return false;
    this.next = Math.max(Math.min(refused, guess + 1), this.match + 1);
    this.paused = false;
    return true;
  }
}

/**
 * A member catches up in rounds, each of which ends when it has all entries that were committed at the
 * round's start (after the thesis, section 4.2.1). It is thus compared with the majority, so a network that
 * is slow for everyone does not count against it. It has caught up if a round takes less than `quickTicks`,
 * and has fallen behind if one takes more than `slowTicks`. The gap keeps the status from flickering.
 */
const quickTicks = limits.electionTicksMin;
const slowTicks = limits.electionTicksMax;
/** A single voter commits without the network, so its learners get this much more time for the round trip. */
const aloneTicks = 3 * limits.electionTicksMax;

export class CatchUp {
  /** The commit index when the round began; null between rounds. */
  #target: number | null;
  #startedAt: number;
  #isCaughtUp = false;
  #isPrompt = false;
  #match = 0;

  /** The first round ends at `target`. */
  constructor({ target, now }: { readonly target: number; readonly now: number }) {
    this.#target = target;
    this.#startedAt = now;
  }

  get isCaughtUp(): boolean {
    return this.#isCaughtUp;
  }

  /** As `isCaughtUp`, but it does not become true merely because no more entries were written. */
  get isPrompt(): boolean {
    return this.#isPrompt;
  }

  /** Called after every acknowledgment and with every heartbeat. */
  observe(seen: {
    readonly match: number;
    readonly commitIndex: number;
    readonly now: number;
    /** True if the leader is the only voter. */
    readonly isAlone?: boolean;
  }): void {
    const { match, commitIndex, now, isAlone } = seen;
    const ticks = now - this.#startedAt - (isAlone ? aloneTicks : 0);
    if (this.#target === null) this.#isPrompt ||= match > this.#match;
    else if (match >= this.#target || ticks > slowTicks) {
      // A quick round right after a slow one proves nothing, because its entries were sent during that one.
      this.#isPrompt = ticks <= quickTicks && (this.#isCaughtUp || this.#match === 0);
      this.#isCaughtUp = ticks <= quickTicks;
      if (match >= this.#target) this.#target = null;
    }
    this.#match = match;
    if (this.#target !== null) return;
    if (match >= commitIndex) this.#isCaughtUp = true;
    else {
      this.#target = commitIndex;
      this.#startedAt = now;
    }
  }
}

/** Measures how long one index takes to reach a value that another one had. */
export class Lag {
  #target = 0;
  #since = 0;
  #isShort = false;
  #recent = [0, 0];

  /** The longer time of the last two targets. One may have been set just before it was reached. */
  get recentTicks(): number {
    return Math.max(...this.#recent);
  }

  /** Returns for how many ticks `index` has been short of its target. The next target is `other`. */
  measure(index: number, other: number, now: number): number {
    if (index >= this.#target) {
      if (this.#isShort) this.#recent = [now - this.#since, this.#recent[0] ?? 0];
      this.#isShort = index < other;
      this.#target = other;
      this.#since = now;
    }
    return now - this.#since;
  }
}

/** How long a late member is remembered: 30 seconds. */
const rememberTicks = 3000;

/**
 * The nodes that were late with an acknowledgment, or will be because they are far away. All groups of a node
 * share this, because they reach the same nodes over the same connections.
 */
export class LateMembers {
  readonly #lateAt = new Map<NodeId, number>();
  readonly #now: () => number;
  readonly #latencyMsTo: (node: NodeId) => number;

  /** `now`: in ticks. */
  constructor(now: () => number, latencyMsTo: (node: NodeId) => number = () => 0) {
    this.#now = now;
    this.#latencyMsTo = latencyMsTo;
  }

  add(node: NodeId): void {
    this.#lateAt.set(node, this.#now());
  }

  /** Orders nodes by when they were last late, then by their distance, and then by name. */
  compare(one: NodeId, other: NodeId): number {
    return (
      this.#recentlyLateAt(one) - this.#recentlyLateAt(other) ||
      this.#latencyMsTo(one) - this.#latencyMsTo(other) ||
      compareIds(one, other)
    );
  }

  /** -1 if the node was not late recently. */
  #recentlyLateAt(node: NodeId): number {
    const lateAt = this.#lateAt.get(node) ?? Number.NEGATIVE_INFINITY;
    return this.#now() - lateAt < rememberTicks ? lateAt : -1;
  }
}
