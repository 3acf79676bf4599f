// A scan or a watch of a prefix sends one request to each leading node, however many partitions it leads.

import { afterEach, expect, it, vi } from 'vitest';
import { tick } from '../../../../src/core/model/ids.ts';
import type { Changes, Db, ScanOptions } from '../../../../src/database/client/api.ts';
import { Requests } from '../../../../src/database/client/dispatch/requests.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

afterEach(() => vi.restoreAllMocks());

const keys = [...'abcdefghijklmnopqrstuvwx'];
const spread = { partitions: 12, leaders: 'spread', ticks: 3000 } as const;
const lost = {
  kind: 'drop',
  message: 'confirmed',
  to: [],
  oneWay: true,
  at: tick(100),
  for: 2000,
} as const;

const slow = {
  kind: 'clients',
  how: 'slow',
  delayMs: 3000,
  first: null,
  at: tick(500),
  for: 500,
} as const;

/** Returns a function that lists the requests of this kind since its last call. */
function spyOn(kind: string) {
  const run = vi.spyOn(Requests.prototype, 'run');
  return () => run.mock.calls.splice(0).flatMap(([each]) => (each.kind === kind ? [each] : []));
}

const scan = (db: Db, options?: ScanOptions) => Array.fromAsync(db.scan(options), ({ key }) => key);
const putAll = (db: Db, value: string) =>
  Promise.all(keys.map((key) => db.put(key, value, { timeoutMs: 10_000 })));

async function take(watch: Changes, count: number) {
  const seen = [];
  while (seen.length < count) seen.push((await watch.next()).value);
  return seen.map(({ key, text }) => `${key}=${text}`).sort();
}

it('a scan asks each leader once', () =>
  inCluster(async (db, { sleep }) => {
    await sleep(3000);
    await putAll(db, 'v');
    const sent = spyOn('scan');
    expect(await scan(db)).toEqual(keys);
    expect(sent()).toHaveLength(3);
    expect(await scan(db, { consistency: 'all' })).toEqual(keys);
    expect(sent()).toHaveLength(12);
  }, spread));

it('a scan asks a partition on its own if its leadership was not confirmed', () =>
  inCluster(
    async (db, { sleep }) => {
      await sleep(3000);
      await putAll(db, 'v');
      const sent = spyOn('scan');
      expect(await scan(db)).toEqual(keys);
      expect(sent()).toHaveLength(12);
    },
    { ...spread, faults: [node1, node2, node3].map((node) => ({ ...lost, from: [node] })) },
  ));

it('a watch has one open request for each leader, also after a failover and with a cursor', () =>
  inCluster(
    async (db, { sleep, now }) => {
      const sent = spyOn('watch');
      const expectShared = async (nodes: number) => {
        await sleep(4000);
        sent();
        // An idle request ends after 1.5 seconds.
        await sleep(1400);
        const open = sent();
        expect(open.length).toBeLessThanOrEqual(nodes);
        expect(open.length).toBeGreaterThan(0);
      };
      await sleep(3000);
      await putAll(db, 'before');
      const watch = db.watch({ prefix: '' });
      await watch.ready;
      await putAll(db, '1');
      expect(await take(watch, keys.length)).toEqual(keys.map((key) => `${key}=1`));
      await expectShared(3);
      await sleep(12_100 - now());
      await putAll(db, '2');
      expect(await take(watch, keys.length)).toEqual(keys.map((key) => `${key}=2`));
      await expectShared(2);
      await watch.return?.();
      await putAll(db, '3');
      const resumed = db.watch({ prefix: '', from: watch.cursor });
      expect(await take(resumed, keys.length)).toEqual(keys.map((key) => `${key}=3`));
      await expectShared(2);
      await resumed.return?.();
    },
    { ...spread, faults: [{ kind: 'kill', node: node1, at: tick(1200), for: 1700 }] },
  ));

it('a change in any partition reaches an idle watch at once', () =>
  inCluster(async (db, { sleep, now }) => {
    await sleep(3000);
    const watch = db.watch({ prefix: '' });
    await watch.ready;
    for (const key of keys) {
      await db.put(key, 'v');
      const writtenAt = now();
      expect(await take(watch, 1)).toEqual([`${key}=v`]);
      expect(now() - writtenAt).toBeLessThan(100);
    }
    await watch.return?.();
  }, spread));

it('a watch stays with one request for each leader while the nodes are too slow to respond', () =>
  inCluster(
    async (db, { sleep, now }) => {
      await sleep(3000);
      const watch = db.watch({ prefix: '' });
      await watch.ready;
      const sent = spyOn('watch');
      await sleep(14_000 - now());
      expect(new Set(sent().map((each) => 'group' in each && each.group)).size).toBe(3);
      await db.put('a', 'v');
      expect(await take(watch, 1)).toEqual(['a=v']);
      await watch.return?.();
    },
    { ...spread, faults: [node1, node2, node3].map((node) => ({ ...slow, node })) },
  ));
