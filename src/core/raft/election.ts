// Who leads a Raft group: terms, votes and roles (Raft paper, sections 5.1, 5.2 and 5.4.1; PreVote and leases
// from the thesis, sections 9.6, 4.2.3 and 6.2).
//
//   follower ──timeout──► pre-candidate ──majority would vote──► candidate ──majority──► leader
//      ▲                        │                                    │                     │
//      └──── newer term, a leader of this term, or a lost vote ──────┴─────────────────────┘
//
// `ruleOfVote` has the rule for granting a vote: one durable vote in each term, and only for a log that is at
// least as up-to-date. Everything else serves to elect a leader quickly, because many groups fail over at the
// same time.

import { assert } from '../model/assert.ts';
import { type Entry, jointVote, type Payload } from '../model/configuration.ts';
import {
  compareIds,
  type LogIndex,
  logIndex,
  type NodeId,
  type Term,
  term as toTerm,
} from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { CampaignReason, RaftMessage, RequestVote, Vote, VoteRule } from './contract.ts';
import { type Leadership, type RaftState, ReadQueue } from './group-state.ts';
import { Lag, Progress } from './progress.ts';
import { leaveQuiet, restartQuorumCheck, wake } from './replication.ts';

/**
 * Asks the voters whether this node could win an election. Does nothing on leaders and learners.
 */
export function startPreVote(state: RaftState, reason: CampaignReason): void {
  if (state.leadership !== null || !mayCampaign(state)) return;
  reportCampaign(state, reason, true);
  becomePreCandidate(state);
  for (const voter of state.configurations.voters()) askForVote(state, voter, false);
  tallyPreVotes(state);
}

/**
 * As `startPreVote`, but skips the PreVote in a group that never had a leader: there is nobody to
 * disturb, and a new cluster is ready one round trip sooner.
 */
export function startFirstElection(state: RaftState): void {
  if (state.term > 0) startPreVote(state, 'start');
  else if (mayCampaign(state)) startElection(state, 'new-group');
}

export function onElectionTimeout(state: RaftState): void {
  if (mayCampaign(state) && state.now >= state.abstainsUntil)
    startPreVote(state, reasonOfTimeout(state));
  else {
    state.leader = null;
    state.timer.restart();
  }
}

function reasonOfTimeout({ role, leader, leaseWaived }: RaftState): CampaignReason {
  if (role === 'pre-candidate' || role === 'candidate') return 'undecided';
  if (leader === null) return 'no-leader';
  return leaseWaived ? 'leader-lost' : 'leader-silent';
}

function startElection(state: RaftState, reason: CampaignReason): void {
  reportCampaign(state, reason, false);
  becomeCandidate(state);
  // The voters ignore the lease of a leader that has requested the election.
  const transfer = reason === 'transfer';
  for (const voter of state.configurations.voters()) askForVote(state, voter, transfer);
}

/** Repeats the vote request to a voter that has just connected and has not answered yet. */
function askAgainForVote(state: RaftState, voter: NodeId): void {
  if (state.role !== 'pre-candidate' && state.role !== 'candidate') return;
  const votes = state.role === 'candidate' ? state.candidacy?.votes : state.preVotes;
  if (!state.configurations.isVoter(voter) || votes?.has(voter)) return;
  askForVote(state, voter, false);
}

function askForVote(state: RaftState, voter: NodeId, transfer: boolean): void {
  if (voter === state.self) return;
  const pre = state.role === 'pre-candidate';
  const message: RequestVote = {
    kind: 'request-vote',
    term: pre ? nextTerm(state) : state.term,
    lastIndex: state.log.lastIndex,
    lastTerm: state.log.lastTerm,
    pre,
    transfer,
  };
  state.sendAfterTerm(voter, message);
}

export function answerVoteRequest(state: RaftState, from: NodeId, request: RequestVote): void {
  if (request.pre) grantPreVote(state, from, request);
  else grantVote(state, from, request);
}

/**
 * Decides whether to grant a vote. The caller has checked that the request has our term, and that no lease
 * protects a leader.
 */
function ruleOfVote(state: RaftState, from: NodeId, request: RequestVote): VoteRule {
  if (!mayVote(state)) return 'not-a-member';
  if (compareLogs(state, request) < 0) return 'log-behind';
  if (state.votedFor !== null) return state.votedFor === from ? 'granted' : 'already-voted';
  return state.leader === null ? 'granted' : 'has-leader';
}

function grantVote(state: RaftState, from: NodeId, request: RequestVote): void {
  const rule = ruleOfVote(state, from, request);
  reportVerdict(state, from, request, rule);
  const granted = rule === 'granted';
  if (granted) {
    if (state.votedFor === null) {
      state.votedFor = from;
      state.persistence.hardStateChanged();
    }
    state.timer.restart();
  } else if (compareLogs(state, request) < 0) campaignSoon(state);
  state.sendAfterTerm(from, { kind: 'vote', term: state.term, granted, pre: false });
}

function ruleOfPreVote(state: RaftState, from: NodeId, request: RequestVote): VoteRule {
  if (!mayVote(state)) return 'not-a-member';
  if (request.term <= state.term) return 'old-term';
  if (state.isLeaseValid) return 'has-leader';
  const order = compareLogs(state, request);
  if (order < 0) return 'log-behind';
  return order === 0 && isMyTurn(state, from, request) ? 'goes-first' : 'granted';
}

function grantPreVote(state: RaftState, from: NodeId, request: RequestVote): void {
  const rule = ruleOfPreVote(state, from, request);
  reportVerdict(state, from, request, rule);
  const granted = rule === 'granted';
  const leased = state.isLeaseValid;
  wakeGroup(state);
  if (granted) state.timer.postpone(limits.fastCampaignTicksMax);
  else if (!leased && compareLogs(state, request) < 0) campaignSoon(state);
  const term = granted ? request.term : state.term;
  state.sendAfterTerm(from, { kind: 'vote', term, granted, pre: true });
}

/**
 * Called when another node doubts the leader. Its request may not reach the leader, which would stay quiet
 * while the election timer of this node runs.
 */
function wakeGroup(state: RaftState): void {
  const { quiet, leader, self, term, durablyApplied: appliedIndex } = state;
  wake(state);
  if (!quiet || leader === null || leader === self) return;
  const lastIndex = logIndex(0);
  state.outbox.send(leader, { kind: 'heartbeat-ack', term, readRound: 0, appliedIndex, lastIndex });
}

/**
 * True if this node should refuse `other` a pre-vote because it wants to go first itself. If two
 * pre-candidates with equal logs granted each other's request, both would start an election and split the
 * vote. So the node with the lower name goes first, unless `other` has already refused it.
 */
function isMyTurn(state: RaftState, other: NodeId, request: RequestVote): boolean {
  if (state.role !== 'pre-candidate' || state.preVotes.has(other)) return false;
  return request.term === nextTerm(state) && compareIds(state.self, other) < 0;
}

/**
 * Shortens the election timeout of a follower that has no leader. Called when a node with an older log asks
 * for votes, because this node has the better chance to win.
 */
function campaignSoon(state: RaftState): void {
  const isLeaderGone = state.leader === null || state.leaseWaived;
  if (isLeaderGone && state.role === 'follower') {
    state.timer.hurry(limits.fastCampaignTicksMax);
  }
}

/**
 * Positive when the candidate's log is more up-to-date: its last term is higher, or equal with a
 * longer log (section 5.4.1).
 */
function compareLogs(state: RaftState, request: RequestVote): number {
  const byTerm = request.lastTerm - state.log.lastTerm;
  return byTerm !== 0 ? byTerm : request.lastIndex - state.log.lastIndex;
}

/**
 * A vote counts even if the candidate has timed out and begun the next PreVote, which leaves its term and
 * its log unchanged. Otherwise no election could end if a round trip took longer than the election timeout.
 */
export function countVote(state: RaftState, from: NodeId, vote: Vote): void {
  const votes = vote.pre ? state.preVotes : state.candidacy?.votes;
  if (votes === undefined || (vote.pre && state.role !== 'pre-candidate')) return;
  if (vote.granted && vote.term !== (vote.pre ? nextTerm(state) : state.term)) return;
  if (vote.granted || !votes.has(from)) votes.set(from, vote.granted);
  if (vote.pre) tallyPreVotes(state);
  else tallyVotes(state, votes);
}

/** Called when data became durable: this node's vote for itself counts only then. */
export function countOwnVote(state: RaftState): void {
  if (state.candidacy === null || !state.persistence.isTermDurable) return;
  tallyVotes(state, state.candidacy.votes.set(state.self, true));
}

function tallyPreVotes(state: RaftState): void {
  const result = jointVote(state.configurations.votingSets, (voter) => state.preVotes.get(voter));
  if (result === 'won') startElection(state, 'pre-vote-won');
  else if (result === 'lost') becomeFollower(state, state.term, null);
}

function tallyVotes(state: RaftState, votes: ReadonlyMap<NodeId, boolean>): void {
  const result = jointVote(state.configurations.votingSets, (voter) => {
    return votes.get(voter) ?? (state.down.has(voter) ? false : undefined);
  });
  if (result === 'won') becomeLeader(state);
  else if (result === 'lost' && state.role === 'candidate') {
    const ticks = Math.min(electionTicksOf(state), 4 * limits.electionTicksMax);
    becomeFollower(state, state.term, null);
    // This node had won the PreVote, so it lost by a split vote. The random delay before the next attempt
    // must be about as long as an election.
    if (ticks < limits.electionTicksMin) state.timer.hurry(2 * limits.fastCampaignTicksMax);
    else state.timer.postpone(0, 3 * ticks);
  }
}

function reportCampaign(state: RaftState, reason: CampaignReason, pre: boolean): void {
  const { leader, outbox } = state;
  const voters = state.configurations.voters();
  outbox.report({ kind: 'campaign', term: nextTerm(state), pre, reason, leader, voters });
}

function reportVerdict(state: RaftState, from: NodeId, request: RequestVote, rule: VoteRule): void {
  state.outbox.report({
    kind: 'verdict',
    candidate: from,
    term: request.term,
    pre: request.pre,
    rule,
    ownTerm: state.term,
    votedFor: state.votedFor,
    leader: state.leader,
    ownLog: { index: state.log.lastIndex, term: state.log.lastTerm },
    candidateLog: { index: request.lastIndex, term: request.lastTerm },
  });
}

function reportVictory(state: RaftState): void {
  const votes = state.configurations.voters().filter((voter) => state.candidacy?.votes.get(voter));
  state.outbox.report({ kind: 'victory', term: state.term, votes });
}

function electionTicksOf({ now, candidacy }: RaftState): number {
  return now - (candidacy?.startedAt ?? now);
}

function nextTerm(state: RaftState): Term {
  return toTerm(state.term + 1);
}

/**
 * True for a voter, and for a former voter whose removal is not committed yet. The former voter may have the
 * longest log, in which case no other node can win. It does not count its own vote (thesis, section 4.2.2).
 */
function mayCampaign(state: RaftState): boolean {
  const { configurations, self, isConfigurationCommitted } = state;
  return state.isVoter || (!isConfigurationCommitted && configurations.wasVoter(self));
}

/**
 * Members may vote, including learners: a candidate with a newer configuration may already count
 * this node as a voter, and need its vote. Nodes that a committed configuration does not contain
 * may not vote. docs/internals/raft.md explains why this is safe when a wiped disk returns under its old
 * name.
 */
function mayVote(state: RaftState): boolean {
  const { configurations, self, isConfigurationCommitted } = state;
  if (configurations.isMember(self)) return true;
  return !isConfigurationCommitted && configurations.wasMember(self);
}

/**
 * Compares the term of every message with ours before anything else (Raft paper, section 5.1): a
 * newer term makes this node a follower, and messages with an older term are ignored, except that
 * senders who would otherwise be stuck are told our term.
 *
 * Returns true when the message should be processed. Our term is then at least the sender's.
 */
export function admit(state: RaftState, from: NodeId, message: RaftMessage): boolean {
  if (message.term > state.term) return admitNewer(state, from, message);
  if (message.term < state.term) return admitOlder(state, from, message);
  return true;
}

function admitNewer(state: RaftState, from: NodeId, message: RaftMessage): boolean {
  switch (message.kind) {
    case 'request-vote':
      // A PreVote names a term that has not begun.
      if (message.pre) return true;
      if (!message.transfer && state.isLeaseValid) {
        reportVerdict(state, from, message, 'has-leader');
        wakeGroup(state);
        return false;
      }
      break;
    case 'vote':
      if (message.pre && message.granted) return true;
      break;
    case 'append':
    case 'heartbeat':
    case 'install-snapshot':
    case 'timeout-now':
      becomeFollower(state, message.term, from);
      return true;
    default:
  }
  becomeFollower(state, message.term, null);
  return true;
}

/**
 * Handles a message from an older term, by responding with our term. A leader then steps down, and a
 * candidate adopts the term. Without this, a node that raised its term while it was disconnected would ignore
 * the leader forever.
 */
function admitOlder(state: RaftState, from: NodeId, message: RaftMessage): boolean {
  const { term } = state;
  switch (message.kind) {
    case 'append':
    case 'heartbeat':
    case 'install-snapshot':
      state.sendAfterTerm(from, {
        kind: 'heartbeat-ack',
        term,
        readRound: 0,
        appliedIndex: state.durablyApplied,
        lastIndex: state.log.lastIndex,
      });
      return false;
    case 'request-vote':
      reportVerdict(state, from, message, 'old-term');
      state.sendAfterTerm(from, { kind: 'vote', term, granted: false, pre: message.pre });
      return false;
    case 'vote':
      // A refused PreVote has the voter's own term, which may be lower than ours.
      return message.pre && !message.granted;
    default:
      return false;
  }
}

/** Follows the sender, which is the leader of our term. */
export function followLeader(state: RaftState, from: NodeId): void {
  assert(state.leadership === null, () => `two leaders in term ${state.term}`);
  state.abstainsUntil = 0;
  if (state.leader === from) state.timer.leaderHeard();
  else {
    assert(state.leader === null, () => `two leaders in term ${state.term}`);
    becomeFollower(state, state.term, from);
  }
  state.leaseWaived = false;
}

/** The size of an entry without a command. */
const noopBytes = 16;

/** Invariant: the vote is reset only when the term increases. */
export function becomeFollower(state: RaftState, term: Term, leader: NodeId | null): void {
  assert(term >= state.term, 'a term never falls');
  if (term > state.term) {
    state.term = term;
    state.votedFor = null;
    state.persistence.hardStateChanged();
  }
  endLeadership(state);
  state.candidacy = null;
  state.role = state.isVoter ? 'follower' : 'learner';
  restart(state, leader);
}

/** Changes no durable state, so a node that cannot win does not disturb the others. */
function becomePreCandidate(state: RaftState): void {
  state.role = 'pre-candidate';
  restart(state, null);
  state.preVotes.set(state.self, true);
}

/** The node's vote for itself counts once it is durable (countOwnVote). */
function becomeCandidate(state: RaftState): void {
  state.role = 'candidate';
  state.candidacy = { startedAt: state.now, votes: new Map() };
  state.term = toTerm(state.term + 1);
  state.votedFor = state.self;
  state.persistence.hardStateChanged();
  restart(state, null);
}

/**
 * Starts the term with a no-op entry, which allows entries of earlier terms to be committed
 * (section 8).
 */
function becomeLeader(state: RaftState): void {
  reportVictory(state);
  restart(state, state.self);
  state.role = 'leader';
  state.leadership = newLeadership(state);
  state.candidacy = null;
  restartQuorumCheck(state, state.leadership);
  appendNoop(state, state.leadership);
}

export function appendNoop(state: RaftState, leadership: Leadership): void {
  appendAsLeader(state, leadership, { payload: { kind: 'noop' }, size: noopBytes });
}

/** Appends an entry to the leader's own log. It is sent when the output is taken. */
export function appendAsLeader(
  state: RaftState,
  leadership: Leadership,
  content: { readonly payload: Payload; readonly size: number },
): LogIndex {
  const index = logIndex(state.log.lastIndex + 1);
  const entry: Entry = { index, term: state.term, payload: content.payload, size: content.size };
  state.append([entry]);
  leadership.uncommittedBytes += entry.size;
  leadership.appendsDue = true;
  return index;
}

function restart(state: RaftState, leader: NodeId | null): void {
  state.leader = leader;
  state.preVotes.clear();
  state.timer.restart();
  state.quiet = false;
  state.leaseWaived = false;
  state.reportAppliedAt = 0;
}

function endLeadership(state: RaftState): void {
  if (state.leadership === null) return;
  for (const ticket of state.leadership.reads.tickets()) state.outbox.loseRead(ticket);
  state.leadership = null;
}

function newLeadership(state: RaftState): Leadership {
  return {
    progress: progressOfReceivers(state, new Map(), state.log.lastIndex + 1),
    reads: new ReadQueue(state.bounds.readRoundsInFlightMax),
    heartbeatElapsed: 0,
    electionTicks: electionTicksOf(state),
    matchLag: new Lag(),
    voterLag: new Lag(),
    diskLag: new Lag(),
    commitLag: new Lag(),
    uncommittedBytes: uncommittedBytes(state),
    appendsDue: true,
    dueIndex: state.log.lastIndex,
    transfer: null,
    transferTried: false,
    snapshot: null,
  };
}

function uncommittedBytes(state: RaftState): number {
  let bytes = 0;
  for (let i = state.commitIndex + 1; i <= state.log.lastIndex; i++) {
    bytes += state.log.entryAt(i)?.size ?? 0;
  }
  return bytes;
}

/**
 * Builds the progress of all members that receive the log, keeping what is known. `next` is the first entry
 * for a new member.
 */
function progressOfReceivers(
  state: RaftState,
  known: ReadonlyMap<NodeId, Progress>,
  next: number,
): ReadonlyMap<NodeId, Progress> {
  const { configurations, self, now, commitIndex } = state;
  const inFlightMax = state.bounds.appendsInFlightMax;
  const progress = new Map<NodeId, Progress>();
  for (const node of configurations.receivers(commitIndex)) {
    if (node === self) continue;
    const member = known.get(node) ?? new Progress({ node, next, now, inFlightMax });
    progress.set(node, member);
  }
  return progress;
}

/**
 * Updates the set of members that receive the log. Called when a configuration is appended, and when it is
 * committed.
 */
export function followConfiguration(state: RaftState, leadership: Leadership): void {
  const next = state.configurations.currentIndex;
  leadership.progress = progressOfReceivers(state, leadership.progress, next);
}

/**
 * Leadership transfer (thesis, section 3.10): the leader stops accepting proposals, brings the
 * successor up to date, and asks it to start an election. Canceled after an election timeout.
 *
 * Returns false when `to` cannot take over. It must be a connected voter that is not being removed.
 */
export function beginTransfer(state: RaftState, leadership: Leadership, to: NodeId): boolean {
  const { voters } = state.configurations.current;
  if (to === state.self || !voters.includes(to) || state.down.has(to)) return false;
  if (leadership.transfer?.to === to) return true;
  leaveQuiet(state);
  leadership.transfer = { to, startedAt: state.now };
  leadership.dueIndex = state.log.lastIndex;
  leadership.appendsDue = true;
  continueTransfer(state, leadership);
  return true;
}

/**
 * Asks the successor to start an election once it has the whole log. Repeated with every heartbeat.
 */
export function continueTransfer(state: RaftState, leadership: Leadership): void {
  const { transfer } = leadership;
  if (transfer === null) return;
  const progress = leadership.progress.get(transfer.to);
  if (progress?.match !== state.log.lastIndex) return;
  state.outbox.send(transfer.to, { kind: 'timeout-now', term: state.term });
}

export function endLateTransfer(state: RaftState, leadership: Leadership): void {
  const { transfer } = leadership;
  if (transfer === null) return;
  if (state.now - transfer.startedAt >= limits.electionTicksMax) leadership.transfer = null;
}

/** The leader requested this election, so no PreVote is needed. */
export function onTimeoutNow(state: RaftState): void {
  if (state.role === 'follower') startElection(state, 'transfer');
}

/**
 * Reacts to lost and new connections between nodes. The death of a process is noticed within
 * milliseconds this way, long before any timeout. A false alarm is harmless because of PreVote.
 *
 * `isNext`: this node should take over if the peer was the leader. Other nodes wait a little
 * longer.
 */
export function onPeerDown(state: RaftState, peer: NodeId, isNext: boolean): void {
  state.down.add(peer);
  if (state.leadership !== null) {
    const progress = state.leadership.progress.get(peer);
    progress?.becomeProbe();
    if (progress !== undefined) progress.cut = true;
    if (state.leadership.transfer?.to === peer) state.leadership.transfer = null;
    wake(state);
    // Send appends soon, because other members may have to replace this one in the majority.
    state.leadership.appendsDue = true;
  } else if (state.leader === peer) {
    state.leaseWaived = true;
    state.quiet = false;
    const ticks = limits.fastCampaignTicksMax;
    if (isNext) state.timer.hurry(ticks);
    else state.timer.hurry(ticks, 2 * ticks);
  }
}

export function onPeerUp(state: RaftState, peer: NodeId): void {
  state.down.delete(peer);
  if (state.leadership === null) {
    askAgainForVote(state, peer);
    return;
  }
  const progress = state.leadership.progress.get(peer);
  if (progress === undefined) return;
  // The peer may have restarted and know no leader, so it gets a heartbeat even if it lacks no
  // entries.
  wake(state);
  progress.becomeProbe();
  progress.cut = false;
  state.leadership.appendsDue = true;
}
