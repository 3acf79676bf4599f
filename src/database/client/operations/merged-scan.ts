// Merges the partitions into one scan in key order. Each round fetches a page of the partitions that are
// running low, and passes on the entries up to the first key that any partition has reached. The
// partitions are read at different times, so the result is no snapshot.

import { firstWhere } from '../../../core/model/binary-search.ts';
import type { GroupId } from '../../../core/model/ids.ts';
import { hasHighUnit, precedes } from '../../../core/model/key-intervals.ts';
import type { GroupPage, Others, ScanEntry } from '../../../core/model/operation.ts';
import {
  listPacked,
  type PackedEntries,
  type PackedEntry,
  unpackEntry,
} from '../../../core/model/packed-row.ts';
import type { ScanOperation, ScanRange } from '../../../core/model/scan-operation.ts';
import { paginate } from '../../../foundation/pages.ts';

export interface Page extends Others<GroupPage> {
  readonly entries: readonly ScanEntry[];
  readonly packed?: PackedEntries;
  /** The next page follows this key; null at the end. */
  readonly next: string | null;
}

export type PageQuery = Omit<ScanOperation, 'kind' | 'pin'>;

export interface MergeOptions {
  /** All partitions. One request asks for the first pages of those in the same list. */
  readonly partitions: readonly (readonly GroupId[])[];
  readonly range: Omit<ScanRange, 'limit'>;
  /** Maximum number of entries. */
  readonly limit: number;
  readonly pageEntriesMax: number;
  fetchPage(query: PageQuery): Promise<Page>;
  /** Lets the event loop send requests and receive pages. */
  nextTurn(): Promise<void>;
}

type Fetched = ScanEntry | PackedEntry;

/** The first pages are small, because the scan cannot yield an entry until every partition has sent one. */
const firstPageEntriesMax = 128;
/** The later pages of all partitions together. More would take memory, and keep a node from other clients. */
const roundEntries = 16_000;

export async function* mergePartitions(options: MergeOptions): AsyncGenerator<ScanEntry[]> {
  const cursors = (await fetchFirstPages(options)).map((page) => new Cursor(page, options));
  const share = Math.ceil(roundEntries / cursors.length);
  const pageEntriesMax = Math.min(options.pageEntriesMax, share);
  let left = options.limit;
  const refill = () =>
    cursors.filter(({ isLow }) => isLow).map((each) => each.fetch(Math.min(pageEntriesMax, left)));
  for (let round = 0; ; round++) {
    const runs = takeReady(cursors, options);
    const count = Math.min(
      left,
      runs.reduce((sum, { length }) => sum + length, 0),
    );
    left -= count;
    const goesOn = left > 0 && cursors.some(({ hasMore }) => hasMore);
    // A caller that has come this far probably reads on, so the nodes work while it does. If it blocks the
    // event loop, such a request can time out, so its failure does not count: the page is requested again.
    const ahead = goesOn && round > 0 ? Promise.allSettled(refill()) : null;
    for (const page of paginate(merge(runs, options).values().take(count).map(unpackIfNeeded))) {
      if (ahead !== null) await options.nextTurn();
      yield page;
    }
    if (!goesOn) return;
    await ahead;
    await Promise.all(refill());
  }
}

/** A partition that has no entry may be left out. */
export async function fetchFirstPages(options: MergeOptions): Promise<GroupPage[]> {
  const { partitions, range, pageEntriesMax } = options;
  // The hash spreads the keys evenly, so a partition rarely has more than this of a scan's first entries.
  const likelyMax = 2 * Math.ceil(options.limit / partitions.flat().length) + 2;
  const limit = Math.min(likelyMax, firstPageEntriesMax, pageEntriesMax, options.limit);
  const open = async ([group, ...others]: readonly GroupId[]): Promise<GroupPage[]> => {
    if (group === undefined) return [];
    const query = { ...range, group, limit, ...(others.length > 0 && { others }) };
    const page = await options.fetchPage(query);
    const alone = await Promise.all((page.unserved ?? others).map((each) => open([each])));
    return [{ ...page, group }, ...(page.others ?? []), ...alone.flat()];
  };
  return (await Promise.all(partitions.map(open))).flat();
}

/** Removes the entries before which no partition can send another. */
function takeReady(cursors: readonly Cursor[], options: MergeOptions): Fetched[][] {
  let slowest: Cursor | undefined;
  for (const each of cursors)
    if (each.hasMore && (!slowest || comesFirst(each.reached, slowest.reached, options)))
      slowest = each;
  return cursors.map((each) => each.take(each === slowest ? undefined : slowest?.reached));
}

function comesFirst(a: string, b: string, { range }: MergeOptions): boolean {
  return range.reverse ? precedes(b, a) : precedes(a, b);
}

function merge(runs: readonly (readonly Fetched[])[], options: MergeOptions): Fetched[] {
  const entries = ([] as Fetched[]).concat(...runs);
  if (runs.length === 1) return entries;
  // Sorting takes a tenth of a scan's time, and most scans can use the plain comparison.
  if (options.range.reverse || entries.some(({ key }) => hasHighUnit(key)))
    return entries.sort((a, b) => (comesFirst(a.key, b.key, options) ? -1 : 1));
  return entries.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** Entries are unpacked late, so that the garbage collector need not copy them while they wait. */
function unpackIfNeeded(entry: Fetched): ScanEntry {
  return 'view' in entry ? unpackEntry(entry) : entry;
}

class Cursor {
  readonly #options: MergeOptions;
  #lastPage: Omit<GroupPage, 'entries'> & { readonly length: number };
  #entries: Fetched[];

  constructor({ group, entries, next }: GroupPage, options: MergeOptions) {
    this.#options = options;
    this.#lastPage = { group, next, length: entries.length };
    this.#entries = [...entries];
  }

  get hasMore(): boolean {
    return this.#lastPage.next !== null;
  }

  /** The partition has sent all its keys up to this one. */
  get reached(): string {
    return this.#lastPage.next ?? '';
  }

  get isLow(): boolean {
    return this.hasMore && 2 * this.#entries.length <= this.#lastPage.length;
  }

  async fetch(limit: number): Promise<void> {
    const { group } = this.#lastPage;
    const { range } = this.#options;
    const rest = range.reverse ? { before: this.reached } : { after: this.reached };
    // PBFT has one partition. Its older nodes would drop this field, and then find the signature wrong.
    const packs = this.#options.partitions.flat().length > 1 && { packs: true };
    const page = await this.#options.fetchPage({ ...range, ...rest, group, limit, ...packs });
    const { packed, next } = page;
    const runs = [page.entries, packed ? listPacked(packed) : []];
    const entries = merge(
      runs.filter(({ length }) => length > 0),
      this.#options,
    );
    this.#entries = this.#entries.concat(entries);
    this.#lastPage = { group, next, length: entries.length };
  }

  /** Removes the entries up to the key `last`, or all of them. */
  take(last: string | undefined): Fetched[] {
    const count = firstWhere(
      this.#entries,
      ({ key }) => last !== undefined && comesFirst(last, key, this.#options),
    );
    return this.#entries.splice(0, count);
  }
}
