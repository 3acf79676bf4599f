// Three regions in the simulator: what requests cost, what the loss of a region does, and where replicas and
// leaders are after a change.

import { describe, expect, it } from 'vitest';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { isForwardLate } from '../../../src/database/client/dispatch/retry-policy.ts';
import type { Fault } from '../../../src/foundation/faults/fault.ts';
import { parseLatencies } from '../../../src/foundation/home/latencies.ts';
import { inCluster } from '../../database/client/simulated.ts';

const zones = ['us', 'eu', 'ap'];
/** The nearest neighbor of node1 is node3, which is not the first by name. */
const latencies = parseLatencies('us-eu=90ms,us-ap=40ms,eu-ap=120ms', zones);
const regions = {
  zones,
  latencies,
  partitions: 6,
  replicationFactor: 3,
  leaders: 'together',
  limits: {},
  network: { delayMin: 0, delayMax: 0, loss: 0, dup: 0, reorder: 0 },
  disk: { delayMin: 0, delayMax: 0 },
  pace: { lazy: 0 },
} as const;
const named = (...numbers: number[]) => numbers.map((number) => nodeId(`node${number}`));
const keys = [...'abcdefghijklmnop'];

/** The number of partitions that each leader has. */
async function leadsOf(db: Db): Promise<Record<string, number>> {
  const leads = (await db.nodes()).flatMap((each) =>
    each.ok
      ? each.answer.groups
          .filter(({ group, role }) => group > 0 && role === 'leader')
          .map(() => each.node)
      : [],
  );
  return Object.fromEntries(
    [...Map.groupBy(leads, String)].map(([node, { length }]) => [node, length]),
  );
}

it.each([3, 9])('with %i nodes, each level costs the round trips that it needs', (nodes) =>
  inCluster(
    async (_, { open, now, sleep }) => {
      await sleep(1000);
      const costs: Record<string, number[]> = {};
      for (const zone of zones) {
        const db = open();
        costs[zone] = [];
        for (const consistency of ['one', 'quorum', 'all'] as const) {
          const times: number[] = [];
          for (const key of keys.slice(0, 6)) {
            const startedAt = now();
            await db.put(key, 'x', { consistency, via: `zone=${zone}` });
            times.push(now() - startedAt);
          }
          // The simulator adds ticks at random.
          costs[zone].push(Math.min(...times));
        }
      }
      expect(costs).toEqual({ us: [0, 80, 260], eu: [0, 260, 440], ap: [0, 160, 340] });
    },
    { ...regions, nodes, ticks: 1500 },
  ),
);

it('the end of a fault does not shorten the latency', () => {
  const slow = {
    kind: 'slow',
    from: named(1),
    to: [],
    oneWay: false,
    delayMs: 1,
    jitterMs: 0,
  } as const;
  const faults = Array.from({ length: 40 }, (_, at) => ({
    ...slow,
    at: tick(200 + 3 * at),
    for: 1,
  }));
  return inCluster(
    async (db, { now, sleep }) => {
      await sleep(1000);
      for (const key of keys) {
        const startedAt = now();
        await db.put(key, 'x');
        expect(now() - startedAt).toBeGreaterThanOrEqual(80);
      }
    },
    { ...regions, faults, ticks: 400 },
  );
});

describe.each([
  ['3 nodes', 3, []],
  ['6 nodes', 6, []],
  [
    '3 nodes that have become 9',
    3,
    [{ kind: 'join', node: nodeId('node4'), zone: 'us', others: named(5, 6, 7, 8, 9) }],
  ],
  [
    '9 nodes that have become 6',
    9,
    [{ kind: 'leave', node: nodeId('node1'), force: false, others: named(5, 9) }],
  ],
] as const)('with %s', (_, nodes, changes) => {
  it.each([
    ['kill', named(1, 4, 7)],
    ['isolate', named(2, 5, 8)],
  ] as const)('all data and the locks are available after %s of %j', (kind, victims) => {
    const lasting = { at: tick(800), for: 1000 };
    const faults: Fault[] = [
      ...changes.map((change) => ({ ...change, at: tick(150) })),
      ...victims.map(
        (node): Fault =>
          kind === 'kill' ? { kind, node, ...lasting } : { kind, node, breaks: false, ...lasting },
      ),
    ];
    return inCluster(
      async (db, { sleep, now }) => {
        await Promise.all(keys.map((key) => db.put(key, key)));
        await sleep(12_000 - now());
        const via = 'zone=ap';
        expect(
          await Promise.all(keys.map(async (key) => (await db.get(key, { via })).text)),
        ).toEqual(keys);
        await Promise.all(keys.map((key) => db.put(key, 'later', { via })));
        await (await db.lock('door')).release();
      },
      { ...regions, nodes, faults, ticks: 1500 },
    );
  });
});

it.each(['kill', 'pause'] as const)('after a %s, a client uses another node of its zone', (kind) =>
  inCluster(
    async (db, { sleep, open }) => {
      const via = 'zone=eu';
      await db.get('a', { via });
      await sleep(2000);
      expect((await open().put('a', 'y', { via })).via).toBe('node5');
      // A paused node shows itself only when a request to it times out.
      if (kind === 'pause') await db.get('a', { via }).catch(() => null);
      expect((await db.get('a', { via })).via).toBe('node5');
      await expect(db.get('a', { via: 'zone=mars' })).rejects.toMatchObject({
        code: 'node-not-found',
      });
    },
    {
      ...regions,
      nodes: 6,
      ticks: 800,
      faults: [{ kind, node: nodeId('node2'), at: tick(200), for: 600 }],
    },
  ),
);

it('a client does not follow a name into another zone', () => {
  const node = nodeId('node4');
  return inCluster(
    async (db, { sleep }) => {
      expect((await db.get('a', { via: 'zone=sa' })).via).toBe(node);
      await sleep(12_000);
      await expect(db.get('a', { via: 'zone=sa' })).rejects.toMatchObject({
        code: 'node-not-found',
      });
    },
    {
      ...regions,
      zones: [...zones, 'sa'],
      nodes: 4,
      ticks: 1500,
      faults: [
        { kind: 'leave', node, force: false, at: tick(200) },
        { kind: 'join', node, zone: 'eu', at: tick(900) },
      ],
    },
  );
});

it('a forwarded request is not repeated while the latency explains its time', () => {
  const attempt = {
    request: { forward: true },
    call: { consistency: 'all', earlier: [] },
    startedAt: 0,
  };
  const isLate = (now: number, latencyMs: number) =>
    isForwardLate(attempt as never, now, latencyMs);
  expect([isLate(950, 0), isLate(950, 150), isLate(1400, 150)]).toEqual([true, false, true]);
});

it('the leaders follow the setting, after a join and when it changes', () =>
  inCluster(
    async (db, { sleep }) => {
      await sleep(7000);
      expect(await leadsOf(db)).toEqual({ node1: 3, node4: 3 });
      await db.configure({ leaders: 'spread' });
      await sleep(5000);
      expect(Object.values(await leadsOf(db))).toEqual([1, 1, 1, 1, 1, 1]);
    },
    {
      ...regions,
      ticks: 1500,
      faults: [
        { kind: 'join', at: tick(150), node: nodeId('node4'), zone: 'us', others: named(5, 6) },
      ],
    },
  ));

describe('a replacement', () => {
  const node = nodeId('node5');
  const six = { ...regions, zones: [], latencies: [], nodes: 6, ticks: 1200 };

  it('gets the replicas of its node, and no others move', () =>
    inCluster(
      async (db, { sleep }) => {
        const partitionsOf = async () =>
          (await db.control()).row.placement.slice(1).map((row) => row.toSorted());
        const before = await partitionsOf();
        await sleep(8000);
        expect((await db.control()).row.removed).toMatchObject([{ node }]);
        expect(await partitionsOf()).toEqual(before);
        expect(
          (await db.topology()).groups.slice(1).map(({ replicas }) => replicas.toSorted()),
        ).toEqual(before);
      },
      { ...six, faults: [{ kind: 'replace', node, at: tick(200) }] },
    ));

  it('that never joins is given up after the dead node timeout', () =>
    inCluster(
      async (db, { sleep }) => {
        await sleep(1000);
        await db.leave(node, { how: 'lost', force: true, keepsPlace: true });
        await sleep(2000);
        const holders = async () => (await db.control()).row.placement.flat();
        expect(await holders()).toContain(node);
        await db.configure({ deadNodeTimeoutMs: 3000 });
        await sleep(9000);
        expect(await holders()).not.toContain(node);
      },
      { ...six, ticks: 1500, faults: [{ kind: 'kill', node, at: tick(110), for: 1390 }] },
    ));
});
