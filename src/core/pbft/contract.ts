// The contract between a PBFT replica and the node that drives it. As with Raft (core/raft/contract.ts),
// the node passes messages and ticks in, and carries out what `takeOutput` returns, in this order: store
// `rows` and `removed`, then send `messages`. It may execute `committed` at once, but answers clients only
// when the rows are stored.

import type { OrderRow, RemovedRow, StateRow } from '../model/applied-state.ts';
import type { LogIndex, NodeId, Term } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Request } from '../model/operation.ts';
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

/**
 * Signatures and digests, which are handed in because core has no dependencies (foundation/wire/seals.ts).
 */
export interface Seals {
  sign(statement: Statement): Uint8Array;
  isSignedBy(node: NodeId, statement: Statement, signature: Uint8Array): boolean;
  /** Has the client signed this request? */
  isAuthentic(request: Request): boolean;
  /** A unique name of the request, made of its client and its number. */
  nameOf(request: Request): string;
  digestOf(batch: Batch): Digest;
}

export interface PbftBounds {
  /** The limits of one batch. A single request may exceed the byte limit. */
  readonly batchRequestsMax: number;
  readonly batchBytesMax: number;
  /** The maximum number of waiting requests. Further ones are ignored until some have been executed. */
  readonly waitingMax: number;
  /** While this many batches are being agreed on, new requests gather for the next one. */
  readonly batchesInFlightMax: number;
  /** A checkpoint is taken after this many batches. Ordering may run twice as far ahead of the stable one. */
  readonly checkpointBatches: number;
  /** A node asks for another primary when a request has waited for this long. */
  readonly patienceTicks: number;
  /** How often a node that is waiting for something resends its messages. */
  readonly repeatTicks: number;
}

export const pbftBounds: PbftBounds = {
  batchRequestsMax: 1024,
  batchBytesMax: 1 << 20,
  waitingMax: limits.pendingRequestsMax,
  batchesInFlightMax: 3,
  checkpointBatches: 64,
  patienceTicks: 40,
  repeatTicks: 10,
};

/** The state of the data machine after a batch, for a node that is too far behind. */
export interface StateCopy {
  /** The number of commands that have been applied. */
  readonly applied: LogIndex;
  readonly chunks: readonly (readonly StateRow[])[];
}

export interface PbftOptions {
  readonly self: NodeId;
  /** 3f + 1 nodes, sorted. They never change. */
  readonly members: readonly NodeId[];
  readonly seals: Seals;
  /** May the request of a client be ordered, as far as one node can check? Its signature must be valid. */
  readonly mayBeOrdered: (request: Request) => boolean;
  /** What was stored before a restart. */
  readonly rows: readonly OrderRow[];
  readonly bounds?: PbftBounds;
}

export interface CommittedBatch {
  readonly sequence: LogIndex;
  readonly batch: Batch;
  /** The node must call `onCheckpoint` after it has executed the batch, and before the next one. */
  readonly isCheckpoint: boolean;
}

export interface PbftOutput {
  /** True if the node must store a new ViewRow. It must be durable before the messages are sent. */
  readonly isViewChanged: boolean;
  /** Rows that must also be durable before the messages are sent. */
  readonly rows: readonly OrderRow[];
  readonly removed: readonly RemovedRow[];
  readonly messages: readonly { readonly to: NodeId; readonly message: PbftMessage }[];
  readonly committed: readonly CommittedBatch[];
  /** A state from another node. The node must check its digest and then call `onInstalled`. */
  readonly install: Installation | null;
}

export interface Installation {
  readonly proof: Signed<Checkpoint>;
  readonly applied: LogIndex;
  readonly rows: readonly StateRow[];
}

/** For status, tests and the simulator. */
export interface PbftView {
  readonly view: Term;
  readonly primary: NodeId;
  readonly isChanging: boolean;
  readonly executed: LogIndex;
  readonly stable: LogIndex;
  /** Requests that wait to be executed. */
  readonly waiting: number;
}

/**
 * The messages between the nodes of a PBFT cluster. Everything that may influence a decision is signed; the
 * rest only asks for repetitions.
 */
export type PbftMessage =
  /** The primary's own `prepare` vote, with the batch. */
  | { readonly kind: 'pre-prepare'; readonly signed: Signed<PbftVote>; readonly batch: Batch }
  | { readonly kind: 'prepare'; readonly signed: Signed<PbftVote> }
  | { readonly kind: 'commit'; readonly signed: Signed<PbftVote> }
  /** A checkpoint with the sender's signature, or with those of a quorum. */
  | { readonly kind: 'checkpoint'; readonly signed: Signed<Checkpoint> }
  | { readonly kind: 'view-change'; readonly signed: Signed<ViewChange> }
  | { readonly kind: 'new-view'; readonly signed: Signed<NewView> }
  /** Reports the sender's progress, so that others can resend what it has missed. */
  | {
      readonly kind: 'progress';
      readonly view: Term;
      readonly isChanging: boolean;
      readonly executed: LogIndex;
      readonly stable: LogIndex;
    }
  | { readonly kind: 'ask-batch'; readonly digest: Digest }
  | { readonly kind: 'batch'; readonly batch: Batch }
  /** A request that the primary may not have received from the client. */
  | { readonly kind: 'relay'; readonly request: Request }
  /** Asks for one chunk of the state at the latest checkpoint that an honest node has signed. */
  | { readonly kind: 'ask-state'; readonly chunk: number }
  | {
      readonly kind: 'state';
      readonly proof: Signed<Checkpoint>;
      /** See StateCopy. */
      readonly applied: LogIndex;
      readonly chunk: number;
      readonly rows: readonly StateRow[];
    };
