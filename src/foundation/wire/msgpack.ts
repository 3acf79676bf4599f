// MessagePack, for everything on the wire and on the disk. Only lists, numbers, strings, bytes,
// booleans and null are used, so the format does not depend on extensions of the library.

import { Packr, RESERVE_START_SPACE, Unpackr } from 'msgpackr/pack';
import { errorMessage } from '../errors.ts';

const packr = new Packr({ useRecords: false });

const unpackr = new Unpackr({ useRecords: false, mapsAsObjects: false });

/** Encodes the value after `room` bytes (at most 255), which the caller fills. */
export function pack(value: unknown, room = 0): Buffer {
  return packr.pack(value, room === 0 ? 0 : RESERVE_START_SPACE | room);
}

/**
 * Decodes a single value that ends at `end`. Byte strings in it are slices of `bytes`. Throws
 * MalformedError.
 */
export function unpack(bytes: Buffer, start = 0, end = bytes.length): unknown {
  if (start >= end) throw new MalformedError('expected MessagePack, found no bytes');
  try {
    return unpackr.unpack(bytes, { start, end });
  } catch (cause) {
    const reason = errorMessage(cause);
    throw new MalformedError(`invalid MessagePack: ${reason.slice(0, 200)}`);
  }
}

/** Returns a Buffer that shares the memory of `bytes`. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const slabBytes = 64 << 10;

/** Larger copies get their own memory, because they would leave much of a slab unused. */
const sharedBytesMax = slabBytes >> 3;

let slab = Buffer.allocUnsafeSlow(slabBytes);

let used = 0;

/** The bytes from `start` to `end` of `memory`. */
export interface Span {
  readonly memory: Buffer;
  readonly start: number;
  readonly end: number;
}

/**
 * Copies bytes that are kept longer than the frame they arrived in. A slice would keep the whole
 * frame in memory. Small copies share a buffer.
 */
export function place(bytes: Uint8Array): Span {
  const { length } = bytes;
  if (length > sharedBytesMax) {
    const memory = Buffer.allocUnsafeSlow(length);
    memory.set(bytes);
    return { memory, start: 0, end: length };
  }
  if (used + length > slabBytes) {
    slab = Buffer.allocUnsafeSlow(slabBytes);
    used = 0;
  }
  slab.set(bytes, used);
  const start = used;
  used += length;
  return { memory: slab, start, end: used };
}

export function compactCopy(bytes: Uint8Array): Buffer {
  const { memory, start, end } = place(bytes);
  return memory.subarray(start, end);
}

/**
 * The error for bytes that cannot be decoded. The frame decoders turn it into a dropped frame, and the
 * storage into `storage-corrupt` with the name of the file.
 */
export class MalformedError extends Error {
  override readonly name = 'MalformedError';
}

/** Throws a MalformedError. `what` is the name of the field. */
export function malformed(what: string, expected: string, found: unknown): never {
  throw new MalformedError(`${what}: expected ${expected}, found ${shown(found)}`);
}

/** Describes a value in less than a line. */
function shown(value: unknown): string {
  if (value === undefined) return 'nothing';
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 40));
  if (typeof value === 'bigint') return `${value}n`;
  if (value === null || typeof value !== 'object') return String(value);
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  return Array.isArray(value) ? `a list of ${value.length}` : 'an object';
}
