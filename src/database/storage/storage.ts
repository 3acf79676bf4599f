// The storage of a node: the write-ahead log (wal/) and the applied state in the engine (state/).
//
//   persist ──► snapshots and drops: engine, synced ──► log, synced
//   saveState ──► engine, one atomic batch with the applied points
//
// The log comes second, so that it never starts after the applied point. If a drop is only in the
// engine after a crash, the recovery ignores the old log of the group.

import { join } from 'node:path';
import { inMemoryItems } from '../../core/model/applied-state.ts';
import { type GroupId, type LogIndex, logIndex } from '../../core/model/ids.ts';
import {
  type GroupDrop,
  type LogRecord,
  LogReplay,
  type PersistBatch,
  type Recovered,
  type RecoveredGroup,
  type StateBatch,
} from '../../core/model/records.ts';
import type { Storage } from '../../foundation/io.ts';
import { type EngineRows, type GroupWrite, StorageEngine } from './engine.ts';
import type { LogMark } from './engine-items.ts';
import { corrupt, DiskFailure, diskError, type Files, type LogEnd, realFiles } from './files.ts';
import { type Scanned, scanLog } from './recovery.ts';
import type { ReadProgress } from './table-file.ts';
import { LogCheckpoint, Segments, segmentBytesDefault, Wal } from './wal.ts';

interface FileStorageOptions {
  /** The directory of the node, which contains wal/ and state/. */
  readonly directory: string;
  readonly onWarning: (text: string) => void;
  readonly onRead?: ReadProgress | undefined;
  readonly segmentBytes?: number;
  /** The file operations of the log, for tests. */
  readonly files?: Files;
}

/** Rejects with `storage-locked` if another process uses the directory. */
export async function openFileStorage(options: FileStorageOptions): Promise<FileStorage> {
  const { directory } = options;
  const files = options.files ?? realFiles;
  try {
    await files.makeDirectory(join(directory, 'wal'));
    await files.makeDirectory(join(directory, 'state'));
  } catch (cause) {
    throw diskError(cause);
  }
  const storage = new FileStorage({ ...options, files });
  await storage.open();
  return storage;
}

class FileStorage implements Storage {
  readonly #options: FileStorageOptions & { readonly files: Files };
  readonly #failure = new DiskFailure();
  readonly #segments = new Segments();
  readonly #checkpoint = new LogCheckpoint();
  #engine: StorageEngine | null = null;
  #wal: Wal | null = null;
  /** Set while a snapshot or a drop is being written. Later batches must wait for this promise. */
  #gate: Promise<void> | null = null;

  constructor(options: FileStorageOptions & { readonly files: Files }) {
    this.#options = options;
  }

  get logBytes(): number {
    return this.#segments.bytes;
  }

  get logWrites(): number {
    return this.#wal?.sequence ?? 0;
  }

  /** Where the synced part of the log ends; null before the recovery. */
  get logEnd(): LogEnd | null {
    const { active } = this.#segments;
    return active === undefined ? null : { path: active.path, end: active.end };
  }

  async open(): Promise<void> {
    const { directory } = this.#options;
    this.#engine = await StorageEngine.open({
      directory,
      location: join(directory, 'state'),
      failure: this.#failure,
      onRead: this.#options.onRead,
      logMark: () => this.#logMark,
    });
  }

  async recover(): Promise<Recovered> {
    const rows = await this.#opened.load();
    const replay = new LogReplay();
    const scanned = await this.#scan(replay);
    this.#checkMark(rows.mark, scanned);
    const recovered = this.#join(replay, rows);
    await this.#openLog(scanned);
    await this.#completeDrops(replay, rows);
    this.#segments.release(pointsOf(rows));
    return recovered;
  }

  /**
   * Makes the log and the engine agree on which groups were dropped. The log can lack a drop after a crash,
   * and the engine can lack one if its directory was deleted. Also updates the log mark, and syncs the
   * engine.
   */
  async #completeDrops(replay: LogReplay, { groups }: EngineRows): Promise<void> {
    const known = [...groups.values()].flatMap(({ drop }) => (drop === null ? [] : [drop]));
    const missing = known.filter(({ group, life }) => life > replay.lives.of(group));
    if (missing.length > 0) await this.#log.append(missing.map(recordOf));
    const unknown = replay.lives.drops.filter(({ group }) => !groups.has(group));
    await this.#opened.save([], unknown);
  }

  persist(batch: PersistBatch): Promise<void> {
    const isPlain = batch.snapshots.length === 0 && batch.drops.length === 0;
    if (this.#gate === null && isPlain) return this.#log.append(batch.records);
    return this.#writeInOrder(
      () => this.#install(batch),
      () => this.#log.append(batch.records),
    );
  }

  saveState(batch: StateBatch): Promise<void> {
    if (this.#gate === null) return this.#opened.save(batch.changes);
    return this.#writeInOrder(nothing, () => this.#opened.save(batch.changes));
  }

  async release(applied: ReadonlyMap<GroupId, LogIndex>): Promise<void> {
    const saved = new Map<GroupId, LogIndex>();
    for (const [group, index] of applied) {
      saved.set(group, logIndex(Math.min(index, this.#opened.savedIndex(group))));
    }
    try {
      await this.#log.release(saved);
    } catch (cause) {
      throw this.#failure.latch(cause);
    }
  }

  async close(): Promise<void> {
    while (this.#gate !== null) await this.#gate;
    const { error } = this.#failure;
    await this.#wal?.settled();
    // Updates the log mark, so that the next start can detect a truncated log.
    if (this.#wal !== null && error === null) await this.#engine?.save([]).catch(() => undefined);
    await this.#wal?.close();
    await this.#engine?.close();
  }

  get #opened(): StorageEngine {
    if (this.#engine === null) throw new Error('the storage is not open');
    return this.#engine;
  }

  get #log(): Wal {
    if (this.#wal === null) throw new Error('recover() must be called first');
    return this.#wal;
  }

  get #logMark(): LogMark {
    return { segment: this.#wal?.segment ?? 0, sequence: this.#wal?.sequence ?? 0 };
  }

  /**
   * Calls `before` and then `write`, after all earlier calls have started their writes. Settles like
   * `write`.
   */
  #writeInOrder(before: () => Promise<void>, write: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const turn = (this.#gate ?? Promise.resolve()).then(async () => {
        await before();
        write().then(resolve, reject);
      });
      const passed = turn.catch(reject).then(() => {
        if (this.#gate === passed) this.#gate = null;
      });
      this.#gate = passed;
    });
  }

  /** Writes the batch's snapshots and drops to the engine, after all earlier log writes have finished. */
  async #install({ snapshots, drops }: PersistBatch): Promise<void> {
    if (snapshots.length === 0 && drops.length === 0) return;
    await this.#log.settled();
    const writes = snapshots.map(
      ({ group, snapshot }): GroupWrite => ({
        group,
        point: snapshot.point,
        clear: true,
        rows: snapshot.chunks.flat(),
        removed: [],
      }),
    );
    await this.#opened.save(writes, drops);
  }

  #scan(replay: LogReplay): Promise<Scanned> {
    const { directory, files, onWarning } = this.#options;
    return scanLog({
      files,
      directory: join(directory, 'wal'),
      onWarning,
      onSegment: (segment) => this.#segments.add(segment),
      onRecord: (record) => {
        replay.apply(record);
        this.#checkpoint.apply(record);
        this.#segments.apply(record);
      },
    });
  }

  #checkMark(mark: LogMark, found: Scanned): void {
    if (found.lastSequence >= mark.sequence && found.lastSegment >= mark.segment) return;
    const { directory } = this.#options;
    const expected = `block ${mark.sequence} in segment ${mark.segment}`;
    const last = `block ${found.lastSequence} in segment ${found.lastSegment}`;
    throw corrupt(
      directory,
      `${join(directory, 'wal')} is incomplete: expected at least ${expected}, found ${last}`,
    );
  }

  #join(replay: LogReplay, { groups: states }: EngineRows): Recovered {
    const ids = [...new Set([...replay.groups, ...states.keys()])].sort((a, b) => a - b);
    return { groups: ids.map((group) => this.#joinGroup(group, replay, states)) };
  }

  #joinGroup(group: GroupId, replay: LogReplay, states: EngineRows['groups']): RecoveredGroup {
    const { directory } = this.#options;
    const state = states.get(group);
    const point = state?.point ?? null;
    const joined = replay.group(group).join(point, state?.drop ?? null);
    if (joined.kind === 'hole') {
      const place = join(directory, 'wal');
      throw corrupt(directory, `entries of group ${group} are missing in ${place}: ${joined.why}`);
    }
    const { kind: _, ...log } = joined;
    const { rows, items } = state ?? { rows: [], items: inMemoryItems([]) };
    return { group, point, rows, items, ...log };
  }

  async #openLog({ lastSequence }: Scanned): Promise<void> {
    const { directory, files, segmentBytes = segmentBytesDefault } = this.#options;
    const wal = new Wal({
      files,
      directory: join(directory, 'wal'),
      segmentBytes,
      failure: this.#failure,
      segments: this.#segments,
      checkpoint: this.#checkpoint,
      lastSequence,
      onRotate: () => this.#onRotate(),
    });
    try {
      await wal.open();
    } catch (cause) {
      throw this.#failure.latch(cause);
    }
    this.#wal = wal;
  }

  /** Updates the log mark in the background, so that a start can detect a missing segment. */
  #onRotate(): void {
    if (this.#wal !== null) this.#engine?.save([]).catch(() => undefined);
  }
}

const nothing = (): Promise<void> => Promise.resolve();

function pointsOf({ groups }: EngineRows): ReadonlyMap<GroupId, LogIndex> {
  const points = new Map<GroupId, LogIndex>();
  for (const [group, { point }] of groups) if (point !== null) points.set(group, point.index);
  return points;
}

function recordOf(drop: GroupDrop): LogRecord {
  return { kind: 'group-dropped', ...drop };
}
