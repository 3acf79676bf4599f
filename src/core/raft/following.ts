// The follower's side of log replication (Raft paper, section 5.3 and figure 2, "AppendEntries
// RPC") and of snapshots (section 7). Acknowledgments are sent only after the data is durable.
// Late or repeated appends never remove entries.

import { assert } from '../model/assert.ts';
import type { Entry } from '../model/configuration.ts';
import { type LogIndex, logIndex, type NodeId, term as toTerm } from '../model/ids.ts';
import type { Append, Heartbeat, InstallSnapshot } from './contract.ts';
import { followLeader } from './election.ts';
import type { IncomingSnapshot, RaftState } from './group-state.ts';

export function onAppend(state: RaftState, from: NodeId, append: Append): void {
  followLeader(state, from);
  state.quiet = false;
  const { log } = state;
  if (!isContiguous(append)) return;
  if (append.prevIndex >= log.start.index && log.termAt(append.prevIndex) !== append.prevTerm) {
    refuse(state, from, append);
    return;
  }
  const matched = storeEntries(state, append);
  state.commitTo(logIndex(Math.min(append.commitIndex, matched)));
  if (append.entries.length === 0 && state.commitIndex > state.appliedIndex) {
    state.reportAppliedAt = state.commitIndex;
  }
  acknowledge(state, from, matched);
}

/** Confirms that the log agrees with the leader's up to `index`, once that is durable. */
function acknowledge(state: RaftState, to: NodeId, index: LogIndex): void {
  state.sendAfterLog(index, to, {
    kind: 'appended',
    term: state.term,
    success: true,
    index,
    hintIndex: logIndex(0),
    hintTerm: toTerm(0),
    appliedIndex: state.durablyApplied,
  });
}

/**
 * Skips entries that the log already has, truncates it at the first conflict, and appends the rest.
 * Returns the index up to which the logs agree.
 */
function storeEntries(state: RaftState, append: Append): LogIndex {
  const { log } = state;
  const { entries } = append;
  const end = append.prevIndex + entries.length;
  // Entries before the start of our log are committed, so the logs agree there.
  let fresh = Math.max(0, log.start.index - append.prevIndex);
  while (fresh < entries.length && isStored(state, entries[fresh])) fresh++;
  const first = entries[fresh];
  if (first !== undefined) {
    if (first.index <= log.lastIndex) state.truncateFrom(first.index);
    state.append(entries.slice(fresh));
  }
  return logIndex(Math.max(end, log.start.index));
}

function isStored({ log }: RaftState, entry: Entry | undefined): boolean {
  return entry !== undefined && log.termAt(entry.index) === entry.term;
}

/**
 * Refuses an append that does not match our log, with a hint where the leader should try next. The hint is
 * our last entry up to `prevIndex` whose term is at most `prevTerm`, but never below the commit index.
 */
function refuse(state: RaftState, to: NodeId, append: Append): void {
  const { log } = state;
  const guess = log.lastIndexOfTermAtMost(append.prevTerm, append.prevIndex);
  const hintIndex = logIndex(Math.max(guess, state.commitIndex));
  const hintTerm = log.termAt(hintIndex);
  assert(hintTerm !== undefined, 'the hint is in the log');
  state.sendAfterTerm(to, {
    kind: 'appended',
    term: state.term,
    success: false,
    index: append.prevIndex,
    hintIndex,
    hintTerm,
    appliedIndex: state.durablyApplied,
  });
}

function isContiguous({ prevIndex, entries }: Append): boolean {
  return entries.every((entry, i) => entry.index === prevIndex + 1 + i);
}

export function onHeartbeat(state: RaftState, from: NodeId, heartbeat: Heartbeat): void {
  followLeader(state, from);
  state.commitTo(logIndex(Math.min(heartbeat.commitIndex, state.log.lastIndex)));
  // Keep the election timer running if the leader's node is already reported as down. A quiet follower relies
  // on that report to wake up, and the report would not come a second time.
  const mayRest = !state.down.has(from) && hasEverything(state, heartbeat.commitIndex);
  state.quiet = heartbeat.quiesce && mayRest;
  reportProgress(state, from, heartbeat.readRound);
}

/** True when the log is complete and durable, so that the leader may stop its heartbeats. */
function hasEverything(state: RaftState, commitIndex: LogIndex): boolean {
  const { log, persistence } = state;
  return log.lastIndex === commitIndex && persistence.persistedIndex === commitIndex;
}

/**
 * Acknowledges a heartbeat. It need not wait for the log to be durable, because it promises nothing about
 * it.
 */
export function reportProgress(state: RaftState, to: NodeId, readRound: number): void {
  state.sendAfterTerm(to, {
    kind: 'heartbeat-ack',
    term: state.term,
    readRound,
    appliedIndex: state.durablyApplied,
    lastIndex: state.log.lastIndex,
  });
}

export function onInstallSnapshot(state: RaftState, from: NodeId, message: InstallSnapshot): void {
  followLeader(state, from);
  state.quiet = false;
  if (isInLog(state, message)) {
    state.incoming = null;
    acknowledgeChunk(state, from, message, message.chunks);
    return;
  }
  const incoming = matchingTransfer(state, from, message);
  if (message.chunk === incoming.chunks.length) incoming.chunks.push(message.rows);
  const nextChunk = incoming.chunks.length;
  if (nextChunk === message.chunks) install(state, message, incoming);
  acknowledgeChunk(state, from, message, nextChunk);
}

/** True when the log already contains the last entry of the snapshot (figure 13, step 6). */
function isInLog(state: RaftState, { index, snapshotTerm }: InstallSnapshot): boolean {
  if (index <= state.commitIndex) return true;
  if (state.log.termAt(index) !== snapshotTerm) return false;
  state.commitTo(index);
  return true;
}

/** The chunks received so far, if the transfer of the same snapshot continues. */
function matchingTransfer(
  state: RaftState,
  from: NodeId,
  message: InstallSnapshot,
): IncomingSnapshot {
  const kept = state.incoming;
  if (kept !== null && kept.leader === from && kept.leaderTerm === message.term) {
    if (kept.index === message.index && kept.snapshotTerm === message.snapshotTerm) return kept;
  }
  const { term: leaderTerm, index, snapshotTerm } = message;
  state.incoming = { leader: from, leaderTerm, index, snapshotTerm, chunks: [] };
  return state.incoming;
}

function install(state: RaftState, message: InstallSnapshot, incoming: IncomingSnapshot): void {
  const { index, snapshotTerm: term, configuration } = message;
  const snapshot = { point: { index, term, configuration }, chunks: incoming.chunks };
  state.incoming = null;
  state.persistence.snapshotInstalled(snapshot, state.commitIndex);
  state.log.restartAt({ index, term });
  state.configurations.restartAt({ index, configuration });
  state.configurationChanged();
  state.commitIndex = index;
  state.appliedIndex = index;
  state.deliveredIndex = index;
}

/**
 * Acknowledges a snapshot chunk. The last acknowledgment promises durability; the others only ask for the
 * next chunk.
 */
function acknowledgeChunk(
  state: RaftState,
  to: NodeId,
  message: InstallSnapshot,
  nextChunk: number,
): void {
  const { term } = state;
  const ack = { kind: 'snapshot-ack', term, index: message.index, nextChunk } as const;
  if (nextChunk === message.chunks) state.sendAfterLog(message.index, to, ack);
  else state.sendAfterTerm(to, ack);
}
