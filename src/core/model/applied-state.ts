// The applied state of a group as rows, which are used in snapshots, in the storage engine and on
// the wire.

import type { Configuration } from './configuration.ts';
import type { ControlRow } from './control-row.ts';
import type {
  ClientId,
  Dot,
  GroupId,
  Incarnation,
  LogIndex,
  NodeId,
  Origin,
  Term,
  Timestamp,
  Version,
} from './ids.ts';
import { type Interval, sliceIn, sortKeys } from './key-intervals.ts';
import type { DeletedRange } from './key-range.ts';
import type { LockHolder } from './lock-operation.ts';
import type { SessionRef } from './operation.ts';
import type { Batch, Checkpoint, Digest, PbftVote, Signed } from './statement.ts';
import type { AbortCause, Part } from './transaction.ts';

/** A key. The value null is a tombstone. */
export interface ItemRow {
  readonly kind: 'item';
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly version: Version;
  /**
   * Identifies the write with consistency `one` that the value comes from. null if the value was written
   * through the log, in which case `version.index` identifies the write.
   */
  readonly dot: Dot | null;
}

/** The tombstones of the keys that one entry has deleted. An item row of such a key takes precedence. */
export interface TombstonesRow {
  readonly kind: 'tombstones';
  /** Sorted, and not empty. */
  readonly keys: readonly string[];
  readonly version: Version;
}

/** A value that was written concurrently with the one in the item row. */
export interface Sibling {
  readonly value: Uint8Array;
  readonly dot: Dot;
  readonly hlc: Timestamp;
}

/** The other values of a key with the conflict policy `siblings`, the latest first. */
export interface SiblingsRow {
  readonly kind: 'siblings';
  readonly key: string;
  readonly versions: readonly Sibling[];
}

/** An item row together with its siblings, which are stored separately. */
export interface KeyRow extends ItemRow {
  /** Absent: none. */
  readonly siblings?: readonly Sibling[];
}

/** The stored result of a write, so that a retry gets the same response. */
export type SessionResult =
  | { readonly kind: 'written'; readonly version: Version; readonly number: number | null }
  | DeletedRange
  | {
      readonly kind: 'refused';
      readonly reason: 'condition-failed' | 'not-a-number' | 'fenced';
      readonly version: Version | null;
    }
  /** The partition has voted for the transaction, and must never vote for it again. */
  | { readonly kind: 'prepared' }
  /** The outcome of a transaction that this partition decided. */
  | { readonly kind: 'committed'; readonly index: LogIndex }
  | { readonly kind: 'aborted'; readonly why: AbortCause };

/** The session of a client in one group (data/sessions.ts). `order` ranks sessions by last use. */
export interface SessionRow {
  readonly kind: 'session';
  readonly clientId: ClientId;
  readonly order: number;
  /** When the session was last used, in log time (the greatest timestamp applied). */
  readonly lastUsed: Timestamp;
  /** The greatest `issuedAt` of the client's writes. */
  readonly lastIssued: Timestamp;
  /**
   * Writes that were issued at or before this time are refused. They may already have been executed in an
   * earlier session of this client that was evicted.
   */
  readonly horizon: Timestamp;
  /** The results of all lower sequence numbers were removed. */
  readonly answeredBelow: number;
  /** Sorted by seq. */
  readonly results: readonly { readonly seq: number; readonly result: SessionResult }[];
}

/** A write that lost a conflict, for `dsys conflicts`. */
export interface ConflictRow {
  readonly kind: 'conflict';
  readonly number: number;
  readonly key: string;
  readonly loser: {
    readonly value: Uint8Array | null;
    readonly dot: Dot | null;
    readonly hlc: Timestamp;
  };
  readonly winner: {
    readonly dot: Dot | null;
    readonly hlc: Timestamp;
    readonly isDelete: boolean;
  };
  readonly index: LogIndex;
}

/** The state of a partition that does not belong to a key or client. */
export interface MachineRow {
  readonly kind: 'machine';
  readonly hlc: Timestamp;
  /** The tentative writes that were merged, by origin: all up to `upTo`, and those in `above`. */
  readonly merged: readonly {
    readonly origin: Origin;
    readonly upTo: number;
    readonly above: readonly number[];
  }[];
  readonly watermarks: readonly {
    readonly node: NodeId;
    readonly incarnation: Incarnation;
    readonly index: LogIndex;
  }[];
  /**
   * A write that was issued at or before this time may have been executed in a session that was evicted
   * since. If its client has no session, it is refused.
   */
  readonly expiredBefore: Timestamp;
  readonly nextOrder: number;
  readonly nextConflict: number;
  /** Former replicas that may still have tentative writes, sorted. Tombstones are kept for them. */
  readonly departed: readonly NodeId[];
  /**
   * Tombstones up to this index were purged. A tentative write that has not seen the log up to here
   * might have lost against one of them.
   */
  readonly purgedUpTo: LogIndex;
  /**
   * The greatest fencing token whose `MarkRow` was evicted. It applies to all locks that have no such row.
   */
  readonly markFloor: LogIndex;
}

/** A transaction that may still commit. Its part locks the keys that it reads and writes. */
export interface PreparedRow {
  readonly kind: 'prepared';
  readonly txn: SessionRef;
  /** The partition that decides the outcome. */
  readonly anchor: GroupId;
  readonly part: Part;
  /** The physical time of the proposal, from which the TTLs of its values are counted. */
  readonly wallMs: number;
}

/**
 * A committed transaction that other partitions may not have carried out yet. This row is in the partition
 * that decides the transaction, which is called its anchor.
 */
export interface DecidedRow {
  readonly kind: 'decided';
  readonly txn: SessionRef;
  readonly index: LogIndex;
  readonly others: readonly GroupId[];
  /** See `CommitCommand.sharesTime`. */
  readonly committedAt?: Timestamp;
}

/** The greatest fencing token that this partition has seen for the lock `name`. */
export interface MarkRow {
  readonly kind: 'mark';
  readonly name: string;
  readonly token: LogIndex;
}

/** The value of the key with this version is to be deleted after the time `at`. */
export interface ExpiryRow {
  readonly kind: 'expiry';
  readonly key: string;
  readonly version: LogIndex;
  readonly at: number;
  /** The value is deleted when this lease has ended. `at` is then never reached. */
  readonly lease?: LogIndex;
}

/** Control group: a lease, which its client renews to show that it is alive. `id` is a log index. */
export interface LeaseRow {
  readonly kind: 'lease';
  readonly id: LogIndex;
  readonly ttlMs: number;
  /** A human-readable name of the client. */
  readonly client: string;
}

/** Control group: a lock that is held, or was held a moment ago. */
export interface LockRow {
  readonly kind: 'lock';
  readonly name: string;
  readonly holder: LockHolder | null;
  /** The token of a holder whose lease has just expired. While it is set, the lock is not granted again. */
  readonly cooling: LogIndex | null;
  /** The leases that wait, in order. */
  readonly queue: readonly { readonly lease: LogIndex; readonly value: string }[];
}

/**
 * PBFT: the node's view, which must be stored because the node has signed messages in it. Log positions
 * count batches.
 */
interface ViewRow {
  readonly kind: 'view';
  readonly view: Term;
  /** True from the node's `view-change` until the view has begun. */
  readonly isChanging: boolean;
  readonly stable: Signed<Checkpoint> | null;
  /** The batch up to which the stored state is applied. */
  readonly executed: LogIndex;
}

/** PBFT: the votes for one sequence number. */
interface SlotRow {
  readonly kind: 'slot';
  readonly sequence: LogIndex;
  /** This node's last `prepare` vote. */
  readonly vote: Signed<PbftVote> | null;
  /** The latest proof that a quorum has accepted a batch. */
  readonly prepared: Signed<PbftVote> | null;
}

/** PBFT: a batch that this node has accepted. */
export interface BatchRow {
  readonly kind: 'batch';
  readonly digest: Digest;
  /** The last sequence number that the batch was proposed for. */
  readonly sequence: LogIndex;
  readonly requests: Batch;
}

export type OrderRow = ViewRow | SlotRow | BatchRow;

export type StateRow =
  | OrderRow
  | ItemRow
  | TombstonesRow
  | SiblingsRow
  | SessionRow
  | ConflictRow
  | MachineRow
  | PreparedRow
  | DecidedRow
  | MarkRow
  | ExpiryRow
  | ControlRow
  | LeaseRow
  | LockRow;

/** Identifies a removed row. */
export type RemovedRow =
  | { readonly kind: 'item'; readonly key: string }
  | Pick<TombstonesRow, 'kind' | 'version'>
  | Pick<SiblingsRow, 'kind' | 'key'>
  | Pick<SlotRow, 'kind' | 'sequence'>
  | Pick<BatchRow, 'kind' | 'digest'>
  | { readonly kind: 'session'; readonly clientId: ClientId }
  | { readonly kind: 'conflict'; readonly number: number }
  | Pick<PreparedRow, 'kind' | 'txn'>
  | Pick<DecidedRow, 'kind' | 'txn'>
  | Pick<MarkRow, 'kind' | 'name'>
  | Pick<ExpiryRow, 'kind' | 'key'>
  | Pick<LeaseRow, 'kind' | 'id'>
  | Pick<LockRow, 'kind' | 'name'>;

/** The point of the log up to which the state is applied. */
export interface AppliedPoint {
  readonly index: LogIndex;
  readonly term: Term;
  /** The configuration in force at `index`. */
  readonly configuration: Configuration;
}

/** The whole state of a group at one point of its log (Raft paper, section 7). */
export interface Snapshot {
  readonly point: AppliedPoint;
  /** Chunks of at most `limits.snapshotChunkBytes`. At least one, possibly empty. */
  readonly chunks: readonly (readonly StateRow[])[];
}

/** What changed in a group since the last batch. Written atomically together with `point`. */
export interface GroupChanges {
  readonly group: GroupId;
  readonly point: AppliedPoint;
  /** True after a snapshot was installed: remove all rows of the group first. */
  readonly clear: boolean;
  readonly rows: readonly StateRow[];
  readonly removed: readonly RemovedRow[];
}

/**
 * Rows of one kind, found by name. Remembers which rows changed since the last batch for the storage
 * engine.
 */
export class RowTable<Row extends StateRow & RemovedRow> {
  readonly #nameOf: (row: Row) => string;
  readonly #rows = new Map<string, Row>();
  /** The last value of each changed row, even if it was removed. */
  readonly #changed = new Map<string, Row>();

  constructor(nameOf: (row: Row) => string) {
    this.#nameOf = nameOf;
  }

  get count(): number {
    return this.#rows.size;
  }

  get changed(): number {
    return this.#changed.size;
  }

  get(name: string): Row | undefined {
    return this.#rows.get(name);
  }

  set(row: Row): void {
    const name = this.#nameOf(row);
    this.#rows.set(name, row);
    this.#changed.set(name, row);
  }

  delete(name: string): void {
    const row = this.#rows.get(name);
    if (row === undefined) return;
    this.#rows.delete(name);
    this.#changed.set(name, row);
  }

  rows(): IterableIterator<Row> {
    return this.#rows.values();
  }

  restore(rows: Iterable<Row>): void {
    this.#rows.clear();
    this.#changed.clear();
    for (const row of rows) this.#rows.set(this.#nameOf(row), row);
  }

  takeChanges(into: { readonly rows: StateRow[]; readonly removed: RemovedRow[] }): void {
    for (const [name, last] of this.#changed) {
      const row = this.#rows.get(name);
      if (row === undefined) into.removed.push(last);
      else into.rows.push(row);
    }
    this.#changed.clear();
  }
}

/**
 * The keys that are on disk after a restart. They are loaded only when needed, so that the start is fast.
 * Each key can be taken once, and the caller must keep it from then on.
 */
export interface StoredItems {
  /** The number of keys with a value that were not taken. */
  readonly live: number;
  /** The size of the keys that were not taken. */
  readonly keyBytes: number;
  /** All tombstones that were not taken, in any order. */
  takeTombstones(): readonly ItemRow[];
  /** null when there is no such key or it was already taken. */
  take(key: string): ItemRow | null;
  /** Returns what `take` would, but leaves it here. */
  peek(key: string): ItemRow | null;
  /** All keys that were not taken, in any order. */
  takeRest(): readonly ItemRow[];
  /** The first or last `count` keys of the interval that have a value and were not taken, in scan order. */
  keysIn(interval: Interval, count: number, isReversed?: boolean): readonly string[];
}

/** Wraps items that are already in memory as `StoredItems`. */
export function inMemoryItems(items: readonly ItemRow[]): StoredItems {
  return new ItemsInHand(items);
}

/** An in-memory implementation of `StoredItems`. */
class ItemsInHand implements StoredItems {
  readonly #rows: Map<string, ItemRow>;
  live: number;

  constructor(items: readonly ItemRow[]) {
    this.#rows = new Map(items.map((row) => [row.key, row]));
    this.live = items.filter(({ value }) => value !== null).length;
  }

  get keyBytes(): number {
    return [...this.#rows.keys()].reduce((sum, key) => sum + key.length, 0);
  }

  takeTombstones(): readonly ItemRow[] {
    const tombstones = [...this.#rows.values()].filter(({ value }) => value === null);
    for (const { key } of tombstones) this.#rows.delete(key);
    return tombstones;
  }

  peek(key: string): ItemRow | null {
    return this.#rows.get(key) ?? null;
  }

  take(key: string): ItemRow | null {
    const row = this.peek(key);
    this.#rows.delete(key);
    if (row !== null && row.value !== null) this.live -= 1;
    return row;
  }

  keysIn(interval: Interval, count: number, isReversed = false): readonly string[] {
    const live = [...this.#rows.values()].filter(({ value }) => value !== null);
    return sliceIn(sortKeys(live.map(({ key }) => key)), interval, count, isReversed);
  }

  takeRest(): readonly ItemRow[] {
    const rows = [...this.#rows.values()];
    this.#rows.clear();
    this.live = 0;
    return rows;
  }
}
