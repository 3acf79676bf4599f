// The format of the write-ahead log. Each write appends one block. With two blocks in a write, a power
// failure could leave the second one without the first, which would look like damage.
//
//   segment   header (32 bytes), then blocks, then zeros to the end of the file
//   header    magic  crc  format  number  size
//   block     magic  crc  sequence  segment  length  crc of body     then the body: (length, record)*
import type { RemovedRow, StateRow } from '../../core/model/applied-state.ts';
import { checksum } from '../../foundation/wire/frame.ts';
import { rowKey } from '../../foundation/wire/state-row.ts';
import { storageFormat } from './format.ts';

export const segmentHeaderBytes = 32;
const blockHeaderBytes = 32;
const segmentMagic = 0x53575344;
const blockMagic = 0x42575344;
const blockMagicBytes = Buffer.from('DSWB', 'latin1');

interface SegmentHeader {
  readonly number: number;
  /** The size of the file. A shorter file was truncated. */
  readonly size: number;
}

/** A header as read from disk. Magic, checksum, format and number have the same offsets in all formats. */
interface FoundHeader extends SegmentHeader {
  readonly format: number;
}

export interface Block {
  /** Increases by 1 with each block, over all segments. */
  readonly sequence: number;
  readonly segment: number;
  readonly body: Buffer;
  /** The position after the block. */
  readonly end: number;
}

export function encodeSegmentHeader({ number, size }: SegmentHeader): Buffer {
  const bytes = Buffer.alloc(segmentHeaderBytes);
  bytes.writeUInt32LE(segmentMagic, 0);
  bytes.writeUInt32LE(storageFormat, 8);
  bytes.writeUInt32LE(number, 12);
  bytes.writeUInt32LE(size, 16);
  bytes.writeUInt32LE(checksum(bytes.subarray(8)), 4);
  return bytes;
}

/** Returns null if the header is damaged. */
export function decodeSegmentHeader(file: Buffer): FoundHeader | null {
  if (file.length < segmentHeaderBytes || file.readUInt32LE(0) !== segmentMagic) return null;
  if (file.readUInt32LE(4) !== checksum(file.subarray(8, segmentHeaderBytes))) return null;
  const format = file.readUInt32LE(8);
  return { format, number: file.readUInt32LE(12), size: file.readUInt32LE(16) };
}

export function blockBytes(records: readonly Uint8Array[]): number {
  return records.reduce((bytes, { length }) => bytes + 4 + length, blockHeaderBytes);
}

interface BlockOptions {
  readonly sequence: number;
  readonly segment: number;
  readonly records: readonly Uint8Array[];
}

/** Writes a block to the start of `target`, and returns this part of it. */
export function encodeBlock(target: Buffer, options: BlockOptions): Buffer {
  let end = blockHeaderBytes;
  for (const record of options.records) {
    target.writeUInt32LE(record.length, end);
    target.set(record, end + 4);
    end += 4 + record.length;
  }
  target.writeUInt32LE(blockMagic, 0);
  target.writeUIntLE(options.sequence, 8, 6);
  target.writeUInt16LE(0, 14);
  target.writeUInt32LE(options.segment, 16);
  target.writeUInt32LE(end - blockHeaderBytes, 20);
  target.writeUInt32LE(checksum(target.subarray(blockHeaderBytes, end)), 24);
  target.writeUInt32LE(0, 28);
  target.writeUInt32LE(checksum(target.subarray(8, blockHeaderBytes)), 4);
  return target.subarray(0, end);
}

/** Returns null if there is no intact block at this position. */
export function decodeBlock(file: Buffer, at: number): Block | null {
  const start = at + blockHeaderBytes;
  if (start > file.length || file.readUInt32LE(at) !== blockMagic) return null;
  if (file.readUInt32LE(at + 4) !== checksum(file.subarray(at + 8, start))) return null;
  const end = start + file.readUInt32LE(at + 20);
  if (end > file.length) return null;
  const body = file.subarray(start, end);
  if (file.readUInt32LE(at + 24) !== checksum(body)) return null;
  return { sequence: file.readUIntLE(at + 8, 6), segment: file.readUInt32LE(at + 16), body, end };
}

/** Returns null if the lengths of the records are wrong. */
export function recordsOf(body: Buffer): Buffer[] | null {
  const records: Buffer[] = [];
  for (let at = 0; at < body.length;) {
    if (at + 4 > body.length) return null;
    const end = at + 4 + body.readUInt32LE(at);
    if (end > body.length) return null;
    records.push(body.subarray(at + 4, end));
    at = end;
  }
  return records;
}

/**
 * Returns the position of the next intact block that `isMatch` accepts, or null. `isMatch` lets the caller
 * skip false hits, because a user's value may itself contain blocks of another log.
 */
export function findBlock(
  file: Buffer,
  from: number,
  isMatch: (block: Block) => boolean,
): number | null {
  for (let at = file.indexOf(blockMagicBytes, from); at >= 0;) {
    const block = decodeBlock(file, at);
    if (block !== null && isMatch(block)) return at;
    at = file.indexOf(blockMagicBytes, at + 1);
  }
  return null;
}

type Table = Int32Array;

const polynomial = 0x82f63b78;
const t0 = firstTable();
const t1 = tableAfter(t0);
const t2 = tableAfter(t1);
const t3 = tableAfter(t2);
const t4 = tableAfter(t3);
const t5 = tableAfter(t4);
const t6 = tableAfter(t5);
const t7 = tableAfter(t6);

/**
 * CRC-32C (Castagnoli, RFC 3720), the checksum of LevelDB's files. Node.js only has the other CRC-32.
 * Eight tables allow eight bytes in each step. For short rows this is faster than native code.
 */
export function crc32c(bytes: Uint8Array, start = 0, stop = bytes.length): number {
  let crc = -1;
  let at = start;
  for (const end = stop - 7; at < end; at += 8) {
    crc ^= fourBytes(bytes, at);
    const high = fourBytes(bytes, at + 4);
    crc =
      of(t7, crc) ^
      of(t6, crc >>> 8) ^
      of(t5, crc >>> 16) ^
      of(t4, crc >>> 24) ^
      of(t3, high) ^
      of(t2, high >>> 8) ^
      of(t1, high >>> 16) ^
      of(t0, high >>> 24);
  }
  for (; at < stop; at++) crc = of(t0, crc ^ (bytes[at] as number)) ^ (crc >>> 8);
  return ~crc >>> 0;
}

function of(table: Table, byte: number): number {
  return table[byte & 0xff] as number;
}

function fourBytes(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

/** The effect of one byte on the checksum. */
function firstTable(): Table {
  return Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
    return crc;
  });
}

/**
 * Derives the next CRC lookup table, for a byte that is one position further from the end than in `table`.
 */
function tableAfter(table: Table): Table {
  return table.map((crc) => of(t0, crc) ^ (crc >>> 8));
}

export interface DigestValue {
  readonly count: number;
  readonly sum: number;
}

/** Item rows that are part of the digest, but whose keys were not decoded yet. */
export interface UndecodedItems {
  /** Returns the checksum of a row, once. Returns null if the row is missing or already decoded. */
  takeChecksum(key: string): number | null;
  /** Returns the keys and checksums of all remaining rows. */
  takeChecksums(): Iterable<readonly [key: string, checksum: number]>;
}

/**
 * A checksum over all rows of a group, which is updated with every change and stored with the applied
 * point. The engine can lose rows after some kinds of damage without an error. Then the digest of the
 * remaining rows is different.
 */
export class GroupDigest {
  /** The checksums of items, by key. The key strings are shared with the partition, which saves memory. */
  readonly #items = new Map<string, number>();
  /** All other rows, by row key. */
  readonly #others = new Map<string, number>();
  #count = 0;
  #sum = 0;
  #undecoded: UndecodedItems | null = null;

  get value(): DigestValue {
    return { count: this.#count, sum: this.#sum };
  }

  put(row: StateRow, checksum: number): void {
    const [rows, key] = this.#placeOf(row);
    this.#subtract(rows, key);
    this.addWithoutKey(checksum);
    // If the key is already in the Map, `set` keeps the old key string, so no second copy stays in memory.
    rows.set(key, checksum);
  }

  remove(row: RemovedRow): void {
    const [rows, key] = this.#placeOf(row);
    this.#subtract(rows, key);
    rows.delete(key);
  }

  /** Removes all rows and returns their row keys. */
  clear(): string[] {
    const undecoded = [...(this.#undecoded?.takeChecksums() ?? [])].map(([key]) => key);
    const items = [...this.#items.keys(), ...undecoded];
    const rowKeys = [...this.#others.keys(), ...items.map((key) => rowKey({ kind: 'item', key }))];
    this.#items.clear();
    this.#others.clear();
    this.#undecoded = null;
    this.#count = 0;
    this.#sum = 0;
    return rowKeys;
  }

  /** Counts a row in the digest without its key. The row must be one of the undecoded items. */
  addWithoutKey(checksum: number): void {
    this.#count += 1;
    this.#sum = (this.#sum + checksum) >>> 0;
  }

  /** Sets the key of an item that was added without one. */
  setKey(key: string, checksum: number): void {
    this.#items.set(key, checksum);
  }

  /** Sets the items that were added without a key. */
  setUndecoded(items: UndecodedItems): void {
    this.#undecoded = items;
  }

  #placeOf(row: StateRow | RemovedRow): [rows: Map<string, number>, key: string] {
    return row.kind === 'item' ? [this.#items, row.key] : [this.#others, rowKey(row)];
  }

  #subtract(rows: ReadonlyMap<string, number>, key: string): void {
    const undecoded = rows === this.#items ? this.#undecoded : null;
    const checksum = rows.get(key) ?? undecoded?.takeChecksum(key) ?? null;
    if (checksum === null) return;
    this.#count -= 1;
    this.#sum = (this.#sum - checksum) >>> 0;
  }
}
