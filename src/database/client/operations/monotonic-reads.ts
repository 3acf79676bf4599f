// Reads of single keys. At `one`, a read may reach a replica that is behind. The client then asks others, so
// that it always reads its own writes and never goes back in time.

import type { Version, VersionVector } from '../../../core/model/ids.ts';
import { type GroupId, groupId } from '../../../core/model/ids.ts';
import type { ScanEntry } from '../../../core/model/operation.ts';
import { DsysError, ignoreFailure } from '../../../foundation/errors.ts';
import type { ReadOptions } from '../api.ts';
import { expectKind, type Requests, type ResultOf } from '../dispatch/requests.ts';

export const readMs = 1000;
/** One node may have to serve all partitions, and after a restart it must first load and sort their keys. */
export const scanAtOneMs = 10_000;

type Read = ResultOf<'read'>;

export class MonotonicReads {
  readonly seen = new SeenVersions();
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async get(key: string, options: ReadOptions): Promise<Read> {
    const first = await this.#ask(key, options);
    const isOutdated = options.consistency === 'one' && this.seen.isOutdated(key, first.version);
    const result = isOutdated ? await this.#askOthers(key, options) : first;
    this.seen.note(key, result.version);
    return result;
  }

  async #ask(key: string, options: ReadOptions): Promise<Read> {
    return expectKind(await this.#requests.run({ kind: 'get', key }, options, readMs), 'read');
  }

  /**
   * Asks the other replicas, unless the caller chose a node, and finally the leader, which has every write.
   */
  async #askOthers(key: string, options: ReadOptions): Promise<Read> {
    const replicas = options.via === undefined ? this.#requests.replicasOf(key) : [];
    for (const via of replicas) {
      const result = await this.#ask(key, { ...options, via }).catch(ignoreFailure);
      if (result !== null && !this.seen.isOutdated(key, result.version)) return result;
    }
    const latest =
      options.via === undefined
        ? await this.#ask(key, { ...options, consistency: 'quorum' }).catch(ignoreFailure)
        : null;
    if (latest !== null) return latest;
    throw new DsysError({
      code: 'unavailable',
      message: `no replica that can be reached has what this client has already seen of ${key}`,
      hint: 'read again when the nodes are connected, or read with consistency quorum',
    });
  }
}

export interface Page {
  readonly entries: readonly ScanEntry[];
  /** Start of the next page; null at the end. */
  readonly next: string | null;
}

export interface PageQuery {
  readonly group: GroupId;
  readonly after: string | null;
  readonly limit: number;
}

interface MergeOptions {
  readonly partitions: number;
  /** Continues after this key. */
  readonly after: string | null;
  /** Maximum number of entries. */
  readonly limit: number;
  readonly pageEntriesMax: number;
  readonly fetchPage: (query: PageQuery) => Promise<Page>;
}

/**
 * The first pages are small, because the scan cannot yield an entry until every partition has sent a page.
 */
const firstPageEntriesMax = 128;

/**
 * Merges the partitions into one scan in key order: each partition has a cursor that fetches page after
 * page, and a heap finds the smallest key. Pages are read at different times, so the result is no
 * snapshot.
 */
export async function* mergePartitions(options: MergeOptions): AsyncGenerator<ScanEntry> {
  const cursors = Array.from(
    { length: options.partitions },
    (_, i) => new Cursor(groupId(i + 1), options),
  );
  await Promise.all(cursors.map((cursor) => cursor.fill()));
  const heap = cursors.filter((cursor) => cursor.head !== null);
  heap.sort(compareHeads);
  let left = options.limit;
  for (let first = heap[0]; first !== undefined && left > 0; first = heap[0]) {
    if (first.head !== null) yield first.head;
    left -= 1;
    await first.advance();
    if (first.head === null) removeFirst(heap);
    else sink(heap);
  }
}

class Cursor {
  readonly #group: GroupId;
  readonly #options: MergeOptions;
  #page: Page = { entries: [], next: null };
  #at = 0;

  constructor(group: GroupId, options: MergeOptions) {
    this.#group = group;
    this.#options = options;
  }

  /** null at the end of the partition. */
  get head(): ScanEntry | null {
    return this.#page.entries[this.#at] ?? null;
  }

  fill(): Promise<void> {
    const { after, limit, partitions, pageEntriesMax } = this.#options;
    // The hash spreads the keys evenly, so a partition rarely has more than this of a scan's first entries.
    const likelyMax = 2 * Math.ceil(limit / partitions) + 2;
    return this.#fetch(after, Math.min(likelyMax, firstPageEntriesMax, pageEntriesMax));
  }

  async advance(): Promise<void> {
    this.#at += 1;
    while (this.head === null && this.#page.next !== null)
      await this.#fetch(this.#page.next, this.#options.pageEntriesMax);
  }

  async #fetch(after: string | null, entries: number): Promise<void> {
    const limit = Math.min(entries, this.#options.limit);
    this.#page = await this.#options.fetchPage({ group: this.#group, after, limit });
    this.#at = 0;
    if (this.head === null && this.#page.next !== null) await this.#fetch(this.#page.next, entries);
  }
}

/** Compares the next keys of two cursors by UTF-16 code units, which is also the order within a partition. */
function compareHeads(a: Cursor, b: Cursor): number {
  const left = a.head?.key ?? '';
  const right = b.head?.key ?? '';
  return left < right ? -1 : left > right ? 1 : 0;
}

function removeFirst(heap: Cursor[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  heap[0] = last;
  sink(heap);
}

/** Restores the heap after its first cursor has advanced. */
function sink(heap: Cursor[]): void {
  let at = 0;
  while (true) {
    const left = 2 * at + 1;
    const right = 2 * at + 2;
    const smallest = smallerOf(heap, smallerOf(heap, at, left), right);
    if (smallest === at) return;
    swap(heap, at, smallest);
    at = smallest;
  }
}

function smallerOf(heap: readonly Cursor[], a: number, b: number): number {
  const left = heap[a];
  const right = heap[b];
  if (left === undefined || right === undefined) return a;
  return compareHeads(right, left) < 0 ? b : a;
}

function swap(heap: Cursor[], a: number, b: number): void {
  const left = heap[a];
  const right = heap[b];
  if (left === undefined || right === undefined) return;
  heap[a] = right;
  heap[b] = left;
}

const recentMax = 10_000;

/**
 * What this client has read and written, so that its reads at `one` never go back in time: such a read may
 * reach a replica that is behind. At least the 10,000 latest keys are remembered.
 */
export class SeenVersions {
  #recent = new Map<string, VersionVector>();
  /** The previous `#recent`. */
  #older: ReadonlyMap<string, VersionVector> = new Map();

  /** Remembers `version` as the newest that this client has seen of the key. */
  note(key: string, version: Version | null): void {
    if (version === null) return;
    // Drop a whole generation at once. Deleting the oldest key each time is slow, because a Map must skip
    // all deleted entries to find it.
    if (this.#recent.size >= recentMax) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(key, version.vector);
  }

  /** True if a replica with this version does not have everything that the client has seen. */
  isOutdated(key: string, version: Version | null): boolean {
    const seen = this.#recent.get(key) ?? this.#older.get(key) ?? {};
    const found: Readonly<Record<string, number>> = version?.vector ?? {};
    return Object.entries<number>(seen).some(([origin, count]) => (found[origin] ?? 0) < count);
  }
}
