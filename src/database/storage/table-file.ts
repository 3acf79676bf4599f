// The table files of LevelDB (table_format.md in its documentation), without compression. A node reads them
// itself when it starts: to find damage that could crash the engine, and because the library creates a buffer
// for every row, which takes most of the time of a start with many keys.
//
//   data blocks … index block  footer (48 bytes: handles of meta index and index, magic)
//   each block: content, type (1 byte), masked CRC-32C of both (4 bytes)
//   content: entries (shared, own and value bytes; rest of the key; value), then restart offsets
//   key: the key of the row, then its sequence number and whether it was deleted (8 bytes)

import { readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Span } from '../../foundation/wire/msgpack.ts';
import { crc32c } from './block.ts';

const footerBytes = 48;
const magic = Buffer.from('57fb808b247547db', 'hex');
const sequenceBytes = 8;

interface Handle {
  readonly offset: number;
  readonly size: number;
}

export class TableFile {
  readonly #file: Buffer;
  readonly #metaIndex: Handle;
  readonly #index: Handle;

  private constructor(file: Buffer) {
    const footer = new VarintReader(file, file.length - footerBytes);
    this.#file = file;
    this.#metaIndex = footer.handle();
    this.#index = footer.handle();
  }

  /** Returns null if the file has no footer, so that it is incomplete. */
  static of(file: Buffer): TableFile | null {
    const isComplete = file.length >= footerBytes && file.subarray(-magic.length).equals(magic);
    return isComplete ? new TableFile(file) : null;
  }

  /** Returns the offset of the first damaged block, or null. */
  damage(): number | null {
    for (const handle of [this.#metaIndex, this.#index]) {
      if (!isIntact(this.#file, handle)) return this.#file.length - footerBytes;
    }
    return this.#blocks().find((handle) => !isIntact(this.#file, handle))?.offset ?? null;
  }

  /** The table must be intact. */
  entries(): TableCursor {
    return new TableCursor(this.#file, this.#blocks());
  }

  #blocks(): Handle[] {
    const handles: Handle[] = [];
    const index = new TableCursor(this.#file, [this.#index]);
    while (index.next()) handles.push(new VarintReader(this.#file, index.value.start).handle());
    return handles;
  }
}

function isIntact(file: Buffer, { offset, size }: Handle): boolean {
  const end = offset + size + 1;
  if (end + 4 > file.length) return false;
  return unmask(file.readUInt32LE(end)) === crc32c(file.subarray(offset, end));
}

/** LevelDB stores checksums rotated and with an offset added. */
function unmask(stored: number): number {
  const rotated = (stored - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

/** A key in a buffer that is used again for the next one. */
class Key {
  bytes = Buffer.alloc(64);
  length = 0;

  /** Keeps the first `kept` bytes, and adds those from `start` to `end` of `memory`. */
  extend(kept: number, { memory, start, end }: Span): void {
    this.length = kept + end - start;
    if (this.length > this.bytes.length) this.bytes = Buffer.concat([this.bytes], 2 * this.length);
    const { bytes } = this;
    for (let at = start; at < end; at++) bytes[kept + at - start] = memory[at] as number;
  }
}

/** Compares keys byte by byte, like the engine. */
function compareKeys(a: Key, b: Key): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const order = (a.bytes[i] as number) - (b.bytes[i] as number);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/** Iterates over the entries of a table. It is positioned before the first entry until `next` is called. */
class TableCursor {
  readonly #reader: VarintReader;
  readonly #blocks: readonly Handle[];
  #block = 0;
  /** The end of the entries of the block. */
  #end = 0;
  /**
   * The key of the current entry. The sequence number follows it in the buffer, but is not part of its
   * length.
   */
  readonly key = new Key();
  value: Span;

  constructor(file: Buffer, blocks: readonly Handle[]) {
    this.#reader = new VarintReader(file, 0);
    this.#blocks = blocks;
    this.value = { memory: file, start: 0, end: 0 };
  }

  get isDeleted(): boolean {
    return this.key.bytes[this.key.length] === 0;
  }

  /** LevelDB's sequence number of the entry. Later writes have higher numbers. */
  get sequence(): number {
    return this.key.bytes.readUIntLE(this.key.length + 1, 6);
  }

  /** Moves to the next entry. Returns false after the last one. */
  next(): boolean {
    const reader = this.#reader;
    while (reader.at >= this.#end) {
      const block = this.#blocks[this.#block];
      if (block === undefined) return false;
      this.#block += 1;
      this.#enter(block);
    }
    const shared = reader.next();
    const own = reader.next();
    const length = reader.next();
    const { memory } = this.value;
    const start = reader.at + own;
    this.key.extend(shared, { memory, start: reader.at, end: start });
    this.key.length -= sequenceBytes;
    reader.at = start + length;
    this.value = { memory, start, end: reader.at };
    return true;
  }

  #enter({ offset, size }: Handle): void {
    const { memory } = this.value;
    const end = offset + size;
    if (memory[end] !== 0) throw new Error('the table is compressed');
    const restarts = memory.readUInt32LE(end - 4);
    this.#reader.at = offset;
    this.#end = end - 4 * (restarts + 1);
  }
}

/**
 * Calls `onValue` with the newest value of every key that was not deleted, in the order of the keys. The key
 * is only valid during the call.
 */
export function forEachValue(
  tables: readonly TableFile[],
  onValue: (value: Span, key: Key) => void,
): void {
  const cursors = tables.map((table) => table.entries()).filter((cursor) => cursor.next());
  cursors.sort(compare);
  const last = new Key();
  for (let first = cursors[0]; first !== undefined; first = cursors[0]) {
    const { key, value } = first;
    // Only the first entry of each key counts, because it is the newest. `last` starts out empty, which
    // equals no real key.
    if (compareKeys(key, last) !== 0) {
      if (!first.isDeleted) onValue(value, key);
      last.extend(0, { memory: key.bytes, start: 0, end: key.length });
    }
    if (first.next()) sink(cursors);
    else cursors.shift();
  }
}

/** Moves the first cursor to its place among the others, which are sorted. */
function sink(cursors: TableCursor[]): void {
  const first = cursors[0] as TableCursor;
  let at = 0;
  for (let next = cursors[1]; next !== undefined && compare(next, first) < 0;) {
    cursors[at] = next;
    at += 1;
    next = cursors[at + 1];
  }
  cursors[at] = first;
}

/** Orders cursors by key, and for equal keys the latest write first. */
function compare(a: TableCursor, b: TableCursor): number {
  return compareKeys(a.key, b.key) || b.sequence - a.sequence;
}

class VarintReader {
  at: number;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  handle(): Handle {
    const offset = this.next();
    return { offset, size: this.next() };
  }

  /** Seven bits in each byte, the lowest first. Reads zeros after the end. */
  next(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#bytes[this.at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80 || scale > 2 ** 49) return value;
    }
  }
}

/** Called after each table file that a starting node has read. */
export type ReadProgress = (read: number, total: number) => void;

const tablePattern = /^\d+\.(ldb|sst)$/;
const suffix = '.damaged';

/**
 * The table files of LevelDB at startup. They are checked before LevelDB opens them, because a damaged table
 * can crash the process, and damaged ones are renamed. If LevelDB needs one of those, it reports a missing
 * file. If it does not, the table was left over from a crash, and is deleted.
 */
export class Tables {
  readonly #location: string;
  readonly #damaged: { readonly path: string; readonly offset: number }[] = [];
  /** The tables that the check has read, keyed by `#versionOf`. They are cached until `inUse` takes them. */
  readonly #intact = new Map<string, TableFile>();

  private constructor(location: string) {
    this.#location = location;
  }

  /** Checks every table in `location`, and renames the damaged ones. `caches` speeds up `inUse`. */
  static async check(
    location: string,
    { caches = true, onRead }: { caches?: boolean; onRead?: ReadProgress | undefined } = {},
  ): Promise<Tables> {
    const tables = new Tables(location);
    const names = await tables.#names();
    for (const [at, name] of names.entries()) {
      await tables.#check(name, caches);
      onRead?.(at + 1, names.length);
    }
    return tables;
  }

  /** Describes the first damaged table, if there is any. */
  get finding(): string | null {
    const [first] = this.#damaged;
    return first === undefined ? null : `${first.path} is damaged at offset ${first.offset}`;
  }

  /**
   * Reads the tables that LevelDB is using, including any that it creates during this call.
   *
   * The caller must verify the result. LevelDB deletes replaced tables one by one, so the table that records
   * a key's deletion may be gone while one with the key's old value still exists.
   */
  async inUse(): Promise<readonly TableFile[]> {
    const tables = new Map<string, TableFile>();
    let names: readonly string[] = [];
    for (let now = await this.#names(); now.join() !== names.join(); now = await this.#names()) {
      names = now;
      for (const name of names) {
        const table =
          tables.get(name) ??
          this.#intact.get(await this.#versionOf(name)) ??
          (await this.#read(name));
        if (table !== null) tables.set(name, table);
      }
    }
    this.#intact.clear();
    return names.flatMap((name) => tables.get(name) ?? []);
  }

  /** Called if the engine does not need the damaged tables. */
  async remove(): Promise<void> {
    for (const { path } of this.#damaged) await rm(`${path}${suffix}`, { force: true });
  }

  /** Called if the engine needs the damaged tables, to leave the directory as it was. */
  async restore(): Promise<void> {
    const names = await this.#names();
    for (const { path } of this.#damaged) {
      // The engine may have created a new table with this name.
      if (names.includes(basename(path))) await rm(`${path}${suffix}`);
      else await rename(`${path}${suffix}`, path);
    }
  }

  async #names(): Promise<string[]> {
    return (await readdir(this.#location)).filter((name) => tablePattern.test(name)).sort();
  }

  /** Returns null if the table is incomplete, which the engine itself detects, or missing. */
  async #read(name: string): Promise<TableFile | null> {
    const file = await readFile(join(this.#location, name)).catch(nullIfMissing);
    return file === null ? null : TableFile.of(file);
  }

  /** Identifies a table file by more than its name, because the engine may reuse the name of an old table. */
  async #versionOf(name: string): Promise<string> {
    const file = await stat(join(this.#location, name)).catch(nullIfMissing);
    return `${name} ${file?.ino} ${file?.size} ${file?.ctimeMs}`;
  }

  async #check(name: string, caches: boolean): Promise<void> {
    const path = join(this.#location, name);
    const version = await this.#versionOf(name);
    const table = await this.#read(name);
    if (table === null) return;
    const offset = table.damage();
    if (offset === null) {
      if (caches) this.#intact.set(version, table);
      return;
    }
    const moved = await rename(path, `${path}${suffix}`).then(() => true, nullIfMissing);
    if (moved !== null) this.#damaged.push({ path, offset });
  }
}

/** Another process that uses the engine may remove tables during the check. */
function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}
