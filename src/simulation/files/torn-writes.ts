// What a power cut does to the writes to one file that were not synced. journal.ts describes the model.

import { pick, type Random } from '../../core/model/random.ts';
import { type Contents, pageBytes, pagesOf } from './contents.ts';
import type { DataLossKind } from './operation.ts';

const sectorBytes = 512;

/** A write, with what it takes to undo it. */
export interface Write {
  readonly from: number;
  readonly to: number;
  /** Shorter than the write if that has extended the file. */
  readonly overwritten: Uint8Array;
  readonly sizeBefore: number;
}

export interface DataLoss {
  readonly kind: DataLossKind;
  readonly bytes: number;
}

/** `writes`: the oldest first, at least one. Returns null if all of them have reached the disk. */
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

/** The file is as it was before these writes. */
export function drop(contents: Contents, writes: readonly Write[]): DataLoss {
  const bytes = undoData(contents, writes);
  contents.resize(writes[0]?.sizeBefore ?? contents.size);
  return { kind: 'dropped', bytes };
}

/** The first write has reached the disk up to the boundary of a sector. */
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

/** The size has reached the disk, and the data has not. */
function zero(contents: Contents, writes: readonly Write[]): DataLoss {
  const isAppended = writes.every(({ overwritten }) => overwritten.length === 0);
  return { kind: isAppended ? 'zeroed' : 'dropped', bytes: undoData(contents, writes) };
}

/** The first page has not reached the disk, but any of the others may have. */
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
