// What `dsys status` says, as events: the health, the nodes, where the data is, and its load. They exist only
// for the time during which a running cluster was watched or recorded, and only when something has changed.

import type { Moment } from '../database/events/node-events.ts';
import type { HealthReport } from '../database/status/health.ts';
import type { Advice } from '../foundation/errors.ts';

export interface HealthEvent extends Moment, HealthReport {
  readonly kind: 'health';
  /** The steps that lead back to health. Missing in recordings of earlier versions. */
  readonly steps?: readonly Advice[];
}

/** A node's row in the status. The numbers are null if it does not report them. */
export interface MemberEvent extends Moment {
  readonly kind: 'member';
  readonly name: string;
  readonly address: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly keys: number | null;
  readonly lag: number | null;
}

/** If several apply to a partition, the last one counts. */
export const partitionStates = ['healthy', 'moving', 'under-replicated', 'unavailable'] as const;
export type PartitionState = (typeof partitionStates)[number];

/** `from` is null for an additional replica, and `to` for one that was dropped. */
export interface Move {
  readonly from: string | null;
  readonly to: string | null;
}

/** Only clusters with a hash ring have these events: in PBFT and etcd, every node holds all data. */
export interface PartitionEvent extends Moment {
  readonly kind: 'partition';
  readonly id: number;
  readonly state: PartitionState;
  readonly leader: string | null;
  /** If no replica responds, these are the last known voters. */
  readonly voters: readonly string[];
  /** The voters that can store the leader's entries. */
  readonly usable: readonly string[];
  /** The learners, and the nodes that are waiting for a replica. */
  readonly nonVoters: readonly string[];
  /** The partition's part in the latest change of the placement, whether or not that has finished. */
  readonly moves: readonly Move[];
}

export interface PartitionLoad {
  readonly id: number;
  /** Requests per second, as is `writes`. */
  readonly reads: number;
  readonly writes: number;
  /** Its share of the requests of all partitions, from 0 to 1. */
  readonly share: number;
}

/** The requests between the last two statuses. Only clusters with a hash ring have these events. */
export interface LoadEvent extends Moment {
  readonly kind: 'load';
  /** Requests per second in all partitions, or null if no node was observed. */
  readonly total: number | null;
  /** The few partitions with the most requests, in descending order. */
  readonly hottest: readonly PartitionLoad[];
  /** The running nodes whose requests are missing from these figures. */
  readonly unobserved: readonly string[];
}

export type StatusEvent = HealthEvent | MemberEvent | PartitionEvent | LoadEvent;
