// The contract of both engines under contention, across elections, and with ten times the usual sizes.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Db } from '../../src/database/client/api.ts';
import { startCluster, type TestCluster } from '../../src/harness/testing/testing.ts';

const patient = { timeoutMs: 60_000 };
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at + 1);
const sorted = (all: number[]) => all.toSorted((a, b) => a - b);
const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'ok',
    ({ code }) => code,
  );

describe.each(['dsys', 'etcd'] as const)('%s', (engine) => {
  let cluster: TestCluster;
  let db: Db;
  let clients: Db[];
  const clientAt = (at: number) => clients[at] as Db;

  beforeAll(async () => {
    cluster = await startCluster({ engine });
    clients = await Promise.all(numbers(20).map(() => cluster.connect()));
    db = clientAt(0);
  });
  afterAll(() => cluster.stop());
  beforeEach(async () => {
    await cluster.start();
    await cluster.waitFor('converged', patient);
    await cluster.reset();
  });

  const increments = {
    incr: async (client: Db) => (await client.incr('n', 1, patient)).value,
    batch: async (client: Db) => (await client.batch([{ incr: 'n' }], patient)).sums[0] ?? 0,
    transaction: (client: Db) => client.transaction((tx) => tx.incr('n'), patient),
  };

  describe.each(Object.entries(increments))('200 concurrent increments by %s', (_, increment) => {
    test.each([1, 2, 20])('from %i clients all get their own number', async (count) => {
      const sums = await Promise.all(numbers(200).map((at) => increment(clientAt(at % count))));
      expect(sorted(sums)).toEqual(numbers(200));
      expect((await db.get('n', patient)).text).toBe('200');
    });
  });

  test('concurrent writes that keep a TTL all succeed', async () => {
    await db.put('a', '0', { ttlMs: 3_600_000, ...patient });
    const { expiresAt } = await db.get('a', patient);
    const keep = { value: '1', ttlMs: 'keep' } as const;
    const writes = clients.flatMap((client) => [
      client.put('a', '1', { ttlMs: 'keep', ...patient }),
      client.batch([{ put: 'a', ...keep }], patient),
    ]);
    await Promise.all(writes);
    expect(await db.get('a', patient)).toMatchObject({ text: '1', expiresAt });
  });

  test('increments across an election are counted unless they have failed', async () => {
    let isOver = false;
    const sums: number[] = [];
    let unknown = 0;
    const count = async (client: Db) => {
      while (!isOver)
        await client.incr('n', 1, patient).then(
          ({ value }) => sums.push(value),
          ({ outcome }) => (unknown += Number(outcome === 'unknown')),
        );
    };
    const running = numbers(40).map((at) => count(clientAt(at % 4)));
    await expect.poll(() => sums.length, { timeout: 60_000 }).toBeGreaterThan(100);
    await cluster.kill('leader');
    const before = sums.length;
    await expect.poll(() => sums.length, { timeout: 60_000 }).toBeGreaterThan(before + 100);
    isOver = true;
    await Promise.all(running);
    expect(new Set(sums).size).toBe(sums.length);
    const total = Number((await db.get('n', patient)).text);
    expect(total).toBeGreaterThanOrEqual(sums.length);
    expect(total).toBeLessThanOrEqual(sums.length + unknown);
  });

  test('a value is missing for every operation once its TTL is over, also after an election', async () => {
    const keys = [
      'get',
      'create',
      'replace',
      'incr',
      'keep',
      'batch',
      'range',
      ...numbers(70).map(String),
    ];
    const puts = keys.map((put) => ({ put, value: '5', ttlMs: 6000 }));
    const { versions } = await db.batch(puts, patient);
    const [version = 0] = versions.slice(2).map((each) => each?.index ?? 0);
    const entries = await Array.fromAsync(db.scan(patient));
    const deadline = Math.max(...entries.map(({ expiresAt }) => Number(expiresAt)));
    const reach = (ms: number) =>
      expect.poll(Date.now, { timeout: 60_000, interval: 10 }).toBeGreaterThan(ms);
    await reach(deadline - 4000);
    await cluster.kill('leader');
    await expect
      .poll(() => codeOf(db.put('elected', '', { timeoutMs: 2000 })), { timeout: 60_000 })
      .toBe('ok');
    await db.del('elected', patient);
    await reach(deadline);
    // dsys nodes delete an expired value within a tick.
    if (engine === 'dsys') await expect.poll(() => db.count(patient), { timeout: 60_000 }).toBe(0);
    expect((await db.get('get', patient)).found).toBe(false);
    expect(await Array.fromAsync(db.scan(patient))).toEqual([]);
    expect(await codeOf(db.put('create', 'x', { ifVersion: 0, ...patient }))).toBe('ok');
    expect(await codeOf(db.put('replace', 'x', { ifVersion: version, ...patient }))).toBe(
      'condition-failed',
    );
    const checks = puts
      .map(({ put }, at) => ({ check: put, version: versions[at]?.index ?? 0 }))
      .slice(-70);
    expect(await codeOf(db.batch(checks, patient))).toBe('condition-failed');
    expect((await db.incr('incr', 1, patient)).value).toBe(1);
    await db.put('keep', 'x', { ttlMs: 'keep', ...patient });
    expect((await db.batch([{ get: 'batch' }], patient)).values).toMatchObject([{ found: false }]);
    expect(await db.deleteRange({ prefix: 'range', ...patient })).toBe(0);
    const left = await Array.fromAsync(db.scan(patient), ({ key, expiresAt }) => [key, expiresAt]);
    expect(left).toEqual([
      ['create', undefined],
      ['incr', undefined],
      ['keep', undefined],
    ]);
  });

  test('a batch checks and writes 128 keys, and deletes 100 values of a mebibyte', async () => {
    const puts = numbers(128).map((at) => ({ put: `k${at}`, value: 'x', ttlMs: 3_600_000 }));
    const { versions } = await db.batch(puts, patient);
    await db.batch(
      puts.map((each, at) => ({ ...each, ifVersion: versions[at]?.index ?? 0 })),
      patient,
    );
    const keys = numbers(100).map((at) => `large${at}`);
    for (const key of keys) await db.put(key, Buffer.alloc(1 << 20), patient);
    const sizes = await Array.fromAsync(
      db.scan({ prefix: 'large', ...patient }),
      ({ value }) => value.length,
    );
    expect(sizes).toEqual(keys.map(() => 1 << 20));
    await db.batch(
      keys.map((del) => ({ del })),
      patient,
    );
    expect(await db.count(patient)).toBe(128);
  });

  test('12,000 values with a TTL are scanned, watched and deleted', async () => {
    const keys = numbers(12_000).map((at) => `k${String(at).padStart(5, '0')}`);
    const changes = db.watch({ prefix: 'k' });
    await changes.ready;
    const watched = (async () => {
      const seen: string[] = [];
      for await (const { key } of changes) if (seen.push(key) === keys.length) break;
      return seen;
    })();
    for (let at = 0; at < keys.length; at += 100)
      await db.batch(
        keys.slice(at, at + 100).map((put) => ({ put, value: '', ttlMs: 3_600_000 })),
        patient,
      );
    expect((await watched).sort()).toEqual(keys);
    expect(
      await Array.fromAsync(db.scan(patient), ({ key, expiresAt }) => expiresAt && key),
    ).toEqual(keys);
    expect(await db.deleteRange({ prefix: 'k', ...patient })).toBe(keys.length);
  });
});
