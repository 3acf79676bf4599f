// The merged scan of all partitions has the same result as sorting all keys.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ScanEntry } from '../../../../src/core/model/operation.ts';
import {
  mergePartitions,
  type Page,
  type PageQuery,
} from '../../../../src/database/client/operations/monotonic-reads.ts';
import { hashText } from '../../../../src/foundation/wire/key-hash.ts';
import { version } from '../responses.ts';

const entry = (key: string): ScanEntry => ({ key, value: new Uint8Array(), version: version(1) });
const byCodeUnit = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/** Partitions that answer in pages of at most `pageMax` entries. */
function pager(keys: readonly string[], partitions: number, pageMax: number) {
  let pages = 0;
  let fetched = 0;
  const fetchPage = async ({ group, after, limit }: PageQuery): Promise<Page> => {
    pages += 1;
    const rest = keys
      .filter(
        (key) => 1 + (hashText(key) % partitions) === group && (after === null || key > after),
      )
      .sort(byCodeUnit);
    const entries = rest.slice(0, Math.min(limit, pageMax)).map(entry);
    const next = entries.length < rest.length ? (entries.at(-1)?.key ?? null) : null;
    fetched += entries.length;
    return { entries, next };
  };
  return { fetchPage, pages: () => pages, fetched: () => fetched };
}

async function keysOf(entries: AsyncIterable<ScanEntry>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of entries) keys.push(key);
  return keys;
}

test('a scan returns every key once, in order, up to the limit', async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.string({ minLength: 1, unit: 'binary' }), { maxLength: 60 }),
      fc.integer({ min: 1, max: 9 }),
      fc.integer({ min: 1, max: 4 }),
      fc.option(fc.integer({ min: 1, max: 30 }), { nil: Number.POSITIVE_INFINITY }),
      async (keys, partitions, pageMax, limit) => {
        const { fetchPage } = pager(keys, partitions, pageMax);
        const merged = await keysOf(
          mergePartitions({ partitions, after: null, limit, pageEntriesMax: 1000, fetchPage }),
        );
        const sorted = [...keys].sort(byCodeUnit);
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
  for await (const { key } of mergePartitions({
    partitions: 2,
    after: null,
    limit: 100,
    pageEntriesMax: 1000,
    fetchPage,
  })) {
    expect(key).toBe('key 0');
    break;
  }
  expect(pages()).toBe(2);
});

test('a short scan does not fetch its whole limit from every partition', async () => {
  const keys = Array.from({ length: 1000 }, (_, i) => `key ${i}`);
  const { fetchPage, fetched } = pager(keys, 32, 1000);
  const scan = mergePartitions({
    partitions: 32,
    after: null,
    limit: 25,
    pageEntriesMax: 1000,
    fetchPage,
  });
  expect(await keysOf(scan)).toEqual(keys.toSorted().slice(0, 25));
  expect(fetched()).toBeLessThan(200);
});
