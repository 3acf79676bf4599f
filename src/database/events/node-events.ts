// The events that a node records about itself (recorder.ts). A timeline (timeline/event.ts) combines them
// with what is seen from outside, such as faults and crashes.

import type { Consistency } from '../../core/model/operation.ts';
import type { ElectionDecision } from '../../core/raft/contract.ts';

export interface Moment {
  /** Milliseconds, with decimals, on the clock of the timeline (see `TimelineHeader`). */
  readonly t: number;
  /**
   * Set if the event describes the state at the start of the recording. It happened earlier, at an unknown
   * time.
   */
  readonly isInitial?: true;
}

/** Places in the user's code, such as `raft.js:12:5`, the innermost first. Only simulations know them. */
export type Stack = readonly string[];

export interface AtNode extends Moment {
  readonly node: string;
}

export type Role = 'leader' | 'follower' | 'pre-candidate' | 'candidate' | 'learner' | 'none';

/**
 * The role of a node in a Raft group has changed. `none`: it no longer has a replica. In a PBFT cluster, the
 * leader is the primary, the term is the view, and a candidate wants another view.
 */
export interface RoleEvent extends AtNode {
  readonly kind: 'role';
  /** 0: the control group. */
  readonly group: number;
  readonly role: Role;
  readonly term: number;
  readonly leader: string | null;
}

/** What a node has decided in an election of the control group, and why. */
export interface ElectionEvent extends AtNode {
  readonly kind: 'election';
  readonly decision: ElectionDecision;
}

/** A node was connected to a peer, or lost the connection. */
interface LinkEvent extends AtNode {
  readonly kind: 'link';
  readonly peer: string;
  readonly isConnected: boolean;
}

/** What a node believes about a peer. */
export interface BeliefEvent extends AtNode {
  readonly kind: 'belief';
  readonly peer: string;
  readonly belief: 'unknown' | 'alive' | 'suspect' | 'dead' | 'left';
}

/** The node has received a message. */
export interface MessageEvent extends AtNode {
  readonly kind: 'message';
  readonly from: string;
  readonly what: string;
  readonly group: number | null;
  /** The log index that it is about: the last entry sent or acknowledged. */
  readonly index: number | null;
  readonly term: number | null;
  readonly transaction: string | null;
  /** Only between the nodes of `dsys test`, where every message passes through dsys. */
  readonly program?: {
    readonly sentAt: number;
    readonly isLost: boolean;
    /** The start of the message's body, without its type and ids. */
    readonly fields: string;
    /** A number that a client's request and its response share. */
    readonly request?: number;
    /** The place in the program that sent the message. */
    readonly stack?: Stack;
  };
}

/**
 * The node has added an entry to its log. In a PBFT cluster: the primary has given a request its place in the
 * order, where `index` is the number of the batch.
 */
export interface EntryEvent extends AtNode {
  readonly kind: 'entry';
  readonly group: number;
  readonly index: number;
  readonly term: number;
  readonly what: string;
  /** Keys that it writes, unless its transaction is aborted. */
  readonly keys: readonly string[];
  /** Keys that a transaction only reads. */
  readonly reads?: readonly string[];
  readonly client: string | null;
  readonly transaction: string | null;
}

/** The node has applied all entries up to `index`. */
interface AppliedEvent extends AtNode {
  readonly kind: 'applied';
  readonly group: number;
  readonly index: number;
}

/** A client's request was answered; in a recorded run, as the client saw it. */
export interface OperationEvent extends Moment {
  readonly kind: 'operation';
  /** The node that answered; null if unknown. */
  readonly node: string | null;
  readonly client: string;
  readonly what: string;
  readonly keys: readonly string[];
  readonly level: Consistency | null;
  /** How long it took. It began at `t - ms`. */
  readonly ms: number;
  readonly outcome: 'ok' | 'failed' | 'unknown';
  /** The reason of a refusal, or the error that the client got. */
  readonly why: string | null;
  /** The log index of the version that it wrote or read. */
  readonly index: number | null;
  /** Text that was written or read, if the source knows it. */
  readonly value?: string | null;
  /** The operation as a checker prints it, without its key: `cas 1 to 2`. */
  readonly text?: string;
  /** The operation including its JSON, if `text` is only a summary. */
  readonly fullText?: string;
}

/** How many operations ended in the last `ms`, at one node or (null) in the whole cluster. */
export interface RateEvent extends Moment {
  readonly kind: 'rate';
  readonly node: string | null;
  readonly ms: number;
  readonly done: number;
  readonly failed: number;
  /** Latencies in milliseconds; null if none was measured. */
  readonly p50: number | null;
  readonly p99: number | null;
}

/** Merging a write at `one` found another write of the key that neither writer had seen. */
interface ConflictEvent extends AtNode {
  readonly kind: 'conflict';
  readonly group: number;
  /** All entries up to this index are applied. The conflict is in one of the latest. */
  readonly index: number;
}

/** A command of a user, or something that a node reported. */
interface NoteEvent extends Moment {
  readonly kind: 'note';
  readonly node: string | null;
  readonly text: string;
  /** Set for `dsys advance`, after which every key expires earlier. */
  readonly isTimeJump?: true;
}

/** The node was busy, and did not record this many events of the kinds above. */
interface SkippedEvent extends AtNode {
  readonly kind: 'skipped';
  readonly events: number;
}

/** What a node records about itself. */
export type NodeRecord =
  | RoleEvent
  | ElectionEvent
  | LinkEvent
  | BeliefEvent
  | MessageEvent
  | EntryEvent
  | AppliedEvent
  | OperationEvent
  | ConflictEvent
  | RateEvent
  | NoteEvent
  | SkippedEvent;

/** Rounds to microseconds, which is precise enough and shorter to print. */
export function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}
