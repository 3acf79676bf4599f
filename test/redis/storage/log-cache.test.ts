// The collections in memory hold exactly what a head stands for.

import { expect, it } from 'vitest';
import type { List } from '../../../src/redis/collections/list.ts';
import { Gateway } from '../../../src/redis/session.ts';
import { storageLimits } from '../../../src/redis/storage/changes.ts';
import { decodeHead } from '../../../src/redis/storage/encoding.ts';
import { LogCache, StaleRead } from '../../../src/redis/storage/log-cache.ts';
import { clientOf, MemoryStore } from '../memory-store.ts';

/** An empty cache, and two heads of one list that differ by a segment. */
async function twoHeads() {
  const store = new MemoryStore();
  const send = clientOf(
    new Gateway(store, { ...storageLimits, wholeCountMax: 2, tailBytesMax: 0 }),
  );
  const headAfter = async (line: string) => {
    await send(line);
    const { value, version } = await store.get('queue');
    const head = decodeHead(value) ?? expect.unreachable();
    return { key: 'queue', head, version: version?.index ?? 0 };
  };
  const older = await headAfter('rpush queue a b c');
  const newer = await headAfter('rpush queue d');
  return { cache: new LogCache(store), older, newer };
}

it('a collection is returned only for the head that it has reached', async () => {
  const { cache, older, newer } = await twoHeads();
  await cache.load(older);
  expect(cache.valueAt(newer.head)).toBeNull();
  await cache.load(newer);
  expect(cache.valueAt(older.head)).toBeNull();
  await expect(cache.load(older)).rejects.toThrow(StaleRead);
});

it('what an aborted script has changed does not return with a load that was in progress', async () => {
  const { cache, older, newer } = await twoHeads();
  await cache.load(older);
  const loading = cache.load(newer);
  const list = cache.valueAt(older.head)?.content as List;
  list.insert(0, 'uncommitted');
  cache.forget(older.head.log);
  await loading;
  const loaded = cache.valueAt(newer.head)?.content as List;
  expect(loaded.slice()).toEqual(['a', 'b', 'c', 'd']);
});
