// Two nodes cannot reach each other, but each reaches a majority, so both may stay leaders.

import { describe, expect, it } from 'vitest';
import { type NodeId, nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

const cut = (from: NodeId, to: NodeId, oneWay = false): Fault => ({
  kind: 'flaky',
  from: [from],
  to: [to],
  oneWay,
  share: 1,
  at: tick(149),
  for: 100_000,
});

/** node1 leads the control group, and each node leads one partition. */
const fiveNodes = { nodes: 5, replicationFactor: 3, partitions: 5, leaders: 'spread' } as const;
const node4 = nodeId('node4');

async function readReplicas(db: Db) {
  return (await db.nodes()).flatMap((each) =>
    each.ok ? each.answer.groups.map((group) => ({ ...group, node: each.node })) : [],
  );
}

describe.each([
  ['from the control leader', cut(node1, node4, true)],
  ['in both directions', cut(node1, node4)],
  ['to the control leader', cut(node4, node1, true)],
])('with a link cut %s', (_, fault) => {
  it('a transaction commits', () =>
    inCluster(
      async (db, { sleep }) => {
        await sleep(1500);
        for (const first of 'abcd')
          await db.batch([first, ...'efghijkl'].map((key) => ({ put: key, value: first })));
        expect((await db.get('l')).text).toBe('d');
      },
      { ...fiveNodes, ticks: 900, faults: [fault] },
    ));

  it('another node leaves', () =>
    inCluster(
      async (db, { sleep }) => {
        await sleep(500);
        await db.leave('node5');
        await sleep(9000);
        expect((await db.control()).row.members).toHaveLength(4);
      },
      { ...fiveNodes, ticks: 1100, faults: [fault] },
    ));
});

it('two nodes that are cut off from the control leader exchange a leadership less and less often', () =>
  inCluster(
    async (db, { sleep }) => {
      await sleep(500);
      await db.configure({ deadNodeTimeoutMs: 60_000 });
      await sleep(60_000);
      const terms = (await readReplicas(db)).map(({ term }) => term);
      expect(Math.max(...terms)).toBeGreaterThan(2);
      // Each node checks 40 times in that minute.
      expect(Math.max(...terms)).toBeLessThan(20);
    },
    {
      ...fiveNodes,
      ticks: 6300,
      faults: [cut(node1, node2, true), cut(node1, node3, true)],
      partitions: 1,
    },
  ));

it.each([node2, node3])('a leader that resets its clients is reached without %s', (node) =>
  inCluster(
    async (_, { open, sleep }) => {
      await sleep(2000);
      for (const key of 'abcdefgh') expect((await open().put(key, 'x')).acks).toHaveLength(2);
    },
    {
      partitions: 1,
      faults: [
        cut(node1, node, true),
        {
          kind: 'clients',
          node: node1,
          how: 'reset',
          delayMs: 0,
          first: null,
          at: tick(150),
          for: 100_000,
        },
      ],
    },
  ),
);

it('a leader with a stalled disk hands over although it reaches only one follower', () =>
  inCluster(
    async (db, { sleep }) => {
      await sleep(1000);
      expect((await db.put('k', 'v', { timeoutMs: 6000 })).acks).toEqual(['node2', 'node3']);
    },
    {
      partitions: 1,
      ticks: 1000,
      faults: [
        cut(node1, node3),
        { kind: 'disk-slow', node: node1, delayMs: 60_000, at: tick(150), for: 100_000 },
      ],
    },
  ));

describe('an idle leader that is cut off from one follower', () => {
  const idle = { partitions: 24, leaders: 'spread', ticks: 1800 } as const;

  it('stays in office', () =>
    inCluster(
      async (db, { sleep }) => {
        await sleep(15_000);
        expect(new Set((await readReplicas(db)).map(({ term }) => term))).toEqual(new Set([1]));
      },
      { ...idle, faults: [cut(node1, node3)] },
    ));

  it('keeps no watcher waiting if it is deposed without noticing', () =>
    inCluster(
      async (db, { open, sleep }) => {
        const keys = Array.from({ length: 60 }, (_, at) => `k${at}`);
        const watcher = open();
        // The rounds of a prefix would make the leader notice, so each key has a watch of its own.
        const watches = keys.map((key) => watcher.watch({ key }));
        await Promise.all(watches.map(({ ready }) => ready));
        await sleep(9000);
        for (const key of keys) await db.put(key, 'x', { via: 'node2' });
        const all = Promise.all(watches.map((watch) => watch.next()));
        expect(await Promise.race([all, sleep(6000)])).toHaveLength(keys.length);
        for (const watch of watches) await watch.return?.();
      },
      {
        ...idle,
        faults: [
          cut(node1, node3),
          ...(['heartbeat-ack', 'request-vote'] as const).map(
            (message) => ({ ...cut(node2, node1, true), kind: 'drop', message, for: 250 }) as Fault,
          ),
        ],
      },
    ));
});

it('a write at `all` succeeds although the responses of a follower to heartbeats get lost', () => {
  const links = { from: [node2], to: [], oneWay: true, at: tick(90), for: 100_000 };
  return inCluster(
    async (db) => expect((await db.put('k', 'v', { consistency: 'all' })).acks).toHaveLength(3),
    { faults: [{ kind: 'drop', message: 'heartbeat-ack', ...links }] },
  );
});
