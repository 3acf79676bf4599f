// Keeps the keys of a partition sorted for scans, and searches and merges such lists.

import { lowerBound, precedes, sortKeys } from '../model/key-intervals.ts';

export interface LiveKeys {
  isLive(key: string): boolean;
  readonly liveCount: number;
}

/** Up to this many changes are applied one by one. */
const singlyMax = 32;
/**
 * `KeyOrder` normally sorts its added and removed keys only when a scan needs them. To limit memory, it sorts
 * earlier if their number exceeds twice the number of keys plus this amount.
 */
const notesMin = 1024;
/** A removed key stays in memory until the next sort, so it also sorts after this many plus an eighth. */
const removalsMin = 64;

/**
 * The keys that have a value, in order, for scans. Writes only record which keys
 * were added or removed. The order is restored when a scan needs it: one by one for a few keys, by
 * merging sorted lists for many.
 */
export class KeyOrder {
  readonly #live: LiveKeys;
  #sorted: string[] = [];
  #notes: string[] = [];
  #removals = 0;

  constructor(live: LiveKeys) {
    this.#live = live;
  }

  /** True if the next scan has to sort a large share of many keys. */
  get isStale(): boolean {
    return this.#notes.length > notesMin + this.#live.liveCount / 8;
  }

  /** Notes that the key was added or removed. */
  note(key: string, isRemoved = false): void {
    const { liveCount } = this.#live;
    this.#notes.push(key);
    if (isRemoved) this.#removals += 1;
    if (
      this.#notes.length > notesMin + 2 * liveCount ||
      this.#removals > removalsMin + liveCount / 8
    )
      this.keys();
  }

  clear(): void {
    this.#sorted = [];
    this.#notes = [];
    this.#removals = 0;
  }

  /** All keys in order. Only valid until the next write. */
  keys(): readonly string[] {
    if (this.#notes.length <= singlyMax) for (const key of this.#notes) this.#place(key);
    else if (!this.#cutRange()) this.#mergeNotes();
    if (this.#notes.length > 0) this.#notes = [];
    this.#removals = 0;
    return this.#sorted;
  }

  /** Returns false unless the notes are the removals of neighbors, as after a range delete. */
  #cutRange(): boolean {
    const notes = this.#notes;
    const start = lowerBound(this.#sorted, notes[0] ?? '');
    const isRange =
      this.#removals === notes.length && notes.every((key, at) => key === this.#sorted[start + at]);
    if (isRange) this.#sorted.splice(start, notes.length);
    return isRange;
  }

  #place(key: string): void {
    const at = lowerBound(this.#sorted, key);
    const isThere = this.#sorted[at] === key;
    const isLive = this.#live.isLive(key);
    if (isLive && !isThere) this.#sorted.splice(at, 0, key);
    else if (isThere && !isLive) this.#sorted.splice(at, 1);
  }

  /**
   * Looks up only the noted keys, because looking up all of them would stall a node with many keys. The keys
   * before the first note stay in place, so a scan that loads its rows page by page takes linear time.
   */
  #mergeNotes(): void {
    const notes = sortKeys(this.#notes);
    const merged = this.#sorted;
    const old = merged.splice(lowerBound(merged, notes[0] ?? ''));
    let at = 0;
    for (const key of notes) {
      for (const end = lowerBound(old, key); at < end; at++) merged.push(old[at] as string);
      if (old[at] === key) at += 1;
      if (key !== merged.at(-1) && (this.#removals === 0 || this.#live.isLive(key)))
        merged.push(key);
    }
    for (; at < old.length; at++) merged.push(old[at] as string);
  }
}

/** The union of two sorted lists without duplicates. With `isReversed`, all three are in descending order. */
export function mergeUnique(
  a: readonly string[],
  b: readonly string[],
  isReversed = false,
): string[] {
  const union: string[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    const fromA = a[i];
    const fromB = b[j];
    const takeA =
      fromB === undefined || (fromA !== undefined && precedes(fromA, fromB) !== isReversed);
    const key = takeA ? fromA : fromB;
    if (takeA) i++;
    else j++;
    if (key !== undefined && key !== union[union.length - 1]) union.push(key);
  }
  return union;
}
