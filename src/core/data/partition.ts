// The replicated state machine of a partition. Its state depends only on the log, so all replicas
// agree on every value, refusal, eviction and purge.
//
//   write ──► sessions: known? ──► writes ──► items      result for the client
//   merge ──► merged: known? ──► merges ──► items        result for the node that accepted the write
//   watermark, owner-released ──► owners: passed by all? ──► tombstones ──► items   purge
//   prepare, commit, resolve … ──► transactions ──► items    votes and outcomes for the coordinator
//
// While a transaction locks a key, nothing else may write it: such a command changes nothing, and its
// leader proposes it again later.
//
// Log time (`hlc`) is the greatest timestamp applied so far. The timestamp of a quorum write is
// raised above it, so that timestamps follow the order of the log, whatever the leaders' clocks
// say.

import type {
  ConflictRow,
  ExpiryRow,
  GroupChanges,
  KeyRow,
  MachineRow,
  StateRow,
  StoredItems,
} from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import type {
  DataCommand,
  ExpireCommand,
  MergeCommand,
  OwnerReleasedCommand,
  TransactionCommand,
  WatermarkCommand,
  WriteCommand,
} from '../model/command.ts';
import {
  type Dot,
  type GroupId,
  type LogIndex,
  laterOf,
  type NodeId,
  successor,
  type Timestamp,
} from '../model/ids.ts';
import type { DeletedRange, RangeDelete } from '../model/key-range.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { PinOperation, Stored, WriteOperation } from '../model/operation.ts';
import { listedMax } from '../model/replica-view.ts';
import type { PinRef, ScanRange } from '../model/scan-operation.ts';
import { ChangeMemory, type Changes } from './changes.ts';
import type { Expiries } from './expiries.ts';
import { type Expiry, expiryAfter } from './expiries.ts';
import { stateHash } from './hash.ts';
import { Keys, type KeysOptions } from './keys.ts';
import {
  type ConflictBounds,
  type ConflictPage,
  conflictPage,
  type MergedDots,
  type MergeOutcome,
  type Position,
  type Resolver,
} from './merges.ts';
import type { Pins } from './pins.ts';
import { firstKeyOf, selectKeys } from './ranges.ts';
import {
  type ChangedRows,
  type DataRow,
  firstMachineRow,
  inChunks,
  rowsByKind,
  type Table,
} from './rows.ts';
import { countPage, type Overlay, type PageBounds, type ScanPage, scanPage } from './scan-page.ts';
import { type SessionBounds, type SessionLookup, Sessions } from './sessions.ts';
import { Owners } from './tombstones.ts';
import { type TransactionBounds, type TransactionResult, Transactions } from './transactions.ts';

export interface PartitionOptions extends Pick<KeysOptions, 'packs' | 'leases'> {
  readonly group: GroupId;
  readonly resolver: Resolver;
  /** Equal on all replicas. Tests use small values. */
  readonly bounds?: PartitionBounds;
  /** Shared by all partitions of the node. */
  readonly changeMemory?: ChangeMemory;
}

export type PartitionBounds = SessionBounds &
  ConflictBounds &
  PageBounds &
  TransactionBounds &
  Pick<Bounds, 'vectorOriginsMax' | 'snapshotChunkBytes' | 'marksMax' | 'unpackedMax'>;

export type ApplyResult =
  /** `session-expired`: this attempt was not executed; an earlier one may have been. */
  | Exclude<SessionLookup, null>
  /** A transaction uses the key or the lock. Nothing has changed. */
  | { readonly kind: 'locked' }
  | TransactionResult
  | { readonly kind: 'merged'; readonly dot: Dot; readonly outcome: MergeOutcome }
  | { readonly kind: 'watermark'; readonly purged: number }
  | { readonly kind: 'owner-released'; readonly purged: number };

export type PartitionChanges = Pick<GroupChanges, 'clear' | 'rows' | 'removed'>;

export class Partition {
  readonly resolver: Resolver;
  readonly transactions: Transactions;
  readonly #bounds: PartitionBounds;
  readonly #keys: Keys;
  readonly #sessions: Sessions;
  readonly #owners = new Owners();
  /** Everything that is stored as rows, apart from the machine row. */
  readonly #tables: readonly Table[];
  #hlc: Timestamp = firstMachineRow.hlc;
  #appliedIndex = 0;
  #isMachineChanged = false;
  /** True when the storage engine has none of the rows. */
  #isAllChanged = false;
  #hash: string | null = null;
  /**
   * True until the first operation after a restore. The stored tombstones are not loaded until
   * then.
   */
  #isUntouched = false;
  /** The indexes of the latest writes that were refused. They are only shown to users, and not stored. */
  readonly refusedWrites: LogIndex[] = [];

  constructor(options: PartitionOptions) {
    const { bounds = limits, changeMemory = new ChangeMemory() } = options;
    const keys = new Keys({ ...options, bounds, changeMemory });
    this.resolver = options.resolver;
    this.#bounds = bounds;
    this.#keys = keys;
    this.#sessions = new Sessions(bounds);
    this.transactions = new Transactions({
      bounds,
      sessions: this.#sessions,
      keys: {
        get: (key) => this.read(key),
        stored: (row) => keys.stored(row),
        write: (execution) => keys.write(execution),
      },
    });
    const { tables } = this.transactions;
    const { items, siblings, conflicts, expiries, tombstones } = keys;
    const others = [conflicts, expiries.table, ...tables, tombstones.shared];
    this.#tables = [items, siblings, this.#sessions, ...others];
  }

  /** The approximate size of keys and values. */
  get bytes(): number {
    return this.#keys.items.bytes;
  }

  /** The size for a status. It is left out until all keys are loaded, because the estimate can be far off. */
  get knownSize(): { readonly bytes?: number } {
    return this.#keys.items.isLoaded ? { bytes: this.bytes } : {};
  }

  /** The heap that the keys that are not loaded will take. */
  get unloadedBytes(): number {
    return this.#keys.items.unloadedBytes;
  }

  /** The number of keys that have a value. */
  get keys(): number {
    return this.#keys.items.liveCount;
  }

  /** The number of conflicts since the partition was created; `conflictRows` has the latest. */
  get conflicts(): number {
    return this.#keys.conflicts.next - 1;
  }

  /** The recent changes, for watchers. */
  get changes(): Changes {
    return this.#keys.changes;
  }

  /** Log time. The node raises its clock to it. */
  get hlc(): Timestamp {
    return this.#hlc;
  }

  get hasChanges(): boolean {
    return this.changedRows > 0;
  }

  /** The number of rows that `takeChanges` would return. */
  get changedRows(): number {
    if (this.#isAllChanged) return this.#rowCount;
    const machine = this.#isMachineChanged ? 1 : 0;
    return this.#tables.reduce((sum, { changed }) => sum + changed, machine);
  }

  /** The tentative writes that the log has merged. */
  get merged(): Pick<MergedDots, 'has' | 'upTo' | 'hasGaps' | 'trimmed'> {
    return this.#keys.merged;
  }

  /** Former replicas that may still have tentative writes, sorted. */
  get departed(): readonly NodeId[] {
    return this.#owners.departed;
  }

  hasMerged(dot: Dot): boolean {
    return this.#keys.merged.has(dot);
  }

  /**
   * Replaces the whole state with `rows`. Set `changed` if the storage engine does not have these rows yet.
   * `stored` gives access to further keys on disk, which are loaded when they are needed.
   */
  restore(
    rows: Iterable<StateRow>,
    options: { readonly changed: boolean; readonly stored?: StoredItems } = { changed: false },
  ): void {
    const found = rowsByKind(rows);
    const machine = found.machine[0] ?? firstMachineRow;
    this.#keys.restore(found, machine, options.stored);
    this.#sessions.restore({ rows: found.session, marks: machine });
    this.transactions.restore(found, machine.markFloor);
    this.#owners.restore(machine);
    this.#hlc = machine.hlc;
    this.#appliedIndex = 0;
    this.#isMachineChanged = false;
    this.#isAllChanged = options.changed;
    this.#isUntouched = options.stored !== undefined;
    this.#hash = null;
  }

  /**
   * The members of the configuration at the applied point. Must be called after construction, after
   * each `restore`, and whenever a configuration entry is applied. At index 0 it is the initial
   * configuration, on every node.
   */
  setReplicas(nodes: readonly NodeId[]): void {
    if (this.#owners.setReplicas(nodes)) this.#touchMachine();
  }

  /** Applies the entry at `at`. Called once for each entry, in log order. */
  apply(at: Position, command: DataCommand): ApplyResult {
    assert(at.index > this.#appliedIndex, () => `${at.index} applied after ${this.#appliedIndex}`);
    this.#appliedIndex = at.index;
    this.#touch();
    switch (command.kind) {
      case 'write':
        return this.#applyWrite(at, command);
      case 'merge':
        return this.#applyMerge(at, command);
      case 'watermark':
        return this.#applyWatermark(command);
      case 'owner-released':
        return this.#applyOwnerReleased(command);
      case 'expire':
        return this.#applyExpire(at, command);
      default:
        return this.#applyTransaction(at, command);
    }
  }

  /**
   * The log index of the oldest tombstone that cannot be purged because `node` has not yet announced that it
   * has applied the delete. null if there is none.
   */
  oldestTombstoneNotPassedBy(node: NodeId): LogIndex | null {
    // Do not load the tombstones that are still on disk: purging them is not urgent.
    return this.#keys.tombstones.oldestAfter(this.#owners.passedBy(node));
  }

  /** Values whose time has passed, and that can be deleted now. */
  expired(wallMs: number, countMax: number): ReturnType<Expiries['due']> {
    const isLocked = (key: string) => this.transactions.locks.isLocked(key);
    return this.#keys.expiries.due(wallMs, { countMax, isLocked });
  }

  expiryOf(key: string): ExpiryRow | undefined {
    return this.#keys.expiries.table.get(key);
  }

  get hasExpiries(): boolean {
    return this.#keys.expiries.table.count > 0;
  }

  /** The row of the key, which may be a tombstone; null when there is none. */
  read(key: string): KeyRow | null {
    this.#touch();
    return this.#keys.get(key);
  }

  /**
   * Reads for an observer, without loading the row. That would change the order of the next snapshot, so a
   * simulated run would differ from the same run without a page.
   */
  peek(key: string): KeyRow | null {
    return this.#keys.get(key, this.#keys.items.peek(key));
  }

  /** An index at or after the last change of the key. A missing key may have been deleted and purged. */
  lastChangeOf(key: string): LogIndex {
    return this.read(key)?.version.index ?? this.#keys.purgedUpTo;
  }

  stored(row: KeyRow): Stored {
    return this.#keys.stored(row);
  }

  scan(range: ScanRange, pending?: Overlay): ScanPage {
    this.#touch();
    const index = this.earlierIndexOf(range);
    const overlay = index === null ? pending : this.changes.undo(index);
    if (range.counts) return countPage(this.#keys, range, overlay);
    return scanPage(this.#keys, range, this.#bounds, overlay);
  }

  /** The index at which the scan reads, or null for the present. */
  earlierIndexOf({ asOf }: ScanRange): LogIndex | null {
    return asOf !== undefined && asOf >= this.changes.floor ? asOf : null;
  }

  /** Sorts the keys if many have changed, which the next scan would have to do. Returns false if not. */
  sortIfStale(): boolean {
    const { order } = this.#keys.items;
    if (!order.isStale) return false;
    order.keys();
    return true;
  }

  get pins(): Pick<Pins, 'count' | 'drop' | 'tick'> {
    return this.#keys.pins;
  }

  pin(operation: PinOperation, appliedIndex: LogIndex): LogIndex {
    this.#touch();
    return this.#keys.pins.pin(operation, appliedIndex);
  }

  /** Returns null if this replica does not have the pin. */
  scanPinned(range: ScanRange, pin: PinRef): ScanPage | null {
    const view = this.#keys.pins.view(pin);
    return view && scanPage(view, range, this.#bounds);
  }

  /** The latest conflicts, oldest first. */
  conflictRows(): readonly ConflictRow[] {
    return this.#keys.conflicts.rows();
  }

  conflictsAfter(number: number): ConflictPage {
    this.#touch();
    return conflictPage(this.conflictRows(), number, {
      bytesMax: this.#bounds.scanBytesMax,
      itemOf: (key) => this.#keys.get(key),
    });
  }

  /** The rows that changed since the last call. */
  takeChanges(): PartitionChanges {
    const clear = this.#isAllChanged;
    if (clear) this.#touch();
    const changes: ChangedRows = { rows: [], removed: [] };
    for (const table of this.#tables) table.takeChanges(changes);
    if (this.#isMachineChanged) changes.rows.push(this.#machineRow());
    this.#isMachineChanged = false;
    this.#isAllChanged = false;
    return clear ? { clear, rows: [...this.#rows()], removed: [] } : { clear, ...changes };
  }

  /** The whole state. It does not change when the partition continues. */
  snapshotChunks(): StateRow[][] {
    this.#touch();
    return inChunks(this.#rows(), this.#bounds.snapshotChunkBytes);
  }

  /** 16 hexadecimal digits; equal on replicas that have applied the same entries. */
  hash(): string {
    this.#touch();
    this.#hash ??= stateHash(this.#rows());
    return this.#hash;
  }

  get #rowCount(): number {
    this.#touch();
    return this.#tables.reduce((sum, { count }) => sum + count, 1);
  }

  /**
   * Loads all tombstones from disk at the first operation after a restore. If one were loaded singly, like an
   * ordinary key, it would be missing from the list of tombstones to purge.
   */
  #touch(): void {
    if (!this.#isUntouched) return;
    this.#isUntouched = false;
    this.#keys.tombstones.restore(this.#keys.items.takeTombstones());
  }

  #applyWrite(at: Position, command: WriteCommand): ApplyResult {
    this.#advance(laterOf(command.hlc, successor(this.#hlc)));
    const known = this.#sessions.recall(command.session, this.#hlc);
    const result = known ?? this.#executeOnce(at, command);
    this.#sessions.evict(this.#hlc);
    if (result.kind === 'refused' && this.refusedWrites.push(at.index) > listedMax)
      this.refusedWrites.shift();
    return result;
  }

  #executeOnce(at: Position, command: WriteCommand): ApplyResult {
    const { operation, session, options, keepsUnseen } = command;
    const hlc = this.#hlc;
    const obstacle = this.transactions.admit(firstKeyOf(operation), options?.fence ?? null);
    if (obstacle === 'locked') return locked;
    if (obstacle === 'fenced') {
      const refused = { kind: 'refused', reason: 'fenced', version: null } as const;
      this.#sessions.remember(session, hlc, refused);
      return refused;
    }
    const result =
      operation.kind === 'delete-range'
        ? this.#deleteRange(at, operation)
        : this.#keys.write({
            at,
            hlc,
            operation,
            expiry: this.#expiryFor(operation, options?.wallMs),
            txn: null,
            keepsUnseen,
          });
    this.#sessions.remember(session, hlc, result);
    return result;
  }

  #expiryFor(operation: WriteOperation, wallMs = 0): Expiry {
    if (operation.kind === 'delete') return null;
    const { key, ttlMs = 0 } = operation;
    if (operation.kind === 'put')
      return expiryAfter(operation.keepsTtl ? null : ttlMs, wallMs, operation.lease);
    return expiryAfter(ttlMs === 0 || this.#keys.get(key)?.value ? null : ttlMs, wallMs);
  }

  #deleteRange(at: Position, range: RangeDelete): DeletedRange {
    const hlc = this.#hlc;
    const view = range.lease === undefined ? this.#keys : this.#keys.expiries.ofLease(range.lease);
    const { keys, next } = selectKeys(range, view, this.transactions.locks.keys);
    this.#keys.deleteAll(keys, at, hlc);
    const version = this.#keys.logVersion(at, hlc);
    return { kind: 'deleted', version, count: keys.length, next };
  }

  #applyMerge(at: Position, { write, keepsTtl }: MergeCommand): ApplyResult {
    const { follows = 0 } = write;
    // Postpone the merge if an earlier write that must come first (`follows`) is not merged yet, or if a
    // transaction has locked the key. The node that accepted the write will offer it again.
    if (follows > 0 && !this.hasMerged({ ...write.dot, counter: follows })) return locked;
    if (this.transactions.locks.isLocked(write.key)) return locked;
    this.#advance(laterOf(this.#hlc, write.hlc));
    const isNew = this.#keys.merged.add(write.dot);
    const outcome = isNew ? this.#keys.merge(at, write, keepsTtl) : 'known';
    this.#sessions.evict(this.#hlc);
    return { kind: 'merged', dot: write.dot, outcome };
  }

  #applyTransaction(at: Position, command: TransactionCommand): ApplyResult {
    if ('hlc' in command) this.#advance(laterOf(command.hlc, successor(this.#hlc)));
    this.#touchMachine();
    const result = this.transactions.apply(command, at, this.#hlc);
    this.#sessions.evict(this.#hlc);
    return result;
  }

  #applyExpire(at: Position, { key, version, hlc }: ExpireCommand): ApplyResult {
    if (this.#keys.expiries.table.get(key)?.version !== version) return { kind: 'done' };
    if (this.transactions.locks.isLocked(key)) return locked;
    this.#advance(laterOf(hlc, successor(this.#hlc)));
    this.#keys.expire(key, at, this.#hlc);
    return { kind: 'done' };
  }

  #applyWatermark(command: WatermarkCommand): ApplyResult {
    if (this.#owners.record(command)) this.#touchMachine();
    return { kind: 'watermark', purged: this.#purge() };
  }

  /**
   * Stops keeping tombstones for a former replica, and purges those that no other node needs. The purge
   * happens here because no later command may come to trigger it.
   */
  #applyOwnerReleased({ node }: OwnerReleasedCommand): ApplyResult {
    if (this.#owners.release(node)) this.#touchMachine();
    return { kind: 'owner-released', purged: this.#purge() };
  }

  /** Removes the tombstones that no current or former replica needs any more. Returns their number. */
  #purge(): number {
    const purged = this.#keys.purge(this.#owners.passedByAll);
    if (purged > 0) this.#touchMachine();
    return purged;
  }

  #advance(hlc: Timestamp): void {
    this.#hlc = hlc;
    this.#touchMachine();
  }

  #touchMachine(): void {
    this.#isMachineChanged = true;
    this.#hash = null;
  }

  #machineRow(): MachineRow {
    return {
      kind: 'machine',
      hlc: this.#hlc,
      merged: this.#keys.merged.toRows(),
      ...this.#owners.toRows(),
      ...this.#sessions.marks,
      nextConflict: this.#keys.conflicts.next,
      purgedUpTo: this.#keys.purgedUpTo,
      markFloor: this.transactions.fences.floor,
    };
  }

  *#rows(): Generator<DataRow> {
    for (const table of this.#tables) yield* table.rows();
    yield this.#machineRow();
  }
}

const locked: ApplyResult = { kind: 'locked' };
