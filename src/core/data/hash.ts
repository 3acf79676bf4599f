// A 64-bit hash of a row, computed as two 32-bit lanes in the manner of murmur3. Fields are hashed
// in a fixed order and vectors by origin, so that equal rows have equal hashes. It detects
// accidental differences between replicas, not deliberate ones.

import { counterOf, sortedOrigins } from '../clocks/vector.ts';
import type {
  ConflictRow,
  ItemRow,
  MachineRow,
  SessionResult,
  SessionRow,
} from '../model/applied-state.ts';
import type { Dot, Timestamp, Version } from '../model/ids.ts';
import type { SessionRef } from '../model/operation.ts';
import type { Part } from '../model/transaction.ts';
import type { DataRow } from './rows.ts';

const absent = 0x9e3779b9;

class RowHash {
  #low = 0;
  #high = 0;

  /** Returns [low, high]. */
  of(row: DataRow): readonly [number, number] {
    this.#low = 0x243f6a88;
    this.#high = 0x85a308d3;
    this.#text(row.kind);
    this.#row(row);
    const low = avalanche(this.#low ^ this.#high);
    return [low, avalanche(this.#high + Math.imul(low, 0x27d4eb2f))];
  }

  #row(row: DataRow): void {
    switch (row.kind) {
      case 'item':
        this.#item(row);
        break;
      case 'tombstones':
        for (const key of row.keys) this.#text(key);
        this.#version(row.version);
        break;
      case 'siblings':
        this.#text(row.key);
        for (const { value, dot, hlc } of row.versions) {
          this.#bytes(value);
          this.#dot(dot);
          this.#timestamp(hlc);
        }
        break;
      case 'session':
        this.#session(row);
        break;
      case 'conflict':
        this.#conflict(row);
        break;
      case 'machine':
        this.#machine(row);
        break;
      case 'prepared':
        this.#transaction(row.txn);
        this.#number(row.anchor);
        this.#number(row.wallMs);
        this.#part(row.part);
        break;
      case 'decided':
        this.#transaction(row.txn);
        this.#number(row.index);
        for (const group of row.others) this.#number(group);
        if (row.committedAt !== undefined) this.#timestamp(row.committedAt);
        break;
      case 'mark':
        this.#text(row.name);
        this.#number(row.token);
        break;
      case 'expiry':
        this.#text(row.key);
        this.#number(row.version);
        this.#number(row.at);
        if (row.lease !== undefined) this.#number(row.lease);
        break;
    }
  }

  #transaction({ clientId, seq, issuedAt }: SessionRef): void {
    this.#text(clientId);
    this.#number(seq);
    this.#timestamp(issuedAt);
  }

  #part({ reads, writes, fences }: Part): void {
    for (const { key, version } of reads) {
      this.#text(key);
      this.#number(version ?? -1);
    }
    for (const { key, value, ttlMs, expiresAt, lease } of writes) {
      this.#text(key);
      this.#bytes(value);
      this.#number(ttlMs ?? -1);
      if (expiresAt !== undefined) this.#number(expiresAt);
      if (lease !== undefined) this.#number(lease);
    }
    for (const { name, token } of fences) {
      this.#text(name);
      this.#number(token);
    }
  }

  #item(row: ItemRow): void {
    this.#text(row.key);
    this.#bytes(row.value);
    this.#version(row.version);
    this.#dot(row.dot);
  }

  #session(row: SessionRow): void {
    this.#text(row.clientId);
    this.#number(row.order);
    this.#timestamp(row.lastUsed);
    this.#timestamp(row.lastIssued);
    this.#timestamp(row.horizon);
    this.#number(row.answeredBelow);
    this.#number(row.results.length);
    for (const { seq, result } of row.results) {
      this.#number(seq);
      this.#result(result);
    }
  }

  #result(result: SessionResult): void {
    this.#text(result.kind === 'refused' ? result.reason : result.kind);
    switch (result.kind) {
      case 'written':
      case 'refused': {
        this.#version(result.version);
        const number = result.kind === 'written' ? result.number : null;
        if (number === null) this.#word(absent);
        else this.#number(number);
        break;
      }
      case 'deleted':
        this.#version(result.version);
        this.#number(result.count);
        this.#text(result.next ?? '');
        break;
      case 'committed':
        this.#number(result.index);
        break;
      case 'aborted':
        this.#text(result.why.reason);
        this.#text(result.why.name);
        break;
      case 'prepared':
        break;
    }
  }

  #conflict(row: ConflictRow): void {
    this.#number(row.number);
    this.#text(row.key);
    this.#bytes(row.loser.value);
    this.#dot(row.loser.dot);
    this.#timestamp(row.loser.hlc);
    this.#dot(row.winner.dot);
    this.#timestamp(row.winner.hlc);
    this.#number(row.index);
  }

  #machine(row: MachineRow): void {
    this.#timestamp(row.hlc);
    this.#timestamp(row.expiredBefore);
    this.#number(row.nextOrder);
    this.#number(row.nextConflict);
    this.#number(row.merged.length);
    for (const { origin, upTo, above } of row.merged) {
      this.#text(origin);
      this.#number(upTo);
      this.#number(above.length);
      for (const counter of above) this.#number(counter);
    }
    this.#number(row.watermarks.length);
    for (const { node, incarnation, index } of row.watermarks) {
      this.#text(node);
      this.#number(incarnation);
      this.#number(index);
    }
    // An empty list must not change the hash: older versions do not know the field.
    for (const node of row.departed) this.#text(node);
    if (row.purgedUpTo > 0) this.#number(row.purgedUpTo);
    if (row.markFloor > 0) {
      this.#text('markFloor');
      this.#number(row.markFloor);
    }
  }

  #version(version: Version | null): void {
    if (version === null) {
      this.#word(absent);
      return;
    }
    this.#number(version.index);
    this.#number(version.term);
    this.#timestamp(version.hlc);
    const origins = sortedOrigins(version.vector);
    this.#number(origins.length);
    for (const origin of origins) {
      this.#text(origin);
      this.#number(counterOf(version.vector, origin));
    }
  }

  #dot(dot: Dot | null): void {
    this.#text(dot?.origin ?? '');
    this.#number(dot?.counter ?? 0);
  }

  #timestamp({ wallMs, logical }: Timestamp): void {
    this.#number(wallMs);
    this.#number(logical);
  }

  #bytes(bytes: Uint8Array | null): void {
    if (bytes === null) {
      this.#word(absent);
      return;
    }
    this.#number(bytes.length);
    for (let at = 0; at < bytes.length; at += 4) {
      const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
      const high = (bytes[at + 2] ?? 0) | ((bytes[at + 3] ?? 0) << 8);
      this.#word(low | (high << 16));
    }
  }

  #text(text: string): void {
    this.#number(text.length);
    for (let at = 0; at < text.length; at++) this.#word(text.charCodeAt(at));
  }

  /** Hashes a safe integer as two halves. */
  #number(number: number): void {
    this.#word(number | 0);
    this.#word(Math.floor(number / 4294967296) | 0);
  }

  #word(word: number): void {
    const mixed = Math.imul(word, 0xcc9e2d51);
    this.#low = Math.imul(rotateLeft(this.#low ^ mixed, 13), 5) + 0x6b64e654;
    this.#high = Math.imul(rotateLeft(this.#high + word, 17), 0x1b873593) ^ this.#low;
  }
}

function rotateLeft(word: number, by: number): number {
  return (word << by) | (word >>> (32 - by));
}

function avalanche(word: number): number {
  const a = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  const b = Math.imul(a ^ (a >>> 13), 0xc2b2ae35);
  return (b ^ (b >>> 16)) >>> 0;
}

/**
 * The hash of a whole state: the sum of its rows' hashes, so that the order of the rows does not
 * matter. Replicas that have applied the same entries have the same hash. 16 hexadecimal digits.
 */
export function stateHash(rows: Iterable<DataRow>): string {
  const rowHash = new RowHash();
  let low = 0;
  let high = 0;
  for (const row of rows) {
    const [rowLow, rowHigh] = rowHash.of(row);
    low = (low + rowLow) >>> 0;
    high = (high + rowHigh) >>> 0;
  }
  return hex(high) + hex(low);
}

function hex(word: number): string {
  return word.toString(16).padStart(8, '0');
}

/**
 * Small values share a buffer (a slab) of this size. In a buffer of its own, a small value would take five
 * times its size in memory.
 */
const slabBytes = 2048;
/** Larger values get their own buffer, so that little space is wasted at the end of a slab. */
const sharedBytesMax = slabBytes >> 2;

/** All slabs. Only this module writes to them, so a value that is already in one needs no copy. */
const slabs = new WeakSet<object>();
let slab = new Uint8Array(slabBytes);
let used = slabBytes;

/**
 * Copies `value` out of the network frame that it arrived in. Otherwise the stored value would keep the whole
 * frame in memory. Small values are copied into shared slabs, which are kept small because a slab is freed
 * only when none of its values is in use.
 */
export function ownBytes(value: Uint8Array): Uint8Array {
  if (isMostOfBuffer(value) || slabs.has(value.buffer)) return value;
  return copyBytes(value);
}

/** A copy of such bytes would free little memory. */
function isMostOfBuffer({ buffer, byteLength }: Uint8Array): boolean {
  return buffer.byteLength - byteLength <= byteLength / 16;
}

export function copyBytes(value: Uint8Array): Uint8Array {
  if (value.length > sharedBytesMax) return new Uint8Array(value);
  if (used + value.length > slabBytes) {
    slab = new Uint8Array(slabBytes);
    slabs.add(slab.buffer);
    used = 0;
  }
  const owned = slab.subarray(used, used + value.length);
  owned.set(value);
  used += value.length;
  return owned;
}

export function sameBytes(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b;
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
