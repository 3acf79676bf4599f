// What a power cut does to the writes to one file that were not synced. journal.ts describes the model.

import { pick, type Random } from '../../core/model/random.ts';
import type { DataLossKind } from '../../verification/trace/file-operation.ts';
import { type Contents, pageBytes, pagesOf } from './contents.ts';

const sectorBytes = 512;

/** A write, with the information needed to undo it. */
export interface Write {
  readonly from: number;
  readonly to: number;
  /** The previous bytes. Shorter than the write if the write extended the file. */
  readonly overwritten: Uint8Array;
  readonly sizeBefore: number;
}

export interface DataLoss {
  readonly kind: DataLossKind;
  readonly bytes: number;
}

/**
 * Loses a random part of `writes`, which must be non-empty and oldest first. Returns null if nothing is
 * lost.
 */
export function loseWrites(
  contents: Contents,
  writes: readonly Write[],
  random: Random,
): DataLoss | null {
  const first = pick(random, [0, writes.length - 1, random.below(writes.length)]);
  const lose = pick(random, [null, drop, drop, tear, tear, zero, scatter]);
  const loss = lose?.(contents, writes.slice(first), random);
  return loss !== undefined && loss.bytes > 0 ? loss : null;
}

/** Loses the writes completely, so the file is as it was before them. */
export function drop(contents: Contents, writes: readonly Write[]): DataLoss {
  const bytes = undoData(contents, writes);
  contents.resize(writes[0]?.sizeBefore ?? contents.size);
  return { kind: 'dropped', bytes };
}

/** Keeps the first write only up to a sector boundary, and loses the rest. */
function tear(contents: Contents, writes: readonly Write[], random: Random): DataLoss {
  const [write, ...later] = writes as [Write, ...Write[]];
  const first = sectorOf(write.from) + 1;
  const last = sectorOf(write.to - 1);
  if (first > last) return zero(contents, writes);
  const boundary = random.between(first, last) * sectorBytes;
  const bytes = drop(contents, later).bytes + undoRange(contents, write, boundary, write.to);
  contents.resize(Math.max(write.sizeBefore, boundary));
  return { kind: 'torn', bytes };
}

/** Keeps the new size but loses the data, so appended bytes read as zeros. */
function zero(contents: Contents, writes: readonly Write[]): DataLoss {
  const isAppended = writes.every(({ overwritten }) => overwritten.length === 0);
  return { kind: isAppended ? 'zeroed' : 'dropped', bytes: undoData(contents, writes) };
}

/** Loses the first page, and each of the others at random. */
function scatter(contents: Contents, writes: readonly Write[], random: Random): DataLoss {
  const isLost = new Map([[Math.floor((writes[0]?.from ?? 0) / pageBytes), true]]);
  let bytes = 0;
  for (const write of writes.toReversed())
    for (const { page, from, to } of pagesOf(write.from, write.to)) {
      if (!isLost.has(page)) isLost.set(page, random.chance(0.5));
      if (isLost.get(page)) bytes += undoRange(contents, write, from, to);
    }
  const isAppended = writes.every(({ overwritten }) => overwritten.length === 0);
  return { kind: isAppended ? 'zeroed' : 'torn', bytes };
}

function undoData(contents: Contents, writes: readonly Write[]): number {
  return writes.reduceRight(
    (sum, write) => sum + undoRange(contents, write, write.from, write.to),
    0,
  );
}

function undoRange(contents: Contents, write: Write, from: number, to: number): number {
  const before = new Uint8Array(to - from);
  before.set(write.overwritten.subarray(from - write.from, to - write.from));
  contents.write(before, from);
  return before.length;
}

function sectorOf(position: number): number {
  return Math.floor(position / sectorBytes);
}
