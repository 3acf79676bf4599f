// A watch without a cursor delivers only what was not yet acknowledged when it began.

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
        await db.batch([...'abcdef'].map((name) => ({ put: `k:${name}`, value: 'before' })));
        const watch = db.watch(watched);
        await watch.ready;
        await db.put('k:b', 'after');
        expect((await watch.next()).value?.text).toBe('after');
        await watch.return?.();
      },
      { partitions: 4, ticks: 800, faults: slowDisks },
    ),
);
