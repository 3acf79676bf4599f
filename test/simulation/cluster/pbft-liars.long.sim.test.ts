// A PBFT cluster of 3f + 1 nodes is correct although f nodes lie all the time. With one liar more it is not,
// and the checks notice that.

import { expect, test } from 'vitest';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import { pbftBounds } from '../../../src/core/pbft/contract.ts';
import { type Corruption, corruptions } from '../../../src/foundation/faults/fault.ts';
import type { PlannedOperation } from '../../../src/simulation/cluster/plans/plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';
import { planWith, writes } from './plans.ts';

const ticks = 200;

/** Four nodes, of which the first ones lie during the whole run. There are no other faults. */
function planOf({ seed, liars, how }: { seed: string; liars: number; how: Corruption }) {
  const faults = Array.from({ length: liars }, (_, at) => {
    const node = nodeId(`node${at + 1}`);
    return { kind: 'corrupt', node, how, at: tick(1), for: ticks } as const;
  });
  const operations = writes(ticks).flatMap((write): PlannedOperation[] => {
    const read = { ...write, id: write.id + 1000, client: 3, kind: 'read', value: null } as const;
    return [write, read];
  });
  const size = { nodes: 4, partitions: 1, replicationFactor: 4 };
  return planWith(faults, { seed, ticks, ...size, pbft: pbftBounds, operations });
}

test.each(corruptions)('One of four nodes may lie: %s', async (how) => {
  const { failure, coverage } = await simulate(planOf({ seed: '1', liars: 1, how }));
  expect(failure).toBeNull();
  expect(coverage['fault corrupt']).toBe(1);
});

test.each(['1', '2', '3'])(
  'The checks notice when two of four nodes lie, seed %s',
  async (seed) => {
    const { failure } = await simulate(planOf({ seed, liars: 2, how: 'wrong-value' }));
    expect(failure).toMatchObject({ kind: 'correctness', invariant: 'linearizability' });
  },
);

test('Liars do not make a run random', async () => {
  const plan = planOf({ seed: '1', liars: 1, how: 'equivocate' });
  const first = await simulate(plan);
  const second = await simulate(plan);
  expect(second.traceHash).toBe(first.traceHash);
});
