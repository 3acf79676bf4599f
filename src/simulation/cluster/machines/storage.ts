// The storage port on a simulated disk, with the same guarantees as the real storage. Records and rows are
// encoded by src/foundation/wire, so simulated runs test that too.

import type { GroupChanges } from '../../../core/model/applied-state.ts';
import type { GroupId, LogIndex } from '../../../core/model/ids.ts';
import type {
  GroupDrop,
  LogRecord,
  PersistBatch,
  Recovered,
  StateBatch,
} from '../../../core/model/records.ts';
import { dotKey, GroupLives } from '../../../core/model/records.ts';
import type { Storage } from '../../../foundation/io.ts';
import { decodeLogRecord, encodeDrop, encodeLogRecord } from '../../../foundation/wire/entry.ts';
import { encodeAppliedPoint, encodeRow, rowKey } from '../../../foundation/wire/state-row.ts';
import {
  type DiskLane,
  joinParts,
  type RowChange,
  readDisk,
  type SimulatedDisk,
  type SimulatedDiskError,
  type SimulatedFiles,
  seal,
  splitParts,
  unseal,
} from './disk.ts';

interface SimulatedStorageOptions {
  readonly onWarning?: (text: string) => void;
}

/** Rejects with `storage-locked` while the disk is in use. */
export async function openSimulatedStorage(
  disk: SimulatedDisk,
  options: SimulatedStorageOptions = {},
): Promise<Storage> {
  return new SimulatedStorage(disk, disk.lock(), options.onWarning ?? (() => undefined));
}

interface Job {
  readonly batch: PersistBatch;
  /** The progress of the batch's snapshots and drops, which are written before its records. */
  install: 'waiting' | 'writing' | 'done';
  /** State that was saved later and must be written after the snapshots and drops. */
  readonly behind: { readonly start: () => void; readonly reject: (error: unknown) => void }[];
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

class SimulatedStorage implements Storage {
  readonly #disk: SimulatedDisk;
  readonly #opening: number;
  readonly #onWarning: (text: string) => void;
  readonly #released = new Map<GroupId, LogIndex>();
  readonly #lives = new Map<GroupId, number>();
  #jobs: Job[] = [];
  #busy = false;
  #failure: SimulatedDiskError | null = null;

  constructor(disk: SimulatedDisk, opening: number, onWarning: (text: string) => void) {
    this.#disk = disk;
    this.#opening = opening;
    this.#onWarning = onWarning;
  }

  get logBytes(): number {
    return this.#disk.files.logBytes;
  }

  get logWrites(): number {
    return this.#disk.files.blocks.length;
  }

  async recover(): Promise<Recovered> {
    const recovered = readDisk(this.#disk.files, this.#onWarning);
    for (const { group, life, point } of recovered.groups) {
      this.#lives.set(group, life);
      if (point !== null) this.#released.set(group, point.index);
    }
    return recovered;
  }

  persist(batch: PersistBatch): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const isPlain = batch.snapshots.length === 0 && batch.drops.length === 0;
      const install = isPlain ? 'done' : 'waiting';
      this.#jobs.push({ batch, install, behind: [], resolve, reject });
      this.#advance();
    });
  }

  saveState({ changes, sync }: StateBatch): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const rows = changes.flatMap(rowChanges);
      const start = () => this.#submit({ lane: 'state', changes: rows, sync, resolve, reject });
      const ahead = this.#jobs.findLast(({ install }) => install === 'waiting');
      if (ahead === undefined) start();
      else ahead.behind.push({ start, reject });
    });
  }

  async release(applied: ReadonlyMap<GroupId, LogIndex>): Promise<void> {
    if (!this.#disk.isOpen(this.#opening)) return;
    for (const [group, index] of applied) {
      if (index > (this.#released.get(group) ?? 0)) this.#released.set(group, index);
    }
    dropReleased(this.#disk.files, { indexes: this.#released, lives: this.#lives });
  }

  async close(): Promise<void> {
    if (!this.#disk.isOpen(this.#opening)) return;
    this.#disk.completeAll();
    this.#disk.unlock();
  }

  /**
   * Starts the next write, unless one is in progress. Waiting batches are combined into one log write, up to
   * the next batch that has a snapshot or drops a replica.
   */
  #advance(): void {
    const [first] = this.#jobs;
    if (this.#busy || first === undefined) return;
    this.#busy = true;
    if (first.install === 'done') this.#writeLog(this.#takeFlush());
    else this.#install(first);
  }

  #takeFlush(): Job[] {
    const next = this.#jobs.findIndex(({ install }) => install !== 'done');
    return this.#jobs.splice(0, next < 0 ? this.#jobs.length : next);
  }

  #writeLog(flush: readonly Job[]): void {
    const records: LogRecord[] = [];
    for (const { batch } of flush) for (const record of batch.records) records.push(record);
    this.#submit({
      lane: 'log',
      block: seal(joinParts(records.map(encodeLogRecord))),
      resolve: () => {
        for (const record of records) this.#note(record);
        for (const { resolve } of flush) resolve();
        this.#busy = false;
        this.#advance();
      },
      reject: (error) => {
        for (const { reject } of flush) reject(error);
      },
    });
  }

  /** Notes a record that drops a replica, after which the log of its group starts from scratch. */
  #note(record: LogRecord): void {
    if (record.kind !== 'group-dropped') return;
    this.#lives.set(record.group, record.life);
    this.#released.delete(record.group);
  }

  #install(job: Job): void {
    const changes = [...job.batch.drops.map(dropChange), ...snapshotChanges(job.batch)];
    this.#submit({
      lane: 'state',
      changes,
      sync: true,
      resolve: () => {
        job.install = 'done';
        this.#busy = false;
        this.#advance();
      },
      reject: job.reject,
    });
    job.install = 'writing';
    for (const { start } of job.behind.splice(0)) start();
  }

  #submit(write: {
    readonly lane: DiskLane;
    readonly block?: Uint8Array;
    readonly changes?: readonly RowChange[];
    readonly sync?: boolean;
    readonly resolve: () => void;
    readonly reject: (error: SimulatedDiskError) => void;
  }): void {
    if (!this.#disk.isOpen(this.#opening)) return;
    const { lane, block = new Uint8Array(), changes = [], sync = false } = write;
    const failed = (error: SimulatedDiskError) => this.#fail(error, write.reject);
    this.#disk.submit({ lane, block, changes, sync, done: write.resolve, failed });
  }

  /** A disk error is fatal: all waiting writes fail too. */
  #fail(error: SimulatedDiskError, reject: (error: SimulatedDiskError) => void): void {
    this.#failure ??= error;
    const waiting = this.#jobs;
    this.#jobs = [];
    reject(this.#failure);
    for (const job of waiting) {
      for (const each of [job, ...job.behind]) each.reject(this.#failure);
    }
  }
}

function dropChange(drop: GroupDrop): RowChange {
  return { kind: 'drop', group: drop.group, bytes: seal(encodeDrop(drop)) };
}

function snapshotChanges({ snapshots }: PersistBatch): RowChange[] {
  return snapshots.flatMap(({ group, snapshot }) => {
    const rows = snapshot.chunks.flat();
    return rowChanges({ group, point: snapshot.point, clear: true, rows, removed: [] });
  });
}

function rowChanges({ group, point, clear, rows, removed }: GroupChanges): RowChange[] {
  return [
    ...(clear ? [{ kind: 'clear', group } as const] : []),
    ...rows.map((row): RowChange => {
      return { kind: 'put', group, name: rowKey(row), bytes: seal(encodeRow(row)) };
    }),
    ...removed.map((row): RowChange => ({ kind: 'remove', group, name: rowKey(row) })),
    { kind: 'put', group, name: null, bytes: seal(encodeAppliedPoint(point)) },
  ];
}

interface Released {
  /** By group: entries up to this index are in the saved state. */
  readonly indexes: ReadonlyMap<GroupId, LogIndex>;
  /** How often each replica was dropped. */
  readonly lives: ReadonlyMap<GroupId, number>;
}

/**
 * Deletes the oldest blocks of the log when all their entries are in the saved state, or belong to
 * a dropped replica. Their other records move into one block at the start.
 */
function dropReleased(files: SimulatedFiles, released: Released): void {
  const lives = new GroupLives();
  const heads = new Map<string, LogRecord>();
  let count = 0;
  for (const block of files.blocks) {
    const content = unseal(block);
    if (content === null) break;
    const records = splitParts(content).map(decodeLogRecord);
    if (records.some((record) => isNeeded(record, lives, released))) break;
    for (const record of records) keepHead(heads, record);
    count++;
  }
  if (count === 0) return;
  files.replaceOldest(count, seal(joinParts([...heads.values()].map(encodeLogRecord))));
}

/** Must this record be kept? `lives` tracks the drops of replicas in the records read so far. */
function isNeeded(
  record: LogRecord,
  lives: GroupLives,
  { indexes, lives: now }: Released,
): boolean {
  const { group } = record;
  if (record.kind === 'group-dropped') lives.begin(record);
  if (record.kind !== 'entries' || lives.of(group) < (now.get(group) ?? 0)) return false;
  return (record.entries.at(-1)?.index ?? 0) > (indexes.get(group) ?? 0);
}

function keepHead(heads: Map<string, LogRecord>, record: LogRecord): void {
  const { group, kind } = record;
  if (kind === 'entries') return;
  if (kind === 'group-dropped') {
    for (const name of heads.keys()) if (name.startsWith(`${group} `)) heads.delete(name);
  }
  if (kind === 'tentative') heads.set(`${group} dot ${dotKey(record.write.dot)}`, record);
  else if (kind === 'tentative-done') heads.delete(`${group} dot ${dotKey(record.dot)}`);
  else heads.set(`${group} ${kind}`, record);
}
