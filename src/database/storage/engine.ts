// The storage engine (LevelDB), which contains the rows of applied state. Every batch is atomic, and
// includes the applied points of its groups. Every batch is also synced, although many do not need it:
// LevelDB does not sync its old log file when it starts a new one, so a power failure could lose an
// unsynced batch but keep a later one.

import { type ChainedBatch, ClassicLevel } from 'classic-level';
import type {
  AppliedPoint,
  ItemRow,
  RemovedRow,
  StateRow,
  StoredItems,
} from '../../core/model/applied-state.ts';
import {
  controlGroup,
  type GroupId,
  groupId,
  type LogIndex,
  logIndex,
} from '../../core/model/ids.ts';
import type { GroupDrop } from '../../core/model/records.ts';
import type { DsysError } from '../../foundation/errors.ts';
import { decodeDrop, encodeDrop } from '../../foundation/wire/entry.ts';
import { compactCopy, place, type Span } from '../../foundation/wire/msgpack.ts';
import {
  decodeAppliedPoint,
  decodeRow,
  encodeAppliedPoint,
  encodeRow,
  rowKey,
} from '../../foundation/wire/state-row.ts';
import { type DigestValue, GroupDigest } from './block.ts';
import {
  checkedKindOf,
  checksumOf,
  contentOf,
  decodeMark,
  decodePoint,
  decodeValue,
  dropKey,
  EngineItems,
  encodeMark,
  encodePoint,
  encodeValue,
  engineKey,
  formatOfMark,
  groupOf,
  type LogMark,
  logMarkKey,
  pointKey,
  valueHeadBytes,
  writeHead,
} from './engine-items.ts';
import { corrupt, type DiskFailure, engineError, messageOf } from './files.ts';
import { checkFormat } from './format.ts';
import { forEachValue, type ReadProgress, Tables } from './table-file.ts';

/** The part of a batch that belongs to one group. */
export interface GroupWrite {
  readonly group: GroupId;
  readonly point: AppliedPoint;
  readonly clear: boolean;
  readonly rows: Iterable<StateRow>;
  readonly removed: readonly RemovedRow[];
}

interface EngineOptions {
  /** The directory of the node. */
  readonly directory: string;
  /** The directory of the engine. */
  readonly location: string;
  readonly failure: DiskFailure;
  readonly logMark: () => LogMark;
  /** If set, `load` checks the items with a value but leaves them to `item` and `items`. Only for reading. */
  readonly isLazy?: boolean;
  readonly onRead?: ReadProgress | undefined;
}

type Level = ClassicLevel<Buffer, Buffer>;
type Range = Partial<ReturnType<typeof rangeOf>>;
type Batch = ChainedBatch<Level, Buffer, Buffer>;

const binary = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const;
/** Caches are small, because the state machine has all rows in memory. */
const tuning = {
  cacheSize: 1 << 20,
  writeBufferSize: 4 << 20,
  maxOpenFiles: 128,
  compression: false,
} as const;
/** How many rows are encoded before other events are handled. Takes less than 1 ms. */
const rowsPerTurn = 100;
const rowsPerRead = 1000;
/**
 * Iterator options for reading only values. The LevelDB binding still creates an empty key for each row, and
 * an empty string is cheaper than an empty buffer.
 */
const valuesOnly = { keyEncoding: 'utf8', highWaterMarkBytes: 1 << 20 } as const;

export class StorageEngine {
  readonly #options: EngineOptions;
  readonly #level: Level;
  readonly #tables: Tables;
  readonly #digests = new Map<GroupId, GroupDigest>();
  readonly #saved = new Map<GroupId, LogIndex>();
  #tail: Promise<void> = Promise.resolve();

  private constructor(options: EngineOptions, level: Level, tables: Tables) {
    this.#options = options;
    this.#level = level;
    this.#tables = tables;
  }

  /** Rejects with `storage-locked` or `storage-corrupt`. The directory must exist. */
  static async open(options: EngineOptions): Promise<StorageEngine> {
    const { location, isLazy, onRead } = options;
    const tables = await Tables.check(location, { caches: !isLazy, onRead }).catch(
      (cause: unknown) => {
        throw engineError(options, cause);
      },
    );
    // Create `ClassicLevel` only after the tables are checked, because its constructor starts opening them.
    const level: Level = new ClassicLevel(options.location, { ...binary, ...tuning });
    try {
      await level.open();
    } catch (cause) {
      await tables.restore();
      throw engineError(options, cause, tables.finding);
    }
    return new StorageEngine(options, level, tables);
  }

  /** Reads and checks everything. Called once, before any write. */
  async load(): Promise<EngineRows> {
    try {
      await this.#checkFormat();
      const fromTables = this.#options.isLazy ? null : await this.#readTables();
      const rows = fromTables ?? (await this.#readRows());
      for (const [group, { point }] of rows.groups) {
        if (point !== null) this.#saved.set(group, point.index);
      }
      await this.#tables.remove();
      return rows;
    } catch (cause) {
      await this.#tables.restore();
      throw engineError(this.#options, cause, this.#tables.finding);
    }
  }

  /** The row of a key, or null if it has no value. */
  item(group: GroupId, key: string): ItemRow | null {
    const bytes = this.#level.getSync(engineKey(group, rowKey({ kind: 'item', key })));
    return bytes === undefined ? null : liveItemIn(bytes);
  }

  /** The rows of the group's keys that have a value, in batches. */
  async *items(group: GroupId): AsyncGenerator<readonly ItemRow[]> {
    for await (const values of this.#values(rangeOf(group)))
      yield values.flatMap((bytes) => liveItemIn(bytes) ?? []);
  }

  /** The applied index of the group's rows on the disk, or 0. */
  savedIndex(group: GroupId): LogIndex {
    return this.#saved.get(group) ?? logIndex(0);
  }

  /** Writes an atomic, synced batch, after all earlier ones. It also deletes the groups in `drops`. */
  save(groups: readonly GroupWrite[], drops: readonly GroupDrop[] = []): Promise<void> {
    const saved = this.#tail.then(() => this.#save(groups, drops));
    this.#tail = saved.catch(() => undefined);
    return saved;
  }

  async close(): Promise<void> {
    await this.#tail;
    await this.#level.close();
  }

  /** Checks the storage format before any row is read, because rows in another format would look damaged. */
  async #checkFormat(): Promise<void> {
    const bytes = await this.#level.get(logMarkKey);
    const mark = bytes === undefined ? null : decodeValue(bytes);
    if (mark === null) return;
    const { directory, location } = this.#options;
    checkFormat(formatOfMark(mark.content), directory, location);
  }

  /**
   * Reads the tables without the engine, which is faster. Returns null if something is wrong with the
   * result, for example because the engine has replaced tables in the meantime.
   */
  async #readTables(): Promise<EngineRows | null> {
    const load = this.#newLoad();
    const firsts = new Map<number, Buffer>();
    let last = -1;
    try {
      forEachValue(await this.#tables.inUse(), (value, key) => {
        const group = key.bytes.readUInt32BE(0);
        if (group !== last) firsts.set(group, value.memory.subarray(value.start, value.end));
        last = group;
        load.add(value);
      });
      return (await this.#isNewest(firsts)) ? load.finish() : null;
    } catch {
      return null;
    }
  }

  /**
   * Checks that what was read directly from the table files is current, by comparing each group's first value
   * with the one in LevelDB. That value is the applied point or the last drop, so it changes with every
   * batch. It also contains the digest that verifies the group's other rows.
   */
  async #isNewest(firsts: ReadonlyMap<number, Buffer>): Promise<boolean> {
    // Only one row is needed after each seek.
    const iterator = this.#level.iterator({ highWaterMarkBytes: 1 });
    try {
      let from = 0;
      for (const [group, expected] of firsts) {
        iterator.seek(pointKey(groupId(from)));
        const [key, value] = (await iterator.next()) ?? [];
        if (key?.readUInt32BE(0) !== group || !value?.equals(expected)) return false;
        from = group + 1;
      }
      // Check that no later group was missed. The log mark has the highest key, so if it was read, nothing
      // follows. Without a log mark, the database must be empty.
      if (firsts.has(logMarkKey.readUInt32BE(0))) return true;
      return firsts.size === 0 && (await iterator.next()) === undefined;
    } finally {
      await iterator.close();
    }
  }

  async #readRows(): Promise<EngineRows> {
    const load = this.#newLoad();
    for await (const range of this.#options.isLazy ? this.#groupRanges() : [{}])
      for await (const values of this.#values(range))
        for (const value of values) load.add(place(value));
    return load.finish();
  }

  async *#groupRanges(): AsyncGenerator<Range> {
    for (let gte = pointKey(controlGroup); ;) {
      const [key] = await this.#level.keys({ gte, lt: logMarkKey, limit: 1 }).all();
      if (key === undefined) break;
      const range = rangeOf(groupId(key.readUInt32BE(0)));
      yield range;
      gte = range.lt;
    }
    yield { gte: logMarkKey, keyEncoding: 'buffer' };
  }

  async *#values(range: Range): AsyncGenerator<Buffer[]> {
    const iterator = this.#level.values({ ...valuesOnly, ...range });
    try {
      for (let values = await iterator.nextv(rowsPerRead); values.length > 0;) {
        yield values;
        values = await iterator.nextv(rowsPerRead);
      }
    } finally {
      await iterator.close();
    }
    if (!this.#options.isLazy) return;
    // LevelDB keeps the tables that it has read mapped into memory until it is closed.
    await this.#level.close();
    await this.#level.open();
  }

  #newLoad(): EngineLoad {
    this.#digests.clear();
    return new EngineLoad(this.#options, (group) => this.#digest(group));
  }

  async #save(groups: readonly GroupWrite[], drops: readonly GroupDrop[]): Promise<void> {
    const { failure, logMark } = this.#options;
    failure.check();
    const batch = this.#level.batch();
    try {
      for (const drop of drops) this.#part(batch, drop.group).drop(drop);
      await this.#addAll(batch, groups);
      batch.put(logMarkKey, encodeValue('mark', controlGroup, encodeMark(logMark())));
      await batch.write({ sync: true });
      for (const { group } of drops) this.#saved.delete(group);
      for (const { group, point } of groups) this.#saved.set(group, point.index);
    } catch (cause) {
      throw failure.latch(cause);
    }
  }

  async #addAll(batch: Batch, groups: readonly GroupWrite[]): Promise<void> {
    let rowsAdded = 0;
    for (const { group, clear, rows, removed, point } of groups) {
      const part = this.#part(batch, group);
      if (clear) part.clear();
      for (const row of rows) {
        part.put(row);
        if (++rowsAdded % rowsPerTurn === 0) await nextTurn();
      }
      for (const row of removed) {
        part.remove(row);
        if (++rowsAdded % rowsPerTurn === 0) await nextTurn();
      }
      part.finish(point);
    }
  }

  #part(batch: Batch, group: GroupId): GroupBatch {
    return new GroupBatch({ batch, group, digest: this.#digest(group) });
  }

  #digest(group: GroupId): GroupDigest {
    let digest = this.#digests.get(group);
    if (digest === undefined) {
      digest = new GroupDigest();
      this.#digests.set(group, digest);
    }
    return digest;
  }
}

/** Adds the changes of one group to a batch and to the digest of the group. */
class GroupBatch {
  readonly #batch: Batch;
  readonly #group: GroupId;
  readonly #digest: GroupDigest;

  constructor(parts: { batch: Batch; group: GroupId; digest: GroupDigest }) {
    this.#batch = parts.batch;
    this.#group = parts.group;
    this.#digest = parts.digest;
  }

  put(row: StateRow): void {
    const value = writeHead(kindOf(row), this.#group, encodeRow(row, valueHeadBytes));
    this.#digest.put(row, value.readUInt32LE(0));
    this.#batch.put(engineKey(this.#group, rowKey(row)), value);
  }

  remove(row: RemovedRow): void {
    this.#digest.remove(row);
    this.#batch.del(engineKey(this.#group, rowKey(row)));
  }

  clear(): void {
    for (const key of this.#digest.clear()) this.#batch.del(engineKey(this.#group, key));
  }

  drop(drop: GroupDrop): void {
    this.clear();
    this.#batch.del(pointKey(this.#group));
    this.#batch.put(dropKey(this.#group), encodeValue('drop', this.#group, encodeDrop(drop)));
  }

  /** Comes last, because it writes the digest of all rows. */
  finish(point: AppliedPoint): void {
    const content = encodePoint(this.#digest.value, encodeAppliedPoint(point));
    this.#batch.put(pointKey(this.#group), encodeValue('point', this.#group, content));
  }
}

/** Tombstones have their own kind, so that a starting node can count them without decoding them. */
function kindOf(row: StateRow): 'row' | 'item' | 'tombstone' {
  if (row.kind !== 'item') return 'row';
  return row.value === null ? 'tombstone' : 'item';
}

function rangeOf(group: GroupId) {
  return { gte: pointKey(group), lt: pointKey(groupId(group + 1)), keyEncoding: 'buffer' };
}

function liveItemIn(bytes: Buffer): ItemRow | null {
  const value = decodeValue(bytes);
  const row = value?.kind === 'item' ? decodeRow(value.content) : null;
  return row?.kind === 'item' ? row : null;
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

interface EngineGroup {
  /** null: no state was saved since the last drop. */
  readonly point: AppliedPoint | null;
  /** The last drop, if there was any. */
  readonly drop: GroupDrop | null;
  /** All rows except items. */
  readonly rows: readonly StateRow[];
  readonly items: StoredItems;
}

export interface EngineRows {
  readonly groups: ReadonlyMap<GroupId, EngineGroup>;
  readonly mark: LogMark;
}

/** The digest of a group without an applied point. */
const noRows: DigestValue = { count: 0, sum: 0 };

interface Loading {
  point: AppliedPoint | null;
  drop: GroupDrop | null;
  expected: DigestValue;
  readonly rows: StateRow[];
  readonly items: EngineItems;
}

/**
 * Collects the content of the engine at startup. Checks the checksum of every row, and the digest of
 * every group.
 */
class EngineLoad {
  readonly #options: EngineOptions;
  readonly #digest: (group: GroupId) => GroupDigest;
  readonly #groups = new Map<GroupId, Loading>();
  #mark: LogMark = { segment: 0, sequence: 0 };

  constructor(options: EngineOptions, digest: (group: GroupId) => GroupDigest) {
    this.#options = options;
    this.#digest = digest;
  }

  /** Adds one stored value. Items are not copied, so the caller must not reuse their memory. */
  add(value: Span): void {
    const kind = checkedKindOf(value);
    if (kind === null) throw this.#corrupt('a row has a wrong checksum');
    try {
      if (kind === 'mark') this.#mark = decodeMark(contentOf(value));
      else if (kind === 'point') this.#addPoint(value);
      else if (kind === 'row') this.#addRow(value);
      else if (kind === 'drop') this.#addDrop(value);
      else if (kind === 'item' && this.#options.isLazy) this.#countItem(value);
      else this.#loading(groupOf(value)).items.add(value);
    } catch (cause) {
      throw this.#corrupt(messageOf(cause), cause);
    }
  }

  finish(): EngineRows {
    const groups = new Map<GroupId, EngineGroup>();
    for (const [group, { point, drop, expected, rows, items }] of this.#groups) {
      const { count, sum } = this.#digest(group).value;
      if (expected.count !== count || expected.sum !== sum) {
        const wanted = `${expected.count} rows with checksum ${expected.sum}`;
        const found = `${count} with ${sum}`;
        throw this.#corrupt(`group ${group}: expected ${wanted}, found ${found}`);
      }
      groups.set(group, { point, drop, rows, items });
    }
    return { groups, mark: this.#mark };
  }

  #countItem(value: Span): void {
    const group = groupOf(value);
    // This makes `finish` check the group even if all its other rows are missing.
    this.#loading(group);
    this.#digest(group).addWithoutKey(checksumOf(value));
  }

  #addPoint(value: Span): void {
    const { digest, point } = decodePoint(contentOf(value));
    const loading = this.#loading(groupOf(value));
    loading.point = decodeAppliedPoint(point);
    loading.expected = digest;
  }

  #addDrop(value: Span): void {
    this.#loading(groupOf(value)).drop = decodeDrop(contentOf(value));
  }

  #addRow(value: Span): void {
    const group = groupOf(value);
    const row = decodeRow(compactCopy(contentOf(value)));
    this.#digest(group).put(row, checksumOf(value));
    this.#loading(group).rows.push(row);
  }

  #loading(group: GroupId): Loading {
    let loading = this.#groups.get(group);
    if (loading === undefined) {
      const items = new EngineItems(this.#digest(group));
      loading = { point: null, drop: null, expected: noRows, rows: [], items };
      this.#groups.set(group, loading);
    }
    return loading;
  }

  #corrupt(why: string, cause?: unknown): DsysError {
    const { directory, location } = this.#options;
    return corrupt(directory, `${location} is damaged: ${why}`, cause);
  }
}
