// Item rows by key. An ordinary row can be packed: its numbers and its value are then copied into a block of
// memory that many rows share. This takes less than half of the memory that the objects of a row need, and
// gives the garbage collector much less to do. A read of a packed row makes new objects.
//
// Rows are only ever appended. When less than half of a full block is in use, its rows move to the newest
// block (Rosenblum and Ousterhout 1992).

import { counterOf, isOnlyLog } from '../clocks/vector.ts';
import type { ItemRow } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { logOrigin } from '../model/ids.ts';
import { packedHeadBytes, readSize, readVersion, writeHead } from '../model/packed-row.ts';
import { copyBytes } from './hash.ts';

const blockBytes = 16_384;
/** Rows with larger values are not packed, because it would save little. */
const packedValueBytesMax = 512;
/** A block keeps the keys of its unused rows alive, so it must not have long ones. */
const packedKeyLengthMax = 512;
const uint32Max = 2 ** 32 - 1;

interface Block {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** The keys of all rows in the block, in order, including rows that are no longer used. */
  readonly keys: string[];
  /** The end of the last row. */
  end: number;
  /** The size of the rows that are still used. */
  used: number;
}

/** The address of a packed row: the block's number times the block size, plus the offset in the block. */
type Place = number;

export class PackedItems {
  readonly #rows = new Map<string, ItemRow | Place>();
  readonly #blocks = new Map<number, Block>();
  /** The number of the block that new rows are written to. */
  #newest = 0;
  /** The last row that was unpacked, because a write reads the same row several times. */
  #unpacked: ItemRow | null = null;
  /** The block that lost a row last. Its rows move later, because a range delete usually removes them all. */
  #shrinking: Block | null = null;

  get size(): number {
    return this.#rows.size;
  }

  /** The memory of all blocks. */
  get blockBytes(): number {
    return this.#blocks.size * blockBytes;
  }

  get(key: string): ItemRow | undefined {
    if (this.#unpacked?.key === key) return this.#unpacked;
    const row = this.#rows.get(key);
    if (typeof row !== 'number') return row;
    this.#unpacked = this.#unpack(key, row);
    return this.#unpacked;
  }

  /** A slice of a block, or null unless the row is packed. */
  getPacked(key: string): Uint8Array | null {
    const place = this.#rows.get(key);
    if (typeof place !== 'number') return null;
    const { view, bytes } = this.#blockOf(place);
    const start = place % blockBytes;
    return bytes.subarray(start, start + readSize(view, start));
  }

  /** False for a tombstone, and if there is no row. */
  hasValue(key: string): boolean {
    const row = this.#rows.get(key);
    return typeof row === 'number' || (row !== undefined && row.value !== null);
  }

  *values(): Generator<ItemRow> {
    for (const [key, row] of this.#rows) {
      yield typeof row === 'number' ? this.#unpack(key, row) : row;
    }
  }

  set(row: ItemRow): void {
    const before = this.#rows.get(row.key);
    this.#rows.set(row.key, row);
    this.#forget(before);
  }

  delete(key: string): void {
    const before = this.#rows.get(key);
    this.#rows.delete(key);
    this.#forget(before);
  }

  clear(): void {
    this.#rows.clear();
    this.#blocks.clear();
    this.#unpacked = null;
    this.#shrinking = null;
  }

  /** Does nothing if the row is missing, already packed, or not an ordinary one. */
  pack(key: string): void {
    const row = this.#rows.get(key);
    if (row === undefined || typeof row === 'number' || !isOrdinary(row)) return;
    const { value, version } = row;
    const { block, start } = this.#append(key, packedHeadBytes + value.length);
    writeHead(block.view, start, version, value.length);
    block.bytes.set(value, start + packedHeadBytes);
  }

  #unpack(key: string, place: Place): ItemRow {
    const { view, bytes } = this.#blockOf(place);
    const start = place % blockBytes;
    // Copy the value, because a slice would keep the whole block in memory.
    const value = copyBytes(bytes.subarray(start + packedHeadBytes, start + readSize(view, start)));
    return { kind: 'item', key, value, version: readVersion(view, start), dot: null };
  }

  /** Reserves memory for the row of this key. */
  #append(key: string, size: number): { readonly block: Block; readonly start: number } {
    const block = this.#blockFor(size);
    const start = block.end;
    block.keys.push(key);
    block.end += size;
    block.used += size;
    this.#rows.set(key, block.number * blockBytes + start);
    return { block, start };
  }

  #blockFor(size: number): Block {
    const newest = this.#blocks.get(this.#newest);
    if (newest !== undefined && newest.end + size <= blockBytes) return newest;
    this.#newest += 1;
    const block = newBlock(this.#newest);
    this.#blocks.set(block.number, block);
    // The moved rows fill at most half of the new block.
    if (newest !== undefined) this.#moveIfSparse(newest);
    return block;
  }

  /** The row is no longer used. */
  #forget(row: ItemRow | Place | undefined): void {
    if (typeof row !== 'number') return;
    this.#unpacked = null;
    const block = this.#blockOf(row);
    block.used -= readSize(block.view, row % blockBytes);
    const earlier = this.#shrinking;
    this.#shrinking = block;
    if (earlier !== null && earlier !== block) this.#moveIfSparse(earlier);
  }

  #moveIfSparse(from: Block): void {
    if (from.number === this.#newest || from.used * 2 >= blockBytes) return;
    if (!this.#blocks.delete(from.number) || from.used === 0) return;
    let start = 0;
    for (const key of from.keys) {
      const size = readSize(from.view, start);
      if (this.#rows.get(key) === from.number * blockBytes + start) {
        const to = this.#append(key, size);
        to.block.bytes.set(from.bytes.subarray(start, start + size), to.start);
      }
      start += size;
    }
  }

  #blockOf(place: Place): Block {
    const number = Math.floor(place / blockBytes);
    const block = this.#blocks.get(number);
    assert(block !== undefined, () => `there is no block ${number}`);
    return block;
  }
}

function newBlock(number: number): Block {
  const bytes = new Uint8Array(blockBytes);
  return { number, bytes, view: new DataView(bytes.buffer), keys: [], end: 0, used: 0 };
}

type OrdinaryRow = ItemRow & { readonly value: Uint8Array };

/** True for a row that can be packed: a small value that only the log has written. */
function isOrdinary(row: ItemRow): row is OrdinaryRow {
  const { index, term, vector, hlc } = row.version;
  return (
    row.value !== null &&
    row.value.length <= packedValueBytesMax &&
    row.key.length <= packedKeyLengthMax &&
    row.dot === null &&
    isOnlyLog(vector) &&
    counterOf(vector, logOrigin) === index &&
    term <= uint32Max &&
    hlc.logical <= uint32Max
  );
}
