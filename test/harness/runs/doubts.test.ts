// Which writes count as the evidence of a workload.

import { expect, test } from 'vitest';
import { findDoubt } from '../../../src/harness/runs/doubts.ts';
import type { Failovers } from '../../../src/harness/runs/failovers.ts';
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
      mostFrequentError: undefined,
      powerCutDoubt: null,
    };
    const faults = { requested: [], effective: {} };
    expect(await findDoubt({ workload, faults, bypass: null, failovers: {} as Failovers })).toBe(
      doubt,
    );
  },
);
