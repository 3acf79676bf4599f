// The messages between nodes. A frame contains several of them, and identifies the cluster and the
// sender.

import type { MembershipMessage } from './membership/contract.ts';
import type { Member } from './model/control-row.ts';
import type {
  Dot,
  GroupId,
  Incarnation,
  Lane,
  LogIndex,
  NodeId,
  NodeProcess,
  StorageId,
  Term,
  Timestamp,
} from './model/ids.ts';
import type { Reply, Request, TentativeWrite } from './model/operation.ts';
import type { MemoryPressure } from './model/status.ts';
import type { PbftMessage } from './pbft/contract.ts';
import type { RaftMessage } from './raft/contract.ts';
import type { TransactionMessage } from './transactions/coordinator.ts';

export interface GroupMessage {
  readonly kind: 'group';
  readonly group: GroupId;
  readonly message: RaftMessage;
}

/** Sent by every node to every peer in each heartbeat period, on behalf of all its idle groups. */
export interface Alive {
  readonly kind: 'alive';
  /** The sender's physical clock (see clocks/hlc.ts). Only some heartbeats include it. */
  readonly wallMs?: number | undefined;
  /** Absent: none. */
  readonly pressure?: Exclude<MemoryPressure, 'none'> | undefined;
}

/** Sent by a node that received a client's request to the leader of the partition. */
export interface Forward {
  readonly kind: 'forward';
  readonly request: Request;
  /** The process that the request is meant for. Absent from a node that has not been upgraded yet. */
  readonly to?: NodeProcess;
  /** Set if the client's id was at least `uncountedIdMin`, because the forwarded request has a new id. */
  readonly isUncounted?: boolean;
}

/** Sent back by the node that executed the request. */
export interface Forwarded {
  readonly kind: 'forwarded';
  readonly reply: Reply;
}

/**
 * Sent by the node that accepted tentative writes to the partition's leader, until they are merged.
 */
export interface ProposeMerge {
  readonly kind: 'propose-merge';
  readonly group: GroupId;
  readonly writes: readonly TentativeWrite[];
}

/** Sent by a replica to the leader (WatermarkCommand). */
export interface ProposeWatermark {
  readonly kind: 'propose-watermark';
  readonly group: GroupId;
  readonly incarnation: Incarnation;
  readonly index: LogIndex;
}

/** Sent by a starting node to the leader of the control group, until its start is recorded. */
export interface AnnounceStart {
  readonly kind: 'announce-start';
  /** The sender's data directory, which must be the known one. */
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
  readonly featureLevel: number;
}

/** A message between failure detectors. */
export interface MembershipEnvelope {
  readonly kind: 'membership';
  readonly message: MembershipMessage;
}

/**
 * Sent to every new peer, and by the control group's leader to all nodes after a change. The
 * receiver uses the list with the highest index. It does not influence who may vote.
 */
export interface AddressBook {
  readonly kind: 'address-book';
  /** The control group's index that the lists belong to. */
  readonly index: LogIndex;
  readonly members: readonly Member[];
  readonly removed: readonly Member[];
}

/**
 * Asks whether the sender is still a member of the group. Sent by a replica that has no leader, or
 * that the desired placement does not contain, to the nodes that may lead the group.
 */
export interface AskStanding {
  readonly kind: 'ask-standing';
  readonly group: GroupId;
  /** Unique for the sender's process. A repetition has the same number. */
  readonly question: number;
}

/**
 * Sent back by a leader when its committed configuration, the entry at `index`, does not contain
 * the sender of the question.
 */
export interface NotAMember {
  readonly kind: 'not-a-member';
  readonly group: GroupId;
  readonly question: number;
  readonly index: LogIndex;
  /** The leader's term. A new replica on that node must not follow leaders of earlier terms. */
  readonly term: Term;
}

/**
 * Sent to the leader by a former replica: the tentative writes that may not be merged yet. Repeated
 * until the node is released.
 */
export interface AskRelease {
  readonly kind: 'ask-release';
  readonly group: GroupId;
  readonly pending: readonly Dot[];
}

/**
 * Sent back by the leader: which writes are merged, and whether the group has released the node.
 * Also sent unasked to departed nodes that the group is waiting for.
 */
export interface Released {
  readonly kind: 'released';
  readonly group: GroupId;
  readonly merged: readonly Dot[];
  readonly released: boolean;
}

/**
 * Sent by the leaders of groups to the leader of the control group, until it has recorded the
 * release.
 */
export interface ReportReleased {
  readonly kind: 'report-released';
  readonly node: NodeId;
  /** Identifies the departure: a newer member may have the same name. */
  readonly epoch: number;
  readonly groups: readonly GroupId[];
}

/** Sent to the leader of `group`. Another replica that receives it passes it on once. */
export interface TransactionEnvelope {
  readonly kind: 'transaction';
  readonly group: GroupId;
  readonly message: TransactionMessage;
  readonly isRelayed: boolean;
  /** The sender's clock. So a commit is later than all that the other partitions wrote before their votes. */
  readonly time?: Timestamp;
}

/** Between the nodes of a PBFT cluster, which send no other messages. */
export interface PbftEnvelope {
  readonly kind: 'pbft';
  readonly message: PbftMessage;
}

/**
 * `confirm` asks whether the receiver follows the sender in these terms of the groups, and `confirmed` lists
 * those in which it does (calls/confirmations.ts).
 */
export type Confirmation = ({ readonly kind: 'confirm' } | { readonly kind: 'confirmed' }) & {
  readonly round: number;
  readonly groups: readonly GroupId[];
  readonly terms: readonly Term[];
};

export type PeerMessage =
  | GroupMessage
  | Alive
  | Forward
  | Forwarded
  | ProposeMerge
  | ProposeWatermark
  | AnnounceStart
  | MembershipEnvelope
  | AddressBook
  | AskStanding
  | NotAMember
  | AskRelease
  | Released
  | ReportReleased
  | Confirmation
  | TransactionEnvelope
  | PbftEnvelope;

export interface PeerEnvelope {
  readonly to: NodeId;
  readonly lane: Lane;
  readonly message: PeerMessage;
}
