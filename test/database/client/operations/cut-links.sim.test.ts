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
  return (await db.status()).flatMap((each) =>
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
