// What a leader sends to the members of its group: entries, snapshots, and heartbeats, which also confirm
// that it still leads.

import type { Snapshot } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { jointVote } from '../model/configuration.ts';
import { type LogIndex, logIndex, type NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { SnapshotAck } from './contract.ts';
import type { Leadership, RaftState } from './group-state.ts';
import type { Progress, SnapshotTransfer } from './progress.ts';

/**
 * Sends each member the entries or the snapshot chunk that it should get now (Raft paper, sections 5.3 and 7;
 * progress.ts). It runs once per output, however many entries were proposed.
 *
 * A majority is enough to commit an entry. So if `lateMembers` is set, new entries go at once only to a
 * majority, and the remaining members get them in one message with the next heartbeat. A member that is slow
 * to respond is left out of that majority for a while.
 */
export function replicate(state: RaftState, leadership: Leadership): void {
  leadership.appendsDue = false;
  if (state.lateMembers === null) leadership.dueIndex = state.log.lastIndex;
  for (const progress of leadership.progress.values()) {
    if (progress.cut) continue;
    if (progress.mode === 'replicate' && progress.next > leadership.dueIndex) {
      if (progress.next > state.log.lastIndex) continue;
      if (!isInQuickestMajority(state, leadership, progress)) continue;
    }
    sendAppends(state, leadership, progress);
  }
}

/** As `replicate`, but every member should have the whole log. */
export function replicateToAll(state: RaftState, leadership: Leadership): void {
  leadership.dueIndex = state.log.lastIndex;
  replicate(state, leadership);
}

/**
 * Called with every heartbeat, to send all members the entries that they lack. It first saves in `askedIndex`
 * the last entry that each member was already sent, which `findLateMembers` needs.
 */
export function replicateWithHeartbeat(state: RaftState, leadership: Leadership): void {
  for (const progress of leadership.progress.values()) progress.askedIndex = progress.next - 1;
  replicateToAll(state, leadership);
}

/**
 * Called when some member has confirmed the log up to `index`. Any other member that was sent its entries
 * earlier, but has not confirmed them yet, is marked as late.
 */
export function findLateMembers(state: RaftState, leadership: Leadership, index: LogIndex): void {
  for (const { node, match, askedIndex } of leadership.progress.values()) {
    if (match < askedIndex && askedIndex <= index) state.lateMembers?.add(node);
  }
}

/**
 * True if the member belongs to the majority that gets new entries first. That majority consists of this node
 * and as few voters as possible. It prefers those that were not late recently, and then the nearest.
 */
function isInQuickestMajority(state: RaftState, leadership: Leadership, member: Progress): boolean {
  const { configurations, self, lateMembers } = state;
  if (member.isPaused || !configurations.isVoter(member.node)) return false;
  const isPreferred = (voter: NodeId): boolean => {
    if (voter === self) return true;
    const other = leadership.progress.get(voter);
    if (other === undefined || other.cut || other.isPaused) return false;
    return (lateMembers?.compare(voter, member.node) ?? 0) < 0;
  };
  return jointVote(configurations.votingSets, isPreferred) !== 'won';
}

function sendAppends(state: RaftState, leadership: Leadership, progress: Progress): void {
  if (progress.mode === 'snapshot') return;
  if (progress.mode === 'probe') {
    if (progress.paused) return;
    if (progress.next <= firstSendable(state, progress)) beginSnapshot(state, leadership, progress);
    else sendAppend(state, progress, state.bounds.appendBytesMax);
    return;
  }
  while (progress.next <= state.log.lastIndex && !progress.isWindowFull) {
    if (progress.next <= state.log.start.index) {
      progress.becomeProbe();
      beginSnapshot(state, leadership, progress);
      return;
    }
    if (!sendAppend(state, progress, state.bounds.appendBytesMax)) return;
  }
}

/** Called when entries were applied: a new member may be waiting for the entry that added it. */
export function resumeNewMembers(state: RaftState, leadership: Leadership): void {
  for (const progress of leadership.progress.values()) {
    const waits = progress.mode === 'probe' && !progress.paused && !progress.cut;
    if (waits && progress.next <= firstSendable(state, progress)) leadership.appendsDue = true;
  }
}

/**
 * A member whose log ends before this index gets a snapshot instead of entries. Entries from before the
 * member joined may list an earlier node of the same name as a voter. If the member had received only those,
 * it would vote in that node's place, without the entries that the earlier node had acknowledged.
 */
function firstSendable({ log, configurations }: RaftState, { node }: Progress): number {
  return Math.max(log.start.index, configurations.memberSince(node) - 1);
}

/**
 * `bytesMax` 0 sends an empty append, which carries the commit index or checks whether the logs
 * agree. Returns false when the append must wait for others on a different lane.
 */
export function sendAppend(state: RaftState, progress: Progress, bytesMax: number): boolean {
  const { log } = state;
  const prevIndex = logIndex(progress.next - 1);
  const prevTerm = log.termAt(prevIndex);
  if (prevTerm === undefined) return false;
  const entries = bytesMax > 0 ? log.sliceBytes(progress.next, bytesMax) : [];
  const bytes = entries.reduce((sum, { size }) => sum + size, 0);
  const lane = progress.laneFor(bytes > state.bounds.bulkBytesMin ? 'bulk' : 'raft');
  if (lane === null) return false;
  const { term, commitIndex } = state;
  const message = { kind: 'append', term, prevIndex, prevTerm, entries, commitIndex } as const;
  state.outbox.send(progress.node, message, lane);
  progress.sent(entries.at(-1)?.index ?? 0, state.now);
  return true;
}

/** Sends the commit index now instead of with the next append or heartbeat. */
export function broadcastCommit(state: RaftState, leadership: Leadership): void {
  replicateToAll(state, leadership);
  for (const progress of leadership.progress.values()) sendCommit(state, progress);
}

/** Sends the commit index to a member, if it is connected and receiving entries. */
export function sendCommit(state: RaftState, progress: Progress): void {
  if (!progress.cut && progress.mode === 'replicate') sendAppend(state, progress, 0);
}

/** The range of the timeout after which a chunk is repeated. It doubles with each repetition. */
const resendTicksMin = 2 * limits.heartbeatTicks;
const resendTicksMax = 2 * limits.electionTicksMax;

/**
 * Starts sending a snapshot to a member that cannot be sent entries (see `firstSendable`). Does nothing while
 * the member is not responding, or while the entry that added it is not applied here.
 */
function beginSnapshot(state: RaftState, leadership: Leadership, progress: Progress): void {
  const since = state.configurations.memberSince(progress.node);
  if (!progress.isActive(state.now) || state.appliedIndex < since) return;
  const { point, chunks } = snapshotFor(state, leadership, since);
  progress.becomeSnapshot({
    index: point.index,
    chunks: chunks.length,
    chunk: 0,
    sentAt: state.now,
    resent: false,
    resendTicks: limits.electionTicksMin,
  });
  sendChunk(state, leadership, progress);
}

/** Returns the snapshot to send. All lagging members share one, as long as it is recent enough. */
function snapshotFor(state: RaftState, leadership: Leadership, since: LogIndex): Snapshot {
  const kept = leadership.snapshot;
  const oldest = Math.max(state.log.start.index, since);
  if (kept !== null && kept.point.index >= oldest) return kept;
  const snapshot = state.takeSnapshot();
  assert(snapshot.point.index >= state.log.start.index, 'the log does not continue the snapshot');
  assert(snapshot.chunks.length > 0, 'a snapshot has at least one chunk');
  leadership.snapshot = snapshot;
  return snapshot;
}

function sendChunk(state: RaftState, leadership: Leadership, progress: Progress): void {
  const { transfer } = progress;
  const snapshot = leadership.snapshot;
  const rows = snapshot?.chunks[transfer?.chunk ?? 0];
  if (transfer === null || snapshot?.point.index !== transfer.index || rows === undefined) {
    progress.becomeProbe();
    return;
  }
  transfer.sentAt = state.now;
  const { index, term: snapshotTerm, configuration } = snapshot.point;
  const { chunk, chunks } = transfer;
  const place = { index, snapshotTerm, configuration, chunk, chunks } as const;
  const message = { kind: 'install-snapshot', term: state.term, ...place, rows } as const;
  state.outbox.send(progress.node, message, 'bulk');
}

/** Returns the index of the snapshot when the member has all of it, otherwise null. */
export function onSnapshotAck(
  state: RaftState,
  leadership: Leadership,
  progress: Progress,
  ack: SnapshotAck,
): LogIndex | null {
  const { transfer } = progress;
  if (transfer === null || transfer.index !== ack.index) return null;
  if (ack.nextChunk >= transfer.chunks) return logIndex(transfer.index);
  if (!moveTo(transfer, ack.nextChunk, state.now)) return null;
  sendChunk(state, leadership, progress);
  return null;
}

/**
 * Moves a snapshot transfer to the chunk that the member asks for, or returns false to ignore the request. A
 * request for an earlier chunk is usually a delayed acknowledgment. It counts only after the current chunk
 * had to be resent, because the member may then have restarted and lost its chunks.
 */
function moveTo(transfer: SnapshotTransfer, nextChunk: number, now: number): boolean {
  if (nextChunk === transfer.chunk || (nextChunk < transfer.chunk && !transfer.resent))
    return false;
  // After a repetition, it is not known which copy was acknowledged (Karn's algorithm).
  if (!transfer.resent)
    transfer.resendTicks = Math.max(resendTicksMin, 2 * (now - transfer.sentAt));
  transfer.chunk = nextChunk;
  transfer.resent = false;
  return true;
}

/** Resends the snapshot chunks that were not acknowledged in time. Called with every heartbeat. */
export function resendChunks(state: RaftState, leadership: Leadership): void {
  for (const progress of leadership.progress.values()) {
    const { transfer } = progress;
    if (transfer === null || state.now - transfer.sentAt < transfer.resendTicks) continue;
    if (progress.isActive(state.now)) {
      transfer.resent = true;
      transfer.resendTicks = Math.min(resendTicksMax, 2 * transfer.resendTicks);
      sendChunk(state, leadership, progress);
    } else progress.becomeProbe();
  }
}

/**
 * The highest index up to which the log may be compacted. A member that is receiving a snapshot will need the
 * entries after it. Infinity if no snapshot is being sent, or if the log has grown too large to wait.
 */
export function compactionFloor(state: RaftState): number {
  if (state.leadership === null || state.log.bytes > 4 * state.bounds.logBytesMax) {
    return Number.POSITIVE_INFINITY;
  }
  let floor = Number.POSITIVE_INFINITY;
  for (const progress of state.leadership.progress.values()) {
    if (progress.transfer !== null && progress.isActive(state.now)) {
      floor = Math.min(floor, progress.transfer.index);
    }
  }
  return floor;
}

/**
 * Heartbeats, and when they may stop. An idle group goes quiet: it has no timers and sends no
 * messages, and the heartbeats between nodes show that its leader is alive. This does not affect
 * safety, because a quiet leader still confirms its leadership before it answers a read. It keeps
 * working because:
 *
 * - A leader goes quiet only when all connected members have applied everything.
 * - A follower goes quiet only when its leader asks for it and its log is complete and durable. If
 *   that message is lost, its election timer expires, and its PreVote request wakes the leader.
 * - If the leader dies, its followers are woken by the lost connection or by the silence of its
 *   node.
 * - A follower that is woken by a vote request wakes its leader too.
 * - If a quiet node misses the election of a new leader, that leader stays awake until the node has
 *   answered. If they cannot reach each other, the node's next request or watcher wakes it.
 *
 * True when no connected member needs anything from the leader.
 */
export function mayGoQuiet(state: RaftState, leadership: Leadership): boolean {
  const last = state.log.lastIndex;
  if (state.commitIndex !== last || state.appliedIndex !== last) return false;
  if (!state.hasCommittedInTerm || leadership.transfer !== null) return false;
  if (leadership.reads.size > 0 || leadership.appendsDue) return false;
  const hasAll = (progress: Progress) =>
    progress.match === last && progress.applied === last && progress.isActive(state.now);
  for (const progress of leadership.progress.values()) {
    if (!hasAll(progress) && !state.down.has(progress.node)) return false;
  }
  const result = jointVote(state.configurations.votingSets, (voter) => {
    const progress = leadership.progress.get(voter);
    return voter === state.self || (progress !== undefined && hasAll(progress));
  });
  return result === 'won';
}

export function goQuiet(state: RaftState, leadership: Leadership): void {
  leadership.snapshot = null;
  broadcastHeartbeat(state, leadership, true);
  state.quiet = true;
}

/** Starts the timers again. Time spent quiet does not count for CheckQuorum. */
export function leaveQuiet(state: RaftState): void {
  if (!state.quiet) return;
  state.quiet = false;
  if (state.leadership === null) return;
  state.leadership.heartbeatElapsed = 0;
  restartQuorumCheck(state, state.leadership);
}

/** The first responses take a round trip, so CheckQuorum allows for the one of the election, up to this. */
const roundTripTicksMax = 50;

export function restartQuorumCheck(state: RaftState, leadership: Leadership): void {
  const expectedAt = state.now + Math.min(leadership.electionTicks, roundTripTicksMax);
  for (const progress of leadership.progress.values()) {
    if (!progress.cut) progress.heardAt = expectedAt;
  }
}

/** As leaveQuiet, and a leader also sends a heartbeat at once. */
export function wake(state: RaftState): void {
  if (!state.quiet) return;
  leaveQuiet(state);
  if (state.leadership !== null) broadcastHeartbeat(state, state.leadership, false);
}

function broadcastHeartbeat(state: RaftState, leadership: Leadership, quiesce: boolean): void {
  for (const progress of leadership.progress.values()) {
    sendHeartbeat(state, leadership, progress, quiesce);
  }
}

/**
 * Skips members that recently received and answered an append, which is as good as a heartbeat
 * (section 5.2), unless a read waits for confirmation.
 */
export function sendDueHeartbeats(state: RaftState, leadership: Leadership): void {
  const readsWait = leadership.reads.newestRound > 0;
  for (const progress of leadership.progress.values()) {
    if (!readsWait && progress.isInTouch(state.now)) continue;
    sendHeartbeat(state, leadership, progress, false);
  }
}

function sendHeartbeat(
  state: RaftState,
  leadership: Leadership,
  progress: Progress,
  quiesce: boolean,
): void {
  state.outbox.send(progress.node, {
    kind: 'heartbeat',
    term: state.term,
    // Beyond this index the member may have different entries.
    commitIndex: logIndex(Math.min(progress.match, state.commitIndex)),
    readRound: leadership.reads.newestRound,
    quiesce,
  });
}

/**
 * Starts a round of heartbeats that confirms this node's leadership for all waiting reads (ReadIndex; Raft
 * paper, section 8; thesis, section 6.4). Each read is answered once the current commit index is applied.
 *
 * The round waits until this leader has committed an entry of its own term. Before that, its commit index may
 * be behind what an earlier leader acknowledged.
 */
export function beginReadRound(state: RaftState, leadership: Leadership): void {
  if (!leadership.reads.canBegin || !state.hasCommittedInTerm) return;
  leadership.reads.begin(state.commitIndex, state.now);
  broadcastHeartbeat(state, leadership, false);
  confirmReads(state, leadership);
}

/** Completes all rounds that a majority has confirmed. */
export function confirmReads(state: RaftState, leadership: Leadership): void {
  const { reads, progress } = leadership;
  for (;;) {
    const round = reads.takeConfirmed((number) => {
      const result = jointVote(
        state.configurations.votingSets,
        (voter) => voter === state.self || (progress.get(voter)?.readRound ?? 0) >= number,
      );
      return result === 'won';
    });
    if (round === null) return;
    for (const ticket of round.tickets) state.outbox.confirmRead({ ticket, index: round.index });
  }
}
