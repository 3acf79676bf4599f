// Large collections on the etcd engine, whose transactions have at most 128 operations.

import { expect, test, vi } from 'vitest';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import {
  collectionKeys,
  connectOnce,
  contents,
  fill,
  internalKeys,
  numbers,
  patiently,
} from '../../redis/large-collections.ts';

test('large collections can be changed, and leave nothing when they are deleted', async () => {
  await using cluster = await startCluster({ engine: 'etcd', redis: true });
  using redis = connectOnce(cluster.redisUrl);
  const db = await cluster.connect();
  const elements = numbers(20_100);
  await fill(redis, elements.slice(0, 20_000));
  for (const each of elements.slice(20_000)) await fill(redis, [each]);
  expect(await contents(redis)).toEqual(collectionKeys.map(() => elements));
  expect(await redis.keys('*')).toEqual(collectionKeys);
  await redis.del('list');
  await redis.set('hash', 'small');
  await cluster.reset();
  await vi.waitFor(async () => expect(await internalKeys(db)).toEqual([]), patiently);
});

test('a transaction beyond the limit of etcd is refused, and changes nothing', async () => {
  await using cluster = await startCluster({ engine: 'etcd', redis: true });
  using redis = connectOnce(cluster.redisUrl);
  const db = await cluster.connect();
  const elements = numbers(1000);
  await redis.rpush('list', ...elements);
  const script = `redis.call('lpop', 'list') for i = 1, 200 do redis.call('rpush', 'new', i) end
    for i = 1, ARGV[1] do redis.call('incr', 'key:' .. i) end`;
  for (const count of [127, 1000])
    await expect(redis.eval(script, 0, count)).rejects.toThrow(/^ERR .*too many operations/);
  const multi = redis.multi(elements.map((key) => ['incr', key]));
  await expect(multi.exec()).rejects.toThrow(/^ERR .*too many operations/);
  expect(await redis.keys('*')).toEqual(['list']);
  expect(await redis.lrange('list', 0, -1)).toEqual(elements);
  await redis.eval(script, 0, 100);
  expect([await redis.dbsize(), await redis.llen('list')]).toEqual([102, 999]);
  await redis.flushall();
  await vi.waitFor(async () => expect(await internalKeys(db)).toEqual([]), patiently);
});
