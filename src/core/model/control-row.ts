// The state of the control group: the members, where data should be, and the cluster's settings.

import type { GroupId, Incarnation, NodeId, StorageId } from './ids.ts';

export interface ControlRow {
  readonly kind: 'control';
  /** Sorted by name, including departing members. */
  readonly members: readonly Member[];
  /** The last start of each member that has started, sorted by name. */
  readonly incarnations: readonly {
    readonly node: NodeId;
    readonly incarnation: Incarnation;
    readonly featureLevel: number;
  }[];
  /** Sorted by name. */
  readonly departures: readonly Departure[];
  /** The last removed members, oldest first, so that they can be told if they return. */
  readonly removed: readonly Member[];
  /** The feature level that all members support. */
  readonly featureLevel: number;
  readonly settings: Settings;
  /** Increases with every change of the desired placement. */
  readonly epoch: number;
  /**
   * The index is the group id. The first node of a row should lead it, if leaders are spread. A node that is
   * being replaced stays in its rows, even while it is no member (see `vacancies`).
   */
  readonly placement: readonly (readonly NodeId[])[];
}

/** Members that are not departing, sorted by name. */
export function stayingMembers({
  members,
  departures,
}: Pick<ControlRow, 'members' | 'departures'>): readonly Member[] {
  return members.filter(({ node }) => departures.every((departure) => departure.node !== node));
}

/** The nodes whose replicas are kept free for a replacement with the same name. */
export function vacancies(row: ControlRow): readonly NodeId[] {
  const placed = new Set(row.placement.flat());
  for (const { node } of stayingMembers(row)) placed.delete(node);
  return [...placed];
}

/** `leaving`: the node hands its replicas over. `lost`: the others replace them without its help. */
export type DepartureKind = 'leaving' | 'lost';

export interface Departure {
  readonly node: NodeId;
  readonly how: DepartureKind;
  /**
   * The first placement without the member. A group that has seen it does not add the member again.
   */
  readonly epoch: number;
  /** Groups that have not released the member yet, sorted. */
  readonly groups: readonly GroupId[];
}

/** Whether one node leads as many groups as possible, or every node leads its share. */
export type Leaders = 'together' | 'spread';

export interface Settings {
  readonly replicationFactor: number;
  readonly partitions: number;
  readonly resolver: 'lww';
  /** A member that is dead for longer is considered lost, if enough others are alive. */
  readonly deadNodeTimeoutMs: number;
  /** Default: together. */
  readonly leaders?: Leaders;
}

/** The addresses of a member's sockets. */
export interface Addresses {
  /** `tcp://127.0.0.1:7400` */
  readonly peer: string;
  readonly client: string;
  readonly bulk: string;
}

/** A member of the cluster: its name, its data directory, and its addresses. */
export interface Member {
  readonly node: NodeId;
  readonly storageId: StorageId;
  readonly addresses: Addresses;
  /** The CURVE public key of the node's sockets, Z85 encoded. */
  readonly publicKey: string;
  readonly zone: string;
}

/** The feature levels. Only add new ones at the end: the meaning of a level never changes. */
export const features = {
  /** Supported by every version. */
  baseline: 1,
  /** The failure detector, joining and leaving members, and moving replicas. */
  elasticity: 2,
  /** Transactions, locks, and values that expire. */
  coordination: 3,
  /** Conflict policies other than last write wins. Chosen when a cluster is created. */
  policies: 4,
  /** Partitions are placed on a few fixed sets of nodes (copysets). Chosen when a cluster is created. */
  sets: 5,
  /** Transactions with more than 128 keys. */
  largeTransactions: 6,
  /**
   * A merge keeps the TTL of a surviving value, a write keeps the siblings that it has not seen, and a
   * transaction can write an exact expiry time.
   */
  mergedExpiry: 7,
  /** One message confirms the leadership of many partitions. */
  sharedReads: 7,
  /**
   * Range deletes; scans with an end, in reverse or for a count; leases and kept TTLs of keys; a TTL for an
   * increment; and one timestamp for all parts of a transaction.
   */
  keyspace: 7,
  /** Several members join or leave in one change, a replacement keeps its place, and `leaders` can change. */
  resizing: 8,
  /** Placement, the voters of the control group and the leaders all take every zone into account. */
  zones: 8,
} as const;

export type Feature = keyof typeof features;

/** The highest level that this version supports. */
export const featureLevelOfThisBuild: number = features.resizing;

/**
 * Feature levels, which allow rolling upgrades. Every member announces the highest level that its
 * version supports. When all support a level, the control group enables it, and never disables it
 * again. Until then, members do not use the messages and commands of that level.
 */
export function hasFeature(level: number, feature: Feature): boolean {
  return level >= features[feature];
}

/**
 * What happens to two concurrent writes of a key. `lww`: the later one wins, and the other is recorded as a
 * conflict. `siblings`: both are kept until a writer has seen them. `counter`: like `lww`, but increments
 * add up, even those made with consistency `one`.
 */
export const conflictPolicies = ['lww', 'siblings', 'counter'] as const;
export type ConflictPolicy = (typeof conflictPolicies)[number];

/** The policy for each prefix of keys. The longest prefix counts; without any it is `lww`. */
export type ConflictRules = Readonly<Record<string, ConflictPolicy>>;

/**
 * The conflict policy of a key, which decides what happens to concurrent writes. The rules are fixed when
 * the cluster is created, because stored data depends on them.
 */
export function policyOf(rules: ConflictRules, key: string): ConflictPolicy {
  let longest = -1;
  let policy: ConflictPolicy = 'lww';
  for (const prefix in rules) {
    if (prefix.length <= longest || !key.startsWith(prefix)) continue;
    longest = prefix.length;
    policy = rules[prefix] ?? policy;
  }
  return policy;
}

/** Tells whether the cluster has enabled a feature, as far as this node knows. */
export type Supports = (feature: Feature) => boolean;
