// Leases, scan cursors and the order of watches of the real client, against a simulated cluster.

import { expect, test, vi } from 'vitest';
import { features } from '../../../../src/core/model/control-row.ts';
import { nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import { Database } from '../../../../src/database/client/database.ts';
import { RoutingTable } from '../../../../src/database/client/dispatch/routing.ts';
import { checkExpiry } from '../../../../src/database/client/operations/key-leases.ts';
import { checkedDb } from '../../../../src/database/client/validation/checked-client.ts';
import { inCluster } from '../simulated.ts';

test('a watch does not see renewals, and the keys of a closed client end within a TTL and a second', () =>
  inCluster(async (db, { open, sleep, now }) => {
    const holder = open();
    const lease = await holder.lease({ ttlMs: 2000 });
    await holder.batch(['a', 'b'].map((put) => ({ put, value: '1', lease })));
    const changes = db.watch();
    await changes.ready;
    await sleep(7000);
    await holder.close();
    const closedAt = now();
    for (const _ of 'ab') expect((await changes.next()).value.value).toBeNull();
    expect(now() - closedAt).toBeGreaterThan(1000);
    expect(now() - closedAt).toBeLessThan(3000);
    expect(lease.lost.aborted).toBe(true);
    await changes.return?.();
  }));

test('a put with a lease that never began is refused', () =>
  inCluster(async (db) => {
    await expect(db.put('a', '1', { lease: 1e9 })).rejects.toThrow(/^put/);
    expect(await db.count()).toBe(0);
  }));

test('a scan has no cursor before its entries, at one, or after its changes were dropped', () =>
  inCluster(
    async (db) => {
      const keys = Array.from({ length: 40 }, (_, at) => `k${at}`).sort();
      await Promise.all(keys.map((key) => db.put(key, 'old')));
      const scan = db.scan();
      expect(() => scan.cursor).toThrow('no cursor yet');
      const found: string[] = [];
      for await (const { key } of scan)
        if (found.push(key) === 1) await Promise.all(keys.map((each) => db.put(each, 'new')));
      expect(found).toEqual(keys);
      expect(() => scan.cursor).toThrow(expect.objectContaining({ code: 'compacted' }));
      const weak = db.scan({ consistency: 'one' });
      await Array.fromAsync(weak);
      expect(() => weak.cursor).toThrow('at one');
    },
    { limits: { scanEntriesMax: 2, changeBytesMax: 2000 } },
  ));

/** No node has a replica of another's partitions, so only the messages of this test carry its clock. */
const apart = { partitions: 6, replicationFactor: 1, leaders: 'spread' } as const;
const skewed = (node: string) => ({
  ...apart,
  faults: [{ kind: 'skew', node: nodeId(node), at: tick(10), for: 1900, ms: 3_600_000 } as const],
});
const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);

async function take(db: Db, from: string, count: number) {
  const changes = db.watch({ from });
  const taken = [];
  for await (const { key, text } of changes) if (taken.push([key, text]) === count) break;
  return taken;
}

async function cursorOf(db: Db): Promise<string> {
  const scan = db.scan();
  await Array.fromAsync(scan);
  return scan.cursor;
}

test('writes of one client keep their order although a clock is an hour ahead', () =>
  inCluster(async (db) => {
    const from = await cursorOf(db);
    for (const key of keys) await db.put(key, '');
    expect((await take(db, from, keys.length)).map(([key]) => key)).toEqual(keys);
  }, skewed('node2')));

test('a transaction follows the earlier writes of its keys although its anchor has a slower clock', async () => {
  for (const node of ['node1', 'node2', 'node3'])
    await inCluster(async (db, { open }) => {
      const from = await cursorOf(db);
      await Promise.all(keys.map((key) => db.put(key, 'first')));
      await open().batch(keys.map((put) => ({ put, value: 'second' })));
      const texts = (await take(db, from, 2 * keys.length)).map(([, text]) => text);
      expect(texts).toEqual(texts.toSorted());
    }, skewed(node));
});

test('a lease can be used before all nodes have heard of it', () =>
  inCluster(async (db) => {
    await db.count();
    await using lease = await db.lease();
    await Promise.all(keys.map((key) => db.put(key, '', { lease })));
    expect(await db.count()).toBe(keys.length);
  }, apart));

test('a client refuses what older nodes would ignore, before it sends anything', async () => {
  const submit = vi.fn(async () => ({ kind: 'control' }));
  const engine = { featureLevel: features.largeTransactions, nodes: [nodeId('node1')], submit };
  const routing = new RoutingTable({ nodes: engine.nodes, partitions: 1 });
  const db = new Database({
    engine,
    routing,
    id: 'a',
    scanEntriesMax: 10,
    platform: { nowMs: () => 0 },
  } as never);
  const calls = [
    db.put('a', '', { lease: 3 }),
    db.put('a', '', { ttlMs: 'keep' }),
    db.batch([{ put: 'a', value: '', lease: 3 }]),
    db.incr('a', 1, { ttlMs: 5 }),
    db.count(),
    db.lease(),
    Array.fromAsync(db.scan({ after: '😀' })),
    Array.fromAsync(db.scan({ reverse: true })),
    Array.fromAsync(db.scan({ before: 'a' })),
  ];
  const codes = await Promise.all(calls.map((call) => call.catch(({ code }) => code)));
  expect(codes).toEqual(calls.map(() => 'feature-missing'));
  for (const call of submit.mock.calls)
    expect(call).toMatchObject([{ operation: { kind: 'control' } }]);
});

test('a scan leaves out an undefined bound, but a range delete refuses it', () =>
  inCluster(async (unchecked) => {
    const db = checkedDb(unchecked);
    const range = { prefix: 'a', after: undefined, via: undefined } as object;
    await db.put('a', '');
    await expect(db.deleteRange(range)).rejects.toThrow('after is undefined');
    await expect(db.deleteRange({})).rejects.toThrow('needs prefix');
    expect(await Array.fromAsync(db.scan(range))).toHaveLength(1);
  }));

test('a lease of another cluster is refused', () =>
  inCluster(async (db) => {
    await using lease = await db.lease();
    const other = { engine: { clusterId: 'other' } } as never;
    expect(() => checkExpiry(other, 'a', { lease })).toThrow('another cluster');
  }));
