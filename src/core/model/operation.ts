// Requests and replies between clients and nodes.

import type { Joining, Leaving, NewSettings } from './cluster-change.ts';
import type { ControlRow, Member } from './control-row.ts';
import type {
  ClientId,
  Dot,
  GroupId,
  LogIndex,
  NodeId,
  Timestamp,
  Version,
  VersionVector,
} from './ids.ts';
import type { DeletedRange, RangeDelete } from './key-range.ts';
import { utf8Length } from './limits.ts';
import type { LockHolder, LockOperation, LockStatus } from './lock-operation.ts';
import type { PackedEntries } from './packed-row.ts';
import type { Excerpt, ReplicaView } from './replica-view.ts';
import type { ScanOperation } from './scan-operation.ts';
import type { NodeStatus, ReplicaHash } from './status.ts';
import {
  type AbortCause,
  type Fence,
  type GroupPart,
  partBytes,
  type ReadValue,
  type TransactionOutcome,
  type WrittenPart,
} from './transaction.ts';
export type Consistency = 'one' | 'quorum' | 'all';
export const consistencies: readonly Consistency[] = ['one', 'quorum', 'all'];

export type WriteOperation =
  | {
      readonly kind: 'put';
      readonly key: string;
      readonly value: Uint8Array;
      /**
       * The log index of the key's present version; 0: the key must not exist; null: no condition.
       */
      readonly ifVersion: LogIndex | null;
      /** What the writer has seen, from a read; null: everything that exists. */
      readonly context: VersionVector | null;
      /** How long the value exists; default: without limit. */
      readonly ttlMs?: number;
      /** The value expires when the previous one would have. */
      readonly keepsTtl?: boolean;
      /** The value is deleted when this lease has ended. */
      readonly lease?: LogIndex;
    }
  | {
      readonly kind: 'delete';
      readonly key: string;
      readonly ifVersion: LogIndex | null;
      readonly context: VersionVector | null;
    }
  /** Adds to a safe integer. A missing key counts as 0, and only such a key gets the TTL. */
  | {
      readonly kind: 'increment';
      readonly key: string;
      readonly delta: number;
      readonly ttlMs?: number;
    };

export type ReadOperation =
  | {
      readonly kind: 'get';
      readonly key: string;
      /** Queues the read behind other clients that compete for this key (see `Turns` in calls/reads.ts). */
      readonly turn?: boolean;
    }
  | ScanOperation
  | PinOperation
  /** Ends the hold of a pin, and also the pin itself unless `keepsKeys` is true. */
  | {
      readonly kind: 'unpin';
      readonly group: GroupId;
      readonly name: string;
      readonly keepsKeys: boolean;
    }
  /** One page of the conflicts of a partition, oldest first, after the conflict `after`. */
  | { readonly kind: 'conflicts'; readonly group: GroupId; readonly after: number };

/** Keeps the present keys of a partition readable for a snapshot (data/pins.ts). */
export interface PinOperation {
  readonly kind: 'pin';
  readonly group: GroupId;
  /** Unique for each snapshot. */
  readonly name: string;
  /** The keys that will be read. Only etcd needs this, because its users may lack access to other keys. */
  readonly prefix: string;
  /** The index that the previous round returned. It is returned again only if no key has changed since. */
  readonly previous: LogIndex | null;
  /** How long the leader holds back new writes (calls/holds.ts). */
  readonly holdMs: number;
}

/**
 * Reads and writes keys of any partitions atomically. Executed by the leader of the first part's partition.
 */
export interface TransactOperation {
  readonly kind: 'transact';
  /** Sorted by group, each group once. */
  readonly parts: readonly GroupPart[];
  /** The response waits until the partitions have written, so that it can have `written`. */
  readonly awaitsVersions?: boolean;
}

/**
 * Asks for the changes of a key or prefix in one partition after the log index `after`. Any replica
 * responds, as soon as there is a change. If `after` is null, it only returns its present index.
 */
export interface WatchOperation {
  readonly kind: 'watch';
  readonly group: GroupId;
  readonly what: 'key' | 'prefix';
  readonly text: string;
  readonly after: LogIndex | null;
  /** Watches these partitions too, if the node leads them (`Others`). */
  readonly others?: readonly GroupId[];
  /** The index `after` of each of them, unless that is null. */
  readonly afters?: readonly LogIndex[];
  /**
   * How far the client knows the changes of `group` and `others`. In place of the present index, it then gets
   * that of the last change that it lacks, if there is one.
   */
  readonly known?: readonly LogIndex[];
}

/** Answered by the node that is asked, from its own state. */
export type NodeQuery =
  | { readonly kind: 'status' }
  | { readonly kind: 'topology' }
  /** The state hash of every replica, to compare replicas. */
  | { readonly kind: 'hashes' }
  /** The state of the control group, as far as this node has applied it. */
  | { readonly kind: 'control' }
  /** What the node has recorded about itself from this time on (database/events/recorder.ts). */
  | { readonly kind: 'records'; readonly since: number }
  | ReplicaQuery;

/** What the node's replica of the partition holds of the key. */
export interface ReplicaQuery {
  readonly kind: 'replica';
  readonly group: GroupId;
  /**
   * The key to look up. The field is not called `key`, because an operation with a `key` field is routed to
   * that key's partition, and can be dropped by faults that match keys.
   */
  readonly ofKey: string;
  /** Longer values are truncated to this size. */
  readonly valueBytesMax: number;
}

/**
 * Asks the cluster to merge a write with consistency `one` that was saved from a removed node. The request is
 * refused until the merge is applied, so the client keeps repeating it. The write is merged only once.
 */
interface HandIn {
  readonly kind: 'hand-in';
  readonly write: TentativeWrite;
}

/** Changes of the cluster, executed by the leader of the control group. May be repeated. */
export type AdminOperation =
  | ({ readonly kind: 'join' } & Joining)
  | ({ readonly kind: 'leave' } & Leaving)
  | ({ readonly kind: 'configure' } & NewSettings);

export type Operation =
  | WriteOperation
  | RangeDelete
  | ReadOperation
  | TransactOperation
  | WatchOperation
  | LockOperation
  | HandIn
  | NodeQuery
  | AdminOperation;

/**
 * Groups the operations into families. Clients, nodes and the simulator check the family instead of the
 * name, so a new operation needs a line here, a schema (foundation/wire/client-message.ts), and the code
 * that executes it.
 */
const families = {
  put: 'write',
  delete: 'write',
  increment: 'write',
  'delete-range': 'range',
  get: 'read',
  scan: 'read',
  pin: 'read',
  unpin: 'read',
  conflicts: 'read',
  transact: 'transaction',
  watch: 'watch',
  'lease-begin': 'lock',
  'lease-renew': 'lock',
  'lease-end': 'lock',
  'lock-ask': 'lock',
  observe: 'lock',
  'hand-in': 'hand-in',
  status: 'query',
  topology: 'query',
  hashes: 'query',
  control: 'query',
  records: 'query',
  replica: 'query',
  join: 'administration',
  leave: 'administration',
  configure: 'administration',
} as const satisfies { readonly [Kind in Operation['kind']]: string };

type Families = typeof families;
type Family = Families[Operation['kind']];
type KindsOf<Of extends Family> = {
  [Kind in keyof Families]: Families[Kind] extends Of ? Kind : never;
}[keyof Families];

export function isOf<Of extends Family>(
  operation: Operation,
  ...wanted: readonly Of[]
): operation is Extract<Operation, { readonly kind: KindsOf<Of> }> {
  return (wanted as readonly Family[]).includes(families[operation.kind]);
}

/**
 * Identifies a write. Retries carry the same session, so that the write is executed at most once.
 */
export interface SessionRef {
  readonly clientId: ClientId;
  /** Counts the writes of the client, from 1. */
  readonly seq: number;
  /**
   * The client has received the results of all writes before this one, so they can be forgotten.
   */
  readonly firstUnanswered: number;
  /** The time of the first attempt. */
  readonly issuedAt: Timestamp;
}

/**
 * Health checks and the web UI's own reads are numbered from here, and nodes leave them out of their events
 * and metrics. A field in the request would not work with older PBFT nodes, which drop it and then reject
 * the signature.
 */
export const uncountedIdMin = 2 ** 52;

export interface Request {
  /** Unique per connection. The reply has the same id. */
  readonly id: number;
  readonly operation: Operation;
  readonly consistency: Consistency;
  /** How long the client will wait. */
  readonly timeoutMs: number;
  /** Set for writes. */
  readonly session: SessionRef | null;
  /** True: a node that does not lead the partition forwards the request instead of refusing it. */
  readonly forward: boolean;
  /** The lock that the caller holds. For reads and writes of keys; transactions have their own. */
  readonly fence?: Fence;
  /** Only in a PBFT cluster: the client's signature of all the fields above. */
  readonly seal?: ClientSeal;
  /** The latest `time` that the client has received. What the request writes gets a later timestamp. */
  readonly seen?: Timestamp | undefined;
}

/**
 * Proves that a request comes from this client, and not from a node that lies. The client id of its writes
 * is the public key, in hexadecimal digits.
 */
export interface ClientSeal {
  readonly publicKey: Uint8Array;
  readonly signature: Uint8Array;
}

export interface Reply {
  readonly id: number;
  readonly result: Result;
  /** The node's clock, which is not before any write that the result reflects. Absent with PBFT. */
  readonly time?: Timestamp;
}

/** What a read returns of a key that has a value or a tombstone. */
export interface Stored {
  /** null: the key was deleted. */
  readonly value: Uint8Array | null;
  readonly version: Version;
  /** Other values, which were written concurrently. Absent: none. */
  readonly siblings?: readonly Uint8Array[];
  /** When `value` expires, in milliseconds since the epoch. Absent: never. Siblings do not expire. */
  readonly expiresAt?: number;
}

export interface ScanEntry extends Stored {
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * The response for the other partitions of a request. One that is in neither list has nothing to report. If
 * the lists are absent, none was served.
 */
export interface Others<Part> {
  readonly others?: readonly Part[];
  /** These need a request of their own. */
  readonly unserved?: readonly GroupId[];
}

export interface GroupPage {
  readonly group: GroupId;
  readonly entries: readonly ScanEntry[];
  readonly next: string | null;
  /** The response to `counts`. */
  readonly count?: number;
}

export interface GroupChangeList {
  readonly group: GroupId;
  readonly upTo: LogIndex;
  readonly changes: readonly Change[];
}

/** A change of a key by one log entry. */
export interface Change {
  readonly key: string;
  /** null: the key was deleted. */
  readonly value: Uint8Array | null;
  readonly version: Version;
  /** The name of the transaction that changed it; null: a single write. */
  readonly txn: string | null;
}

/** Two writes of a key, neither of which had seen the other (data/merges.ts). */
export interface Conflict {
  readonly key: string;
  readonly winner: ConflictingWrite;
  readonly loser: ConflictingWrite;
  /** The winner has been overwritten since, and its value is no longer known. */
  readonly isOverwritten: boolean;
}

export interface ConflictingWrite {
  /** null: a delete. */
  readonly value: Uint8Array | null;
  /** null: a delete that is no longer stored. */
  readonly dot: Dot | null;
  readonly hlc: Timestamp;
}

export type Result =
  | {
      readonly kind: 'written';
      readonly version: Version;
      /** The replicas that had the write when it was acknowledged, sorted. */
      readonly acks: readonly NodeId[];
      /** The new value of an increment, otherwise null. */
      readonly number: number | null;
      readonly via: NodeId;
    }
  | DeletedRange
  | {
      readonly kind: 'read';
      /** null when the key does not exist. */
      readonly value: Uint8Array | null;
      /** The version of the value or tombstone; null when there is neither. */
      readonly version: Version | null;
      readonly via: NodeId;
      /** Other values, which were written concurrently. Absent: none. */
      readonly siblings?: readonly Uint8Array[];
      /** Milliseconds since the epoch. Absent: it does not expire. */
      readonly expiresAt?: number;
      /** True if the caller asked for a turn, and it is now its turn to change the key. */
      readonly turn?: boolean;
    }
  | (Others<GroupPage> & {
      readonly kind: 'scanned';
      readonly entries: readonly ScanEntry[];
      /** Further entries, in between the others. */
      readonly packed?: PackedEntries;
      /** Pass as `after`, or in reverse as `before`, to get the next page; null at the end. */
      readonly next: string | null;
      readonly count?: number;
      /** The states that were read of `group` and `others`; 0 if unserved. Absent at `one`, and for pins. */
      readonly indexes?: readonly LogIndex[];
      /** At `one`: the range may lack writes from just before a restart (replicas/undecided-entries.ts). */
      readonly isUndecided?: boolean;
      /** Only sent by nodes of 528c38f9. The field keeps its place in the message. */
      readonly isPinned?: boolean;
    })
  /** `holder` is the only node that has the pin, or null if all nodes have it. */
  | { readonly kind: 'pinned'; readonly index: LogIndex; readonly holder: NodeId | null }
  | { readonly kind: 'unpinned' }
  | {
      readonly kind: 'conflicts';
      readonly conflicts: readonly Conflict[];
      /** Pass as `after` to get the next page; null at the end. */
      readonly next: number | null;
    }
  | {
      readonly kind: 'transacted';
      /** The name of the transaction, as in changes. */
      readonly txn: string;
      readonly outcome: TransactionOutcome;
      /** null when it was committed. */
      readonly why: AbortCause | null;
      /**
       * The values of the keys that were read with version null. Empty when the response is repeated.
       */
      readonly values: readonly ReadValue[];
      /** For `awaitsVersions`: the partitions that have reported their writes in time. */
      readonly written?: readonly WrittenPart[];
    }
  /** All changes after `after` and up to the index `upTo`. */
  | (Others<GroupChangeList> & { readonly kind: 'changes' } & Omit<GroupChangeList, 'group'>)
  | { readonly kind: 'lease'; readonly lease: LogIndex }
  | { readonly kind: 'holder'; readonly holder: LockHolder | null }
  /** The partition has merged the write. */
  | { readonly kind: 'handed-in' }
  | { readonly kind: 'status'; readonly status: NodeStatus }
  | { readonly kind: 'topology'; readonly topology: Topology }
  | { readonly kind: 'hashes'; readonly hashes: readonly ReplicaHash[] }
  | {
      readonly kind: 'control';
      readonly index: LogIndex;
      readonly row: ControlRow;
      readonly locks: readonly LockStatus[];
    }
  | { readonly kind: 'records'; readonly records: Records }
  /** null: the node has no replica of the partition. */
  | { readonly kind: 'replica'; readonly view: ReplicaView<Excerpt> | null }
  /** The change is committed. Moving data takes longer. */
  | { readonly kind: 'administered'; readonly index: LogIndex }
  | { readonly kind: 'refused'; readonly refusal: Refusal };

/** Events from the requested time up to `until`, exclusive. */
export interface Records {
  readonly until: number;
  readonly text: string;
}

/** Why a node refused a request. `effect` tells what the client may conclude about its write. */
export interface Refusal {
  readonly reason: /** Ask `leader`, or wait when it is null. Effect none. */
    | 'not-leader'
    /**
     * This node cannot reach a quorum of the partition. Or, for a read at `one`, the replica in `missing`
     * does not know whether a write of the key was committed. Effect none.
     */
    | 'unavailable'
    /** A limit was exceeded (limits.ts); retry later. Effect none. */
    | 'overloaded'
    /** The heap of a node is full. Effect none; in PBFT unknown, because other nodes may have room. */
    | 'memory-full'
    /** ifVersion does not match; `version` is the present one. Effect none. */
    | 'condition-failed'
    /** The value to increment is not a safe integer. Effect none. */
    | 'not-a-number'
    /**
     * The session of this write has expired, so an earlier attempt may have been executed. This one
     * was not: effect none.
     */
    | 'session-expired'
    /**
     * The deadline passed after the write was proposed. Effect unknown for writes, none for reads.
     */
    | 'timeout'
    /** Consistency `all`: committed by a quorum, but not applied by `missing`. Effect committed. */
    | 'not-at-all'
    /** The request is invalid. Effect none. */
    | 'invalid'
    /** The client's clock is wrong by weeks. Effect none. */
    | 'clock-ahead'
    /** The node is stopping. Effect none. */
    | 'stopping'
    /** join: there is a member with this name or data directory. Effect none. */
    | 'member-exists'
    /** leave: there is no such member. Effect none. */
    | 'member-unknown'
    /** leave: too few members would remain, or a lost member is alive. Effect none. */
    | 'member-needed'
    /** Some member runs an older version that does not support this. Effect none. */
    | 'feature-missing'
    /** A later holder of the lock has already used its token here. Effect none. */
    | 'fenced'
    /** The lease has ended. Effect none. */
    | 'lease-gone'
    /** Another client holds the lock. Effect none. */
    | 'lock-held'
    /** This replica no longer has all changes after the index, or the pin. */
    | 'compacted';
  readonly effect: 'none' | 'unknown' | 'committed';
  readonly message: string;
  readonly leader: NodeId | null;
  /** The replicas of the partition, and those that the answering node can reach, both sorted. */
  readonly replicas: readonly NodeId[];
  readonly reachable: readonly NodeId[];
  readonly missing: readonly NodeId[];
  /** The version that was written (`not-at-all`) or found (`condition-failed`). */
  readonly version: Version | null;
  /** `session-expired`: a write that is issued after this time cannot be a duplicate. */
  readonly issueAfter: Timestamp | null;
}

/** Which node leads which group, as the answering node knows it. Clients route requests by it. */
export interface Topology {
  readonly members: readonly Member[];
  readonly partitions: number;
  /** The index is the group id, where 0 is the control group. */
  readonly groups: readonly {
    readonly replicas: readonly NodeId[];
    readonly leader: NodeId | null;
  }[];
}

/** About the size of a request on the wire, in bytes. */
export function requestBytes({ operation }: Request): number {
  if (operation.kind === 'transact')
    return operation.parts.reduce((sum, { part }) => sum + partBytes(part), overheadBytes);
  let bytes = overheadBytes;
  for (const field of Object.values(operation)) {
    if (typeof field === 'string') bytes += utf8Length(field);
    else if (field instanceof Uint8Array) bytes += field.length;
  }
  return bytes;
}

const overheadBytes = 256;

/**
 * Writes with consistency `one` (tentative writes; Bayou, Terry et al. 1995).
 *
 * Acknowledged by a single node and durable in its journal, but not yet ordered by the log.
 */
export interface TentativeWrite {
  readonly dot: Dot;
  readonly key: string;
  /** null: delete the key. */
  readonly value: Uint8Array | null;
  /**
   * What the writer had seen of the key: with a context, only that; otherwise everything that the node had,
   * including its own earlier tentative writes.
   */
  readonly context: VersionVector;
  readonly hlc: Timestamp;
  /** The node's applied index when it accepted the write. */
  readonly appliedAt: LogIndex;
  /** Adds this to the value instead of replacing it; `value` is null. */
  readonly delta?: number;
  /**
   * The counter of an earlier write of this node to the key, which this writer had not seen. That write
   * must be merged first, or a version vector that contains this one would wrongly cover it.
   */
  readonly follows?: number;
}
