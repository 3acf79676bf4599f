// Keeps the latest changes of a partition in memory, for watchers and scans. Every change after the log index
// `floor` is present. Each partition keeps an older and a newer list of changes. All partitions of a node
// share one memory limit, and whenever new changes have filled half of it, every partition drops its older
// list.

import type { StateRow } from '../model/applied-state.ts';
import { firstWhere } from '../model/binary-search.ts';
import { type LogIndex, logIndex } from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { Change, Stored } from '../model/operation.ts';
import { siblingBytes } from '../model/transaction.ts';
import type { Overlay } from './scan-page.ts';

export type ChangeBounds = Pick<Bounds, 'changeBytesMax'>;

/** A change with what it has replaced, so that a scan can read an earlier state. */
export interface KeptChange extends Change {
  readonly before: Stored | null;
}

export interface ChangeFilter {
  readonly what: 'key' | 'prefix';
  readonly text: string;
}

export interface ChangeRange extends ChangeFilter {
  /** Returns changes after this index, which must not be before `floor`. */
  readonly after: LogIndex;
  /** All changes up to this index have been added. */
  readonly upTo: LogIndex;
  readonly bytesMax: number;
}

export class Changes {
  readonly #memory: ChangeMemory;
  /** Two generations of changes, both in log order. */
  #older: KeptChange[] = [];
  #newer: KeptChange[] = [];
  #floor = logIndex(0);

  constructor(memory: ChangeMemory) {
    this.#memory = memory;
  }

  get floor(): LogIndex {
    return this.#floor;
  }

  get isEmpty(): boolean {
    return this.#older.length === 0 && this.#newer.length === 0;
  }

  add(change: KeptChange): void {
    this.#newer.push(change);
    this.#memory.onAdded(this, sizeOf(change));
  }

  /** The state was replaced or dropped: changes up to `floor` are not known. */
  restart(floor: LogIndex): void {
    this.#older = [];
    this.#newer = [];
    this.#floor = floor;
  }

  /**
   * Finds the changes that match. If the size limit cuts the list, it does so between two log entries, so
   * that a transaction is never divided.
   */
  find({ after, upTo, bytesMax, ...filter }: ChangeRange): { upTo: LogIndex; changes: Change[] } {
    const changes: Change[] = [];
    let bytes = 0;
    for (const change of this.#after(after)) {
      if (!matches(change, filter)) continue;
      const last = changes.at(-1)?.version.index;
      const isNext = last !== undefined && last !== change.version.index;
      if (isNext && bytes > bytesMax) return { upTo: last, changes };
      changes.push(change);
      bytes += sizeOf(change);
    }
    return { upTo, changes };
  }

  /** The index of the last change that matches, or `after` if there is no later one. See `ChangeRange`. */
  findLast(filter: ChangeFilter, after: LogIndex): LogIndex {
    let last = after;
    for (const change of this.#after(after))
      if (matches(change, filter)) last = change.version.index;
    return last;
  }

  /** What the keys that have changed since `index` held then. `index` must not be before `floor`. */
  undo(index: LogIndex): Overlay {
    const rows = new Map<string, Stored | null>();
    for (const { key, before } of this.#after(index)) if (!rows.has(key)) rows.set(key, before);
    return { keys: [...rows.keys()], read: (key) => rows.get(key) ?? null };
  }

  /** All changes after `index`, which must not be before `floor`. */
  after(index: LogIndex): readonly KeptChange[] {
    return [...this.#after(index)];
  }

  dropOlder(): void {
    this.#floor = this.#older.at(-1)?.version.index ?? this.#floor;
    this.#older = this.#newer;
    this.#newer = [];
  }

  *#after(index: LogIndex): Generator<KeptChange> {
    for (const list of [this.#older, this.#newer]) {
      for (let at = firstAfter(list, index); at < list.length; at++) yield list[at] as KeptChange;
    }
  }
}

/** The common limit of all partitions of a node. */
export class ChangeMemory {
  readonly #bytesMax: number;
  readonly #users = new Set<Changes>();
  /** The bytes that were added since changes were last dropped. */
  #bytes = 0;

  constructor({ changeBytesMax }: ChangeBounds = limits) {
    this.#bytesMax = changeBytesMax;
  }

  onAdded(changes: Changes, bytes: number): void {
    this.#users.add(changes);
    this.#bytes += bytes;
    if (this.#bytes <= this.#bytesMax / 2) return;
    this.#bytes = 0;
    for (const each of this.#users) {
      each.dropOlder();
      if (each.isEmpty) this.#users.delete(each);
    }
  }
}

/** The index at which a key of a snapshot last changed. A watcher at that index has missed nothing. */
export function lastChangeIn(rows: readonly StateRow[]): LogIndex {
  let last = 0;
  for (const row of rows) {
    if (row.kind === 'item' || row.kind === 'tombstones') last = Math.max(last, row.version.index);
    else if (row.kind === 'machine') last = Math.max(last, row.purgedUpTo);
  }
  return logIndex(last);
}

function firstAfter(list: readonly Change[], index: LogIndex): number {
  return firstWhere(list, ({ version }) => version.index > index);
}

function matches({ key }: Change, { what, text }: ChangeFilter): boolean {
  return what === 'key' ? key === text : key.startsWith(text);
}

/** The estimated size of a change's objects and version vector. */
const overheadBytes = 256;

/** The replaced value is often that of an earlier change, so only the larger of the two counts. */
function sizeOf({ key, value, before }: KeptChange): number {
  const replaced =
    before === null
      ? 0
      : (before.value?.length ?? 0) + (before.siblings ? siblingBytes([before]) : 0);
  return overheadBytes + key.length + Math.max(value?.length ?? 0, replaced);
}
