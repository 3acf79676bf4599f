// Redis keeps a stream in blocks of up to 100 entries and about 4 KiB, and trimming with `~` removes only
// whole blocks. The gateway has no blocks, so it computes where those of Redis would end (t_stream.c,
// listpack.c).

import type { Stream, StreamEntry } from '../collections/stream.ts';
import { unpack } from '../storage/packing.ts';

export const blockEntries = 100;
const blockBytesMax = 4096;
/** The size of an empty block: the header and the end of a listpack, and the block's three counters. */
const emptyBlockBytes = 13;
/** The size of an integer in a listpack, by the number of bits that it needs including its sign. */
const integerSizes = [
  [13, 3],
  [16, 4],
  [24, 5],
  [32, 6],
] as const;

/** How many of the first `count` entries lie in whole blocks, which is how many `~` may trim. */
export function inWholeBlocks({ entries }: Stream, count: number): number {
  if (count >= entries.length) return entries.length;
  for (let start = 0; ;) {
    const candidates = entries.slice(start, Math.min(start + blockEntries, count) + 1);
    const length = blockLength(candidates);
    if (length === candidates.length) return start;
    start += length;
  }
}

/** How many of the entries fit into the block that the first one begins. */
function blockLength(entries: readonly StreamEntry[]): number {
  const [first] = entries;
  if (first === undefined) return 0;
  const names = unpack(first.fields).filter((_, at) => at % 2 === 0);
  let bytes = emptyBlockBytes + bytesOf([names.length, ...names]);
  for (const [index, { id, fields }] of entries.entries()) {
    const words = unpack(fields);
    const wordBytes = words.reduce((sum, { length }) => sum + length, 0);
    if (index === blockEntries || (index > 0 && bytes + wordBytes >= blockBytesMax)) return index;
    const hasSameNames =
      words.length === 2 * names.length && names.every((name, at) => words[2 * at] === name);
    const stored = hasSameNames
      ? words.filter((_, at) => at % 2 === 1)
      : [words.length / 2, ...words];
    const ms = Number((id >> 64n) - (first.id >> 64n));
    const sequence = Number(BigInt.asIntN(64, id - first.id));
    // Redis stores for each entry: its flags, its id relative to the block's first, its fields, and a count
    // of all these items.
    bytes += bytesOf([0, ms, sequence, ...stored, stored.length + 3]);
  }
  return entries.length;
}

function bytesOf(items: readonly (string | number)[]): number {
  let bytes = 0;
  for (const item of items) {
    const isText = typeof item === 'string' && !/^(0|-?[1-9]\d{0,18})$/.test(item);
    bytes += isText ? textBytes(item.length) : integerBytes(Number(item));
  }
  return bytes;
}

function textBytes(length: number): number {
  const encoded = length + (length < 64 ? 1 : 2);
  return encoded + (encoded < 128 ? 1 : 2);
}

function integerBytes(value: number): number {
  if (value >= 0 && value < 128) return 2;
  const magnitude = value < 0 ? -value - 1 : value;
  return integerSizes.find(([bits]) => magnitude < 2 ** (bits - 1))?.[1] ?? 10;
}
