// The phase with lasting faults: what it reports, and that a cluster that is merely slow keeps its leaders.
// The mutants show that it finds each kind of hang.

import { expect, it } from 'vitest';
import { tick } from '../../../../src/core/model/ids.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import type { LastingPlan, Plan } from '../../../../src/simulation/cluster/plans/plan.ts';
import { simulate } from '../../../../src/simulation/cluster/simulator.ts';
import { node1, node2, planWith } from '../plans.ts';

const plain: LastingPlan = {
  keepsFaults: true,
  delayMs: 0,
  diskMs: 0,
  changeBefore: 'none',
  faults: [],
  changeAfter: 'none',
};

function run(lasting: Partial<LastingPlan>, changes: Partial<Plan> = {}, faults: Fault[] = []) {
  return simulate(
    planWith(faults, { ticks: 100, operations: [], lasting: { ...plain, ...lasting }, ...changes }),
  );
}

it('keeps only as many faults as leave a majority', async () => {
  const kills = [node1, node2].map(
    (node): Fault => ({ kind: 'kill', node, at: tick(90), for: 20 }),
  );
  const { failure, coverage } = await run({}, {}, kills);
  expect(failure).toBeNull();
  expect(coverage).toMatchObject({ 'lasting kill': 1, 'lasting completed': 1 });
  expect(coverage['lasting request']).toBeGreaterThan(10);
});

it('fails a cluster that works only after it is healed', async () => {
  const network = { delayMin: 0, delayMax: 1, loss: 1, dup: 0, reorder: 0 };
  const { failure } = await run({}, { network });
  expect(failure).toMatchObject({ kind: 'liveness', invariant: 'lasting-progress' });
});

it.each([
  ['all disks are slow', { diskMs: 1500 }, {}],
  ['all disks are slower, with four partitions', { diskMs: 1800 }, { partitions: 4 }],
  [
    'all disks are slow while a node joins',
    { diskMs: 1000, changeAfter: 'join' as const },
    { partitions: 1 },
  ],
  ['the machine is busy', { diskMs: 200 }, { pace: { lazy: 0.8 } }],
])('no leader hands over if %s', async (_, lasting, changes) => {
  const { failure, coverage } = await run(lasting, changes);
  expect(failure).toBeNull();
  expect(coverage['lasting completed']).toBe(1);
  expect(coverage['rare leader stepped down']).toBeUndefined();
});
