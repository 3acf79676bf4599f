// What counts as the evidence of a run.

import { expect, test } from 'vitest';
import type { Failovers } from '../../../src/harness/runs/failovers.ts';
import { findDoubt } from '../../../src/harness/runs/unknown-reasons.ts';
import type { Recorded } from '../../../src/verification/workloads/recorder.ts';

test.each([
  [[5, 25], null, 'no write succeeded'],
  [[5, 15], 12, 'no write succeeded before a power cut'],
  [[15], 18, null],
  [[15], null, null],
])(
  'writes at %j in a run from 10 to 20, with the last cut at %s: %s',
  async (times, lastCutAt, doubt) => {
    const calls = [...times.map((call) => ({ f: 'add', call })), { f: 'read', call: 30 }];
    const workload = {
      operations: calls.map((each) => ({ ...each, outcome: 'ok' }) as Recorded),
      period: { from: 10, until: 20 },
      lastCutAt,
      errors: [],
      powerCutDoubt: null,
    };
    const faults = { requested: [], effective: {} };
    expect(await findDoubt({ workload, faults, bypass: null, failovers: {} as Failovers })).toBe(
      doubt,
    );
  },
);

test('if faults also hit the application, the doubt says that those at its servers did too little', async () => {
  const counts = { injected: { restart: 1 }, effective: { restart: 1 } };
  const application = {
    phases: [counts, counts],
    isDisturbed: false,
    tryWithoutServers: async () => null,
  };
  const faults = { requested: ['restart'], ...counts };
  expect(
    await findDoubt({ application, faults, bypass: null, failovers: {} as Failovers }),
  ).toMatch(/^the faults at its servers/);
});

test.each([
  [
    'a requested power cut did not happen',
    0,
    /never took effect, so they were not tested: power-cut;/,
  ],
  ['most outcomes are unknown', 3, /^more operations have .* the most frequent error: reset$/],
])('the doubt when %s', async (_, unknown, doubt) => {
  const done = ['add', 'read'].map((f) => ({ f, call: 15, outcome: 'ok' }));
  const workload = {
    operations: [...done, ...Array(unknown).fill({ f: 'add', outcome: 'unknown' })] as Recorded[],
    period: { from: 10, until: 20 },
    lastCutAt: null,
    errors: [
      { message: 'refused', outcome: 'failed', count: 9 },
      { message: 'reset', outcome: 'unknown', count: 3 },
    ] as const,
    powerCutDoubt: null,
  };
  const faults = { requested: ['kill', 'power-cut'], effective: { kill: 1 } };
  const run = { workload, faults, bypass: null, failovers: {} as Failovers };
  expect(await findDoubt(run)).toMatch(doubt);
});
