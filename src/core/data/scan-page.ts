// Builds one page of a scan from the keys of a partition, or of a pin.

import { assert } from '../model/assert.ts';
import { contains, type Interval, intervalOf, sortKeys } from '../model/key-intervals.ts';
import { type Bounds, utf8Length } from '../model/limits.ts';
import type { ScanEntry } from '../model/operation.ts';
import { joinRows, type PackedEntries, packedHeadBytes } from '../model/packed-row.ts';
import type { ScanRange } from '../model/scan-operation.ts';
import { mergeUnique } from './key-order.ts';
import type { KeyView } from './pins.ts';

export interface ScanPage {
  readonly entries: readonly ScanEntry[];
  /** Further entries. Unpacking and encoding them would take most of a scan's time. */
  readonly packed?: PackedEntries;
  /** The last key of the page if others follow, otherwise null. */
  readonly next: string | null;
  readonly count?: number;
}

export type PageBounds = Pick<Bounds, 'scanEntriesMax' | 'scanBytesMax'>;

/**
 * Rows that a scan shows in place of the replica's: the unmerged writes of a node, or what keys held at an
 * earlier index.
 */
export interface Overlay {
  readonly keys: readonly string[];
  /** Reads one of these keys. */
  readonly read: KeyView['read'];
}

/**
 * One page of a partition's keys, in order, limited by entries and bytes. It has at least one entry
 * if there is any, and `next` is null exactly when nothing follows.
 */
export function scanPage(
  source: KeyView,
  range: ScanRange,
  bounds: PageBounds,
  overlay?: Overlay,
): ScanPage {
  const { limit, packs, reverse } = range;
  const interval = intervalOf(range);
  const entriesMax = Math.max(1, Math.min(limit, bounds.scanEntriesMax));
  const changed = sortKeys(listChanged(interval, overlay));
  if (reverse) changed.reverse();
  // The overlay may hide each of its keys, and one more key shows whether another page follows.
  const candidates = source.keysIn(interval, entriesMax + changed.length + 1, reverse);
  const page = new PageBuilder(entriesMax, bounds.scanBytesMax);
  let passed = 0;
  for (const key of changed.length === 0 ? candidates : mergeUnique(candidates, changed, reverse)) {
    const isChanged = passed < changed.length && key === changed[passed];
    if (isChanged) passed += 1;
    const packed = packs && !isChanged ? source.readPacked(key) : null;
    const row = packed ? null : (isChanged ? overlay : source)?.read(key);
    if (packed) page.addPacked(key, packed);
    else if (row?.value) page.add({ key, ...row, value: row.value });
    else assert(isChanged, 'a sorted key is live');
    if (page.isFull) break;
  }
  return page.finish();
}

/** The response to a scan that asks only for the number of keys. */
export function countPage(
  source: Pick<KeyView, 'read'> & { countIn(interval: Interval): number },
  range: ScanRange,
  overlay?: Overlay,
): ScanPage {
  const interval = intervalOf(range);
  let count = source.countIn(interval);
  for (const key of listChanged(interval, overlay))
    count += (overlay?.read(key)?.value ? 1 : 0) - (source.read(key)?.value ? 1 : 0);
  return { entries: [], next: null, count };
}

function listChanged(interval: Interval, overlay: Overlay | undefined): string[] {
  return overlay?.keys.filter((key) => contains(interval, key)) ?? [];
}

class PageBuilder {
  /** True once an entry did not fit. */
  isFull = false;
  readonly #entries: ScanEntry[] = [];
  readonly #packedKeys: string[] = [];
  readonly #packedRows: Uint8Array[] = [];
  #entriesLeft: number;
  #bytesLeft: number;
  #last: string | null = null;

  constructor(entriesMax: number, bytesMax: number) {
    this.#entriesLeft = entriesMax;
    this.#bytesLeft = bytesMax;
  }

  add(entry: ScanEntry): void {
    const { key, value, siblings = [] } = entry;
    const bytes = siblings.reduce((sum, { length }) => sum + length, value.length);
    if (this.#makeRoom(key, bytes)) this.#entries.push(entry);
  }

  addPacked(key: string, row: Uint8Array): void {
    if (!this.#makeRoom(key, row.length - packedHeadBytes)) return;
    this.#packedKeys.push(key);
    this.#packedRows.push(row);
  }

  finish(): ScanPage {
    const page = { entries: this.#entries, next: this.isFull ? this.#last : null };
    const keys = this.#packedKeys;
    if (keys.length === 0) return page;
    return { ...page, packed: { keys, rows: joinRows(this.#packedRows) } };
  }

  #makeRoom(key: string, valueBytes: number): boolean {
    this.#entriesLeft -= 1;
    this.#bytesLeft -= utf8Length(key) + valueBytes;
    this.isFull = this.#last !== null && (this.#entriesLeft < 0 || this.#bytesLeft < 0);
    if (!this.isFull) this.#last = key;
    return !this.isFull;
  }
}
