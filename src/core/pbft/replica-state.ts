// The state of a PBFT replica, and the small steps that all parts of the algorithm share.

import type { BatchRow, OrderRow, RemovedRow } from '../model/applied-state.ts';
import { liarsMax, pbftQuorum } from '../model/configuration.ts';
import { type LogIndex, logIndex, type NodeId, type Term, term } from '../model/ids.ts';
import { type Request, requestBytes } from '../model/operation.ts';
import type {
  Batch,
  Checkpoint,
  Digest,
  NewView,
  PbftVote,
  Signed,
  Statement,
  ViewChange,
} from '../model/statement.ts';
import {
  type CommittedBatch,
  type PbftBounds,
  type PbftMessage,
  type PbftOptions,
  type PbftOutput,
  pbftBounds,
  type Seals,
  type StateCopy,
} from './contract.ts';
import { Proofs, sequenceOf } from './proofs.ts';

const resentBytesPerTick = 16 << 10;

/** A client's request that was not executed yet. */
interface Waiting {
  readonly request: Request;
  ticks: number;
}

export class PbftState {
  readonly self: NodeId;
  readonly members: readonly NodeId[];
  readonly seals: Seals;
  readonly mayBeOrdered: (request: Request) => boolean;
  readonly proofs: Proofs;
  readonly bounds: PbftBounds;
  /** The digest of a batch without requests, which fills places where nothing was committed. */
  readonly emptyDigest: Digest;
  view: Term = term(0);
  isChanging = false;
  executed: LogIndex = logIndex(0);
  /** The latest checkpoint that a quorum has proved, and that this node has reached. */
  stable: Signed<Checkpoint> | null = null;
  /** A later proved checkpoint, which this node has not reached yet. */
  ahead: Signed<Checkpoint> | null = null;
  /** The slots of the sequence numbers after the stable checkpoint. */
  readonly slots = new Map<LogIndex, Slot>();
  /**
   * The known batches, by digest. Each is kept until a checkpoint covers its sequence number, even if a later
   * view has proposed another batch for that number. A further view change can still choose the earlier
   * batch, if some node has proof that it was prepared.
   */
  readonly batches = new Map<Digest, BatchRow>();
  readonly waiting = new Map<string, Waiting>();
  /** The names of the waiting requests that are not in a batch of the current view yet. */
  readonly unordered = new Set<string>();
  /** The tick at which each recently executed request was executed. */
  readonly recent = new Map<string, number>();
  now = 0;
  /** How long requests have waited for their execution lately, in ticks. */
  usualWait = 0;
  /** The last sequence number for which the primary of this view has proposed a batch. */
  lastProposed: LogIndex = logIndex(0);
  /** The latest view change of each node, and the message that began the current view. */
  readonly changes = new Map<NodeId, Signed<ViewChange>>();
  newView: Signed<NewView> | null = null;
  /** States at the stable checkpoint and later ones. */
  readonly copies = new Map<LogIndex, StateCopy>();

  #rows = new Map<string, OrderRow>();
  #removed: RemovedRow[] = [];
  #isViewChanged = false;
  /** The tick from which each node may be sent requests again. */
  readonly #resendsAt = new Map<NodeId, number>();
  #messages: { to: NodeId; message: PbftMessage }[] = [];
  #committed: CommittedBatch[] = [];

  constructor(options: PbftOptions) {
    const { self, members, seals, bounds = pbftBounds } = options;
    this.self = self;
    this.members = members;
    this.seals = seals;
    this.mayBeOrdered = options.mayBeOrdered;
    this.bounds = bounds;
    this.proofs = new Proofs({ seals, members, quorum: pbftQuorum(members.length) });
    this.emptyDigest = seals.digestOf([]);
    this.#restore(options.rows);
  }

  /** How many nodes may lie. */
  get faultyMax(): number {
    return liarsMax(this.members.length);
  }

  get quorum(): number {
    return this.proofs.quorum;
  }

  get isPrimary(): boolean {
    return !this.isChanging && this.primaryOf(this.view) === this.self;
  }

  /** The sequence number of the stable checkpoint. */
  get low(): number {
    return sequenceOf(this.stable);
  }

  /** The highest sequence number that is accepted, so that a lying primary cannot exhaust the memory. */
  get high(): number {
    return this.low + 2 * this.bounds.checkpointBatches;
  }

  primaryOf(view: Term): NodeId {
    return this.members[view % this.members.length] ?? this.self;
  }

  isOpen(sequence: number): boolean {
    return sequence > this.low && sequence <= this.high;
  }

  slot(sequence: LogIndex): Slot {
    let slot = this.slots.get(sequence);
    if (slot === undefined) {
      slot = new Slot(sequence);
      this.slots.set(sequence, slot);
    }
    return slot;
  }

  sign<Made extends Statement>(statement: Made): Signed<Made> {
    const signature = { node: this.self, bytes: this.seals.sign(statement) };
    return { statement, signatures: [signature] };
  }

  send(to: NodeId, message: PbftMessage): void {
    this.#messages.push({ to, message });
  }

  /**
   * Sends a message with these requests again, at a limited rate. Large values take long to receive and to
   * check, so the copies of those that are only slow would crowd out the votes.
   */
  resend(to: NodeId, message: PbftMessage, requests: readonly Request[]): void {
    if (this.now < (this.#resendsAt.get(to) ?? 0)) return;
    const bytes = requests.reduce((sum, request) => sum + requestBytes(request), 0);
    this.#resendsAt.set(to, this.now + Math.floor(bytes / resentBytesPerTick));
    this.send(to, message);
  }

  broadcast(message: PbftMessage): void {
    for (const to of this.members) if (to !== this.self) this.send(to, message);
  }

  commit(committed: CommittedBatch): void {
    this.#committed.push(committed);
  }

  saveSlot(slot: Slot): void {
    this.#rows.set(`slot ${slot.sequence}`, slotRow(slot));
  }

  batchOf(digest: Digest): Batch | undefined {
    return digest === this.emptyDigest ? [] : this.batches.get(digest)?.requests;
  }

  saveBatch(digest: Digest, place: LogIndex, requests: Batch): void {
    const last = this.batches.get(digest)?.sequence ?? place;
    const sequence = logIndex(Math.max(last, place));
    const row: BatchRow = { kind: 'batch', digest, sequence, requests };
    this.batches.set(digest, row);
    this.#rows.set(`batch ${digest}`, row);
  }

  /** Marks the view row for saving, after the view or the stable checkpoint has changed. */
  saveView(): void {
    this.#isViewChanged = true;
  }

  /** Forgets everything that the stable checkpoint covers. */
  forgetOld(): void {
    for (const sequence of this.slots.keys()) {
      if (sequence > this.low) continue;
      this.slots.delete(sequence);
      this.#rows.delete(`slot ${sequence}`);
      this.#removed.push({ kind: 'slot', sequence });
    }
    for (const sequence of this.copies.keys())
      if (sequence < this.low) this.copies.delete(sequence);
    for (const { digest, sequence } of this.batches.values()) {
      if (sequence > this.low) continue;
      this.batches.delete(digest);
      this.#rows.delete(`batch ${digest}`);
      this.#removed.push({ kind: 'batch', digest });
    }
  }

  takeOutput(): Omit<PbftOutput, 'install'> {
    const rows = [...this.#rows.values()];
    const output = {
      isViewChanged: this.#isViewChanged,
      rows,
      removed: this.#removed,
      messages: this.#messages,
      committed: this.#committed,
    };
    this.#rows = new Map();
    this.#removed = [];
    this.#isViewChanged = false;
    this.#messages = [];
    this.#committed = [];
    return output;
  }

  /** Everything that must be stored, apart from the ViewRow. */
  allRows(): OrderRow[] {
    return [...[...this.slots.values()].map(slotRow), ...this.batches.values()];
  }

  get hasOutput(): boolean {
    const { size } = this.#rows;
    const listed = this.#removed.length + this.#messages.length + this.#committed.length;
    return this.#isViewChanged || size + listed > 0;
  }

  #restore(rows: readonly OrderRow[]): void {
    for (const row of rows) {
      if (row.kind === 'batch') this.batches.set(row.digest, row);
      else if (row.kind === 'view') {
        this.view = row.view;
        this.isChanging = row.isChanging;
        this.stable = row.stable;
        this.executed = row.executed;
      } else {
        const slot = this.slot(row.sequence);
        slot.vote = row.vote;
        slot.prepared = row.prepared;
      }
    }
    this.lastProposed = logIndex(Math.max(this.low, this.executed, ...this.slots.keys()));
  }
}

function slotRow({ sequence, vote, prepared }: Slot): OrderRow {
  return { kind: 'slot', sequence, vote, prepared };
}

/**
 * The state of one sequence number: which batch the primary has proposed for it, and who has voted for
 * what.
 */
export class Slot {
  readonly sequence: LogIndex;
  /** This node's last `prepare` vote: it accepts no other batch in that view. */
  vote: Signed<PbftVote> | null = null;
  /** The latest proof that a quorum has accepted a batch. */
  prepared: Signed<PbftVote> | null = null;
  /** The proof that a quorum has committed a batch. No other one can be committed here. */
  committed: Signed<PbftVote> | null = null;
  /** The latest vote of each node. */
  readonly #prepares = new Map<NodeId, Signed<PbftVote>>();
  readonly #commits = new Map<NodeId, Signed<PbftVote>>();

  constructor(sequence: LogIndex) {
    this.sequence = sequence;
  }

  /** False when the node has voted in this view or a later one, so that the vote changes nothing. */
  isNews(from: NodeId, { kind, view }: PbftVote): boolean {
    const known = this.#votes(kind).get(from)?.statement.view;
    return known === undefined || known < view;
  }

  /** The node's latest vote of this kind, if it is for the same view. */
  voteOf(node: NodeId, { kind, view }: PbftVote): Signed<PbftVote> | null {
    const known = this.#votes(kind).get(node) ?? null;
    return known?.statement.view === view ? known : null;
  }

  /** Adds a vote with a single signature, which the caller has checked. */
  add(signed: Signed<PbftVote>): void {
    const [signature] = signed.signatures;
    if (signature) this.#votes(signed.statement.kind).set(signature.node, signed);
  }

  /** The vote with the signatures of all nodes that agree with it. */
  proofOf(vote: PbftVote): Signed<PbftVote> {
    const equal = [...this.#votes(vote.kind).values()].filter(
      ({ statement }) => statement.view === vote.view && statement.digest === vote.digest,
    );
    return { statement: vote, signatures: equal.flatMap(({ signatures }) => signatures) };
  }

  #votes(kind: PbftVote['kind']): Map<NodeId, Signed<PbftVote>> {
    return kind === 'prepare' ? this.#prepares : this.#commits;
  }
}
