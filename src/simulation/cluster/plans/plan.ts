// A run as data: everything that it depends on, in plain JSON. The same plan gives the same run,
// bit for bit, and removing a fault or an operation does not change the others.
//
//   seed ─► generatePlan ─► Plan ─► simulate ─► Outcome
//                            ▲ shrinking removes faults and operations

import type { ConflictRules, Leaders, Settings } from '../../../core/model/control-row.ts';
import type { NodeId, Tick } from '../../../core/model/ids.ts';
import type { Latencies } from '../../../core/model/latencies.ts';
import type { Bounds } from '../../../core/model/limits.ts';
import type { Consistency } from '../../../core/model/operation.ts';
import type { PbftBounds } from '../../../core/pbft/contract.ts';
import type { Fault, FaultKind } from '../../../foundation/faults/fault.ts';

export interface Plan {
  readonly schema: 1;
  readonly seed: string;
  readonly nodes: number;
  /** The duration of the first phase, in which faults come and go. */
  readonly ticks: number;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly resolver: Settings['resolver'];
  readonly leaders: Leaders;
  /** Assigned to the initial members in turn. */
  readonly zones?: readonly string[];
  readonly latencies?: Latencies;
  /** A member that is dead for longer is declared lost. */
  readonly deadNodeTimeoutMs: number;
  /** Initial feature level of the cluster (core/model/control-row.ts). */
  readonly featureLevel: number;
  /** Differences from core/model/limits.ts. Small limits make rare situations frequent. */
  readonly limits: Partial<Bounds>;
  /** Default: the rules for the keys of generated operations. */
  readonly conflicts?: ConflictRules;
  /** If present, the cluster runs PBFT with these limits. */
  readonly pbft?: PbftBounds;
  readonly network: NetworkConditions;
  readonly disk: DiskDelay;
  readonly pace: Pace;
  readonly clocks: Clocks;
  /** Frequency of each kind of fault when the faults were generated. Only for information. */
  readonly mix: Readonly<Partial<Record<FaultKind, number>>>;
  readonly faults: readonly ScheduledFault[];
  readonly operations: readonly PlannedOperation[];
  /** If present, a client takes snapshots. Each takes this long to read, and so does the pause after it. */
  readonly snapshotMs?: number;
  /** Without it, all faults end after `ticks`. */
  readonly lasting?: LastingPlan;
}

/** The phase in which faults do not end. Its nodes are chosen when it runs, because roles change. */
export interface LastingPlan {
  /** If true, the active faults stay, as far as they leave a healthy majority. */
  readonly keepsFaults: boolean;
  /** A delay on all links, and one on all disks. */
  readonly delayMs: number;
  readonly diskMs: number;
  /** The changes of the cluster that begin shortly before and after the new faults. */
  readonly changeBefore: LastingChange;
  readonly changeAfter: LastingChange;
  readonly faults: readonly LastingFault[];
}

export const lastingChanges = ['none', 'join', 'leave', 'replace'] as const;
export type LastingChange = (typeof lastingChanges)[number];

export const lastingKinds = [
  'kill',
  'power-cut',
  'pause',
  'isolate',
  'partition',
  'slow',
  'flaky',
  'drop',
  'clients',
  'skew',
  'disk-slow',
  'disk-full',
] as const;
/** `changing` is the node of `changeBefore`. */
export const lastingTargets = ['leader', 'changing', 'any'] as const;

export interface LastingFault {
  readonly kind: (typeof lastingKinds)[number];
  readonly target: (typeof lastingTargets)[number];
}

/** The network without faults. */
export interface NetworkConditions {
  /** Minimum and maximum delay of a frame, in ticks. */
  readonly delayMin: number;
  readonly delayMax: number;
  /** Shares of frames that are lost, duplicated and reordered, 0..1. */
  readonly loss: number;
  readonly dup: number;
  readonly reorder: number;
  /** If a node restarts, its new process gets copies of this many of the last frames of each peer. */
  readonly heldFrames?: number;
}

/** Duration of a disk write without faults, in ticks. */
export interface DiskDelay {
  readonly delayMin: number;
  readonly delayMax: number;
}

/** How often processes get to run. */
export interface Pace {
  /** The probability that a process with work to do is made to wait instead of running, 0..1. */
  readonly lazy: number;
}

export interface Clocks {
  /** Largest error of a node's clock. */
  readonly offMsMax: number;
  /** Clock errors of the clients, starting with client 1. Other clients have the right time. */
  readonly clientsOffMs: readonly number[];
}

export interface ScheduledFault {
  /** Unique in its plan. Names the random stream of the fault. */
  readonly id: number;
  /**
   * When the fault starts within its tick, counted in rounds of message delivery. 0 means before any message
   * arrives.
   */
  readonly turn: number;
  readonly fault: Fault;
}

export type OperationKind =
  | 'read'
  | 'write'
  | 'cas'
  | 'append'
  | 'delete'
  | 'increment'
  | 'scan'
  | 'delete-range'
  /** A transaction over several keys; see operation-run.ts. */
  | 'transaction'
  /** An update under a lock, or a watch; see operation-run.ts and watch-run.ts. */
  | 'guarded'
  | 'watch';

export interface PlannedOperation {
  /** Unique in its plan. Names the random stream of the operation. */
  readonly id: number;
  /** The tick at which the operation starts. If its client is busy, it starts later. */
  readonly at: Tick;
  /** The number of the client, starting at 1. */
  readonly client: number;
  /** The only node that the client may contact. With `leader`, the client chooses, and prefers the leader. */
  readonly via: NodeId | 'leader';
  readonly kind: OperationKind;
  /** For a scan, watch or range: the prefix. For a transaction: all keys, separated by spaces. */
  readonly key: string;
  /**
   * The new value, the appended text, the increment, or the steps of a transaction; null for other
   * operations.
   */
  readonly value: string | null;
  readonly consistency: Consistency;
  /** Timeout of each request to the library, which retries within this time. */
  readonly timeoutTicks: number;
}
