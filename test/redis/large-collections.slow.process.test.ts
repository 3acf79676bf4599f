// Large collections and large transactions on a real cluster, and the commands of dsys that meet them.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { internalPrefix } from '../../src/database/client/validation/reserved-keys.ts';
import { startCluster } from '../../src/harness/testing/testing.ts';
import { Lab } from '../commands/lab.ts';
import {
  collectionKeys,
  connectOnce,
  contents,
  fill,
  internalKeys,
  numbers,
  patiently,
} from './large-collections.ts';

const elements = numbers(3000);
const whole = (all: string[]) => collectionKeys.map(() => all);

async function openLab() {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const dsys = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await lab.run(line.split(' '));
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const keys = async (options: string) =>
    (await dsys(`scan --quiet ${options}`)).split('\n').filter(Boolean);
  const port = lab.basePort + 29;
  expect((await lab.up('--name', 'a', '--nodes', '1', '--redis', String(port))).code).toBe(0);
  return { dsys, keys, port };
}

describe('a large collection', () => {
  test('is one key for scan and del, and reset leaves nothing of it', async () => {
    const { dsys, keys, port } = await openLab();
    using redis = connectOnce(`127.0.0.1:${port}`);
    await fill(redis, elements);
    await redis.set('~last', 'x');
    expect(await keys('--name a')).toEqual([...collectionKeys, '~last']);
    expect(await keys('--name a --limit 6')).toEqual([...collectionKeys, '~last']);
    await dsys('del list --name a');
    expect(await redis.llen('list')).toBe(0);
    const logs = () => keys(`--name a --prefix ${internalPrefix}logs/`);
    await vi.waitFor(async () => expect(await logs()).toHaveLength(4), patiently);
    expect(await dsys('reset --name a --yes')).toContain('deleted 5 keys');
    expect(await keys(`--name a --prefix ${internalPrefix}`)).toEqual([]);
    expect(await contents(redis)).toEqual(whole([]));
  });

  test('is whole after copy and snapshot, and can be changed there', async () => {
    const { dsys, keys, port } = await openLab();
    using redis = connectOnce(`127.0.0.1:${port}`);
    await fill(redis, elements);
    await redis.expire('list', 36_000);
    expect(await dsys('snapshot save saved --name a')).toContain('saved 5 keys');
    await dsys('redis --stop --name a');
    await dsys('snapshot restore saved --name b --timeout 200s');
    const expectWholeInB = async () => {
      await vi.waitFor(() => redis.dbsize(), patiently);
      expect(await contents(redis)).toEqual(whole(elements));
      expect(await redis.ttl('list')).toBeGreaterThan(30_000);
      await fill(redis, ['3000']);
      expect(await contents(redis)).toEqual(whole(numbers(3001)));
    };
    await dsys(`redis --port ${port} --name b`);
    await expectWholeInB();
    expect(await dsys('copy a b')).toContain('copied 5 keys');
    await expectWholeInB();
    await dsys('reset --name b --yes');
    expect(await dsys('copy a b --prefix li')).toContain('copied 1 key');
    expect(await keys('--name b')).toEqual(['list']);
    expect(await redis.lrange('list', 0, -1)).toEqual(elements);
    await redis.del('list');
    const internal = () => keys(`--name b --prefix ${internalPrefix}`);
    await vi.waitFor(async () => expect(await internal()).toEqual([]), patiently);
  });

  test('expires with its segments, and the history stays valid', async () => {
    await using cluster = await startCluster({ redis: true });
    using redis = connectOnce(cluster.redisUrl);
    const db = await cluster.connect();
    await fill(redis, elements);
    for (const key of collectionKeys) await redis.expire(key, 3600);
    await fill(redis, ['3000']);
    expect(await contents(redis)).toEqual(whole(numbers(3001)));
    expect(await internalKeys(db)).not.toEqual([]);
    await cluster.advance('2h');
    expect(await contents(redis)).toEqual(whole([]));
    await vi.waitFor(async () => expect(await internalKeys(db)).toEqual([]), patiently);
    expect(await cluster.check()).toMatchObject({ excluded: [] });
    await fill(redis, elements);
    await cluster.reset();
    expect(await internalKeys(db)).toEqual([]);
    await fill(redis, elements);
    expect(await cluster.check()).toMatchObject({ excluded: [] });
  });
});

describe('a large transaction', () => {
  test('of a script or of MULTI is seen whole or not at all', async () => {
    await using cluster = await startCluster({ redis: true });
    using redis = connectOnce(cluster.redisUrl);
    const db = await cluster.connect();
    const keys = elements.map((n) => `key:${n}`);
    const samples = keys.filter((_, at) => at % 100 === 0).map((get) => ({ get }));
    const sample = async () => {
      const { values } = await db.batch(samples, { timeoutMs: patiently.timeout });
      expect(new Set(values.map(({ text }) => text)).size).toBe(1);
    };
    const whileSampling = async (write: Promise<unknown>) => {
      let isDone = false;
      const read = async () => {
        while (!isDone) await sample();
      };
      const end = () => {
        isDone = true;
      };
      await Promise.all([write.finally(end), read()]);
    };
    const increment = "for _, key in ipairs(KEYS) do redis.call('incr', key) end";
    await whileSampling(redis.eval(increment, keys.length, ...keys));
    await whileSampling(redis.multi(keys.map((key) => ['incr', key])).exec());
    expect(await redis.mget(keys)).toEqual(keys.map(() => '2'));
    const tooMany = "for i = 0, 16384 do redis.call('set', 'key:' .. i, 'x') end";
    await expect(redis.eval(tooMany, 0)).rejects.toThrow('can have 16384 keys');
    expect([await redis.get('key:0'), await redis.dbsize()]).toEqual(['2', keys.length]);
  });

  test('can have 16,384 keys, and no more', async () => {
    await using cluster = await startCluster();
    const db = await cluster.connect();
    const putAll = (count: number, value: string) =>
      db.transaction(
        (tx) => {
          for (const key of numbers(count)) tx.put(key, value);
        },
        { timeoutMs: patiently.timeout },
      );
    await putAll(16_384, 'first');
    const texts: unknown[] = [];
    for await (const { text } of db.scan({ timeoutMs: patiently.timeout })) texts.push(text);
    expect(texts).toEqual(Array(16_384).fill('first'));
    // Without nodes, only the client can refuse it.
    await cluster.kill('all');
    await expect(putAll(16_385, 'second')).rejects.toMatchObject({ code: 'invalid-argument' });
  });
});
