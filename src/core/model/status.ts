// The status that a node reports about itself.

import type { GroupId, Incarnation, LogIndex, NodeId, Term } from './ids.ts';

export interface ReplicaHash {
  readonly group: GroupId;
  readonly appliedIndex: LogIndex;
  /** 16 hexadecimal digits, equal for equal states. */
  readonly hash: string;
}

export interface GroupStatus {
  readonly group: GroupId;
  readonly role: 'leader' | 'follower' | 'candidate' | 'pre-candidate' | 'learner';
  readonly term: Term;
  readonly leader: NodeId | null;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly keys: number;
  /** etcd reports neither this nor `bytes`. */
  readonly conflicts?: number;
  /** The approximate size of the keys and values. After a restart, it is absent until they are loaded. */
  readonly bytes?: number;
  /** The entries in the log, without those that were compacted. PBFT and etcd omit it. */
  readonly logLength?: number;
  /** The vote in the current term. Absent if there is none, or if `logLength` is absent. */
  readonly votedFor?: NodeId;
}

/**
 * What a member believes about another. `unknown`: no contact since this node started. `left`: no
 * longer a member.
 */
export type BeliefState = 'unknown' | 'alive' | 'suspect' | 'dead' | 'left';

export interface PeerStatus {
  readonly node: NodeId;
  readonly connected: boolean;
  readonly silentMs: number;
  readonly belief: BeliefState;
  /** The suspicion, which grows during silence; 0 before the first heartbeat. */
  readonly phi: number;
}

/** A transaction that locks keys. */
export interface OpenTransaction {
  readonly name: string;
  readonly group: GroupId;
  readonly keys: number;
  readonly ageMs: number;
}

/** The requests that a node has executed for one partition since it started. */
export interface RequestCounts {
  readonly group: GroupId;
  readonly reads: number;
  readonly writes: number;
}

export interface NodeStatus {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly uptimeMs: number;
  readonly groups: readonly GroupStatus[];
  readonly peers: readonly PeerStatus[];
  readonly keys: number;
  readonly leads: number;
  readonly pendingOneWrites: number;
  readonly conflicts: number;
  /** How well the node keeps up with its own pings: 0 is healthy, 8 the worst. */
  readonly localHealth: number;
  /** The open transactions in the partitions that this node leads. */
  readonly transactions: readonly OpenTransaction[];
  /** Dropped frames and similar events, by reason. */
  readonly counters: Readonly<Record<string, number>>;
  /** The partition states that are kept for snapshots. Absent if the node's version cannot keep any. */
  readonly pins?: number;
  /** Set while the node's heap is full, so that the cluster refuses to store more. */
  readonly isFull?: boolean;
  /** By partition. Absent for PBFT, etcd, and versions that do not count requests. */
  readonly requests?: readonly RequestCounts[];
  /** Only in a PBFT cluster. */
  readonly pbft?: PbftStatus;
  /** Only after the time of the cluster has jumped. */
  readonly advance?: AdvanceStatus;
}

export interface AdvanceStatus {
  readonly aheadMs: number;
  /** The groups that this node leads and in which all expiries that the jump made due have been processed. */
  readonly settled: readonly GroupId[];
}

/** The status of a PBFT node. Its positions count batches of requests. */
export interface PbftStatus {
  readonly view: Term;
  readonly primary: NodeId;
  /** The node has left the previous view, and waits for enough others to begin the next one. */
  readonly isChanging: boolean;
  readonly executed: LogIndex;
  /** The latest position at which a quorum has proved that it has the same state. */
  readonly checkpoint: LogIndex;
}

/**
 * `full`: the node stores no further values. `critical`: deletes must wait too, because their tombstones take
 * memory until they are purged.
 */
export type MemoryPressure = 'none' | 'full' | 'critical';
