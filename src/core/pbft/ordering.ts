// The normal case: the primary gives each batch a place in the order (a sequence number), and the nodes
// confirm it in two rounds.
//
//   request ─► pre-prepare ─► prepare: the batch is the only one at its place in this view
//                              └─► commit: every later view will keep it there ─► execute

import { type LogIndex, logIndex, type NodeId } from '../model/ids.ts';
import { type Request, requestBytes } from '../model/operation.ts';
import type { Batch, Digest, PbftVote, Signed } from '../model/statement.ts';
import type { PbftState, Slot } from './replica-state.ts';

/** `usualWait` is a moving average over about this many requests. */
const usualOver = 64;

/**
 * Queues a client's request, which the caller has checked. If too many are waiting, it is dropped and the
 * client must retry.
 */
export function addRequest(state: PbftState, request: Request): void {
  const name = state.seals.nameOf(request);
  if (state.waiting.has(name) || state.waiting.size >= state.bounds.waitingMax) return;
  state.waiting.set(name, { request, ticks: 0 });
  state.unordered.add(name);
}

/**
 * True if this node is the primary, has requests to order, and has not too many batches in progress. With
 * `isNeeded`, it may propose a batch even without requests.
 */
export function mayPropose(state: PbftState, isNeeded: boolean): boolean {
  const { isPrimary, lastProposed, executed, high, unordered, bounds } = state;
  const hasRoom = lastProposed < high && lastProposed - executed < bounds.batchesInFlightMax;
  return isPrimary && hasRoom && (isNeeded || unordered.size > 0);
}

/** The primary proposes what is waiting, in few large batches. */
export function propose(state: PbftState, isNeeded: boolean): void {
  while (mayPropose(state, isNeeded)) {
    const batch = nextBatch(state);
    const sequence = logIndex(state.lastProposed + 1);
    state.lastProposed = sequence;
    const digest = state.seals.digestOf(batch);
    state.saveBatch(digest, sequence, batch);
    const signed = vote(state, state.slot(sequence), digest);
    state.broadcast({ kind: 'pre-prepare', signed, batch });
  }
}

function nextBatch({ waiting, unordered, bounds }: PbftState): Batch {
  const batch: Request[] = [];
  let bytes = 0;
  for (const name of unordered) {
    if (batch.length >= bounds.batchRequestsMax || bytes >= bounds.batchBytesMax) break;
    unordered.delete(name);
    const request = waiting.get(name)?.request;
    if (request === undefined) continue;
    batch.push(request);
    bytes += requestBytes(request);
  }
  return batch;
}

/** Signs that this node accepts the batch at this place, and nothing else in the present view. */
function vote(state: PbftState, slot: Slot, digest: Digest): Signed<PbftVote> {
  const { view } = state;
  const signed = state.sign<PbftVote>({ kind: 'prepare', view, sequence: slot.sequence, digest });
  slot.vote = signed;
  slot.add(signed);
  state.saveSlot(slot);
  return signed;
}

export function onPrePrepare(
  state: PbftState,
  from: NodeId,
  signed: Signed<PbftVote>,
  batch: Batch,
): void {
  const { sequence, view, digest, kind } = signed.statement;
  const isExpected = !state.isChanging && view === state.view && from === state.primaryOf(view);
  if (!isExpected || kind !== 'prepare' || !state.isOpen(sequence)) return;
  const slot = state.slot(sequence);
  if (acceptedIn(state, slot) !== null) return;
  const isGenuine = state.seals.digestOf(batch) === digest && state.proofs.isFrom(from, signed);
  if (!isGenuine || batch.length > state.bounds.batchRequestsMax) return;
  if (!batch.every(state.mayBeOrdered)) return;
  state.saveBatch(digest, sequence, batch);
  if (sequence > state.executed) for (const request of batch) addRequest(state, request);
  slot.add(signed);
  accept(state, slot, digest);
}

/** The batch that this node has accepted at the place in the present view. */
export function acceptedIn({ view }: PbftState, { vote }: Slot): Digest | null {
  return vote?.statement.view === view ? vote.statement.digest : null;
}

/** A backup agrees with the primary, which must have voted already. */
export function accept(state: PbftState, slot: Slot, digest: Digest): void {
  state.broadcast({ kind: 'prepare', signed: vote(state, slot, digest) });
  prepareIfAgreed(state, slot);
}

export function onVote(state: PbftState, from: NodeId, signed: Signed<PbftVote>): void {
  const { sequence, kind, view } = signed.statement;
  if (!state.isOpen(sequence) || (kind === 'prepare' && view < state.view)) return;
  const slot = state.slot(sequence);
  // Ignore votes once there are enough, because checking their signatures would be wasted work.
  const isSettled =
    kind === 'commit' ? slot.committed !== null : slot.prepared?.statement.view === state.view;
  if (isSettled) return;
  if (kind === 'commit' && signed.signatures.length > 1) {
    if (state.proofs.isProof(signed)) decide(state, slot, signed);
    return;
  }
  if (!slot.isNews(from, signed.statement) || !state.proofs.isFrom(from, signed)) return;
  slot.add(signed);
  if (kind === 'prepare') prepareIfAgreed(state, slot);
  else decideIfCommitted(state, slot, signed.statement);
}

/**
 * Moves on to the commit phase once a quorum has voted, because no other batch can then be accepted here in
 * this view.
 */
function prepareIfAgreed(state: PbftState, slot: Slot): void {
  const { vote } = slot;
  if (state.isChanging || vote === null || vote.statement.view !== state.view) return;
  if (slot.prepared?.statement.view === state.view) return;
  const proof = slot.proofOf(vote.statement);
  if (proof.signatures.length < state.quorum) return;
  slot.prepared = proof;
  state.saveSlot(slot);
  const signed = commitVote(state, slot, proof);
  state.broadcast({ kind: 'commit', signed });
  decideIfCommitted(state, slot, signed.statement);
}

/**
 * Returns this node's `commit` vote for a prepared batch, and signs one if necessary. Signing again later is
 * safe, because every later `view-change` of this node reports that the batch was prepared.
 */
export function commitVote(
  state: PbftState,
  slot: Slot,
  proof: Signed<PbftVote>,
): Signed<PbftVote> {
  const vote: PbftVote = { ...proof.statement, kind: 'commit' };
  const known = slot.voteOf(state.self, vote);
  if (known !== null) return known;
  const signed = state.sign(vote);
  slot.add(signed);
  return signed;
}

function decideIfCommitted(state: PbftState, slot: Slot, vote: PbftVote): void {
  if (slot.committed !== null) return;
  const proof = slot.proofOf(vote);
  if (proof.signatures.length >= state.quorum) decide(state, slot, proof);
}

/**
 * Marks a batch as committed, and executes what is ready. `proof` has the `commit` votes of a quorum, so it
 * counts even if it comes from a different view than this node's.
 */
function decide(state: PbftState, slot: Slot, proof: Signed<PbftVote>): void {
  slot.committed = proof;
  executeCommitted(state);
}

/** Hands out decided batches in their order. */
export function executeCommitted(state: PbftState): void {
  for (;;) {
    const sequence = logIndex(state.executed + 1);
    const proof = state.slots.get(sequence)?.committed ?? null;
    const batch = proof === null ? undefined : state.batchOf(proof.statement.digest);
    if (batch === undefined) return;
    state.executed = sequence;
    for (const name of batch.map(state.seals.nameOf)) {
      const { ticks = 0 } = state.waiting.get(name) ?? {};
      state.usualWait += (ticks - state.usualWait) / usualOver;
      state.waiting.delete(name);
      state.unordered.delete(name);
      state.recent.delete(name);
      state.recent.set(name, state.now);
    }
    const isCheckpoint = sequence % state.bounds.checkpointBatches === 0;
    state.commit({ sequence, batch, isCheckpoint });
  }
}

/** Batches that this node needs and does not have, with their places. */
export function missingBatches(state: PbftState): ReadonlyMap<Digest, LogIndex> {
  const missing = new Map<Digest, LogIndex>();
  for (const slot of state.slots.values()) {
    const digest = slot.committed?.statement.digest ?? acceptedIn(state, slot);
    if (digest === null || slot.sequence <= state.executed) continue;
    if (state.batchOf(digest) === undefined) missing.set(digest, slot.sequence);
  }
  return missing;
}
