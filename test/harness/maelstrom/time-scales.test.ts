// How a simulated test is fitted to the timers of a program.

import { expect, test } from 'vitest';
import { generatePlan } from '../../../src/harness/maelstrom/simulated/fault-strategies.ts';
import type { Observations } from '../../../src/harness/maelstrom/simulated/observations.ts';
import { slowedDown, timeScalesOf } from '../../../src/harness/maelstrom/simulated/time-scales.ts';
import type { TestPlan } from '../../../src/harness/maelstrom/test-run.ts';

const plan: TestPlan = {
  workload: 'lin-kv',
  command: [],
  nodes: 3,
  clients: 6,
  seed: '1',
  faults: ['partition'],
  timeMs: 10_000,
  rate: 100,
  timeoutMs: 1000,
  startMs: 10_000,
  settleMs: 10_000,
  topology: 'grid',
  isolation: '',
  latency: { meanMs: 0, distribution: 'constant' },
};
const open = { timeMs: true, rate: true, timeoutMs: true, settleMs: true };
const seen = (facts: Partial<Observations>): Observations => ({
  types: {},
  timersMs: [],
  firstSuccessMs: 1,
  idleCost: 0,
  diskMoments: [],
  ...facts,
});

test.each<[string, Partial<Observations>, number[]]>([
  ['no timers', {}, [200]],
  ['an election', { timersMs: [500, 1500, 2000, 2900], firstSuccessMs: 2100 }, [2100]],
  ['an election that polls the clock', { timersMs: [10, 50], firstSuccessMs: 900 }, [900]],
  ['a slow retry', { timersMs: [5000] }, [200, 5000]],
  ['a timer that no affordable run reaches', { timersMs: [3_600_000], idleCost: 1 }, [200]],
])('the time scales of a program with %s', (_, facts, scalesMs) => {
  expect(timeScalesOf(seen(facts), { test: plan, open })).toEqual(scalesMs);
});

test('only the settings that the user has left open change', () => {
  expect(slowedDown({ test: plan, open }, seen({}), 2000)).toMatchObject({
    timeMs: 100_000,
    rate: 10,
    timeoutMs: 10_000,
    settleMs: 100_000,
  });
  const given = { timeMs: false, rate: false, timeoutMs: false, settleMs: false };
  expect(slowedDown({ test: plan, open: given }, seen({}), 2000)).toEqual(plan);
});

test('a slow heartbeat does not count as a new role', () => {
  const slow = seen({ types: { beat: { weight: 1, gapMs: 700 } } });
  const silencesMs = ['1', '2', '3', '4', '5', '6']
    .map((seed) => generatePlan(seed, slow, { test: plan, open }))
    .filter(({ faults }) => faults.some(({ trigger }) => trigger.kind === 'message'))
    .map(({ test }) => test.silenceMs);
  expect(new Set(silencesMs)).toEqual(new Set([2100]));
});
