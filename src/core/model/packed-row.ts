// The bytes of an ordinary key's version and value. A node keeps most rows in this form (packed-items.ts),
// and a scan sends them as they are. So the layout is a part of the protocol, and must never change.

import { logVector } from '../clocks/vector.ts';
import { assert } from './assert.ts';
import { logIndex, term, type Version } from './ids.ts';

/** Numbers are big-endian. */
const offsets = { index: 0, wallMs: 8, logical: 16, term: 20, length: 24 } as const;
/** The value follows these bytes. */
export const packedHeadBytes = 26;

/** Entries of a page. `rows` has the packed row of each key, in the same order. */
export interface PackedEntries {
  readonly keys: readonly string[];
  readonly rows: Uint8Array;
}

/** The version's vector must have only its own index. */
export function writeHead(view: DataView, start: number, version: Version, length: number): void {
  view.setFloat64(start + offsets.index, version.index);
  view.setFloat64(start + offsets.wallMs, version.hlc.wallMs);
  view.setUint32(start + offsets.logical, version.hlc.logical);
  view.setUint32(start + offsets.term, version.term);
  view.setUint16(start + offsets.length, length);
}

export function readVersion(view: DataView, start: number): Version {
  const index = logIndex(view.getFloat64(start + offsets.index));
  return {
    index,
    term: term(view.getUint32(start + offsets.term)),
    vector: logVector(index),
    hlc: {
      wallMs: view.getFloat64(start + offsets.wallMs),
      logical: view.getUint32(start + offsets.logical),
    },
  };
}

/** The size of the whole row. */
export function readSize(view: DataView, start: number): number {
  return packedHeadBytes + view.getUint16(start + offsets.length);
}

export function joinRows(rows: readonly Uint8Array[]): Uint8Array {
  const joined = new Uint8Array(rows.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const row of rows) {
    joined.set(row, end);
    end += row.length;
  }
  return joined;
}

/** One entry of `PackedEntries`. It takes a sixth of the memory of an unpacked one. */
export interface PackedEntry {
  readonly key: string;
  readonly view: DataView;
  readonly start: number;
}

export function listPacked({ keys, rows }: PackedEntries): PackedEntry[] {
  const view = new DataView(rows.buffer, rows.byteOffset, rows.length);
  let end = 0;
  const entries = keys.map((key) => {
    const start = end;
    end += readSize(view, start);
    return { key, view, start };
  });
  assert(end === rows.length, 'a page has one row for each key');
  return entries;
}

/** The value is a slice of the page. */
export function unpackEntry({ key, view, start }: PackedEntry): {
  key: string;
  value: Uint8Array;
  version: Version;
} {
  const offset = view.byteOffset + start + packedHeadBytes;
  const value = new Uint8Array(view.buffer, offset, readSize(view, start) - packedHeadBytes);
  return { key, value, version: readVersion(view, start) };
}
