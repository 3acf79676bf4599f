// The contract between a Raft group and its driver (modeled on etcd's raft). The driver calls the
// inputs and then takes the output; the machine does nothing by itself.
//
//   inputs                                     output, to be carried out in this order
//   step  tick  propose  readIndex       ──►   persist (hard state, snapshot, entries)
//   campaign  transferLeadership               messages         may be sent at once
//   proposeConfiguration                       committed        to apply, in order; then onApplied
//   onPersisted  onApplied  compact
//
// Messages that depend on durability (votes, acknowledgments) are held back and appear in an
// output only after `onPersisted` has been called for the data that they depend on.

import type { Snapshot, StateRow } from '../model/applied-state.ts';
import type { Configuration, Entry, HardState, LogStart } from '../model/configuration.ts';
import type { Lane, LogIndex, NodeId, Term } from '../model/ids.ts';
import type { Bounds } from '../model/limits.ts';
import type { Random } from '../model/random.ts';
import type { LateMembers, Mode } from './progress.ts';

export type Role = 'leader' | 'follower' | 'candidate' | 'pre-candidate' | 'learner';

export type RaftBounds = Pick<
  Bounds,
  | 'appendBytesMax'
  | 'bulkBytesMin'
  | 'appendsInFlightMax'
  | 'uncommittedBytesMax'
  | 'logBytesMax'
  | 'pendingReadsMax'
  | 'readRoundsInFlightMax'
>;

export interface RaftOptions {
  readonly self: NodeId;
  readonly random: Random;
  /**
   * The configuration at the start of the log or at the applied index. Empty on a node that has not
   * joined the group yet.
   */
  readonly configuration: Configuration;
  readonly hardState: HardState;
  readonly start: LogStart;
  /** Durable entries after `start`, contiguous. The latest configuration among them is in force. */
  readonly entries: readonly Entry[];
  /** The last entry that the state machine has applied; at least start.index. */
  readonly appliedIndex: LogIndex;
  /** Returns the state at the applied index, for a member that needs compacted entries. */
  readonly takeSnapshot: () => Snapshot;
  /** Default: the values of model/limits.ts. */
  readonly bounds?: RaftBounds;
  /** If set, new entries go to a majority first (replication.ts). Shared by all groups of the node. */
  readonly lateMembers?: LateMembers;
}

export interface Envelope {
  readonly to: NodeId;
  readonly message: RaftMessage;
  /**
   * Large messages use a connection of their own, so that heartbeats and votes do not wait for
   * them.
   */
  readonly lane: Lane;
}

/** What must become durable, in this order: snapshot, then hard state and entries together. */
export interface RaftPersist {
  /** Counts up from 1. The driver passes it to onPersisted, in order. */
  readonly number: number;
  /** Replaces the state and the log, which then starts at the snapshot's index. */
  readonly snapshot: Snapshot | null;
  readonly hardState: HardState | null;
  /** Contiguous. They replace durable entries with the same or a higher index. */
  readonly entries: readonly Entry[];
}

export interface RaftOutput {
  readonly persist: RaftPersist | null;
  readonly messages: readonly Envelope[];
  /** Newly committed entries that are durable on this node. */
  readonly committed: readonly Entry[];
  /** Reads that may be answered once `index` is applied. */
  readonly reads: readonly { readonly ticket: number; readonly index: LogIndex }[];
  /** Reads that must be refused, because leadership was lost before they were confirmed. */
  readonly lostReads: readonly number[];
  readonly decisions: readonly ElectionDecision[];
}

/** What a node has decided in an election, and why. For observers: it is neither sent nor stored. */
export type ElectionDecision = Campaign | Verdict | ElectionWon | Resignation;

/** The node asks for votes. */
export interface Campaign extends Pick<RequestVote, 'term' | 'pre'> {
  readonly kind: 'campaign';
  readonly reason: CampaignReason;
  /** The leader that it followed until now. */
  readonly leader: NodeId | null;
  readonly voters: readonly NodeId[];
}

export type CampaignReason =
  /** The driver has asked for it, as it does after the start of a node. */
  | 'start'
  | 'new-group'
  /** The driver has reported the leader as down. */
  | 'leader-lost'
  | 'leader-silent'
  | 'no-leader'
  /** The previous campaign was neither won nor lost in time. */
  | 'undecided'
  | 'pre-vote-won'
  | 'transfer';

/** The node grants or refuses a vote. The other fields are what it knew when it was asked. */
export interface Verdict extends Pick<RequestVote, 'term' | 'pre'> {
  readonly kind: 'verdict';
  readonly candidate: NodeId;
  readonly rule: VoteRule;
  readonly ownTerm: Term;
  readonly votedFor: NodeId | null;
  readonly leader: NodeId | null;
  /** The last entry of each log. */
  readonly ownLog: Pick<Entry, 'index' | 'term'>;
  readonly candidateLog: Pick<Entry, 'index' | 'term'>;
}

/** The first rule that forbids a vote, or `granted` if none does. */
export type VoteRule =
  | 'granted'
  | 'not-a-member'
  | 'old-term'
  | 'has-leader'
  | 'log-behind'
  | 'already-voted'
  | 'goes-first';

/** The node becomes the leader with these votes. */
export interface ElectionWon {
  readonly kind: 'victory';
  readonly term: Term;
  readonly votes: readonly NodeId[];
}

/** The leader steps down because it cannot do its work. */
export interface Resignation {
  readonly kind: 'resignation';
  readonly term: Term;
  readonly reason: 'no-quorum' | Stall;
}

export type Stall =
  /** Entries are committed, but not on the leader's own disk. */
  | 'disk-behind-commit'
  /** Another voter has stored entries that the leader has not, and nothing commits without it. */
  | 'disk-behind-voter'
  | 'no-commit'
  | 'no-read';

export type ProposeRefusal =
  | { readonly kind: 'not-leader'; readonly leader: NodeId | null }
  | { readonly kind: 'transferring'; readonly to: NodeId }
  | { readonly kind: 'overloaded'; readonly uncommittedBytes: number };

export type ProposeResult =
  { readonly kind: 'proposed'; readonly index: LogIndex; readonly term: Term } | ProposeRefusal;

/** Why the configuration was not changed. */
export type ChangeRefusal =
  | { readonly kind: 'not-leader'; readonly leader: NodeId | null }
  | { readonly kind: 'transferring'; readonly to: NodeId }
  /** This leader has not committed an entry of its own term yet. Retry soon. */
  | { readonly kind: 'term-not-committed' }
  /** The previous change is not applied yet, or the configuration is still a joint one. */
  | {
      readonly kind: 'change-in-progress';
      readonly configuration: Configuration;
      readonly index: LogIndex;
    }
  /** The configuration already is as requested. */
  | { readonly kind: 'no-change' }
  | { readonly kind: 'no-voters' }
  | {
      readonly kind: 'too-many-members';
      readonly members: number;
      readonly membersMax: number;
    }
  /** Only learners can become voters. */
  | { readonly kind: 'not-a-learner'; readonly node: NodeId }
  | {
      readonly kind: 'not-caught-up';
      readonly node: NodeId;
      readonly entriesBehind: number;
      /** False: the node does not answer. True: it is still catching up. */
      readonly active: boolean;
    }
  /** Too few of the new voters answer. */
  | { readonly kind: 'no-quorum'; readonly active: readonly NodeId[]; readonly needed: number };

export type ChangeResult =
  { readonly kind: 'proposed'; readonly index: LogIndex; readonly term: Term } | ChangeRefusal;

export type ReadIndexResult =
  | { readonly kind: 'waiting'; readonly ticket: number }
  | { readonly kind: 'not-leader'; readonly leader: NodeId | null }
  | { readonly kind: 'overloaded' };

/**
 * The role of a node in the configuration in force. While a joint configuration is in force, an
 * `incoming` voter belongs only to the new set and an `outgoing` voter only to the old one. A
 * `removed` node still receives the log until the change is committed.
 */
export type Standing = 'voter' | 'incoming' | 'outgoing' | 'learner' | 'removed';

/** What the leader knows about a member. */
export interface MemberProgress {
  readonly node: NodeId;
  /** The member's log is durable and equal to the leader's up to this index. */
  readonly matchIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /** True when the member answered within the last election timeout and is still connected. */
  readonly active: boolean;
  readonly learner: boolean;
  readonly standing: Standing;
  /** True when the member keeps up with the log, so that a learner may become a voter. */
  readonly caughtUp: boolean;
  /** True if it was quick with the latest entries. In an idle group, even a slow member catches up. */
  readonly prompt: boolean;
  /**
   * How the leader sends the log to the member (progress.ts); `replicate` for the leader itself.
   */
  readonly mode: Mode;
  /** The next entry to send. */
  readonly nextIndex: LogIndex;
  /** The number of unanswered appends, not counting probes. */
  readonly inFlight: number;
  /** True when nothing more is sent until a response arrives. */
  readonly paused: boolean;
}

/** The state of the machine, for status, tests and the simulator's invariants. */
export interface RaftView {
  readonly role: Role;
  readonly term: Term;
  readonly votedFor: NodeId | null;
  readonly leader: NodeId | null;
  readonly start: LogStart;
  readonly lastIndex: LogIndex;
  readonly persistedIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly configuration: Configuration;
  /** The index of the entry with the configuration, or the start of the log if that is later. */
  readonly configurationIndex: LogIndex;
  /** The role of this node. Once `removed` is committed, it receives no more entries. */
  readonly standing: Standing;
  readonly logBytes: number;
  /** True while the group is idle and its timers are stopped (replication.ts). */
  readonly quiet: boolean;
}

/**
 * Sent by a candidate (or pre-candidate) to every voter to ask for its vote.
 *
 * This and the following types are the messages of a Raft group (Raft paper, figure 2; PreVote and
 * leadership transfer from the thesis). `term` is always the sender's.
 */
export interface RequestVote {
  readonly kind: 'request-vote';
  /** The term of the election; for a PreVote the term that the election would have. */
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** True for a PreVote, which changes no state (thesis, section 9.6). */
  readonly pre: boolean;
  /** True when the current leader requested this election, so that voters ignore its lease. */
  readonly transfer: boolean;
}

/** Sent by a voter to a candidate. A granted vote is durable before it is sent. */
export interface Vote {
  readonly kind: 'vote';
  /** The requested term for a granted PreVote, otherwise the voter's own term. */
  readonly term: Term;
  readonly granted: boolean;
  readonly pre: boolean;
}

/** Sent by a leader to a follower or learner: entries, a probe, or (empty) a new commit index. */
export interface Append {
  readonly kind: 'append';
  readonly term: Term;
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  readonly commitIndex: LogIndex;
}

/** Sent by a follower to a leader, after the entries it acknowledges are durable. */
export interface Appended {
  readonly kind: 'appended';
  readonly term: Term;
  readonly success: boolean;
  /** Success: the logs agree up to this index. Refusal: the prevIndex that was refused. */
  readonly index: LogIndex;
  /** Refusal: where the logs may agree, and the follower's term at that point. */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  /** What the follower has applied. Consistency `all` waits for it. */
  readonly appliedIndex: LogIndex;
}

/** Sent by a leader to all members. Also confirms reads and lets idle groups go quiet. */
export interface Heartbeat {
  readonly kind: 'heartbeat';
  readonly term: Term;
  /** Never higher than the index up to which the logs are known to agree. */
  readonly commitIndex: LogIndex;
  /** The round of reads that a response to this heartbeat confirms; 0 if no reads are waiting. */
  readonly readRound: number;
  /**
   * True when the group is idle: a receiver whose log ends at `commitIndex` stops its election
   * timer.
   */
  readonly quiesce: boolean;
}

/** Sent by a follower to a leader that it still follows. */
export interface HeartbeatAck {
  readonly kind: 'heartbeat-ack';
  readonly term: Term;
  readonly readRound: number;
  readonly appliedIndex: LogIndex;
  /** The end of the follower's log, or 0. A quiet leader wakes up if its own log is longer. */
  readonly lastIndex: LogIndex;
}

/** Sent by a leader to a member that needs compacted entries: one chunk of a snapshot. */
export interface InstallSnapshot {
  readonly kind: 'install-snapshot';
  readonly term: Term;
  readonly index: LogIndex;
  readonly snapshotTerm: Term;
  readonly configuration: Configuration;
  /** The number of this chunk, from 0, and the number of chunks. */
  readonly chunk: number;
  readonly chunks: number;
  readonly rows: readonly StateRow[];
}

/**
 * Sent by a follower for each chunk. `nextChunk` equals `chunks` only when the whole snapshot is
 * durable.
 */
export interface SnapshotAck {
  readonly kind: 'snapshot-ack';
  readonly term: Term;
  readonly index: LogIndex;
  readonly nextChunk: number;
}

/**
 * Sent by a leader to its successor, which then starts an election at once (thesis, section 3.10).
 */
interface TimeoutNow {
  readonly kind: 'timeout-now';
  readonly term: Term;
}

export type RaftMessage =
  | RequestVote
  | Vote
  | Append
  | Appended
  | Heartbeat
  | HeartbeatAck
  | InstallSnapshot
  | SnapshotAck
  | TimeoutNow;
