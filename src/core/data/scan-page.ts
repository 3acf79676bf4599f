// Builds one page of a scan from the keys of a partition, or of a pin.

import { assert } from '../model/assert.ts';
import { type Bounds, utf8Length } from '../model/limits.ts';
import type { ScanEntry } from '../model/operation.ts';
import { joinRows, type PackedEntries, packedHeadBytes } from '../model/packed-row.ts';
import { lowerBound, mergeUnique } from './key-order.ts';
import type { KeyView } from './pins.ts';
import { startOf } from './ranges.ts';

export interface ScanRange {
  readonly prefix: string;
  /** The page begins after this key; null: at the first key. */
  readonly after: string | null;
  /** At least 1. */
  readonly limit: number;
  /** Allows `packed` in the page. */
  readonly packs?: boolean;
}

export interface ScanPage {
  readonly entries: readonly ScanEntry[];
  /** Further entries. Unpacking and encoding them would take most of a scan's time. */
  readonly packed?: PackedEntries;
  /** Pass as `after` to get the next page; null at the end. */
  readonly next: string | null;
}

export type ScanBounds = Pick<Bounds, 'scanEntriesMax' | 'scanBytesMax'>;

/** The unmerged writes of a node, which a scan at `one` shows in place of the replica's rows. */
export interface PendingRows {
  readonly keys: readonly string[];
  /** Reads any key, with its unmerged writes applied. */
  readonly read: KeyView['read'];
}

/**
 * One page of a partition's keys, in order, limited by entries and bytes. It has at least one entry
 * if there is any, and `next` is null exactly when nothing follows.
 */
export function scanPage(
  source: KeyView,
  { prefix, after, limit, packs }: ScanRange,
  bounds: ScanBounds,
  pending?: PendingRows,
): ScanPage {
  const entriesMax = Math.max(1, Math.min(limit, bounds.scanEntriesMax));
  const changed = pending?.keys.filter((key) => isInRange(key, { prefix, after })).sort() ?? [];
  // Each unmerged write may delete a key, and one more key shows whether another page follows.
  const candidates = source.keysFrom(startOf({ prefix, after }), entriesMax + changed.length + 1);
  const page = new PageBuilder(entriesMax, bounds.scanBytesMax);
  for (const key of changed.length === 0 ? candidates : mergeUnique(candidates, changed)) {
    if (!key.startsWith(prefix)) break;
    const packed = packs && changed.length === 0 ? source.readPacked(key) : null;
    const row = packed ? null : (pending ?? source).read(key);
    if (packed) page.addPacked(key, packed);
    else if (row?.value) page.add({ key, ...row, value: row.value });
    else assert(changed[lowerBound(changed, key)] === key, 'a sorted key is live');
    if (page.isFull) break;
  }
  return page.finish();
}

export function isInRange(key: string, { prefix, after }: Omit<ScanRange, 'limit'>): boolean {
  return key.startsWith(prefix) && (after === null || key > after);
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
