// Membership changes (Ongaro's thesis, chapter 4), one at a time. A configuration is a log entry,
// and is in force on every node as soon as its log contains it:
//
//   C_old ──one voter added or removed──────────────────────────► C_new
//     └─────anything else──► C_old,new ──committed──► C_new
//
// The next configuration is appended only after the previous one is committed, and after the leader
// has committed an entry of its own term. So two configurations whose majorities do not overlap are
// never in use at the same time. A leader that is removed transfers its leadership if it can.
// Otherwise it leads until C_new is committed, without counting itself, and then steps down.

import {
  type Configuration,
  isJoint,
  isSame,
  jointOf,
  leftJoint,
  type MemberChange,
  majority,
  needsJoint,
  withChanges,
} from '../model/configuration.ts';
import type { LogIndex, NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { ChangeRefusal, ChangeResult } from './contract.ts';
import { appendAsLeader, becomeFollower, beginTransfer, followConfiguration } from './election.ts';
import type { Leadership, RaftState } from './group-state.ts';
import type { Progress } from './progress.ts';
import {
  broadcastCommit,
  confirmReads,
  leaveQuiet,
  replicateToAll,
  sendCommit,
} from './replication.ts';

/** The approximate size of a configuration entry: a fixed part, and an overhead for each name. */
const entryBytes = 16;
const nameBytes = 2;

/** Appends a configuration entry. The previous configuration must be committed. */
function appendConfiguration(
  state: RaftState,
  leadership: Leadership,
  configuration: Configuration,
): LogIndex {
  const { voters, votersOutgoing, learners } = configuration;
  const names = [...voters, ...votersOutgoing, ...learners];
  const size = names.reduce((bytes, name) => bytes + name.length + nameBytes, entryBytes);
  const payload = { kind: 'configuration', configuration } as const;
  const index = appendAsLeader(state, leadership, { payload, size });
  followConfiguration(state, leadership);
  // Check the pending reads, which may have been waiting for nodes that are no longer voters.
  confirmReads(state, leadership);
  return index;
}

/** Called with every heartbeat, so that a slow learner is noticed even without acknowledgments. */
export function observeCatchUps(state: RaftState, leadership: Leadership): void {
  for (const progress of leadership.progress.values()) observeCatchUp(state, progress);
}

export function observeCatchUp(state: RaftState, { catchUp, match }: Progress): void {
  const isAlone = state.configurations.current.voters.length === 1;
  catchUp.observe({ match, commitIndex: state.commitIndex, now: state.now, isAlone });
}

/**
 * Takes the next step of a membership change. Called when entries were committed, and with every heartbeat.
 */
export function continueChange(state: RaftState, leadership: Leadership): void {
  if (!state.isConfigurationCommitted || !state.hasCommittedInTerm) return;
  notifyRemoved(state, leadership);
  if (isJoint(state.configurations.current)) leaveJoint(state, leadership);
  else if (!state.isVoter) stepDown(state, leadership);
}

/**
 * Tells removed members that their removal is committed. It is the last message that they receive.
 */
function notifyRemoved(state: RaftState, leadership: Leadership): void {
  const isGone = ({ node }: Progress) => !state.configurations.isMember(node);
  const gone = [...leadership.progress.values()].filter(isGone);
  if (gone.length === 0) return;
  // Send even if an earlier probe is unanswered, because this is the last chance. A removed node that was the
  // leader may still need to learn whether its proposals were committed.
  for (const progress of gone) if (progress.mode === 'probe') progress.paused = false;
  replicateToAll(state, leadership);
  for (const progress of gone) sendCommit(state, progress);
  followConfiguration(state, leadership);
}

function leaveJoint(state: RaftState, leadership: Leadership): void {
  const { current } = state.configurations;
  if (!current.voters.includes(state.self) && isTransferring(state, leadership)) return;
  appendConfiguration(state, leadership, leftJoint(current));
}

/**
 * A leader that is being removed transfers its leadership while the joint configuration is in
 * force, because it is still a member then. The successor completes the change. If nobody takes
 * over within an election timeout, this leader completes it.
 */
function isTransferring(state: RaftState, leadership: Leadership): boolean {
  if (leadership.transfer !== null) return true;
  if (leadership.transferTried) return false;
  leadership.transferTried = true;
  const successor = successorOf(state, leadership);
  return successor !== null && beginTransfer(state, leadership, successor);
}

/**
 * Steps down and tells a successor to start an election at once, so that the group does not wait for a
 * timeout.
 */
export function stepDown(state: RaftState, leadership: Leadership): void {
  broadcastCommit(state, leadership);
  const successor = successorOf(state, leadership);
  leadership.transfer = null;
  becomeFollower(state, state.term, null);
  if (successor !== null) state.outbox.send(successor, { kind: 'timeout-now', term: state.term });
}

/** The reachable voter with the longest log; among equals the first by name. */
function successorOf(state: RaftState, leadership: Leadership): NodeId | null {
  let successor: Progress | null = null;
  for (const node of state.configurations.current.voters) {
    const progress = leadership.progress.get(node);
    if (progress === undefined || !isAnswering(state, progress)) continue;
    if (successor === null || progress.match > successor.match) successor = progress;
  }
  return successor?.node ?? null;
}

export function isAnswering(state: RaftState, progress: Progress): boolean {
  return progress.isActive(state.now) && !state.down.has(progress.node);
}

export function proposeChanges(
  state: RaftState,
  leadership: Leadership,
  changes: readonly MemberChange[],
  epoch: number,
): ChangeResult {
  const untimely = whyNotNow(state, leadership);
  if (untimely !== null) return untimely;
  const before = state.configurations.current;
  const after = withChanges(before, changes, epoch);
  const refusal = refusalOf(state, leadership, before, after);
  if (refusal !== null) return refusal;
  leaveQuiet(state);
  const { self, term } = state;
  const losesVote = before.voters.includes(self) && !after.voters.includes(self);
  const joint = losesVote || needsJoint(before, after);
  const configuration = joint ? jointOf(before, after) : after;
  const index = appendConfiguration(state, leadership, configuration);
  return { kind: 'proposed', index, term };
}

/** Why no change is possible now. */
function whyNotNow(state: RaftState, { transfer }: Leadership): ChangeRefusal | null {
  if (transfer !== null) return { kind: 'transferring', to: transfer.to };
  const { current: configuration, currentIndex: index } = state.configurations;
  if (isJoint(configuration) || index > state.appliedIndex) {
    return { kind: 'change-in-progress', configuration, index };
  }
  // Allow no change until an entry of this term is committed. Otherwise the change could conflict with an
  // uncommitted configuration of an earlier leader (Ongaro's correction of single-server changes, 2015).
  return state.hasCommittedInTerm ? null : { kind: 'term-not-committed' };
}

/** Why this change is not possible. */
function refusalOf(
  state: RaftState,
  leadership: Leadership,
  before: Configuration,
  after: Configuration,
): ChangeRefusal | null {
  if (after.voters.length === 0) return { kind: 'no-voters' };
  if (isSame(before, after)) return { kind: 'no-change' };
  const members = after.voters.length + after.learners.length;
  if (members > limits.groupMembersMax) {
    return { kind: 'too-many-members', members, membersMax: limits.groupMembersMax };
  }
  for (const node of after.voters) {
    if (before.voters.includes(node)) continue;
    const refusal = refusePromotion(state, leadership, node, before);
    if (refusal !== null) return refusal;
  }
  return refuseLossOfQuorum(state, leadership, before, after);
}

/**
 * Refuses to promote a node that has not caught up, because it would raise the majority without being able
 * to contribute to it (thesis, section 4.2.1).
 */
function refusePromotion(
  state: RaftState,
  leadership: Leadership,
  node: NodeId,
  before: Configuration,
): ChangeRefusal | null {
  const progress = leadership.progress.get(node);
  if (progress === undefined || !before.learners.includes(node)) {
    return { kind: 'not-a-learner', node };
  }
  const { lastIndex } = state.log;
  const { match } = progress;
  observeCatchUp(state, progress);
  const active = isAnswering(state, progress);
  if (active && isCaughtUp(state, progress)) return null;
  return { kind: 'not-caught-up', node, entriesBehind: lastIndex - match, active };
}

/**
 * True if the learner keeps up with the log, and has the entry with the current configuration. A node that
 * was removed and added again needs that entry: without it, it believes that it is not a member, and refuses
 * to vote.
 */
export function isCaughtUp(state: RaftState, { catchUp, match }: Progress): boolean {
  return catchUp.isCaughtUp && match >= state.configurations.currentIndex;
}

/**
 * Refuses a change if too few of the new voters respond, because the group could then never commit anything
 * again.
 */
function refuseLossOfQuorum(
  state: RaftState,
  leadership: Leadership,
  before: Configuration,
  after: Configuration,
): ChangeRefusal | null {
  if (before.voters.join() === after.voters.join()) return null;
  const active = after.voters.filter((node) => {
    const progress = leadership.progress.get(node);
    return node === state.self || (progress !== undefined && isAnswering(state, progress));
  });
  const needed = majority(after.voters.length);
  return active.length >= needed ? null : { kind: 'no-quorum', active, needed };
}
