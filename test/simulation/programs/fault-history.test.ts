// Which fault an excuse names when several have happened.

import { expect, test } from 'vitest';
import type { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { FaultHistory } from '../../../src/simulation/programs/execution/excuses/fault-history.ts';
import type { FaultName } from '../../../src/simulation/programs/types.ts';

function historyOf(...faults: [FaultName, string][]) {
  const history = new FaultHistory({ nowMs: 0 } as Scheduler);
  for (const [fault, program] of faults) history.addFault(fault, program, 100);
  return history;
}

test('a connection that times out is blamed on an outage, and not on a later fault of a disk', () => {
  expect(historyOf(['split', 'a'], ['disk-error', 'a']).latestOutage).toBe('split');
  expect(historyOf(['disk-error', 'a']).latestOutage).toBe('disk-error');
});

test("a failed call is blamed on the caller's own fault, and otherwise on that of another client", () => {
  const history = historyOf(['pause', 'a'], ['crash', 'b']);
  expect(['a', 'c'].map((program) => history.latestFaultOfCall(program))).toEqual([
    'pause',
    'crash',
  ]);
});
