// The workloads of `dsys workload` on a simulated system under test: with random faults of all kinds
// their histories are valid, and when a node lies, the checker finds it.

import { expect, it } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { onSimulatedSystem, planOf } from '../../../src/simulation/cluster/simulated-system.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { formatHistory } from '../../../src/verification/checkers/history/write-history.ts';
import { randomFaultKinds } from '../../../src/verification/faults/random-faults.ts';
import type { StoreUnderTest } from '../../../src/verification/system-under-test.ts';
import { Recorder } from '../../../src/verification/workloads/recorder.ts';
import {
  connectClients,
  runLoad,
  type WorkloadName,
  type WorkloadPlan,
  workloadNamed,
  workloadNames,
} from '../../../src/verification/workloads/workloads.ts';

const budget = { memoryBytesMax: 1e9, isOver: () => false };
const size = { nodes: 3, consensus: null };
const plan: WorkloadPlan = {
  rate: 20,
  clients: 4,
  timeMs: 10_000,
  consistency: 'quorum',
  faults: [],
  seed: '1',
};

async function verdictOf(
  name: WorkloadName,
  changes: Partial<WorkloadPlan>,
  prepare: (system: StoreUnderTest) => Promise<unknown> = async () => undefined,
) {
  const workload = workloadNamed(name, 'run/');
  let text = '';
  let faults: Readonly<Record<string, number>> = {};
  const outcome = await onSimulatedSystem(planOf(size, '1'), async (system) => {
    const recorder = new Recorder(() => system.nowMs() * 1000);
    const wanted = { ...plan, ...changes };
    const clients = await connectClients(system, wanted, recorder);
    for (const first of clients.slice(0, 1)) await workload.setUp?.(first);
    await prepare(system);
    const { signal } = new AbortController();
    const played = await runLoad({ system, workload, clients, plan: wanted, signal });
    faults = played.faults.effective;
    await system.heal();
    await system.act('start', 'all');
    if (clients[0] !== undefined) await workload.finish?.(clients[0]);
    text = formatHistory(workload.format, recorder.operations, []);
  });
  expect(outcome.failure).toBeNull();
  return { ...checkText(text, { budget, model: workload.model }), faults };
}

it.each(workloadNames)('%s is valid with random faults', async (name) => {
  const result = await verdictOf(name, { faults: randomFaultKinds });
  expect(result).toMatchObject({ verdict: 'valid' });
  expect(Object.keys(result.faults).length).toBeGreaterThan(3);
});

it('register is invalid when a node lies', async () => {
  const lie = { kind: 'corrupt', how: 'wrong-value' } as const;
  const result = await verdictOf('register', {}, async (system) => {
    for (const node of system.nodes) await system.inject({ ...lie, node: nodeId(node) });
  });
  expect(result).toMatchObject({ verdict: 'invalid' });
});
