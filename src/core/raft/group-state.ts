// The state of a Raft group (Raft paper, figure 2), shared by the functions of this folder. Other
// folders use `Raft`.

import type { Snapshot, StateRow } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import type { Entry } from '../model/configuration.ts';
import { type LogIndex, logIndex, type NodeId, type Term } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Random } from '../model/random.ts';
import type { RaftBounds, RaftMessage, RaftOptions, Role } from './contract.ts';
import { Configurations, Log, Persistence, RaftOutbox } from './log.ts';
import type { Lag, LateMembers, Progress } from './progress.ts';

/** State that exists only while this node leads. */
export interface Leadership {
  /** All other nodes that receive the log, in order of name. */
  progress: ReadonlyMap<NodeId, Progress>;
  readonly reads: ReadQueue;
  heartbeatElapsed: number;
  /** How long the votes for this leader took. On a slow network, its other responses take as long. */
  readonly electionTicks: number;
  /** How far the fastest other voter is behind the log (stalls.ts). */
  readonly matchLag: Lag;
  /** How far the own disk is behind that voter, behind the commit index, and ahead of it. */
  readonly voterLag: Lag;
  readonly diskLag: Lag;
  readonly commitLag: Lag;
  /** Size of the entries after the commit index. */
  uncommittedBytes: number;
  /** True when appends may have to be sent with the next output. */
  appendsDue: boolean;
  /** All members should have the log up to here. Newer entries go to a majority first. */
  dueIndex: LogIndex;
  transfer: { readonly to: NodeId; readonly startedAt: number } | null;
  /** True when this leader is being removed and has asked another node to take over. */
  transferTried: boolean;
  /** The snapshot that is being sent to lagging members. */
  snapshot: Snapshot | null;
}

/** A snapshot of which only some chunks have arrived. */
export interface IncomingSnapshot {
  readonly leader: NodeId;
  readonly leaderTerm: Term;
  readonly index: LogIndex;
  readonly snapshotTerm: Term;
  readonly chunks: (readonly StateRow[])[];
}

export class RaftState {
  readonly self: NodeId;
  readonly takeSnapshot: () => Snapshot;
  readonly bounds: RaftBounds;
  readonly lateMembers: LateMembers | null;
  readonly log: Log;
  readonly configurations: Configurations;
  readonly persistence: Persistence;
  readonly outbox = new RaftOutbox();
  readonly timer: ElectionTimer;
  /** Peers that are not connected. */
  readonly down = new Set<NodeId>();
  readonly preVotes = new Map<NodeId, boolean>();

  role: Role;
  term: Term;
  votedFor: NodeId | null;
  leader: NodeId | null = null;
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  /** Committed entries up to this index were handed to the driver. */
  deliveredIndex: LogIndex;
  /** Ticks of this group. Does not advance while the group is quiet. */
  now = 0;
  quiet = false;
  /**
   * True if the connection to the leader was lost. This node then considers vote requests at once, although
   * it has heard from the leader recently.
   */
  leaseWaived = false;
  /** This follower reports to the leader as soon as it has applied this index; 0 if no report is due. */
  reportAppliedAt = 0;
  /** The election of the current term, while this node may still win it. */
  candidacy: { readonly startedAt: number; readonly votes: Map<NodeId, boolean> } | null = null;
  /** A leader that has failed starts no election before this time, so that another node wins. */
  abstainsUntil = 0;
  /** The last term in which this node stepped down because no majority responded. */
  lostQuorumIn: Term | null = null;
  /** The entry that this node's disk was late with when it gave up its leadership, or 0. */
  stalledIndex = 0;
  nextReadTicket = 1;
  leadership: Leadership | null = null;
  incoming: IncomingSnapshot | null = null;

  constructor(options: RaftOptions) {
    const { self, start, configuration, appliedIndex } = options;
    assert(appliedIndex >= start.index, 'what the log does not hold must be applied');
    this.self = self;
    this.takeSnapshot = options.takeSnapshot;
    this.bounds = options.bounds ?? limits;
    this.lateMembers = options.lateMembers ?? null;
    this.log = new Log(start, options.entries);
    this.configurations = new Configurations({ index: start.index, configuration });
    this.configurations.append(options.entries);
    this.persistence = new Persistence(this.log);
    this.timer = new ElectionTimer(options.random);
    this.term = options.hardState.term;
    this.votedFor = options.hardState.votedFor;
    this.commitIndex = appliedIndex;
    this.appliedIndex = appliedIndex;
    this.deliveredIndex = appliedIndex;
    this.role = this.isVoter ? 'follower' : 'learner';
    assert(this.term >= this.log.lastTerm, 'the log is newer than the hard state');
    assert(appliedIndex <= this.log.lastIndex, 'applied beyond the end of the log');
  }

  get isVoter(): boolean {
    return this.configurations.isVoter(this.self);
  }

  /** False while the latest configuration is uncommitted, and may still be rolled back. */
  get isConfigurationCommitted(): boolean {
    return this.configurations.currentIndex <= this.commitIndex;
  }

  /**
   * True once an entry of the current term is committed. Until then, a leader may not answer reads or
   * change the configuration (section 5.4.2).
   */
  get hasCommittedInTerm(): boolean {
    return this.log.termAt(this.commitIndex) === this.term;
  }

  /**
   * True when vote requests must be ignored, unless the leader itself requested the election
   * (thesis, section 4.2.3).
   */
  get isLeaseValid(): boolean {
    if (this.leadership !== null) return true;
    if (this.leader === null || this.leaseWaived) return false;
    // While the group is quiet, the timer is stopped and the lease stays valid. The heartbeats between nodes
    // then show whether the leader is alive.
    return this.timer.elapsed < limits.electionTicksMin;
  }

  /**
   * The applied index that is reported to the leader. An installed snapshot counts only when it is
   * durable, because consistency `all` promises a copy on every disk.
   */
  get durablyApplied(): LogIndex {
    return logIndex(Math.min(this.appliedIndex, this.persistence.persistedIndex));
  }

  /** Sends the message once the current term and vote are durable. */
  sendAfterTerm(to: NodeId, message: RaftMessage): void {
    this.#sendAfter(this.persistence.termNumber, to, message);
  }

  /** Sends the message once the log up to `index`, and the term, are durable. */
  sendAfterLog(index: LogIndex, to: NodeId, message: RaftMessage): void {
    this.#sendAfter(this.persistence.logNumber(index), to, message);
  }

  #sendAfter(number: number, to: NodeId, message: RaftMessage): void {
    if (number <= this.persistence.confirmed) this.outbox.send(to, message);
    else this.outbox.hold(number, { to, message, lane: 'raft' });
  }

  /** Appends entries to the log. A configuration among them takes effect at once. */
  append(entries: readonly Entry[]): void {
    this.log.append(entries);
    if (this.configurations.append(entries)) this.configurationChanged();
  }

  /** Removes `index` and everything after it. Configurations among the entries are rolled back. */
  truncateFrom(index: number): void {
    assert(index > this.commitIndex, () => `truncation of committed entry ${index}`);
    this.log.truncateFrom(index);
    this.persistence.truncatedFrom(index);
    if (this.configurations.truncateFrom(index)) this.configurationChanged();
  }

  configurationChanged(): void {
    if (this.role === 'learner' && this.isVoter) this.role = 'follower';
    else if (this.role === 'follower' && !this.isVoter) this.role = 'learner';
  }

  commitTo(index: LogIndex): void {
    if (index <= this.commitIndex) return;
    assert(index <= this.log.lastIndex, () => `commit ${index} beyond the log`);
    if (this.leadership !== null) this.leadership.uncommittedBytes -= this.#bytes(index);
    this.commitIndex = index;
  }

  /** The size of the entries after the commit index, up to `index`. */
  #bytes(index: LogIndex): number {
    let bytes = 0;
    for (let i = this.commitIndex + 1; i <= index; i++) bytes += this.log.entryAt(i)?.size ?? 0;
    return bytes;
  }
}

export interface ReadRound {
  readonly round: number;
  /** The commit index when the round began. Includes every write that was acknowledged before. */
  readonly index: LogIndex;
  readonly tickets: readonly number[];
  readonly begunAt: number;
}

/**
 * Reads that wait for a round of heartbeats (replication.ts). One round serves all reads that
 * arrived before it, and a confirmed round confirms all earlier ones.
 */
export class ReadQueue {
  /** Reads that do not belong to a round yet. */
  #waiting: number[] = [];
  #rounds: ReadRound[] = [];
  #size = 0;
  #newest = 0;
  readonly #roundsMax: number;

  constructor(roundsMax: number) {
    this.#roundsMax = roundsMax;
  }

  get size(): number {
    return this.#size;
  }

  /** The latest unconfirmed round; 0 when there is none. */
  get newestRound(): number {
    return this.#rounds.length > 0 ? this.#newest : 0;
  }

  get oldestBegunAt(): number | undefined {
    return this.#rounds[0]?.begunAt;
  }

  get canBegin(): boolean {
    return this.#waiting.length > 0 && this.#rounds.length < this.#roundsMax;
  }

  add(ticket: number): void {
    this.#waiting.push(ticket);
    this.#size++;
  }

  /** Starts a round with all waiting reads. */
  begin(index: LogIndex, now: number): void {
    this.#newest++;
    this.#rounds.push({ round: this.#newest, index, tickets: this.#waiting, begunAt: now });
    this.#waiting = [];
  }

  /** Removes and returns the oldest round if it is confirmed. */
  takeConfirmed(isConfirmed: (round: number) => boolean): ReadRound | null {
    const oldest = this.#rounds[0];
    if (oldest === undefined || !isConfirmed(oldest.round)) return null;
    this.#rounds.shift();
    this.#size -= oldest.tickets.length;
    return oldest;
  }

  /** All unconfirmed reads, oldest first. */
  tickets(): readonly number[] {
    return [...this.#rounds.flatMap((round) => round.tickets), ...this.#waiting];
  }
}

/**
 * The randomized election timeout (Raft paper, section 5.2), in ticks. It is shortened when the
 * connection to the leader is lost, and extended while another node is being elected.
 */
class ElectionTimer {
  readonly #random: Random;
  #elapsed = 0;
  #deadline: number;
  /** True if the deadline was moved. The leader's next message then resets it to a new random timeout. */
  #moved = false;
  #heldTicks = 0;

  constructor(random: Random) {
    this.#random = random;
    this.#deadline = this.#draw();
  }

  /** Ticks since the last message of the leader, or since the timer was restarted. */
  get elapsed(): number {
    return this.#elapsed;
  }

  get remaining(): number {
    return Math.max(1, this.#deadline - this.#elapsed);
  }

  /** Called instead of `tick` while this node's vote is being written, because it cannot be sent before. */
  hold(ticks: number): void {
    this.#heldTicks += ticks;
  }

  /** Returns true when the timeout has passed. */
  tick(ticks: number): boolean {
    // With slow disks, the timeouts must differ by more than a write takes, or every vote would be split.
    const writeTicks = Math.min(this.#heldTicks, 2 * limits.electionTicksMax);
    if (writeTicks > limits.lateTicksMax) this.postpone(writeTicks, 6 * writeTicks);
    this.#heldTicks = 0;
    this.#elapsed += ticks;
    return this.#elapsed >= this.#deadline;
  }

  restart(): void {
    this.#elapsed = 0;
    this.#deadline = this.#draw();
    this.#moved = false;
  }

  /**
   * Resets the timer when the leader is heard. It keeps the current timeout, so that heartbeats consume no
   * random numbers.
   */
  leaderHeard(): void {
    if (this.#moved) this.restart();
    else this.#elapsed = 0;
  }

  /** Fires within 1 to `ticksMax` ticks after `delayTicks`, or earlier if it was already due. */
  hurry(ticksMax: number, delayTicks = 0): void {
    const soon = this.#elapsed + delayTicks + this.#random.between(1, ticksMax);
    this.#deadline = Math.min(this.#deadline, soon);
    this.#moved = true;
  }

  /** Does not fire for the next `ticksMin` to `ticksMax` ticks. */
  postpone(ticksMin: number, ticksMax = 2 * ticksMin): void {
    const later = this.#elapsed + this.#random.between(ticksMin, ticksMax);
    this.#deadline = Math.max(this.#deadline, later);
    this.#moved = true;
  }

  #draw(): number {
    return this.#random.between(limits.electionTicksMin, limits.electionTicksMax - 1);
  }
}
