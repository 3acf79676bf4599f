// Resends what another node has missed, because frames can get lost. Every node reports its progress, and
// one that has not advanced since its last report is sent the messages for the next sequence numbers again.
// A node that is behind the stable checkpoint gets a copy of the state.

import type { StateRow } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { type LogIndex, logIndex, type NodeId, type Term } from '../model/ids.ts';
import type { Checkpoint, Digest, Signed, StateSummary } from '../model/statement.ts';
import type { Installation, PbftMessage, StateCopy } from './contract.ts';
import { acceptedIn, commitVote, executeCommitted, missingBatches } from './ordering.ts';
import { sequenceOf } from './proofs.ts';
import type { PbftState } from './replica-state.ts';

type Progress = Extract<PbftMessage, { readonly kind: 'progress' }>;
type StatePart = Extract<PbftMessage, { readonly kind: 'state' }>;

/** The maximum number of sequence numbers whose messages are resent at once. */
const repeatedMax = 16;
/**
 * Another node is asked for the state after this many calls of `ask` in which no chunk has arrived. The
 * number doubles each time, because the network may just be slow.
 */
const silentAsks = { first: 5, max: 40 } as const;
/**
 * The timeout for copying the state from another node, counted in calls of `ask`. It doubles each time that a
 * copy takes longer.
 */
const copyAsksMax = 100;

export class CatchingUp {
  readonly #state: PbftState;
  readonly #reported = new Map<NodeId, Progress>();
  /** The checkpoint statements of the other nodes, and of this one. */
  readonly #checkpoints = new Map<NodeId, Signed<Checkpoint>>();
  /** States that other nodes are copying. They do not change when this node continues. */
  readonly #served = new Map<
    NodeId,
    { readonly proof: Signed<Checkpoint>; readonly copy: StateCopy }
  >();
  /** Counters for picking a different node each time that a batch or a copy of the state is requested. */
  #questions = 0;
  #sources = 0;
  #executedAtTick = -1;
  #copying: { readonly from: NodeId; proof: Signed<Checkpoint> | null; rows: StateRow[] } | null =
    null;
  #nextChunk = 0;
  #chunkAtTick = 0;
  #silentAsks = 0;
  #silentAsksMax: number = silentAsks.first;
  #copyAsks = 0;
  #copyAsksMax = copyAsksMax;
  install: Installation | null = null;
  /**
   * True if some node needs a copy of the state, but no node has one to offer. The primary then proposes
   * batches, even empty ones, until the next checkpoint creates a copy.
   */
  isCheckpointNeeded = false;

  constructor(state: PbftState) {
    this.#state = state;
  }

  report(): void {
    const state = this.#state;
    const { view, isChanging, executed } = state;
    state.broadcast({ kind: 'progress', view, isChanging, executed, stable: logIndex(state.low) });
    const signed = this.#checkpoints.get(state.self);
    if (signed !== undefined && signed.statement.sequence > state.low)
      state.broadcast({ kind: 'checkpoint', signed });
  }

  /**
   * Sends a new report to a peer that has reconnected, and forgets its old one, because it may have
   * restarted.
   */
  onPeerUp(peer: NodeId): void {
    this.#reported.delete(peer);
    this.report();
  }

  /** Asks for what is missing. Called once in a while. */
  ask(): void {
    const state = this.#state;
    this.#questions += 1;
    const node = this.#sourceOf(0, this.#questions);
    for (const digest of missingBatches(state).keys())
      state.send(node, { kind: 'ask-batch', digest });
    const isStuck = state.executed === this.#executedAtTick;
    this.#executedAtTick = state.executed;
    if (sequenceOf(state.ahead) <= state.executed) state.ahead = null;
    if (state.ahead !== null && isStuck) this.#copy(sequenceOf(state.ahead));
  }

  onProgress(from: NodeId, report: Progress): void {
    const state = this.#state;
    const before = this.#reported.get(from);
    this.#reported.set(from, report);
    if (report.executed >= (this.#served.get(from)?.proof.statement.sequence ?? 0))
      this.#served.delete(from);
    const { view, isChanging, executed, stable } = report;
    const isBehind = view < state.view || (view === state.view && isChanging);
    if (isBehind && state.newView !== null) {
      state.send(from, { kind: 'new-view', signed: state.newView });
    }
    if (stable < state.low && state.stable !== null)
      state.send(from, { kind: 'checkpoint', signed: state.stable });
    if (before === undefined || before.executed === executed) this.#repeat(from, executed);
  }

  #repeat(to: NodeId, executed: LogIndex): void {
    const state = this.#state;
    for (let next = executed + 1; next <= executed + repeatedMax; next++) {
      const slot = state.slots.get(logIndex(next));
      if (slot === undefined) continue;
      const digest = acceptedIn(state, slot);
      const batch = digest === null ? undefined : state.batchOf(digest);
      const signed = slot.vote;
      if (signed !== null && digest !== null && !state.isChanging) {
        if (state.isPrimary && batch)
          state.resend(to, { kind: 'pre-prepare', signed, batch }, batch);
        else state.send(to, { kind: 'prepare', signed });
      }
      if (slot.committed !== null) state.send(to, { kind: 'commit', signed: slot.committed });
      else if (slot.prepared !== null)
        state.send(to, { kind: 'commit', signed: commitVote(state, slot, slot.prepared) });
    }
  }

  onAskBatch(from: NodeId, digest: Digest): void {
    const batch = this.#state.batchOf(digest);
    if (batch !== undefined) this.#state.resend(from, { kind: 'batch', batch }, batch);
  }

  onBatch({ batch }: Extract<PbftMessage, { readonly kind: 'batch' }>): void {
    const state = this.#state;
    const digest = state.seals.digestOf(batch);
    const sequence = missingBatches(state).get(digest);
    if (sequence === undefined) return;
    state.saveBatch(digest, sequence, batch);
    executeCommitted(state);
  }

  /** This node has executed everything up to the checkpoint. */
  onOwnCheckpoint(sequence: LogIndex, { digest, rows }: StateSummary, copy: StateCopy): void {
    const state = this.#state;
    state.copies.set(sequence, copy);
    const signed = state.sign<Checkpoint>({ kind: 'checkpoint', sequence, digest, rows });
    state.broadcast({ kind: 'checkpoint', signed });
    this.onCheckpoint(state.self, signed);
  }

  onCheckpoint(from: NodeId, signed: Signed<Checkpoint>): void {
    const state = this.#state;
    const { sequence } = signed.statement;
    if (sequence <= state.low) return;
    if (signed.signatures.length > 1) {
      if (state.proofs.isProof(signed)) this.#onProof(signed);
      return;
    }
    if (!state.proofs.isFrom(from, signed)) return;
    const known = this.#checkpoints.get(from);
    if (known !== undefined && known.statement.sequence >= sequence) return;
    this.#checkpoints.set(from, signed);
    const agreement = this.#agreementOn(signed.statement);
    if (agreement.signatures.length >= state.quorum) this.#onProof(agreement);
  }

  /** The statement with the signatures of all nodes that have the same state. */
  #agreementOn(statement: Checkpoint): Signed<Checkpoint> {
    const { sequence, digest, rows } = statement;
    const equal = [...this.#checkpoints.values()].filter(
      ({ statement: { sequence: at, ...other } }) =>
        at === sequence && other.digest === digest && other.rows === rows,
    );
    return { statement, signatures: equal.flatMap(({ signatures }) => signatures) };
  }

  #onProof(proof: Signed<Checkpoint>): void {
    const state = this.#state;
    const { sequence, digest } = proof.statement;
    const own = this.#checkpoints.get(state.self)?.statement;
    // Stop if a quorum has a different state, because continuing would spread the error. Either the state
    // is damaged, or more than f nodes lie.
    const isSame = own?.sequence !== sequence || own.digest === digest;
    assert(isSame, () => `a quorum has another state after batch ${sequence} than this node`);
    if (state.executed >= sequence) this.#stabilize(proof);
    else if (sequence > sequenceOf(state.ahead)) state.ahead = proof;
  }

  #stabilize(proof: Signed<Checkpoint>): void {
    this.#state.stable = proof;
    this.isCheckpointNeeded = false;
    this.#state.saveView();
    this.#state.forgetOld();
  }

  onAskState(from: NodeId, chunk: number): void {
    if (chunk === 0) {
      const proof = this.#latestProof;
      const copy = this.#state.copies.get(logIndex(sequenceOf(proof)));
      if (proof === null || copy === undefined) {
        this.isCheckpointNeeded = true;
        return;
      }
      this.#served.set(from, { proof, copy });
    }
    const served = this.#served.get(from);
    const rows = served?.copy.chunks[chunk];
    if (served === undefined || rows === undefined) return;
    const { proof, copy } = served;
    this.#state.send(from, { kind: 'state', proof, applied: copy.applied, chunk, rows });
  }

  /**
   * The latest checkpoint that this node can prove to others. It needs only f + 1 signatures instead of a
   * quorum: one of these signers is honest, and an honest node executes only committed batches.
   */
  get #latestProof(): Signed<Checkpoint> | null {
    const { stable, self, low, faultyMax } = this.#state;
    const own = this.#checkpoints.get(self);
    if (own === undefined || own.statement.sequence <= low) return stable;
    const agreement = this.#agreementOn(own.statement);
    return agreement.signatures.length > faultyMax ? agreement : stable;
  }

  /**
   * Continues copying the state from another node. It keeps the same source while chunks arrive, but only
   * for a limited time, because a lying node could send chunks forever.
   */
  #copy(place: number): void {
    this.#silentAsks = this.#nextChunk > this.#chunkAtTick ? 0 : this.#silentAsks + 1;
    this.#copyAsks += 1;
    const isEndless = this.#copyAsks > this.#copyAsksMax;
    if (isEndless) this.#copyAsksMax *= 2;
    const isSilent = this.#silentAsks > this.#silentAsksMax;
    if (isSilent) this.#silentAsksMax = Math.min(silentAsks.max, 2 * this.#silentAsksMax);
    if (this.#copying === null || isSilent || isEndless) {
      this.#sources += 1;
      this.#copying = { from: this.#sourceOf(place, this.#sources), proof: null, rows: [] };
      this.#nextChunk = 0;
      this.#silentAsks = 0;
      this.#copyAsks = 0;
    }
    this.#chunkAtTick = this.#nextChunk;
    if (this.#silentAsks % 2 === 0) this.#askForChunk(this.#copying.from);
  }

  #askForChunk(node: NodeId): void {
    this.#state.send(node, { kind: 'ask-state', chunk: this.#nextChunk });
  }

  onState(from: NodeId, { proof, applied, chunk, rows }: StatePart): void {
    const { executed, proofs, faultyMax } = this.#state;
    const copying = this.#copying;
    const { sequence, digest } = proof.statement;
    if (copying?.from !== from || chunk !== this.#nextChunk || sequence <= executed) return;
    if (copying.proof === null) {
      if (chunk > 0 || !proofs.isProof(proof, faultyMax + 1)) return;
      copying.proof = proof;
    }
    if (copying.proof.statement.digest !== digest) return;
    for (const row of rows) copying.rows.push(row);
    this.#nextChunk += 1;
    const missing = copying.proof.statement.rows - copying.rows.length;
    if (missing > 0) {
      this.#askForChunk(from);
      return;
    }
    this.#copying = null;
    if (missing === 0) this.install = { proof: copying.proof, applied, rows: copying.rows };
  }

  /** Called after the node has checked a copied state against its digest. `copy` is null if they differ. */
  onInstalled({ proof }: Installation, copy: StateCopy | null): void {
    const state = this.#state;
    if (copy === null) return;
    this.#copyAsksMax = copyAsksMax;
    this.#silentAsksMax = silentAsks.first;
    const { sequence } = proof.statement;
    state.executed = sequence;
    // Forget the waiting requests: the new state may already include some. Clients that still wait will
    // retry.
    state.waiting.clear();
    state.unordered.clear();
    state.copies.set(sequence, copy);
    if (sequenceOf(state.ahead) <= sequence) state.ahead = null;
    if (state.proofs.isProof(proof)) this.#stabilize(proof);
    else this.onOwnCheckpoint(sequence, proof.statement, copy);
    executeCommitted(state);
  }

  /**
   * The view in which the cluster is ordering requests. While this node is changing views, the others may be
   * carrying on without it, so it returns the median of the views that they report.
   */
  get activeView(): Term {
    const { isChanging, view } = this.#state;
    if (!isChanging) return view;
    const views = [...this.#reported.values()].flatMap((report) =>
      report.isChanging ? [] : [report.view],
    );
    const sorted = views.sort((a, b) => a - b);
    return sorted[Math.floor(sorted.length / 2)] ?? view;
  }

  /** Picks a node to ask, preferably one that reports a stable checkpoint at or after `place`. */
  #sourceOf(place: number, count: number): NodeId {
    const { members, self } = this.#state;
    const others = members.filter((node) => node !== self);
    const useful = others.filter((node) => (this.#reported.get(node)?.stable ?? -1) >= place);
    const choice = useful.length === 0 ? others : useful;
    return choice[count % choice.length] ?? self;
  }
}
