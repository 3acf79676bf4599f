// Clients that cannot reach the node that must answer: another node passes their requests on.

import { describe, expect, it } from 'vitest';
import { nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { ClientFault } from '../../../../src/foundation/faults/fault.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

const hows = ['refuse', 'reset', 'ignore'] as const;

describe('clients cannot reach the node that leads', () => {
  it.each(hows)('%s: reads and writes go through the other nodes', (how) => {
    // Node 1 leads everything.
    const fault = { kind: 'clients', node: node1, how, at: tick(150), for: 1500 } as ClientFault;
    return inCluster(
      async (old, { open, sleep, now }) => {
        await old.put('k', 'before');
        await sleep(1600 - now());
        for (const db of [old, open()]) {
          // At first a client has to notice it.
          await db.get('k', { timeoutMs: 3000 });
          const startedAt = now();
          for (let round = 0; round < 10; round++) {
            await db.put('k', `${how} ${round}`);
            expect((await db.get('k')).text).toBe(`${how} ${round}`);
            expect(await db.transaction((tx) => tx.incr('n'))).toBeGreaterThan(0);
          }
          expect(now() - startedAt).toBeLessThan(3000);
        }
      },
      { faults: [fault] },
    );
  });
});

it.each(hows)('%s: another node finds the new leader if the client reaches no replica', (how) => {
  const lasting = { at: tick(150), for: 100_000 };
  const hidden = [node2, node3].map(
    (node) => ({ kind: 'clients', node, how, ...lasting }) as ClientFault,
  );
  return inCluster(
    async (_, { open, sleep }) => {
      await sleep(5000);
      const db = open();
      for (const key of 'abcdefghijklmnop') {
        await db.put(key, 'x', { timeoutMs: 5000 });
        expect((await db.get(key)).text).toBe('x');
        expect((await db.get(key, { consistency: 'one' })).text).toBe('x');
        // A write at `one` is never sent twice, so a reset rightly leaves its outcome unknown.
        if (how !== 'reset') await db.put(key, 'y', { consistency: 'one' });
      }
    },
    {
      nodes: 6,
      partitions: 8,
      ticks: 4000,
      faults: [...hidden, { kind: 'kill', node: node1, ...lasting }],
    },
  );
});

describe('five nodes with three copies of each key', () => {
  const nodes = [node1, node2, node3, 'node4', 'node5'];

  it('serve reads and writes at `one` through every node', () =>
    inCluster(
      async (db: Db, { now }) => {
        await db.put('k', 'x', { consistency: 'all' });
        for (const via of nodes) {
          const startedAt = now();
          expect((await db.get('k', { consistency: 'one', via })).text).toBe('x');
          await db.put(`from ${via}`, 'y', { consistency: 'one', via });
          expect(now() - startedAt).toBeLessThan(300);
        }
      },
      { nodes: 5 },
    ));
});

it('a new client finds the nodes that joined while its first node was cut off', () =>
  inCluster(
    async (_, { open, sleep }) => {
      await sleep(6000);
      for (const key of 'abcdefghijklmnop') {
        await open().put(key, 'x');
        expect((await open().get(key, { timeoutMs: 2000 })).text).toBe('x');
      }
    },
    {
      partitions: 8,
      ticks: 4000,
      faults: [
        { kind: 'isolate', node: node1, breaks: false, at: tick(100), for: 100_000 },
        { kind: 'join', node: nodeId('node4'), zone: '', at: tick(200) },
        { kind: 'join', node: nodeId('node5'), zone: '', at: tick(450) },
      ],
    },
  ));
