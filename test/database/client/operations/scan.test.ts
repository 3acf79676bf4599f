// The merged scan of all partitions has the same result as sorting all keys.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { groupId } from '../../../../src/core/model/ids.ts';
import type { ScanEntry } from '../../../../src/core/model/operation.ts';
import {
  mergePartitions,
  type Page,
  type PageQuery,
} from '../../../../src/database/client/operations/merged-scan.ts';
import { hashText } from '../../../../src/foundation/wire/key-hash.ts';
import { version } from '../responses.ts';

const entry = (key: string): ScanEntry => ({ key, value: new Uint8Array(), version: version(1) });
const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

/** Partitions that answer in pages of at most `pageMax` entries. */
function pager(keys: readonly string[], partitions: number, pageMax: number) {
  let pages = 0;
  let fetched = 0;
  const fetchPage = async ({ group, after, limit }: PageQuery): Promise<Page> => {
    pages += 1;
    const rest = keys
      .filter((key) => 1 + (hashText(key) % partitions) === group && byBytes(key, after ?? '') > 0)
      .sort(byBytes);
    const entries = rest.slice(0, Math.min(limit, pageMax)).map(entry);
    const next = entries.length < rest.length ? (entries.at(-1)?.key ?? null) : null;
    fetched += entries.length;
    return { entries, next };
  };
  return { fetchPage, pages: () => pages, fetched: () => fetched };
}

interface Merged {
  partitions: number;
  limit?: number;
  fetchPage(query: PageQuery): Promise<Page>;
}

async function* merge({ partitions: count, ...options }: Merged) {
  const partitions = Array.from({ length: count }, (_, at) => [groupId(at + 1)]);
  const defaults = {
    range: { prefix: '', after: null },
    limit: Number.POSITIVE_INFINITY,
    pageEntriesMax: 1000,
  };
  const pages = mergePartitions({ ...defaults, partitions, nextTurn: async () => {}, ...options });
  for await (const page of pages) yield* page;
}

const keysOf = (entries: AsyncIterable<ScanEntry>) => Array.fromAsync(entries, ({ key }) => key);

test('a scan returns every key once, in order, up to the limit', async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.string({ minLength: 1, unit: 'binary' }), { maxLength: 60 }),
      fc.integer({ min: 1, max: 9 }),
      fc.integer({ min: 1, max: 4 }),
      fc.option(fc.integer({ min: 1, max: 30 }), { nil: Number.POSITIVE_INFINITY }),
      async (keys, partitions, pageMax, limit) => {
        const { fetchPage } = pager(keys, partitions, pageMax);
        const merged = await keysOf(merge({ partitions, limit, fetchPage }));
        const sorted = [...keys].sort(byBytes);
        expect(merged).toEqual(
          limit === Number.POSITIVE_INFINITY ? sorted : sorted.slice(0, limit),
        );
      },
    ),
    { numRuns: 60 },
  );
});

test('a scan that is abandoned fetches no more pages', async () => {
  const keys = Array.from({ length: 100 }, (_, i) => `key ${i}`);
  const { fetchPage, pages } = pager(keys, 2, 10);
  for await (const { key } of merge({ partitions: 2, limit: 100, fetchPage })) {
    expect(key).toBe('key 0');
    break;
  }
  expect(pages()).toBe(2);
});

test('a short scan does not fetch its whole limit from every partition', async () => {
  const keys = Array.from({ length: 1000 }, (_, i) => `key ${i}`);
  const { fetchPage, fetched } = pager(keys, 32, 1000);
  const scan = merge({ partitions: 32, limit: 25, fetchPage });
  expect(await keysOf(scan)).toEqual(keys.toSorted().slice(0, 25));
  expect(fetched()).toBeLessThan(200);
});

test('a page that fails ahead of its use is requested again, and then its failure counts', async () => {
  const keys = Array.from({ length: 100 }, (_, i) => `key ${i}`);
  const failingAt = (...numbers: number[]) => {
    const { fetchPage, pages } = pager(keys, 1, 10);
    return merge({
      partitions: 1,
      async fetchPage(query) {
        const page = await fetchPage(query);
        if (numbers.includes(pages())) throw new Error('timed out');
        return page;
      },
    });
  };
  expect(await keysOf(failingAt(3))).toEqual(keys.toSorted());
  await expect(keysOf(failingAt(3, 4))).rejects.toThrow('timed out');
});

test('a single partition keeps its own order, and a page may be empty', async () => {
  const pages = [
    { entries: [entry('\uFFFD'), entry('😀')], next: '😀' },
    { entries: [], next: '😁' },
    { entries: [entry('😂')], next: null },
  ];
  const scan = merge({ partitions: 1, fetchPage: async () => pages.shift() as Page });
  expect(await keysOf(scan)).toEqual(['\uFFFD', '😀', '😂']);
});
