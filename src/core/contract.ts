// The contract between a node and its host, which is the real runtime or the simulator. The host
// passes one input at a time, and calls `takeReady` after each batch of inputs.
//
//            ┌───────────────── node.ts ──────────────────┐
//   Input ──►│ raft × groups · data · control · placement │──► Ready { persist, state, messages, replies }
//            └────────────────────────────────────────────┘
//
// The host starts writing `persist` and `state`, and may send `messages` and `replies` at once: the
// node holds back everything that depends on unwritten data until the host reports `persisted`.
// Batches must become durable in order.

import type { PeerEnvelope, PeerMessage } from './messages.ts';
import type { ConflictRules, Member, Settings } from './model/control-row.ts';
import type {
  ClusterId,
  ConnectionId,
  Incarnation,
  LogIndex,
  NodeId,
  NodeProcess,
  StorageId,
} from './model/ids.ts';
import type { Latencies } from './model/latencies.ts';
import type { Bounds } from './model/limits.ts';
import type { Records, Reply, Request } from './model/operation.ts';
import type { NodeEvent, PersistBatch, Recovered, StateBatch } from './model/records.ts';
import type { MemoryPressure } from './model/status.ts';
import type { ElectionDecision } from './raft/contract.ts';

export type Input =
  /** Time since the last tick. `wallMs` is the physical clock. */
  | { readonly kind: 'tick'; readonly ticks: number; readonly wallMs: number }
  /** The physical clock again, before requests are processed: an idle node rarely gets a tick. */
  | { readonly kind: 'clock'; readonly wallMs: number }
  /** `dsys advance` has moved the cluster's time this far ahead of the physical clocks. */
  | { readonly kind: 'advance'; readonly aheadMs: number }
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: PeerMessage }
  | { readonly kind: 'request'; readonly connection: ConnectionId; readonly request: Request }
  /** All persist batches up to `number` are durable. */
  | { readonly kind: 'persisted'; readonly number: number }
  /**
   * The storage engine has written all state batches up to `number`. If `synced` is true, they also survive a
   * power failure.
   */
  | { readonly kind: 'state-saved'; readonly number: number; readonly synced: boolean }
  /** The first frame from this process of the peer has arrived on a new connection. */
  | ({ readonly kind: 'peer-up'; readonly peer: NodeId } & NodeProcess)
  | { readonly kind: 'peer-down'; readonly peer: NodeId }
  /** The host has read the cluster file again, because the node wanted it (`wantsMembers`). */
  | { readonly kind: 'members'; readonly listed: ListedMembers }
  /** A peer reports that this node was removed from the cluster. */
  | { readonly kind: 'removed'; readonly by: NodeId }
  /** The heap of the process has become fuller or emptier. */
  | { readonly kind: 'memory'; readonly pressure: MemoryPressure }
  /** The node should stop: transfer leaderships and refuse new requests. */
  | { readonly kind: 'drain' };

export interface Ready {
  readonly persist: PersistBatch | null;
  readonly state: StateBatch | null;
  readonly messages: readonly PeerEnvelope[];
  readonly replies: readonly { readonly connection: ConnectionId; readonly reply: Reply }[];
  /** The new list of members; null when it did not change. */
  readonly addressBook: MemberLists | null;
  /** Changes of leaders, installed snapshots and similar events, for logs and users. */
  readonly events: readonly NodeEvent[];
  /** The control group's election decisions, for `dsys explain leader`. The host does nothing with them. */
  readonly decisions: readonly ElectionDecision[];
}

/** The members to connect to, and removed members, which are told about their removal. */
export interface MemberLists {
  readonly members: readonly Member[];
  readonly removed: readonly Member[];
}

/** What the cluster file says. Commands change it after the control group has committed the change. */
export interface ListedMembers {
  readonly members: readonly Member[];
  readonly removed: readonly StorageId[];
}

/** The initial state of a cluster, written by `dsys up`. Equal on every node, and never changed. */
export interface Bootstrap {
  readonly clusterId: ClusterId;
  readonly members: readonly Member[];
  readonly settings: Settings;
  /** The feature level that all initial members support (model/control-row.ts). */
  readonly featureLevel: number;
  /** Default: last write wins. */
  readonly conflicts?: ConflictRules;
  readonly latencies?: Latencies;
  /** Set if the cluster was restored from a snapshot: all its versions are higher. */
  readonly versionsAbove?: LogIndex;
  /** Set only for a PBFT cluster: the Ed25519 public key of each member, in hexadecimal. */
  readonly pbft?: Readonly<Record<NodeId, string>>;
}

export interface NodeOptions {
  readonly self: NodeId;
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
  readonly bootstrap: Bootstrap;
  /**
   * The members that the host knows, including this node. Used until the control group's state
   * arrives.
   */
  readonly members: readonly Member[];
  /** The highest feature level of this version. Default: featureLevelOfThisBuild. */
  readonly featureLevel?: number;
  readonly recovered: Recovered;
  readonly seed: string;
  /** Replaces the values of model/limits.ts. Those that affect the state must be equal on all nodes. */
  readonly bounds?: Bounds;
  /** A 32-bit hash of the UTF-8 bytes of a key. Passed in, because core has no dependencies. */
  readonly hash: (text: string) => number;
  readonly wallMs: number;
  /** The host's counters, for status. */
  readonly counters: () => Readonly<Record<string, number>>;
  /** What the host has recorded about this node. Default: nothing. */
  readonly records?: (since: number) => Records;
}
