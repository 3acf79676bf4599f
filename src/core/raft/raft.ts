// A Raft group as a pure state machine (Ongaro and Ousterhout 2014; Ongaro's thesis). Its contract
// is in contract.ts, its state in group-state.ts. The other files are functions on that state:
//
//   step ─► election.ts: terms, votes, roles     following.ts: entries from a leader
//        └► leading.ts: answers of the members, ticks ─► replication.ts: entries, snapshots, heartbeats
//   proposeConfiguration ─► reconfiguration.ts
//   takeOutput ─► log.ts: what must become durable, and the messages that wait for it

import { assert, assertNever } from '../model/assert.ts';
import type { Command } from '../model/command.ts';
import type { Configuration, Entry, MemberChange } from '../model/configuration.ts';
import { compareIds, type LogIndex, logIndex, type NodeId, type Term } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type {
  ChangeResult,
  MemberProgress,
  ProposeRefusal,
  ProposeResult,
  RaftMessage,
  RaftOptions,
  RaftOutput,
  RaftView,
  ReadIndexResult,
  Role,
} from './contract.ts';
import {
  admit,
  answerVoteRequest,
  appendAsLeader,
  appendNoop,
  becomeFollower,
  beginTransfer,
  countOwnVote,
  countVote,
  onElectionTimeout,
  onPeerDown,
  onPeerUp,
  onTimeoutNow,
  startFirstElection,
  startPreVote,
} from './election.ts';
import { onAppend, onHeartbeat, onInstallSnapshot, reportProgress } from './following.ts';
import { type Leadership, RaftState } from './group-state.ts';
import { advanceCommit, onAnswer, tickLeader } from './leading.ts';
import { isAnswering, isCaughtUp, proposeChanges } from './reconfiguration.ts';
import {
  beginReadRound,
  broadcastCommit,
  compactionFloor,
  leaveQuiet,
  replicate,
  resumeNewMembers,
  wake,
} from './replication.ts';

const noEntries: readonly Entry[] = [];

export class Raft {
  readonly #state: RaftState;

  constructor(options: RaftOptions) {
    this.#state = new RaftState(options);
  }

  get isLeader(): boolean {
    return this.#state.leadership !== null;
  }

  /** True while the group is idle: `tick` has no effect and need not be called. */
  get isQuiet(): boolean {
    return this.#state.quiet;
  }

  /**
   * How many ticks the driver may combine into one call while the group is awake. Combining them lets all
   * groups of a node send their heartbeats together.
   */
  get restingTicks(): number {
    const { leadership, timer } = this.#state;
    return leadership === null
      ? Math.min(limits.heartbeatTicks, timer.remaining)
      : limits.heartbeatTicks;
  }

  /** True from when this node gives up its leadership because of its disk, until that write completes. */
  get isDiskStalled(): boolean {
    return this.#state.persistence.persistedIndex < this.#state.stalledIndex;
  }

  get role(): Role {
    return this.#state.role;
  }

  /** The latest configuration in the log, committed or not. */
  get configuration(): Configuration {
    return this.#state.configurations.current;
  }

  /** True when the configuration in force contains this node as a voter or learner. */
  get isMember(): boolean {
    return this.#state.configurations.isMember(this.#state.self);
  }

  get leader(): NodeId | null {
    return this.#state.leader;
  }

  get term(): Term {
    return this.#state.term;
  }

  step(from: NodeId, message: RaftMessage): void {
    const state = this.#state;
    if (from === state.self || !admit(state, from, message)) return;
    switch (message.kind) {
      case 'request-vote':
        answerVoteRequest(state, from, message);
        break;
      case 'vote':
        countVote(state, from, message);
        break;
      case 'append':
        onAppend(state, from, message);
        break;
      case 'heartbeat':
        onHeartbeat(state, from, message);
        break;
      case 'install-snapshot':
        onInstallSnapshot(state, from, message);
        break;
      case 'timeout-now':
        onTimeoutNow(state);
        break;
      case 'appended':
      case 'heartbeat-ack':
      case 'snapshot-ack':
        onAnswer(state, from, message);
        break;
      default:
        assertNever(message);
    }
  }

  /** `ticks` × `limits.tickMs` have passed. */
  tick(ticks = 1): void {
    const state = this.#state;
    if (state.quiet) return;
    state.now += ticks;
    if (state.leadership !== null) tickLeader(state, state.leadership, ticks);
    else if (!state.persistence.isTermDurable) state.timer.hold(ticks);
    else if (state.timer.tick(ticks)) onElectionTimeout(state);
  }

  /** Appends a command to the leader's log. `size`: its approximate bytes on the wire. */
  propose(command: Command, size: number): ProposeResult {
    const { leadership } = this.#state;
    const refusal = this.#refusal(leadership);
    if (leadership === null || refusal !== null) {
      return refusal ?? { kind: 'not-leader', leader: this.#state.leader };
    }
    leaveQuiet(this.#state);
    const content = { payload: { kind: 'command', command }, size } as const;
    const index = appendAsLeader(this.#state, leadership, content);
    return { kind: 'proposed', index, term: this.#state.term };
  }

  #refusal(leadership: Leadership | null): ProposeRefusal | null {
    if (leadership === null) return null;
    const { transfer, uncommittedBytes } = leadership;
    if (transfer !== null) return { kind: 'transferring', to: transfer.to };
    // The size of the new entry does not count, or a stream of small entries could keep a large one out.
    const over = uncommittedBytes >= this.#state.bounds.uncommittedBytesMax;
    return over ? { kind: 'overloaded', uncommittedBytes } : null;
  }

  /**
   * Changes the roles of all given nodes at once. A new node must be a learner until it has caught
   * up. The change is complete when view() shows a configuration without outgoing voters at an
   * applied index. A leader that is removed transfers its leadership first. `epoch`: the placement
   * that requires the change.
   */
  proposeConfiguration(changes: readonly MemberChange[], epoch = 0): ChangeResult {
    const { leadership } = this.#state;
    if (leadership === null) return { kind: 'not-leader', leader: this.#state.leader };
    return proposeChanges(this.#state, leadership, changes, epoch);
  }

  /**
   * Requests a linearizable read. The ticket appears in `reads` or `lostReads` of a later output.
   */
  readIndex(): ReadIndexResult {
    const state = this.#state;
    const { leadership } = state;
    if (leadership === null) return { kind: 'not-leader', leader: state.leader };
    if (leadership.reads.size >= state.bounds.pendingReadsMax) return { kind: 'overloaded' };
    leaveQuiet(state);
    const ticket = state.nextReadTicket++;
    leadership.reads.add(ticket);
    return { kind: 'waiting', ticket };
  }

  /** Starts a PreVote now, unless this node leads or may not vote. */
  campaign(): void {
    startPreVote(this.#state, 'start');
  }

  /** As `campaign`, but the first election of a new group needs no PreVote. */
  campaignFirst(): void {
    startFirstElection(this.#state);
  }

  /**
   * The connection to `peer` was lost, or its node has been silent for an election timeout. Until
   * onPeerUp is called, an idle leader goes quiet without waiting for this peer. May also be called
   * for peers that were never connected.
   */
  onPeerDown(peer: NodeId, isNext = true): void {
    onPeerDown(this.#state, peer, isNext);
  }

  /** There is a new connection to `peer`, or its node is no longer silent. */
  onPeerUp(peer: NodeId): void {
    onPeerUp(this.#state, peer);
  }

  /** Starts the timers of a quiet group again. */
  wake(): void {
    wake(this.#state);
  }

  /** Steps down if this node leads. */
  resign(): void {
    const state = this.#state;
    if (state.leadership !== null) becomeFollower(state, state.term, null);
  }

  /** Returns false when this node does not lead, or `to` is not another connected voter. */
  transferLeadership(to: NodeId): boolean {
    const { leadership } = this.#state;
    return leadership !== null && beginTransfer(this.#state, leadership, to);
  }

  /** Appends an empty entry, whose acknowledgments show which members are `prompt` now. */
  probeMembers(): void {
    const { leadership } = this.#state;
    if (leadership === null || leadership.transfer !== null) return;
    leaveQuiet(this.#state);
    appendNoop(this.#state, leadership);
  }

  /** Makes the next appends send the whole log to all members, not only to a majority. */
  includeAll(): void {
    const { leadership, log } = this.#state;
    if (leadership !== null) leadership.dueIndex = log.lastIndex;
  }

  /** Sends the commit index to all members, which then report what they have applied. */
  broadcastCommit(): void {
    const { leadership } = this.#state;
    if (leadership !== null) broadcastCommit(this.#state, leadership);
  }

  /** All writes up to `number` are durable. */
  onPersisted(number: number): void {
    const state = this.#state;
    state.persistence.onPersisted(number);
    state.outbox.release(state.persistence.confirmed);
    countOwnVote(state);
    if (state.leadership !== null) advanceCommit(state, state.leadership);
  }

  /** The state machine has applied all entries up to `index`. */
  onApplied(index: LogIndex): void {
    const state = this.#state;
    assert(index <= state.deliveredIndex, () => `applied ${index}, which was not handed out`);
    if (index <= state.appliedIndex) return;
    state.appliedIndex = index;
    if (state.leadership !== null) resumeNewMembers(state, state.leadership);
    if (state.reportAppliedAt === 0 || index < state.reportAppliedAt) return;
    state.reportAppliedAt = 0;
    if (state.leader !== null && state.leadership === null) reportProgress(state, state.leader, 0);
  }

  /**
   * Removes applied entries up to `index` from memory, except those that a snapshot in progress
   * needs.
   */
  compact(index: LogIndex): void {
    const state = this.#state;
    const to = logIndex(Math.min(index, state.appliedIndex, compactionFloor(state)));
    if (to <= state.log.start.index) return;
    state.log.compactTo(to);
    state.configurations.compactTo(to);
  }

  /** Everything that the driver must do now; null when there is nothing. */
  takeOutput(): RaftOutput | null {
    const state = this.#state;
    if (state.leadership !== null) {
      beginReadRound(state, state.leadership);
      if (state.leadership.appendsDue) replicate(state, state.leadership);
    }
    const persist = state.persistence.take(state);
    const committed = this.#takeCommitted();
    const { outbox } = state;
    if (persist === null && committed.length === 0 && outbox.isEmpty) return null;
    const { messages, reads, lostReads, decisions } = outbox.take();
    return { persist, committed, messages, reads, lostReads, decisions };
  }

  #takeCommitted(): readonly Entry[] {
    const state = this.#state;
    const upTo = Math.min(state.commitIndex, state.persistence.persistedIndex);
    if (upTo <= state.deliveredIndex) return noEntries;
    const committed = state.log.slice(state.deliveredIndex + 1, upTo);
    state.deliveredIndex = logIndex(upTo);
    return committed;
  }

  /** Undefined when the log does not contain the entry. */
  termAt(index: LogIndex): Term | undefined {
    return this.#state.log.termAt(index);
  }

  /** Entries in memory from `from` to `to`, both included. */
  entriesBetween(from: LogIndex, to: LogIndex): readonly Entry[] {
    const { log } = this.#state;
    return log.slice(Math.max(from, log.start.index + 1), Math.min(to, log.lastIndex));
  }

  /** The members that are known to have the log up to `index`, including this node, sorted. */
  holdersOf(index: LogIndex): readonly NodeId[] {
    const { self, leadership } = this.#state;
    const holders: NodeId[] = [];
    // `progress` is sorted by name, so the result needs no sorting. This runs for every write.
    for (const { node, match } of leadership?.progress.values() ?? []) {
      if (match < index) continue;
      if (compareIds(self, node) < 0 && !holders.includes(self)) holders.push(self);
      holders.push(node);
    }
    if (!holders.includes(self)) holders.push(self);
    return holders;
  }

  /**
   * What the leader knows about every member, including itself, sorted by name. Empty on other
   * nodes.
   */
  progressOf(): readonly MemberProgress[] {
    const state = this.#state;
    if (state.leadership === null) return [];
    const rows: MemberProgress[] = [...state.leadership.progress.values()].map((progress) => ({
      node: progress.node,
      matchIndex: logIndex(progress.match),
      appliedIndex: logIndex(progress.applied),
      active: progress.isActive(state.now),
      learner: !state.configurations.isVoter(progress.node),
      standing: state.configurations.standingOf(progress.node),
      caughtUp: isAnswering(state, progress) && isCaughtUp(state, progress),
      prompt: progress.isActive(state.now) && progress.catchUp.isPrompt,
      mode: progress.mode,
      nextIndex: logIndex(progress.nextIndex),
      inFlight: progress.inFlight,
      paused: progress.isPaused,
    }));
    rows.push({
      node: state.self,
      matchIndex: state.persistence.persistedIndex,
      appliedIndex: state.appliedIndex,
      active: true,
      learner: !state.isVoter,
      standing: state.configurations.standingOf(state.self),
      caughtUp: true,
      prompt: true,
      mode: 'replicate',
      nextIndex: logIndex(state.persistence.persistedIndex + 1),
      inFlight: 0,
      paused: false,
    });
    return rows.sort((a, b) => compareIds(a.node, b.node));
  }

  view(): RaftView {
    const { role, term, votedFor, leader, log, commitIndex, appliedIndex, quiet } = this.#state;
    return {
      role,
      term,
      votedFor,
      leader,
      start: log.start,
      lastIndex: log.lastIndex,
      persistedIndex: this.#state.persistence.persistedIndex,
      commitIndex,
      appliedIndex,
      configuration: this.#state.configurations.current,
      configurationIndex: this.#state.configurations.currentIndex,
      standing: this.#state.configurations.standingOf(this.#state.self),
      logBytes: log.bytes,
      quiet,
    };
  }
}
