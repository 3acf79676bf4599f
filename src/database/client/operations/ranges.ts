// Scans, counts and deletes ranges of keys, which all partitions share.

import type { GroupId, LogIndex } from '../../../core/model/ids.ts';
import { groupId } from '../../../core/model/ids.ts';
import { hasHighUnit } from '../../../core/model/key-intervals.ts';
import type { ScanEntry, Stored } from '../../../core/model/operation.ts';
import { argumentError, DsysError } from '../../../foundation/errors.ts';
import type { DeleteRangeOptions, Entries, ReadResult, ScanOptions } from '../api.ts';
import {
  checkKey,
  checkLimit,
  checkPrefix,
  expectKind,
  expiryOf,
  ownValue,
  type Requests,
  textOf,
} from '../dispatch/requests.ts';
import { withJson } from '../json-values.ts';
import { type PagedEntry, type SameState, sameState, scanOf } from '../scan-pages.ts';
import {
  fetchFirstPages,
  type MergeOptions,
  mergePartitions,
  type Page,
  type PageQuery,
} from './merged-scan.ts';
import { readMs, scanAtOneMs } from './monotonic-reads.ts';
import { checkRangeDelete, deletedKeysMax, deleteInPartitions } from './range-deletes.ts';
import type { FetchPage } from './snapshots.ts';
import { formatCursor, parseCursor } from './watch-cursor.ts';

export class Ranges {
  readonly #requests: Requests;
  readonly #pageEntriesMax: number;

  constructor(requests: Requests, pageEntriesMax: number) {
    this.#requests = requests;
    this.#pageEntriesMax = pageEntriesMax;
  }

  scan(options: ScanOptions, fetchPinned?: FetchPage): Entries {
    const reader = new PageReader(this.#requests, options);
    return scanOf(this.#scan(options, reader, fetchPinned), reader);
  }

  async count(options: ScanOptions): Promise<number> {
    const merging = await this.#prepare(options, new PageReader(this.#requests, options));
    const pages = await fetchFirstPages({ ...merging, range: { ...merging.range, counts: true } });
    return pages.reduce((sum, { count = 0 }) => sum + count, 0);
  }

  /** A scan comes first, so that partitions without such keys get no log entry. */
  async delete(options: DeleteRangeOptions): Promise<number> {
    checkRangeDelete(options);
    const range = { prefix: '', from: '', before: null, limit: 1, group: groupId(1) };
    this.#requests.engine.assertSupported?.({ operation: { kind: 'delete-range', ...range } });
    const reader = new PageReader(this.#requests, options);
    const pages = await fetchFirstPages(await this.#prepare({ ...options, limit: 1 }, reader));
    const used = pages.filter(({ entries, next }) => entries.length > 0 || next !== null);
    const limit = Math.min(this.#pageEntriesMax, deletedKeysMax);
    return deleteInPartitions(
      this.#requests,
      used.map(({ group }) => group),
      { ...options, limit },
    );
  }

  async *#scan(
    options: ScanOptions,
    reader: PageReader,
    fetchPinned?: FetchPage,
  ): AsyncGenerator<PagedEntry[]> {
    const merging = await this.#prepare(options, reader, fetchPinned);
    for await (const page of mergePartitions(merging)) yield page.map(toEntry);
  }

  async #prepare(
    options: ScanOptions & SameState,
    reader: PageReader,
    fetchPinned?: FetchPage,
  ): Promise<MergeOptions> {
    const limit = checkLimit(options);
    const {
      prefix = '',
      after = null,
      before,
      reverse,
      consistency = 'quorum',
      via,
      fence,
    } = options;
    if (after !== null) checkKey(after);
    if (before !== undefined) checkKey(before);
    checkPrefix(prefix);
    // Older nodes order such keys differently, and would leave some out.
    if (after !== null && hasHighUnit(after)) await this.#requests.expectUpgraded(options, readMs);
    const groups = await this.#requests.allPartitions();
    const cursor = options[sameState];
    reader.begin(groups, cursor);
    // For other scans, a node cannot answer for all partitions that it leads.
    const isShared =
      consistency === 'quorum' && (fetchPinned ?? via ?? fence ?? cursor) === undefined;
    return {
      partitions: isShared
        ? [...this.#requests.byLeader(groups).values()]
        : groups.map((group) => [group]),
      range: { prefix, after, ...(before && { before }), ...(reverse && { reverse }) },
      limit,
      pageEntriesMax: this.#pageEntriesMax,
      fetchPage: fetchPinned ?? ((query) => reader.fetch(query)),
      nextTurn: () => new Promise((done) => this.#requests.platform.nextTurn(done)),
    };
  }
}

/** Reads all pages of a partition as of the index of its first, so that a watch can continue there. */
class PageReader {
  readonly #requests: Requests;
  readonly #options: ScanOptions;
  readonly #indexes = new Map<GroupId, LogIndex>();
  /** The partitions for which `onUndecided` was called. */
  readonly #undecided = new Set<GroupId>();
  #groups: readonly GroupId[] = [];
  /** Why the pages are not those of one state of each partition. */
  #flaw: 'unreported' | 'compacted' | null = null;

  constructor(requests: Requests, options: ScanOptions) {
    this.#requests = requests;
    this.#options = options;
  }

  get cursor(): string {
    const { engine } = this.#requests;
    engine.assertSupported?.({
      operation: { kind: 'watch', group: groupId(1), what: 'prefix', text: '', after: null },
    });
    if (this.#options.consistency === 'one')
      throw argumentError('a scan at one has no cursor', 'scan at quorum');
    if (this.#flaw !== null) throw new DsysError(flaws[this.#flaw]);
    const indexes = this.#groups.flatMap((group) => this.#indexes.get(group) ?? []);
    if (indexes.length > 0 && indexes.length === this.#groups.length)
      return formatCursor(engine.clusterId, indexes);
    throw argumentError('the scan has no cursor yet', 'read its entries first');
  }

  begin(groups: readonly GroupId[], cursor: string | undefined): void {
    this.#groups = groups;
    const positions =
      cursor === undefined ? [] : parseCursor(cursor, null, groups.length).positions;
    for (const [at, { upTo }] of positions.entries()) this.#indexes.set(groupId(at + 1), upTo);
  }

  async fetch(query: PageQuery): Promise<Page> {
    const { group, others = [] } = query;
    const options = this.#options;
    const asOf = this.#indexes.get(group);
    const operation = { kind: 'scan', ...query, ...(asOf && { asOf }) } as const;
    const msDefault = options.consistency === 'one' ? scanAtOneMs : readMs;
    const page = expectKind(await this.#requests.run(operation, options, msDefault), 'scanned');
    if (page.indexes === undefined) this.#flaw = 'unreported';
    else if (asOf !== undefined && page.indexes[0] !== asOf) this.#flaw = 'compacted';
    else
      for (const [at, each] of [group, ...others].entries()) {
        const index = page.indexes[at];
        if (index) this.#indexes.set(each, index);
      }
    if (page.isUndecided && !this.#undecided.has(group)) {
      this.#undecided.add(group);
      options.onUndecided?.(group);
    }
    return page;
  }
}

const flaws = {
  unreported: {
    code: 'feature-missing',
    message: 'some nodes are too old to give a scan a cursor',
    hint: 'wait until all nodes run the same version of dsys',
  },
  compacted: {
    code: 'compacted',
    message: 'the scan has no cursor, because the changes since its start are no longer kept',
    hint: 'scan again',
  },
} as const;

function toEntry(entry: ScanEntry): PagedEntry {
  const { key, value, version } = entry;
  const plain = { key, value, version, text: textOf(value) };
  const hasMore = entry.siblings !== undefined || entry.expiresAt !== undefined;
  return hasMore ? { ...plain, ...optionalReadFields(key, entry) } : plain;
}

/** The optional fields of a read result, which most keys do not have. */
export function optionalReadFields(
  key: string,
  stored: Pick<Stored, 'value' | 'siblings' | 'expiresAt'>,
): Pick<ReadResult, 'siblings' | 'expiresAt'> {
  const { value, siblings = [] } = stored;
  const expiry = expiryOf(stored);
  return siblings.length === 0
    ? expiry
    : { ...expiry, siblings: [value, ...siblings].map((each) => withJson(key, ownValue(each))) };
}
