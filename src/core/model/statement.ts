// What nodes sign in a PBFT cluster (Castro and Liskov 1999 and 2002). A statement with the signatures of
// enough nodes is a proof that can be stored, passed on and checked by everyone.
//
// The view of the paper is a Term here, and its sequence number a LogIndex.

import type { LogIndex, NodeId, Term } from './ids.ts';
import type { Request } from './operation.ts';

/** The SHA-256 of a batch or of a state, in hexadecimal digits. */
export type Digest = string;

/** Requests that are executed together, in this order. */
export type Batch = readonly Request[];

interface VoteOf<Kind> {
  readonly kind: Kind;
  readonly view: Term;
  readonly sequence: LogIndex;
  readonly digest: Digest;
}

/**
 * `prepare`: in this view, the node accepts this batch and no other at this sequence number. `commit`: the
 * node has proof that a quorum accepts it.
 */
export type PbftVote = VoteOf<'prepare'> | VoteOf<'commit'>;

/** The state of the node after it has executed this batch. */
export interface Checkpoint {
  readonly kind: 'checkpoint';
  readonly sequence: LogIndex;
  readonly digest: Digest;
  /** The number of rows in the state, so that a liar cannot add any to a copy. */
  readonly rows: number;
}

/** What a checkpoint says about the state. */
export type StateSummary = Pick<Checkpoint, 'digest' | 'rows'>;

/** The node asks for a new view, and takes no further part in earlier ones. */
export interface ViewChange {
  readonly kind: 'view-change';
  readonly view: Term;
  /** The latest proved checkpoint; null: there is none yet. */
  readonly stable: Signed<Checkpoint> | null;
  /**
   * For each later sequence number, the latest batch for which the node has seen a quorum of `prepare`
   * votes.
   */
  readonly prepared: readonly Signed<PbftVote>[];
}

/** Sent by the primary of a view to prove that a quorum has joined it, and to say how the view begins. */
export interface NewView {
  readonly kind: 'new-view';
  readonly view: Term;
  readonly changes: readonly Signed<ViewChange>[];
  /** The primary's `prepare` votes for everything that may have been committed before. */
  readonly votes: readonly Signed<PbftVote>[];
}

export type Statement = PbftVote | Checkpoint | ViewChange | NewView;

export interface Signature {
  readonly node: NodeId;
  readonly bytes: Uint8Array;
}

export interface Signed<Made extends Statement = Statement> {
  readonly statement: Made;
  /** At most one signature per node. */
  readonly signatures: readonly Signature[];
}
