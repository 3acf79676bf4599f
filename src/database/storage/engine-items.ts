// The item rows of a group after startup. They are decoded only when the partition needs them, which
// makes the start faster.

import type { ItemRow, StoredItems } from '../../core/model/applied-state.ts';
import { assert } from '../../core/model/assert.ts';
import { firstWhere } from '../../core/model/binary-search.ts';
import { type GroupId, groupId } from '../../core/model/ids.ts';
import { type Interval, locate } from '../../core/model/key-intervals.ts';
import type { Span } from '../../foundation/wire/msgpack.ts';
import { decodeRow, itemKeySpan } from '../../foundation/wire/state-row.ts';
import { crc32c, type DigestValue, type GroupDigest, type UndecodedItems } from './block.ts';
import { storageFormat } from './format.ts';

/** The flags of a row. `taken`: the partition has taken it. `inDigest`: the digest knows its key. */
const taken = 1;
const inDigest = 2;

export class EngineItems implements StoredItems, UndecodedItems {
  readonly #digest: GroupDigest;
  #pack = new ItemPack();
  /** The flags of each row. The array is allocated when the first flag is set. */
  #flags = new Uint8Array();
  #tombstones: number[] = [];
  #left = 0;
  #live = 0;
  #keyBytes = 0;

  constructor(digest: GroupDigest) {
    this.#digest = digest;
    digest.setUndecoded(this);
  }

  get live(): number {
    return this.#live;
  }

  get keyBytes(): number {
    return this.#keyBytes;
  }

  add(value: Span): void {
    this.#keyBytes += this.#pack.add(value);
    this.#digest.addWithoutKey(checksumOf(value));
    if (isTombstone(value)) this.#tombstones.push(this.#left);
    else this.#live += 1;
    this.#left += 1;
  }

  take(key: string): ItemRow | null {
    const number = this.#pack.find(key);
    return number === null || this.#hasFlag(number, taken) ? null : this.#take(number);
  }

  peek(key: string): ItemRow | null {
    const number = this.#pack.find(key);
    return number === null || this.#hasFlag(number, taken) ? null : this.#decode(number);
  }

  takeTombstones(): readonly ItemRow[] {
    const numbers = this.#tombstones.filter((number) => !this.#hasFlag(number, taken));
    this.#tombstones = [];
    return numbers.map((number) => this.#take(number));
  }

  takeRest(): readonly ItemRow[] {
    const rows: ItemRow[] = [];
    for (let number = 0; number < this.#pack.length; number++) {
      if (!this.#hasFlag(number, taken)) rows.push(this.#take(number));
    }
    return rows;
  }

  keysIn(interval: Interval, count: number, isReversed = false): readonly string[] {
    const pack = this.#pack;
    const [start, end] = locate(
      { length: pack.length, at: (number) => pack.key(number) },
      interval,
    );
    const keys: string[] = [];
    for (let step = 0; step < end - start && keys.length < count; step++) {
      const number = isReversed ? end - 1 - step : start + step;
      if (!this.#hasFlag(number, taken) && !isTombstone(pack.value(number)))
        keys.push(pack.key(number));
    }
    return keys;
  }

  takeChecksum(key: string): number | null {
    const number = this.#pack.find(key);
    if (number === null || this.#hasFlag(number, inDigest)) return null;
    this.#setFlags(number, inDigest);
    return checksumOf(this.#pack.value(number));
  }

  *takeChecksums(): Generator<readonly [key: string, checksum: number]> {
    for (let number = 0; number < this.#pack.length; number++) {
      if (this.#hasFlag(number, inDigest)) continue;
      this.#setFlags(number, inDigest);
      yield [this.#pack.key(number), checksumOf(this.#pack.value(number))];
    }
  }

  #decode(number: number): ItemRow {
    const row = decodeRow(contentOf(this.#pack.value(number)));
    assert(row.kind === 'item', () => `a ${row.kind} row is stored as an item`);
    return row;
  }

  #take(number: number): ItemRow {
    const value = this.#pack.value(number);
    const row = this.#decode(number);
    if (!this.#hasFlag(number, inDigest)) this.#digest.setKey(row.key, checksumOf(value));
    this.#setFlags(number, taken | inDigest);
    if (!isTombstone(value)) this.#live -= 1;
    this.#keyBytes -= Buffer.byteLength(row.key);
    this.#left -= 1;
    if (this.#left === 0) this.#clear();
    return row;
  }

  #hasFlag(number: number, flags: number): boolean {
    return ((this.#flags[number] ?? 0) & flags) !== 0;
  }

  #setFlags(number: number, flags: number): void {
    if (this.#flags.length === 0) this.#flags = new Uint8Array(this.#pack.length);
    this.#flags[number] = (this.#flags[number] ?? 0) | flags;
  }

  /** Frees the memory after the last row was taken. */
  #clear(): void {
    this.#pack = new ItemPack();
    this.#flags = new Uint8Array();
    this.#tombstones = [];
  }
}

/**
 * The encoded item rows of a group, kept in the buffers they were read into, without an object per row. The
 * engine returns them sorted by key, so a binary search finds a row.
 */
class ItemPack {
  readonly #memory: Buffer[] = [];
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];
  #lastKey: Span | null = null;
  /** The row after the one that was found last. Scans and range deletes ask for the keys in order. */
  #next = 0;

  get length(): number {
    return this.#starts.length;
  }

  /** Returns the size of the key. Throws unless it is an item row with a higher key than the previous one. */
  add({ memory, start, end }: Span): number {
    const key = itemKeySpan(memory, start + valueHeadBytes);
    if (this.#lastKey !== null && compare(this.#lastKey, key) >= 0)
      throw new Error('the rows are not sorted');
    this.#lastKey = key;
    this.#memory.push(memory);
    this.#starts.push(start);
    this.#ends.push(end);
    return key.end - key.start;
  }

  /** Returns the number of the row, or null. */
  find(key: string): number | null {
    if (this.length === 0) return null;
    const memory = Buffer.from(key, 'utf8');
    const wanted = { memory, start: 0, end: memory.length };
    const isAt = (at: number) => at < this.length && compare(this.#key(at), wanted) === 0;
    if (isAt(this.#next)) return this.#next++;
    const keys = { length: this.length, at: (number: number) => this.#key(number) };
    const number = firstWhere(keys, (each) => compare(each, wanted) >= 0);
    if (!isAt(number)) return null;
    this.#next = number + 1;
    return number;
  }

  key(number: number): string {
    const { memory, start, end } = this.#key(number);
    return memory.toString('utf8', start, end);
  }

  value(number: number): Span {
    const memory = this.#memory[number];
    const start = this.#starts[number];
    const end = this.#ends[number];
    const isThere = memory !== undefined && start !== undefined && end !== undefined;
    assert(isThere, () => `there is no row ${number}`);
    return { memory, start, end };
  }

  #key(number: number): Span {
    const memory = this.#memory[number];
    const start = this.#starts[number];
    assert(memory !== undefined && start !== undefined, () => `there is no row ${number}`);
    return itemKeySpan(memory, start + valueHeadBytes);
  }
}

/** Compares unsigned bytes, like the engine. */
function compare(a: Span, b: Span): number {
  const at = commonLength(a, b);
  return byteAt(a, at) - byteAt(b, at);
}

function commonLength(a: Span, b: Span): number {
  const length = Math.min(a.end - a.start, b.end - b.start);
  let at = 0;
  while (at < length && a.memory[a.start + at] === b.memory[b.start + at]) at++;
  return at;
}

/** Returns -1 after the end. */
function byteAt({ memory, start, end }: Span, at: number): number {
  return start + at < end ? (memory[start + at] as number) : -1;
}

/** A kind is stored as its index in this list, so add new kinds only at the end. */
const kinds = ['mark', 'point', 'row', 'item', 'tombstone', 'drop'] as const;

const roomForGroup = '\0'.repeat(4);

export const valueHeadBytes = 9;

const digestBytes = 12;

const markBytes = 10;

export interface EngineValue {
  readonly kind: (typeof kinds)[number];
  readonly group: GroupId;
  readonly checksum: number;
  readonly content: Buffer;
}

/** The end of the log at the time of a batch. After a restart, the log must reach at least this far. */
export interface LogMark {
  readonly segment: number;
  readonly sequence: number;
}

export const logMarkKey = Buffer.from([0xff, 0xff, 0xff, 0xff]);

export function engineKey(group: GroupId, rowKey: string): Buffer {
  const key = Buffer.from(roomForGroup + rowKey);
  key.writeUInt32BE(group, 0);
  return key;
}

export function pointKey(group: GroupId): Buffer {
  return engineKey(group, '');
}

/** The key of a group's last drop. It cannot collide with a row key, because those start with a letter. */
export function dropKey(group: GroupId): Buffer {
  return engineKey(group, '\0');
}

/**
 * The keys and values in the storage engine. Each group has a range of keys, with its applied point
 * first. A value also contains its kind and its group, so that a node can read all values through the
 * library without their keys, which takes a third less time.
 *
 *   key     group (4 bytes, big endian), then the key of the row
 *           … or nothing, for the applied point; or a zero byte, for the last drop of the group
 *           ff ff ff ff, for the log mark
 *   value   checksum (4 bytes)   kind (1)   group (4)   content
 */
export function encodeValue(
  kind: EngineValue['kind'],
  group: GroupId,
  content: Uint8Array,
): Buffer {
  const bytes = Buffer.allocUnsafe(valueHeadBytes + content.length);
  bytes.set(content, valueHeadBytes);
  return writeHead(kind, group, bytes);
}

/**
 * Writes the header of a value into the first `valueHeadBytes` of `bytes`, which must be left free for it.
 */
export function writeHead(kind: EngineValue['kind'], group: GroupId, bytes: Buffer): Buffer {
  bytes[4] = kinds.indexOf(kind);
  bytes.writeUInt32LE(group, 5);
  bytes.writeUInt32LE(crc32c(bytes, 4), 0);
  return bytes;
}

/** Returns null if the value is damaged. */
export function decodeValue(bytes: Buffer): EngineValue | null {
  const value = { memory: bytes, start: 0, end: bytes.length };
  const kind = checkedKindOf(value);
  if (kind === null) return null;
  const content = contentOf(value);
  return { kind, group: groupOf(value), checksum: checksumOf(value), content };
}

/** Returns null if the value is damaged. */
export function checkedKindOf(value: Span): EngineValue['kind'] | null {
  const { memory, start, end } = value;
  if (end - start < valueHeadBytes) return null;
  if (checksumOf(value) !== crc32c(memory, start + 4, end)) return null;
  return kinds[memory[start + 4] ?? kinds.length] ?? null;
}

function isTombstone({ memory, start }: Span): boolean {
  return kinds[memory[start + 4] ?? kinds.length] === 'tombstone';
}

export function checksumOf({ memory, start }: Span): number {
  return memory.readUInt32LE(start);
}

export function groupOf({ memory, start }: Span): GroupId {
  return groupId(memory.readUInt32LE(start + 5));
}

/** The value without its header, as a slice of the same memory. */
export function contentOf({ memory, start, end }: Span): Buffer {
  return memory.subarray(start + valueHeadBytes, end);
}

export function encodeMark({ segment, sequence }: LogMark): Buffer {
  const content = Buffer.alloc(markBytes + 4);
  content.writeUInt32LE(segment, 0);
  content.writeUIntLE(sequence, 4, 6);
  content.writeUInt32LE(storageFormat, markBytes);
  return content;
}

/** The first version did not write its storage format. */
export function formatOfMark(content: Buffer): number {
  return content.length < markBytes + 4 ? 1 : content.readUInt32LE(markBytes);
}

export function decodeMark(content: Buffer): LogMark {
  return { segment: content.readUInt32LE(0), sequence: content.readUIntLE(4, 6) };
}

/** The digest of all rows at the applied point, then the point. */
export function encodePoint({ count, sum }: DigestValue, point: Uint8Array): Buffer {
  const content = Buffer.alloc(digestBytes + point.length);
  content.writeUIntLE(count, 0, 6);
  content.writeUInt32LE(sum, 6);
  content.set(point, digestBytes);
  return content;
}

export function decodePoint(content: Buffer): { digest: DigestValue; point: Buffer } {
  const digest = { count: content.readUIntLE(0, 6), sum: content.readUInt32LE(6) };
  return { digest, point: content.subarray(digestBytes) };
}
