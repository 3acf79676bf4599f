// The keys of a partition, with everything that a change of a key affects: its tombstone, the conflicts that
// it lost, when its value expires, and the changes for watchers.

import { isOnlyLog, logVector } from '../clocks/vector.ts';
import {
  type ExpiryRow,
  type ItemRow,
  type KeyRow,
  type MachineRow,
  RowTable,
  type SessionResult,
  type SiblingsRow,
  type StoredItems,
} from '../model/applied-state.ts';
import {
  type GroupId,
  type LogIndex,
  logIndex,
  type Timestamp,
  type Version,
} from '../model/ids.ts';
import { type Interval, locate, sliceIn } from '../model/key-intervals.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { Stored, TentativeWrite, WriteOperation } from '../model/operation.ts';
import { type ChangeMemory, Changes } from './changes.ts';
import { Expiries, type Expiry, type LeaseView } from './expiries.ts';
import { ownBytes } from './hash.ts';
import { KeyOrder, type LiveKeys, mergeUnique } from './key-order.ts';
import {
  type ConflictBounds,
  Conflicts,
  decideMerge,
  knownAt,
  MergedDots,
  type MergeOutcome,
  type NewConflict,
  type Position,
  type Resolver,
} from './merges.ts';
import { PackedItems } from './packed-items.ts';
import { type KeyView, Pins } from './pins.ts';
import { decideWrite } from './quorum-writes.ts';
import type { ChangedRows, RowsByKind } from './rows.ts';
import { Tombstones } from './tombstones.ts';

export interface KeysOptions {
  readonly group: GroupId;
  readonly resolver: Resolver;
  readonly bounds: ConflictBounds & Pick<Bounds, 'vectorOriginsMax' | 'unpackedMax'>;
  readonly changeMemory: ChangeMemory;
  /** Whether to pack rows, which saves memory with many keys but makes snapshots slower. Default true. */
  readonly packs?: boolean;
  readonly leases?: LeaseView;
}

interface Execution {
  readonly at: Position;
  /** Log time: greater than that of every earlier write. */
  readonly hlc: Timestamp;
  readonly operation: WriteOperation;
  readonly expiry: Expiry;
  /** The name of the transaction, if the write belongs to one. */
  readonly txn: string | null;
  readonly keepsUnseen?: boolean | undefined;
}

interface Decision {
  readonly item: KeyRow | null;
  readonly conflict: NewConflict | null;
}

export class Keys implements KeyView {
  readonly items: Items;
  readonly siblings = new RowTable<SiblingsRow>(({ key }) => key);
  readonly conflicts: Conflicts;
  readonly merged: MergedDots;
  readonly tombstones = new Tombstones();
  readonly expiries: Expiries;
  readonly changes: Changes;
  readonly pins: Pins = new Pins(this);
  readonly #options: KeysOptions;
  #purgedUpTo = logIndex(0);
  #logVersion: Version | null = null;

  constructor(options: KeysOptions) {
    this.#options = options;
    this.items = new Items(
      options.packs === false ? Number.POSITIVE_INFINITY : options.bounds.unpackedMax,
    );
    this.conflicts = new Conflicts(options.bounds);
    this.merged = new MergedDots(options.bounds.vectorOriginsMax);
    this.changes = new Changes(options.changeMemory);
    this.expiries = new Expiries(options.leases);
  }

  get purgedUpTo(): LogIndex {
    return this.#purgedUpTo;
  }

  get(key: string, item = this.items.get(key)): KeyRow | null {
    if (item === null) return this.tombstones.findShared(key);
    if (this.siblings.count === 0) return item;
    const row = this.siblings.get(key);
    return row === undefined ? item : { ...item, siblings: row.versions };
  }

  keysIn(interval: Interval, count: number, isReversed = false): readonly string[] {
    return this.items.keysIn(interval, count, isReversed);
  }

  countIn(interval: Interval): number {
    return this.items.countIn(interval);
  }

  read(key: string): Stored | null {
    const row = this.get(key);
    return row && this.stored(row);
  }

  readPacked(key: string): Uint8Array | null {
    const hasMore = (table: RowTable<SiblingsRow> | RowTable<ExpiryRow>) =>
      table.count > 0 && table.get(key) !== undefined;
    return hasMore(this.siblings) || hasMore(this.expiries.table)
      ? null
      : this.items.getPacked(key);
  }

  /** What a reader gets of this row. */
  stored(row: KeyRow): Stored {
    const { value, version, siblings } = row;
    const expiresAt = this.expiries.timeOf(row);
    if (siblings === undefined && expiresAt === undefined) return { value, version };
    return {
      value,
      version,
      ...(siblings && { siblings: siblings.map((sibling) => sibling.value) }),
      ...(expiresAt !== undefined && { expiresAt }),
    };
  }

  /** See `WriteQuestion`. */
  logVersion({ index, term }: Position, hlc: Timestamp): Version {
    if (this.#logVersion?.index !== index || this.#logVersion.hlc !== hlc)
      this.#logVersion = { index, term, vector: logVector(index), hlc };
    return this.#logVersion;
  }

  write(execution: Execution): SessionResult {
    const { at, hlc, operation, keepsUnseen } = execution;
    const { group } = this.#options;
    const current = this.get(operation.key);
    const logVersion = this.logVersion(at, hlc);
    const decision = decideWrite({ group, current, operation, at, hlc, keepsUnseen, logVersion });
    const stored = this.#store(decision, execution);
    const { result } = decision;
    if (stored === null || result.kind !== 'written') return result;
    return result.version === stored.version ? result : { ...result, version: stored.version };
  }

  delete(key: string, at: Position, hlc: Timestamp): void {
    const operation = { kind: 'delete', key, ifVersion: null, context: null } as const;
    this.write({ at, hlc, operation, expiry: null, txn: null });
  }

  /** Deletes sorted keys that have a value. Their tombstones share a row, unless their vectors differ. */
  deleteAll(keys: readonly string[], at: Position, hlc: Timestamp): void {
    const version = this.logVersion(at, hlc);
    const { mayShare } = this.tombstones;
    const canShare = (row: ItemRow) =>
      mayShare && isOnlyLog(row.version.vector) && this.get(row.key, row)?.siblings === undefined;
    const shared: string[] = [];
    for (const key of keys) {
      this.pins.beforeChange(key);
      const removed = this.items.removeIf(key, canShare);
      if (removed !== null) {
        shared.push(key);
        this.changes.add({ key, value: null, version, txn: null, before: this.stored(removed) });
        this.expiries.onWritten(key, at.index, null);
      } else this.delete(key, at, hlc);
    }
    if (shared.length > 0)
      this.tombstones.shared.set({ kind: 'tombstones', keys: shared, version });
  }

  merge(at: Position, write: TentativeWrite, keepsTtl = false): MergeOutcome {
    const { group, resolver } = this.#options;
    const value = write.value === null ? null : ownBytes(write.value);
    const sanitized = { ...write, value, context: knownAt(write.context, group, at) };
    const current = this.get(write.key);
    const purgedUpTo = this.#purgedUpTo;
    const hasTtl = keepsTtl && current !== null && this.expiries.timeOf(current) !== undefined;
    const decision = decideMerge({ current, write: sanitized, at, resolver, purgedUpTo, hasTtl });
    this.#store(decision, { at, expiry: decision.keepsTtl ? undefined : null, txn: null });
    return decision.outcome;
  }

  /** Removes the key's value. Its siblings stay, because they were written without a TTL. */
  expire(key: string, at: Position, hlc: Timestamp): void {
    const current = this.get(key);
    const [next, ...siblings] = current?.siblings ?? [];
    if (current === null || next === undefined) {
      this.delete(key, at, hlc);
      return;
    }
    const version = { ...current.version, index: at.index, term: at.term, hlc: next.hlc };
    const item = { kind: 'item', key, value: next.value, dot: next.dot, version } as const;
    const kept = siblings.length === 0 ? item : { ...item, siblings };
    this.#store({ item: kept, conflict: null }, { at, expiry: null, txn: null });
  }

  /** Removes the tombstones whose log index is at most `passed`, and returns how many there were. */
  purge(passed: LogIndex): number {
    const { keys, count, lastIndex } = this.tombstones.takePassed(passed);
    for (const key of keys) this.items.removeIf(key, () => true);
    this.#purgedUpTo = logIndex(Math.max(this.#purgedUpTo, lastIndex));
    return count;
  }

  /** `stored`: items on disk, which are loaded when they are needed. */
  restore(rows: RowsByKind, machine: MachineRow, stored: StoredItems | undefined): void {
    this.pins.clear();
    this.items.restore(rows.item, stored);
    this.conflicts.restore({ rows: rows.conflict, next: machine.nextConflict });
    this.merged.restore(machine.merged);
    this.tombstones.restore(rows.item);
    this.tombstones.shared.restore(rows.tombstones);
    this.expiries.restore(rows.expiry);
    this.siblings.restore(rows.siblings);
    this.#purgedUpTo = machine.purgedUpTo;
  }

  /** Stores a row's siblings in their own table, and returns the row without them. */
  #withoutSiblings(row: KeyRow): ItemRow {
    if (row.siblings === undefined) {
      if (this.siblings.count > 0) this.siblings.delete(row.key);
      return row;
    }
    const { siblings, ...item } = row;
    this.siblings.set({ kind: 'siblings', key: row.key, versions: siblings });
    return item;
  }

  #store(
    { item, conflict }: Decision,
    { at, expiry, txn }: Pick<Execution, 'at' | 'expiry' | 'txn'>,
  ): KeyRow | null {
    if (conflict !== null) this.conflicts.add(conflict);
    if (item === null) return null;
    this.pins.beforeChange(item.key);
    const before = this.items.get(item.key);
    const replaced = before?.value ? this.stored(this.get(item.key, before) ?? before) : null;
    const after = this.#withoutSiblings(this.merged.trimmed(item));
    this.items.put(after);
    this.tombstones.note({ before, after });
    const { key, value, version } = after;
    // An older index means that a merged write lost its conflict. Then only the version vector has changed,
    // and watchers are not told.
    if (version.index === at.index) {
      this.expiries.onWritten(key, version.index, expiry);
      this.changes.add({ key, value, version, txn, before: replaced });
    }
    return after;
  }
}

/** The estimated size of a row that is not loaded. */
const storedBytes = 256;
/** The heap that a packed row takes, without its key. */
const packedHeapBytes = 160;

/**
 * The keys of a partition, including tombstones. Rows are immutable and replaced as a whole, so a
 * snapshot or a batch for the storage engine keeps the state of its moment.
 *
 * In a partition with many keys, a row is packed when it is loaded or handed to the storage engine.
 *
 * After a restart most rows are still on disk. Each is loaded when it is first needed. Invariant: a
 * key is either here or in the stored items, never in both.
 */
export class Items implements LiveKeys {
  readonly #rows = new PackedItems();
  readonly #changed = new Set<string>();
  readonly order: KeyOrder = new KeyOrder(this);
  #liveCount = 0;
  #bytes = 0;
  #stored: StoredItems | null = null;
  readonly #unpackedMax: number;

  constructor(unpackedMax: number = limits.unpackedMax) {
    this.#unpackedMax = unpackedMax;
  }

  /** Including tombstones. */
  get count(): number {
    this.#takeRest();
    return this.#rows.size;
  }

  get liveCount(): number {
    return this.#liveCount + (this.#stored?.live ?? 0);
  }

  /** The approximate size of all keys and values. */
  get bytes(): number {
    return this.#bytes + (this.#stored?.live ?? 0) * storedBytes;
  }

  /** The heap that the rows that are not loaded will take. */
  get unloadedBytes(): number {
    return this.#stored === null ? 0 : this.#stored.keyBytes + this.#stored.live * packedHeapBytes;
  }

  /** False while `bytes` includes an estimate for rows that are not loaded. */
  get isLoaded(): boolean {
    return (this.#stored?.live ?? 0) === 0;
  }

  get changed(): number {
    return this.#changed.size;
  }

  get(key: string): ItemRow | null {
    return this.#rows.get(key) ?? this.#take(key);
  }

  getPacked(key: string): Uint8Array | null {
    return this.#rows.getPacked(key);
  }

  peek(key: string): ItemRow | null {
    return this.#rows.get(key) ?? this.#stored?.peek(key) ?? null;
  }

  isLive(key: string): boolean {
    return this.#rows.hasValue(key) || isLive(this.get(key));
  }

  put(row: ItemRow): void {
    this.#replace(row.key, this.get(row.key), row);
    this.#changed.add(row.key);
  }

  /** Returns the row if it was removed. One that is still on disk is then never added here. */
  removeIf(key: string, isDue: (row: ItemRow) => boolean): ItemRow | null {
    const loaded = this.#rows.get(key);
    const row = loaded ?? this.#stored?.take(key) ?? null;
    if (row === null || !isDue(row)) {
      if (row !== null && loaded === undefined) this.#add(row);
      return null;
    }
    if (loaded !== undefined) this.#replace(key, loaded, null);
    this.#changed.add(key);
    return row;
  }

  /** Loads no rows, because loading all of them for one page would stall a node with many keys. */
  keysIn(interval: Interval, count: number, isReversed: boolean): readonly string[] {
    const stored = this.#stored?.keysIn(interval, count, isReversed);
    const loaded = sliceIn(this.order.keys(), interval, count, isReversed);
    return stored?.length ? mergeUnique(loaded, stored, isReversed).slice(0, count) : loaded;
  }

  countIn(interval: Interval): number {
    const [start, end] = locate(this.order.keys(), interval);
    return end - start + (this.#stored?.keysIn(interval, Number.POSITIVE_INFINITY).length ?? 0);
  }

  rows(): Iterable<ItemRow> {
    this.#takeRest();
    return this.#rows.values();
  }

  /** Replaces everything. `stored` contains keys that are not among the rows. */
  restore(rows: readonly ItemRow[], stored: StoredItems | null = null): void {
    this.#rows.clear();
    this.#changed.clear();
    this.order.clear();
    this.#liveCount = 0;
    this.#bytes = 0;
    this.#stored = stored;
    for (const row of rows) this.#add(row);
  }

  /** Loads the tombstones that are still on disk. */
  takeTombstones(): readonly ItemRow[] {
    const tombstones = this.#stored?.takeTombstones() ?? [];
    for (const row of tombstones) this.#add(row);
    return tombstones;
  }

  takeChanges(into: ChangedRows): void {
    for (const key of this.#changed) {
      const row = this.#rows.get(key);
      if (row === undefined) into.removed.push({ kind: 'item', key });
      else {
        into.rows.push(row);
        this.#pack(key);
      }
    }
    this.#changed.clear();
  }

  #take(key: string): ItemRow | null {
    const row = this.#stored?.take(key) ?? null;
    return row === null ? null : this.#add(row);
  }

  #takeRest(): void {
    const rows = this.#stored?.takeRest() ?? [];
    this.#stored = null;
    for (const row of rows) this.#add(row);
  }

  /** Adds a row that was loaded, without marking it as changed. */
  #add(row: ItemRow): ItemRow {
    const owned = withOwnBytes(row);
    this.#replace(row.key, this.#rows.get(row.key) ?? null, owned);
    this.#pack(row.key);
    return owned;
  }

  #pack(key: string): void {
    if (this.#rows.size > this.#unpackedMax) this.#rows.pack(key);
  }

  #replace(key: string, before: ItemRow | null, after: ItemRow | null): void {
    const wasLive = isLive(before);
    if (after === null) this.#rows.delete(key);
    else this.#rows.set(after);
    this.#bytes += weightOf(after) - weightOf(before);
    if (isLive(after) === wasLive) return;
    this.#liveCount += wasLive ? -1 : 1;
    this.order.note(key, wasLive);
  }
}

function weightOf(row: ItemRow | null): number {
  return row === null ? 0 : row.key.length + (row.value?.length ?? 0);
}

function isLive(row: ItemRow | null): boolean {
  return row !== null && row.value !== null;
}

function withOwnBytes(row: ItemRow): ItemRow {
  if (row.value === null) return row;
  const value = ownBytes(row.value);
  return value === row.value ? row : { ...row, value };
}
