// A plan that must fail: it destroys more disks than the cluster can lose, so later operations
// never complete.

import { nodeId, tick } from '../../../src/core/model/ids.ts';
import { generatePlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import type {
  Plan,
  PlannedOperation,
  ScheduledFault,
} from '../../../src/simulation/cluster/plans/plan.ts';

const wipe = (id: number, at: number): ScheduledFault => ({
  id,
  turn: 0,
  fault: { kind: 'wipe', node: nodeId(`node${id}`), at: tick(at), for: 20 },
});

const write = (id: number, at: number): PlannedOperation => ({
  id,
  at: tick(at),
  client: 1,
  via: 'leader',
  kind: 'write',
  key: 'r1',
  value: `v${id}`,
  consistency: 'quorum',
  timeoutTicks: 400,
});

const { lasting: _, ...generated } = generatePlan('hopeless', { nodes: 3, ticks: 300 });

export const hopeless: Plan = {
  ...generated,
  partitions: 2,
  limits: {},
  network: { delayMin: 0, delayMax: 1, loss: 0, dup: 0, reorder: 0 },
  disk: { delayMin: 0, delayMax: 1 },
  pace: { lazy: 0 },
  mix: { wipe: 2 },
  faults: [wipe(1, 150), wipe(2, 200)],
  operations: [write(1, 100), write(2, 250)],
};
