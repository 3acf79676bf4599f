// The write-ahead log of all groups. It uses group commit: batches that arrive during a write are then
// written together, in one block and with one sync. After the first failure nothing is written.
//
//   wal/00000001.log   checkpoint+block  block  block  0000…
//   wal/00000002.log   checkpoint+block  block  0000…        ← active
//   wal/spare          0000…

import { join } from 'node:path';
import { type GroupId, type LogIndex, logIndex } from '../../core/model/ids.ts';
import { dotKey, type GroupDrop, GroupLives, type LogRecord } from '../../core/model/records.ts';
import { encodeLogRecord } from '../../foundation/wire/entry.ts';
import { blockBytes, encodeBlock, encodeSegmentHeader, segmentHeaderBytes } from './block.ts';
import type { DiskFailure, DurableFile, Files } from './files.ts';

/** The maximum size of a write, unless a single batch is larger. */
const flushBytesMax = 4 << 20;
/** Larger blocks are encoded in a buffer of their own. */
const scratchBytes = 1 << 18;
/** The next segment has room for this many large blocks, up to as many times the usual size. */
const spareBlocks = 8;

interface WalOptions {
  readonly files: Files;
  /** The path of the wal/ directory. */
  readonly directory: string;
  readonly segmentBytes: number;
  readonly failure: DiskFailure;
  /** `segments`, `checkpoint` and `lastSequence` come from the recovery. */
  readonly segments: Segments;
  readonly checkpoint: LogCheckpoint;
  readonly lastSequence: number;
  /** Called when a new segment is in use. */
  readonly onRotate: () => void;
}

interface Waiting {
  readonly records: readonly LogRecord[];
  readonly encoded: readonly Uint8Array[];
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class Wal {
  readonly #options: WalOptions;
  readonly #spare: Spare;
  readonly #scratch = Buffer.allocUnsafeSlow(scratchBytes);
  readonly #waiting: Waiting[] = [];
  #draining: Promise<void> | null = null;
  #file: DurableFile | null = null;
  #sequence: number;

  constructor(options: WalOptions) {
    this.#options = options;
    this.#spare = new Spare(options);
    this.#sequence = options.lastSequence;
  }

  /** The sequence number of the last durable block. */
  get sequence(): number {
    return this.#sequence;
  }

  get segment(): number {
    return this.#options.segments.active?.number ?? 0;
  }

  get bytes(): number {
    return this.#options.segments.bytes;
  }

  /** Opens the last segment, or creates the first one. */
  async open(): Promise<void> {
    const { active } = this.#options.segments;
    if (active === undefined) {
      await this.#rotate(0);
      return;
    }
    this.#file = await this.#options.files.open(active.path);
  }

  /** Resolves when the records, and all appended before them, are durable. */
  append(records: readonly LogRecord[]): Promise<void> {
    const { error } = this.#options.failure;
    if (error !== null) return Promise.reject(error);
    const encoded = records.map(encodeLogRecord);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ records, encoded, resolve, reject });
      this.#draining ??= this.#drain();
    });
  }

  /** Resolves when no write is in progress. */
  async settled(): Promise<void> {
    while (this.#draining !== null) await this.#draining;
  }

  /** Deletes the segments that are not needed any more. */
  async release(applied: ReadonlyMap<GroupId, LogIndex>): Promise<void> {
    const { segments, files } = this.#options;
    segments.release(applied);
    for (let old = segments.takeUnneeded(); old; old = segments.takeUnneeded()) {
      await files.remove(old.path);
    }
  }

  async close(): Promise<void> {
    await this.settled();
    await this.#spare.settled();
    await this.#file?.close();
    this.#file = null;
  }

  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const flush = this.#takeFlush();
      try {
        this.#options.failure.check();
        await this.#write(flush);
        for (const { resolve } of flush) resolve();
      } catch (cause) {
        const error = this.#options.failure.latch(cause);
        for (const { reject } of flush) reject(error);
      }
    }
    this.#draining = null;
  }

  #takeFlush(): Waiting[] {
    let bytes = 0;
    let count = 0;
    for (const { encoded } of this.#waiting) {
      bytes += blockBytes(encoded);
      if (count > 0 && bytes > flushBytesMax) break;
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  async #write(flush: readonly Waiting[]): Promise<void> {
    const records = flush.flatMap((waiting) => waiting.encoded);
    if (records.length === 0) return;
    await this.#writeBlock(records);
    const { checkpoint, segments } = this.#options;
    for (const record of flush.flatMap((waiting) => waiting.records)) {
      checkpoint.apply(record);
      segments.apply(record);
    }
  }

  /** Adds the checkpoint to the first block of a segment. */
  async #writeBlock(records: readonly Uint8Array[]): Promise<void> {
    const { segments, checkpoint } = this.#options;
    const { active } = segments;
    if (active?.isEmpty === false && active.fits(blockBytes(records))) {
      return this.#put(active, records);
    }
    const head = checkpoint.records.map(encodeLogRecord);
    const whole = [...head, ...records];
    if (active?.isEmpty === true && active.fits(blockBytes(whole))) return this.#put(active, whole);
    await this.#put(await this.#rotate(blockBytes(whole) + blockBytes(head)), whole);
  }

  async #put(segment: Segment, records: readonly Uint8Array[]): Promise<void> {
    const bytes = blockBytes(records);
    const target = bytes <= scratchBytes ? this.#scratch : Buffer.allocUnsafe(bytes);
    const sequence = this.#sequence + 1;
    const block = encodeBlock(target, { sequence, segment: segment.number, records });
    await this.#file?.write(block, segment.end);
    segment.end += block.length;
    this.#sequence = sequence;
    // Not sooner, because writing the spare would slow down the start, and many clusters never need it.
    if (segment.end <= segment.size / 4) return;
    // With large values, a segment of the usual size would hold one block at most.
    const { segmentBytes } = this.#options;
    const large = bytes > scratchBytes ? spareBlocks * Math.min(bytes, segmentBytes) : 0;
    this.#spare.prepare(segment.number + 1, Math.max(segmentBytes, large));
  }

  /**
   * Starts a new segment with room for at least `bytes`. Every segment begins with a copy of the checkpoint,
   * so the caller includes twice its size in `bytes`. Otherwise a large checkpoint could leave no room for
   * other records.
   */
  async #rotate(bytes: number): Promise<Segment> {
    const { files, directory, segmentBytes, segments, onRotate } = this.#options;
    const number = this.segment + 1;
    const path = join(directory, segmentName(number));
    const wanted = Math.max(segmentBytes, segmentHeaderBytes + bytes);
    const size = await this.#spare.take(path, number, wanted);
    await this.#file?.close();
    this.#file = await files.open(path);
    const segment = new Segment({ number, path, size, end: segmentHeaderBytes });
    segments.add(segment);
    onRotate();
    return segment;
  }
}

/**
 * One file of the write-ahead log. It can be deleted once each of its entries is in the synced state, was
 * replaced by a later entry, or belongs to a dropped group.
 */
export class Segment {
  readonly number: number;
  readonly path: string;
  readonly size: number;
  /** The position after the last block. */
  end: number;
  /** The highest index of each group in this segment, without replaced entries. */
  readonly #highest = new Map<GroupId, LogIndex>();

  constructor(options: { number: number; path: string; size: number; end: number }) {
    this.number = options.number;
    this.path = options.path;
    this.size = options.size;
    this.end = options.end;
  }

  /**
   * True if no block was written yet. Such a segment has no checkpoint, so it cannot replace earlier ones.
   */
  get isEmpty(): boolean {
    return this.end === segmentHeaderBytes;
  }

  fits(bytes: number): boolean {
    return this.end + bytes <= this.size;
  }

  isNeeded(released: ReadonlyMap<GroupId, LogIndex>): boolean {
    for (const [group, index] of this.#highest) {
      if (index > (released.get(group) ?? 0)) return true;
    }
    return false;
  }

  holds(group: GroupId, index: LogIndex): void {
    this.#highest.set(group, index);
  }

  /** Called when the entries from `index` on were replaced. */
  forget(group: GroupId, index: LogIndex): void {
    const highest = this.#highest.get(group);
    if (highest === undefined || highest < index) return;
    if (index <= 1) this.#highest.delete(group);
    else this.#highest.set(group, logIndex(index - 1));
  }
}

export const segmentPattern = /^\d{8}\.log$/;

function segmentName(number: number): string {
  return `${String(number).padStart(8, '0')}.log`;
}

/** All segments, oldest first. They are deleted in this order. */
export class Segments {
  readonly #list: Segment[] = [];
  readonly #lastIndexes = new Map<GroupId, LogIndex>();
  /** The released index of each group, since the group was last dropped. */
  readonly #released = new Map<GroupId, LogIndex>();
  readonly #lives = new GroupLives();

  get active(): Segment | undefined {
    return this.#list.at(-1);
  }

  /** The used bytes of all segments. */
  get bytes(): number {
    return this.#list.reduce((bytes, { end }) => bytes + end, 0);
  }

  add(segment: Segment): void {
    this.#list.push(segment);
  }

  /** Called after a record was written to the active segment. */
  apply(record: LogRecord): void {
    if (record.kind === 'group-dropped' && this.#lives.begin(record)) this.#forget(record);
    if (record.kind !== 'entries') return;
    const first = record.entries[0];
    const last = record.entries.at(-1);
    if (first === undefined || last === undefined) return;
    const { group } = record;
    if (first.index <= (this.#lastIndexes.get(group) ?? 0)) {
      for (const segment of this.#list) segment.forget(group, first.index);
    }
    this.#lastIndexes.set(group, last.index);
    this.active?.holds(group, last.index);
  }

  release(applied: ReadonlyMap<GroupId, LogIndex>): void {
    for (const [group, index] of applied) {
      if (index > (this.#released.get(group) ?? 0)) this.#released.set(group, index);
    }
  }

  #forget({ group }: GroupDrop): void {
    for (const segment of this.#list) segment.forget(group, logIndex(1));
    this.#lastIndexes.delete(group);
    this.#released.delete(group);
  }

  /** Removes and returns the oldest segment, if it is not needed. Keeps the newest checkpoint. */
  takeUnneeded(): Segment | undefined {
    const oldest = this.#list[0];
    const active = this.active;
    if (oldest === undefined || oldest === active || active?.isEmpty === true) return undefined;
    return oldest.isNeeded(this.#released) ? undefined : this.#list.shift();
  }
}

export const spareName = 'spare';
/**
 * A trade-off: switching to a new segment takes about a millisecond, and a start reads about two segments.
 */
export const segmentBytesDefault = 2 << 20;
/** Small, because a new node must fill it with zeros, sync it and read it before it can start. */
const firstSegmentBytes = 256 << 10;

/** `directory` is that of the node. */
export async function hasLog(files: Files, directory: string): Promise<boolean> {
  const names = await files.list(join(directory, 'wal'));
  return names.some((name) => segmentPattern.test(name));
}

/**
 * Creates the first segment, unless there is a log already. Called before a node records its first start, so
 * that a missing log at any later start proves that the disk was wiped.
 */
export async function createLog(files: Files, directory: string): Promise<void> {
  if (await hasLog(files, directory)) return;
  const wal = join(directory, 'wal');
  await files.makeDirectory(wal);
  await new Spare({ files, directory: wal }).take(join(wal, segmentName(1)), 1, firstSegmentBytes);
}

interface Prepared {
  readonly number: number;
  readonly size: number;
}

/**
 * Creates the segments of the write-ahead log. A segment gets its full size, filled with zeros, before
 * it is used. The next one is prepared in the background as `spare`, so that a new segment only needs
 * a rename.
 */
class Spare {
  readonly #files: Files;
  readonly #path: string;
  /** Resolves to null if there is no spare, or if it could not be created. */
  #preparing: Promise<Prepared | null> = Promise.resolve(null);
  #number = 0;

  /** `directory` is wal/. */
  constructor({ files, directory }: { readonly files: Files; readonly directory: string }) {
    this.#files = files;
    this.#path = join(directory, spareName);
  }

  /** Does nothing if it was already called for this segment. */
  prepare(number: number, size: number): void {
    if (number === this.#number) return;
    this.#number = number;
    this.#preparing = this.#create(number, size).then(
      () => ({ number, size }),
      () => this.#remove(),
    );
  }

  /** Creates a segment of at least `size` bytes at `path`, and returns its size. */
  async take(path: string, number: number, size: number): Promise<number> {
    const prepared = await this.#preparing;
    const fits = prepared?.number === number && prepared.size >= size;
    if (!fits) await this.#create(number, size);
    await this.#files.rename(this.#path, path);
    return fits ? prepared.size : size;
  }

  async settled(): Promise<void> {
    await this.#preparing;
  }

  #create(number: number, size: number): Promise<void> {
    return this.#files.create(this.#path, encodeSegmentHeader({ number, size }), size);
  }

  /** Removes an incomplete spare, which on a full disk would take space that other files need. */
  async #remove(): Promise<null> {
    return this.#files.remove(this.#path).then(
      () => null,
      () => null,
    );
  }
}

/**
 * The current records of the log that are not entries: drops, hard states, log starts and pending
 * `one` writes. Every new segment starts with a copy of them, so that an old segment can be deleted
 * as soon as its entries are not needed.
 */
export class LogCheckpoint {
  readonly #lives = new GroupLives();
  readonly #hardStates = new Map<GroupId, LogRecord>();
  readonly #starts = new Map<GroupId, LogRecord>();
  readonly #tentative = new Map<GroupId, Map<string, LogRecord>>();

  apply(record: LogRecord): void {
    switch (record.kind) {
      case 'entries':
        return;
      case 'hard-state':
        this.#hardStates.set(record.group, record);
        return;
      case 'log-start':
        this.#starts.set(record.group, record);
        return;
      case 'tentative':
        this.#journal(record.group).set(dotKey(record.write.dot), record);
        return;
      case 'tentative-done':
        this.#journal(record.group).delete(dotKey(record.dot));
        return;
      case 'group-dropped':
        if (this.#lives.begin(record)) this.#forget(record);
        return;
    }
  }

  /** Drops come first, because they delete earlier records of their group. */
  get records(): readonly LogRecord[] {
    return [
      ...this.#lives.drops.map((drop) => ({ kind: 'group-dropped' as const, ...drop })),
      ...this.#hardStates.values(),
      ...this.#starts.values(),
      ...[...this.#tentative.values()].flatMap((journal) => [...journal.values()]),
    ];
  }

  #forget({ group }: GroupDrop): void {
    this.#hardStates.delete(group);
    this.#starts.delete(group);
    this.#tentative.delete(group);
  }

  #journal(group: GroupId): Map<string, LogRecord> {
    let journal = this.#tentative.get(group);
    if (journal === undefined) {
      journal = new Map();
      this.#tentative.set(group, journal);
    }
    return journal;
  }
}
