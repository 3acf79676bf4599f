// What a leader does when time passes, and when its members answer.

import { assertNever } from '../model/assert.ts';
import { jointIndex, jointVote } from '../model/configuration.ts';
import { type LogIndex, logIndex, type NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Appended, HeartbeatAck, SnapshotAck } from './contract.ts';
import { becomeFollower, continueTransfer, endLateTransfer } from './election.ts';
import type { Leadership, RaftState } from './group-state.ts';
import type { Progress } from './progress.ts';
import { continueChange, observeCatchUp, observeCatchUps, stepDown } from './reconfiguration.ts';
import {
  confirmReads,
  findLateMembers,
  goQuiet,
  mayGoQuiet,
  onSnapshotAck,
  replicateWithHeartbeat,
  resendChunks,
  sendAppend,
  sendDueHeartbeats,
  wake,
} from './replication.ts';
import { findStall } from './stalls.ts';

/**
 * What a leader does periodically: check that a quorum still answers (CheckQuorum; thesis, section
 * 6.2), send heartbeats, and repeat messages that may have been lost.
 */
export function tickLeader(state: RaftState, leadership: Leadership, ticks: number): void {
  leadership.heartbeatElapsed += ticks;
  if (leadership.heartbeatElapsed < limits.heartbeatTicks) return;
  leadership.heartbeatElapsed = 0;
  if (!hearsQuorum(state, leadership)) {
    state.outbox.report({ kind: 'resignation', term: state.term, reason: 'no-quorum' });
    if (state.lostQuorumIn === state.term - 1) abstain(state);
    state.lostQuorumIn = state.term;
    becomeFollower(state, state.term, null);
    return;
  }
  const stall = findStall(state, leadership);
  if (stall !== null) {
    state.outbox.report({ kind: 'resignation', term: state.term, reason: stall });
    abstain(state);
    stepDown(state, leadership);
    return;
  }
  endLateTransfer(state, leadership);
  observeCatchUps(state, leadership);
  continueChange(state, leadership);
  if (state.leadership !== leadership) return;
  if (mayGoQuiet(state, leadership)) {
    goQuiet(state, leadership);
    return;
  }
  replicateWithHeartbeat(state, leadership);
  sendDueHeartbeats(state, leadership);
  resendChunks(state, leadership);
  continueTransfer(state, leadership);
}

/** A node that can win elections but cannot lead may have the longest log, and would win the next one too. */
function abstain(state: RaftState): void {
  state.abstainsUntil = state.now + 4 * limits.electionTicksMax;
}

/** A leader that no majority has answered for an election timeout must step down. */
function hearsQuorum(state: RaftState, leadership: Leadership): boolean {
  const oldest = state.now - limits.electionTicksMax;
  const result = jointVote(state.configurations.votingSets, (voter) => {
    const progress = leadership.progress.get(voter);
    return voter === state.self || (progress !== undefined && progress.heardAt > oldest);
  });
  return result === 'won';
}

/** Handles a refused append: the member's log differs from ours, or ends, before that append. */
function onRefused(
  state: RaftState,
  leadership: Leadership,
  progress: Progress,
  refusal: Appended,
): void {
  if (!progress.refused(refusal.index, guessAgreement(state, refusal))) return;
  leadership.appendsDue = true;
}

/** The last point where the logs may agree. Takes one round trip for each term that differs. */
function guessAgreement(state: RaftState, refusal: Appended): LogIndex {
  return state.log.lastIndexOfTermAtMost(refusal.hintTerm, refusal.hintIndex);
}

/** Handles a member's confirmation that its log agrees up to `index`, after an append or a snapshot. */
function onMatched(
  state: RaftState,
  leadership: Leadership,
  progress: Progress,
  index: LogIndex,
): void {
  const before = progress.match;
  progress.matched(index);
  observeCatchUp(state, progress);
  leaveMode(state, progress, index);
  if (progress.match > before) {
    findLateMembers(state, leadership, index);
    advanceCommit(state, leadership);
  }
  leadership.appendsDue = true;
  continueTransfer(state, leadership);
}

/**
 * Switches to pipelined appends once the logs agree, if our log still has the entries that follow.
 */
function leaveMode(state: RaftState, progress: Progress, index: LogIndex): void {
  if (progress.mode === 'probe') {
    if (index >= progress.next - 1) progress.becomeReplicate();
  } else if (progress.mode === 'snapshot') {
    if (progress.match >= state.log.start.index) progress.becomeReplicate();
    else if (index >= (progress.transfer?.index ?? 0)) progress.becomeProbe();
  }
}

/**
 * Advances the commit index to the highest index that a majority has. Only entries of the current term are
 * committed by counting replicas; they commit all entries before them (Raft paper, section 5.4.2, figure
 * 8).
 */
export function advanceCommit(state: RaftState, leadership: Leadership): void {
  const index = jointIndex(state.configurations.votingSets, (voter) => {
    if (voter === state.self) return state.persistence.persistedIndex;
    return logIndex(leadership.progress.get(voter)?.match ?? 0);
  });
  if (index <= state.commitIndex || state.log.termAt(index) !== state.term) return;
  state.commitTo(index);
  continueChange(state, leadership);
}

/** Called after a heartbeat was answered: repeats an append that may have been lost. */
function repeatAppend(state: RaftState, leadership: Leadership, progress: Progress): void {
  if (progress.mode === 'probe') {
    if (!progress.mayProbeAgain(state.now)) return;
    progress.paused = false;
    leadership.appendsDue = true;
  } else if (progress.mode === 'replicate' && progress.inFlight > 0) {
    if (progress.next > state.log.start.index) sendAppend(state, progress, 0);
    else {
      // The unanswered appends may be lost, and their entries are already compacted. Go back to probing,
      // which leads to a snapshot if the member lacks them.
      progress.becomeProbe();
      leadership.appendsDue = true;
    }
  }
}

type FollowerResponse = Appended | HeartbeatAck | SnapshotAck;

export function onAnswer(state: RaftState, from: NodeId, answer: FollowerResponse): void {
  const { leadership } = state;
  const progress = leadership?.progress.get(from);
  if (leadership === null || progress === undefined) return;
  progress.heard(state.now);
  switch (answer.kind) {
    case 'appended':
      onAppended(state, leadership, progress, answer);
      break;
    case 'heartbeat-ack':
      onHeartbeatAck(state, leadership, progress, answer);
      break;
    case 'snapshot-ack': {
      const index = onSnapshotAck(state, leadership, progress, answer);
      if (index !== null) onMatched(state, leadership, progress, index);
      break;
    }
    default:
      assertNever(answer);
  }
}

function onAppended(
  state: RaftState,
  leadership: Leadership,
  progress: Progress,
  answer: Appended,
): void {
  // Ignore a response about an index beyond the end of our log. We never sent it, so the sender is faulty.
  if (answer.index > state.log.lastIndex) return;
  // Every append to a member ends at or after the entry that added it, so an acknowledgment of less is from
  // an earlier membership. The node may have dropped that log since, and `match` can never decrease.
  const isFirst = answer.success && progress.match === 0;
  if (isFirst && answer.index < state.configurations.memberSince(progress.node)) return;
  progress.applied = Math.max(progress.applied, answer.appliedIndex);
  if (answer.success) onMatched(state, leadership, progress, answer.index);
  else onRefused(state, leadership, progress, answer);
}

function onHeartbeatAck(
  state: RaftState,
  leadership: Leadership,
  progress: Progress,
  answer: HeartbeatAck,
): void {
  progress.applied = Math.max(progress.applied, answer.appliedIndex);
  if (answer.lastIndex < state.log.lastIndex) wake(state);
  repeatAppend(state, leadership, progress);
  if (answer.readRound > progress.readRound) {
    progress.readRound = answer.readRound;
    confirmReads(state, leadership);
  }
}
