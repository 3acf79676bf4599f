// Where a watch begins, and how long it waits for a leader.

import { expect, it } from 'vitest';
import { tick } from '../../../../src/core/model/ids.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

/** With these, a transaction is acknowledged well before its other partitions resolve it. */
const slowDisks = [node1, node2, node3].map(
  (node): Fault => ({ kind: 'disk-slow', node, delayMs: 100, at: tick(100), for: 100_000 }),
);

it.each([{ key: 'k:b' }, { prefix: 'k:' }])(
  'does not deliver a transaction that was acknowledged before it began: %o',
  (watched) =>
    inCluster(
      async (db, { sleep }) => {
        await sleep(1500);
        await db.transaction((tx) => [...'abcdef'].map((name) => tx.put(`k:${name}`, 'before')));
        const watch = db.watch(watched);
        await watch.ready;
        await db.put('k:b', 'after');
        expect((await watch.next()).value?.text).toBe('after');
        await watch.return?.();
      },
      { partitions: 4, ticks: 800, faults: slowDisks },
    ),
);

it('outlasts an election of more than 15 seconds', () => {
  const lostVotes = [node1, node2, node3].map(
    (node): Fault => ({
      kind: 'drop',
      message: 'vote',
      from: [node],
      to: [],
      oneWay: true,
      at: tick(200),
      for: 2200,
    }),
  );
  const restart: Fault = { kind: 'kill', node: node1, at: tick(250), for: 50 };
  return inCluster(
    async (db, { sleep, now }) => {
      const watch = db.watch({ key: 'k' });
      await watch.ready;
      await sleep(20_000 - now());
      await expect(db.get('k')).rejects.toMatchObject({ details: { reason: 'no-leader' } });
      await db.put('k', 'after', { timeoutMs: 20_000 });
      expect((await watch.next()).value?.text).toBe('after');
      await watch.return?.();
    },
    { partitions: 1, ticks: 4000, faults: [...lostVotes, restart] },
  );
});
