// The types of the library: options, results, and the database object. Durations are in
// milliseconds. Every rejection is a DsysError; its `outcome` says whether the operation may still
// take effect.

import type { ControlRow, Member } from '../../core/model/control-row.ts';
import type { Version, VersionVector } from '../../core/model/ids.ts';
import type { Consistency, Records, TentativeWrite, Topology } from '../../core/model/operation.ts';
import type { ReplicaState } from '../../core/model/replica-view.ts';
import type { NodeStatus, ReplicaHash } from '../../core/model/status.ts';
import type { DsysError } from '../../foundation/errors.ts';
import type { GroupCheck, HealthReport } from '../status/health.ts';

export interface KeyPair {
  /** Both keys are encoded in Z85 and have 40 characters. */
  readonly publicKey: string;
  readonly secretKey: string;
}

/** Where one node listens for clients. */
export interface NodeAddress {
  readonly node: string;
  /** `tcp://127.0.0.1:7401` */
  readonly address: string;
  /** Z85 public key of the node. */
  readonly publicKey: string;
}

export interface ConnectOptions {
  /** `dsys://NAME` for a cluster in DSYS_HOME, or `etcd://HOST:PORT` (docs/guide/etcd.md). */
  readonly url?: string;
  /** Name of a cluster in DSYS_HOME. Default: from DSYS_CLUSTER, dsys.yaml or `dsys use`. */
  readonly cluster?: string;
  /** Default: the environment variable DSYS_HOME, or `~/.dsys`. */
  readonly home?: string;
  /**
   * The nodes' addresses, instead of a name.
   * Requires `keys` and `clusterId`; nothing is read from DSYS_HOME.
   */
  readonly addresses?: readonly NodeAddress[];
  readonly keys?: KeyPair;
  readonly clusterId?: string;
  /**
   * The consensus protocol of the nodes at `addresses`. Default `raft`. For `pbft`, give the addresses of
   * all nodes, because their number determines how many may lie.
   */
  readonly consensus?: 'raft' | 'pbft';
  /** A prefix for the random client id, which makes this client easy to recognize. */
  readonly name?: string;
  /**
   * The default level of `put`, `get`, `del`, `incr`, `scan` and `count`. A call that does not have this
   * level uses `quorum` (docs/guide/consistency.md). Default: DSYS_CONSISTENCY, or `quorum`.
   */
  readonly consistency?: Consistency;
}

export interface ReadOptions {
  /** Default: the option of `connect`, DSYS_CONSISTENCY, or `quorum`. */
  readonly consistency?: Consistency;
  /** For the whole operation, including retries. Default 1000 for reads, 2000 for writes. */
  readonly timeoutMs?: number;
  /**
   * Sends the request only to this node, which forwards it if necessary. A label such as `zone=eu` stands for
   * one of the nodes that have it.
   */
  readonly via?: string;
  /**
   * A lock that the caller holds. Fails with `fenced` if the `Lock` is known to be released or lost, or once
   * a later holder has used the key.
   */
  readonly fence?: Fence;
  /** Ends the operation early, with the error `interrupted` or `outcome-unknown`. */
  readonly signal?: AbortSignal;
}

/** A lock's name and fencing token. Any `Lock` can be passed as a `Fence`. */
export interface Fence {
  readonly name: string;
  readonly token: number;
}

export interface IncrementOptions extends ReadOptions {
  /** If the increment creates the key, it is deleted after this time. Otherwise it keeps its expiry. */
  readonly ttlMs?: number;
}

export interface DeleteOptions extends ReadOptions {
  /** Write only if the key has this version (its log index); 0: only if the key does not exist. */
  readonly ifVersion?: number;
  /** `version.vector` of an earlier read: the write replaces exactly what that read returned. */
  readonly context?: VersionVector;
}

/** When a value ends. A put without these options removes the TTL or lease of the key. */
export interface ExpiryOptions {
  /** The value is deleted after this time. `keep` preserves the TTL or lease of the previous value. */
  readonly ttlMs?: number | 'keep';
  /** The value is deleted when this lease ends. A number is the `id` of a lease, or the `lease` of a lock. */
  readonly lease?: Lease | number;
}

export interface PutOptions extends DeleteOptions, ExpiryOptions {}

/** Selects keys. They are ordered by their UTF-8 bytes, and the bounds need not exist. */
export interface RangeOptions extends ReadOptions {
  /** The empty prefix matches every key. */
  readonly prefix?: string;
  /** Only keys above this one. */
  readonly after?: string;
  /** Only keys below this one. */
  readonly before?: string;
}

export interface DeleteRangeOptions extends RangeOptions {
  /** Called with the number of keys after each step, so that it is known after a failure too. */
  readonly onDeleted?: (count: number) => void;
}

export interface ScanOptions extends RangeOptions {
  /** Begins with the highest key. */
  readonly reverse?: boolean;
  /** Maximum number of entries; default all. */
  readonly limit?: number;
  /**
   * At `one`: called once for each partition whose entries may lack the last writes before a restart,
   * because its replica does not know yet whether they were committed.
   */
  readonly onUndecided?: (partition: number) => void;
}

export interface WriteResult {
  /** At `one`, its `index` is -1 until the write is merged, also in reads. No `ifVersion` accepts that. */
  readonly version: Version;
  /** Replicas that had the write when it was acknowledged. */
  readonly acks: readonly string[];
  /** The node that responded. */
  readonly via: string;
}

export interface IncrementResult extends WriteResult {
  readonly value: number;
}

/**
 * Text and bytes are stored as they are, and a plain object or an array as JSON. Anything that JSON would
 * lose, such as a Map or NaN, is refused with `invalid-argument`.
 */
export type Value = string | Uint8Array | object;

export interface JsonReadable {
  /**
   * Parses the value as JSON. Returns null if there is no value, and throws `not-json` if it is not JSON.
   * `Parsed` is not checked. This method is not enumerable, so a copy of the result does not have it.
   */
  json<Parsed = unknown>(): Parsed | null;
}

export interface ReadResult extends JsonReadable {
  readonly found: boolean;
  readonly value: Uint8Array | null;
  /** The value as text; null if there is none or if it is not valid UTF-8. */
  readonly text: string | null;
  /** Version of the value, or of its deletion; null if the key never had a value. */
  readonly version: Version | null;
  /** When the value expires. Absent if it has no TTL. */
  readonly expiresAt?: Date;
  readonly via: string;
  /**
   * All values that were written concurrently, the latest first. Absent if there is only one. A write
   * with `context: version.vector` replaces them.
   */
  readonly siblings?: readonly Pick<ReadResult, 'value' | 'text' | 'json'>[];
}

export interface Entry extends JsonReadable, Pick<ReadResult, 'siblings' | 'expiresAt'> {
  readonly key: string;
  readonly value: Uint8Array;
  readonly text: string | null;
  readonly version: Version;
}

export interface Entries extends AsyncIterable<Entry> {
  /**
   * Pass as `from` to `watch`, to get exactly the changes that the scan has not shown. Throws before the
   * first entry, at `one`, and with `compacted` if too much was written during the scan.
   */
  readonly cursor: string;
}

export interface TransactionOptions extends Pick<ReadOptions, 'fence' | 'signal'> {
  /** The timeout for all attempts together. Default 5000. */
  readonly timeoutMs?: number;
  /** The maximum number of times that the callback runs. By default, it is retried until the timeout. */
  readonly attempts?: number;
}

/** Reads and writes keys within a transaction. Writes are buffered until the callback has returned. */
export interface Transaction {
  /** Identifies the transaction, as in `Change.txn`. null until it is committed. */
  readonly id: string | null;
  get(key: string): Promise<TransactionValue>;
  put(key: string, value: Value, options?: TransactionPutOptions): void;
  del(key: string, options?: TransactionDeleteOptions): void;
  /** Returns the new number. */
  incr(key: string, delta?: number, options?: Pick<IncrementOptions, 'ttlMs'>): Promise<number>;
}

export interface TransactionDeleteOptions {
  /**
   * The transaction fails with `condition-failed` unless the key has this version (0: no value) before the
   * transaction's own writes.
   */
  readonly ifVersion?: number;
}

export interface TransactionPutOptions extends TransactionDeleteOptions, ExpiryOptions {}

export interface TransactionValue extends JsonReadable {
  readonly found: boolean;
  readonly value: Uint8Array | null;
  readonly text: string | null;
  /** null for a value that this transaction has written, and for a missing key. */
  readonly version: Version | null;
  /** When the value expires. Absent if it has no TTL. */
  readonly expiresAt?: Date;
  /** All concurrent values, as from `db.get`. A put replaces all of them. */
  readonly siblings?: NonNullable<ReadResult['siblings']>;
}

export type BatchOperation =
  | { readonly get: string }
  /** The batch fails with `condition-failed` if the key has another version (0: no value). */
  | { readonly check: string; readonly version: number }
  /** `ifVersion` is the same as a `check` of this key. */
  | ({ readonly put: string; readonly value: Value } & TransactionPutOptions)
  /** Adds `by`, or 1. The TTL applies only if this creates the key. */
  | { readonly incr: string; readonly by?: number; readonly ttlMs?: number }
  | { readonly del: string; readonly ifVersion?: number };

export interface BatchResult {
  readonly id: string;
  /** The result of each `get`, in order. The values are those from before the writes of the batch. */
  readonly values: readonly (TransactionValue & { readonly key: string })[];
  /** The new number of each `incr`, in order. */
  readonly sums: readonly number[];
  /**
   * The version that each `put`, `incr` and `del` has written, in order. It is null if a failure kept the
   * key's partition from reporting it. The write is committed nevertheless.
   */
  readonly versions: readonly (Pick<Version, 'index'> | null)[];
}

export interface LeaseOptions extends Pick<ReadOptions, 'signal'> {
  /** How long the keys survive if this client stops renewing the lease. Default 10,000. */
  readonly ttlMs?: number;
}

/** Keeps keys alive. It is renewed until it is released, or until its client is closed. */
export interface Lease extends AsyncDisposable {
  /** Lets other clients add keys to this lease. */
  readonly id: number;
  /** Aborted when the lease may have ended. Its keys are deleted only later. */
  readonly lost: AbortSignal;
  /** Deletes the keys. Rejects with `lease-lost` if the lease was not held until now. */
  release(): Promise<void>;
}

export interface LockOptions extends Pick<ReadOptions, 'signal'> {
  /** How long the lock survives without a renewal. Default 10,000. The next holder waits 5 s more. */
  readonly ttlMs?: number;
  /** How long to wait for the lock; 0: not at all. Default: without limit. */
  readonly waitMs?: number;
}

/** A lock that this client holds. It is renewed until it is released. */
export interface Lock extends Fence, AsyncDisposable {
  readonly lease: number;
  /** The name under which other clients see this holder. */
  readonly holder: string;
  /**
   * Aborted when the lock may have been lost. Another client gets it only later. Once that client
   * has used a key with its own `fence`, operations on the key with this one are refused.
   */
  readonly lost: AbortSignal;
  /** Rejects with `lock-lost` if the lock was not held until now. */
  release(): Promise<void>;
}

/** The lock that the winner of an election holds. All observers can see its value. */
export interface Office extends Lock {
  readonly value: string;
  /** Lets the next candidate win. The same as `release`. */
  resign(): Promise<void>;
}

export interface Holder {
  readonly value: string;
  readonly token: number;
  /** When the holder got the lock, by the clock of the node. */
  readonly since: Date;
}

export interface LockInfo {
  readonly name: string;
  /** null for a moment after the holder was lost. */
  readonly holder: { readonly client: string; readonly value: string } | null;
  readonly token: number | null;
  readonly ageMs: number | null;
  /** The number of clients that are waiting for the lock. */
  readonly waiting: number;
  /** When another client can get it, unless the holder renews it. null on etcd, and without a leader. */
  readonly freeInMs: number | null;
}

export interface WatchOptions extends Pick<ReadOptions, 'signal'> {
  /** Either one key, or all keys with a prefix. Default: all keys. */
  readonly key?: string;
  readonly prefix?: string;
  /** The cursor of an earlier change: continues after it. Default: from now on. */
  readonly from?: string;
}

export interface Change extends JsonReadable {
  readonly key: string;
  /** null if the key was deleted or has expired. */
  readonly value: Uint8Array | null;
  readonly text: string | null;
  readonly version: Version;
  readonly partition: number;
  /** Pass as `from` to continue after this change. */
  readonly cursor: string;
  /** The transaction that it belongs to; absent for other writes. */
  readonly txn?: string;
}

export interface Changes extends AsyncIterableIterator<Change> {
  /** Resolves when the watch has begun: every later write is delivered. */
  readonly ready: Promise<void>;
  /** Pass as `from` to continue after what was delivered so far. Known when `ready` resolves. */
  readonly cursor: string;
}

export interface ConflictOptions extends ReadOptions {
  /** Only conflicts of this key. */
  readonly key?: string;
}

/** Two writes of a key, neither of which had seen the other. */
export interface Conflict {
  readonly key: string;
  readonly winner: ConflictingWrite;
  readonly loser: ConflictingWrite;
  /** True if the winning write has been overwritten since, so its value is no longer known. */
  readonly isOverwritten: boolean;
}

export interface ConflictingWrite extends JsonReadable {
  /** null: a delete. */
  readonly value: Uint8Array | null;
  readonly text: string | null;
  /** `index` is 0 for a write made at `one`. */
  readonly version: Pick<Version, 'index' | 'hlc'>;
}

/** The response of one node, or the reason why there is none. */
export type NodeAnswer<What> =
  | { readonly node: string; readonly ok: true; readonly answer: What; readonly tookMs: number }
  | { readonly node: string; readonly ok: false; readonly error: DsysError };

export interface QueryOptions {
  /** Default 250. For `status`, it is 2000 and applies to each of its requests. */
  readonly timeoutMs?: number;
}

export interface AllNodesOptions extends QueryOptions {
  /** Nodes that are known to be down, so that the query does not wait for them. */
  readonly except?: readonly string[];
}

/** The responses of the nodes, with the health of the cluster and what it is based on. */
export type StatusResult = NodeAnswer<NodeStatus>[] &
  HealthReport & {
    /** By group, beginning with the control group. */
    readonly checks: readonly GroupCheck[];
    /** Null if no node has reported it. */
    readonly control: ControlState | null;
  };

export interface ReplicasOptions extends QueryOptions {
  /** Return only the first 64 bytes of the present value. Other values are always truncated. */
  readonly truncate?: boolean;
}

/** State of the control group at one applied index. */
export interface ControlState {
  readonly index: number;
  readonly row: ControlRow;
  /** Locks that are held, sorted by name. */
  readonly locks: readonly LockInfo[];
  /** Only on etcd, and only if the user may list them. */
  readonly leases?: LeaseList;
  /** The node that responded. */
  readonly from: string;
}

/** The leases of an etcd cluster, except those that only carry the TTL of a value. */
export interface LeaseList {
  readonly listed: readonly {
    /** In hexadecimal, as etcdctl shows it. */
    readonly id: string;
    readonly leftMs: number;
    readonly keyCount: number;
    /** The first ten. */
    readonly keys: readonly string[];
  }[];
  /** How many more there are. Their locks are not shown either. */
  readonly unlisted: number;
}

export interface AdministerOptions {
  /** For the whole operation, including retries. Default 5000. */
  readonly timeoutMs?: number;
}

export interface LeaveOptions extends AdministerOptions {
  /** `leaving` (default): the node runs and hands over its data. `lost`: its disk is gone. */
  readonly how?: 'leaving' | 'lost';
  /** Even if fewer members remain than the replication factor. */
  readonly force?: boolean;
  /** The data directory that the member must have; otherwise the error is `node-not-found`. */
  readonly storageId?: string;
  /** More members that leave in the same change. */
  readonly others?: readonly {
    readonly node: string;
    readonly how?: 'leaving' | 'lost';
    readonly storageId?: string;
  }[];
  /** A node of the same name will join and get these replicas, so no other member takes them over. */
  readonly keepsPlace?: boolean;
}

export interface ConfigureOptions extends AdministerOptions {
  readonly replicationFactor?: number;
  readonly deadNodeTimeoutMs?: number;
  readonly leaders?: 'together' | 'spread';
}

/**
 * A client of one cluster. Thousands of operations may be in flight; concurrent ones are batched.
 */
export interface Db extends AsyncDisposable {
  put(key: string, value: Value, options?: PutOptions): Promise<WriteResult>;
  get(key: string, options?: ReadOptions): Promise<ReadResult>;
  del(key: string, options?: DeleteOptions): Promise<WriteResult>;
  /** Adds to an integer. A key without a value counts as 0. */
  incr(key: string, delta?: number, options?: IncrementOptions): Promise<IncrementResult>;
  /**
   * The entries of a range, in key order. The timeout applies to each page. At `one`, every partition needs
   * one reachable replica, and the default timeout is 10 seconds.
   */
  scan(options?: ScanOptions): Entries;
  /** The number of keys in the range. On etcd, it includes expired ones until etcd removes them. */
  count(options?: Omit<ScanOptions, 'reverse' | 'limit'>): Promise<number>;
  /**
   * Deletes the keys of a range, and returns their number. It is not atomic, and needs a prefix or a bound.
   */
  deleteRange(options: DeleteRangeOptions): Promise<number>;
  /** Begins a lease, which `put` binds keys to. */
  lease(options?: LeaseOptions): Promise<Lease>;
  /**
   * Runs the callback and commits its writes atomically, provided that nothing it has read has changed.
   * After a conflict with another client, the callback runs again, so it must not have side effects.
   */
  transaction<Result>(
    callback: (tx: Transaction) => Promise<Result> | Result,
    options?: TransactionOptions,
  ): Promise<Result>;
  /** Checks, reads and writes several keys atomically. Without `incr`, that takes one request. */
  batch(operations: readonly BatchOperation[], options?: TransactionOptions): Promise<BatchResult>;
  /** Waits for the lock and keeps it until it is released. */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /** Waits until this client is elected. */
  elect(name: string, value: string, options?: LockOptions): Promise<Office>;
  /**
   * Yields the current holder of a lock or election, and then every change. null means that there is none.
   */
  observe(name: string, options?: Pick<ReadOptions, 'signal'>): AsyncIterable<Holder | null>;
  /**
   * Every change of a key or prefix, without gaps. A write comes after those that its client had made or read
   * before, and the parts of a transaction come together.
   */
  watch(options?: WatchOptions): Changes;
  /** The latest conflicts between writes, oldest first within each partition. */
  conflicts(options?: ConflictOptions): Promise<Conflict[]>;
  /**
   * Asks every node for its status, and finds out the `health` as `dsys status` does: with a write and reads
   * that change no key.
   */
  status(options?: AllNodesOptions): Promise<StatusResult>;
  /** Asks every node for its status, and sends nothing else. */
  nodes(options?: AllNodesOptions): Promise<NodeAnswer<NodeStatus>[]>;
  /** State hashes of every replica of every node. */
  hashes(options?: AllNodesOptions): Promise<NodeAnswer<readonly ReplicaHash[]>[]>;
  /** Returns each node's local state of the key, or null for a node that has no replica of it. */
  replicas(key: string, options?: ReplicasOptions): Promise<NodeAnswer<ReplicaState | null>[]>;
  /** What every node has recorded about itself since this time on the machine's monotonic clock. */
  records(since: number, options?: AllNodesOptions): Promise<NodeAnswer<Records>[]>;
  /** Returns the members and the replicas of each partition, as one node knows them. */
  topology(options?: QueryOptions): Promise<Topology>;
  /** Members, settings and placement, from the node that has applied the most. */
  control(options?: AllNodesOptions): Promise<ControlState>;
  /**
   * The next three change the cluster. They resolve to the log index at which the control group has
   * committed the change; moving data takes longer (see `control` and `status`). Repeating one is
   * safe.
   */
  join(
    members: Member | readonly Member[],
    options?: AdministerOptions,
  ): Promise<{ readonly index: number }>;
  leave(node: string, options?: LeaveOptions): Promise<{ readonly index: number }>;
  configure(options: ConfigureOptions): Promise<{ readonly index: number }>;
  /** Merges a write that a removed node still had. Used by `dsys start`; repeating it is safe. */
  handIn(write: TentativeWrite, options?: AdministerOptions): Promise<void>;
  /** Rejects all pending operations. Afterwards the client no longer keeps the process alive. */
  close(): Promise<void>;
}
