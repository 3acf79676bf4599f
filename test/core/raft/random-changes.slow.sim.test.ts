// Random sequences of configuration changes, elections, lost messages, crashes, network failures,
// compactions and removed nodes that return with empty disks. The safety properties of Raft must
// hold after every step, and the group must recover when the failures end.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { act, Run } from './random-changes.ts';

/** Increase this to search for a rare bug. */
const runs = 300;

test('configuration changes and failures never violate a safety property or stop the group', async () => {
  const total = { accepted: 0, joint: 0, wiped: 0, committed: 0, terms: 0, snapshots: 0, reads: 0 };
  await fc.assert(
    fc.property(
      fc.array(act, { minLength: 400, maxLength: 600 }),
      fc.integer({ min: 0, max: 1_000_000 }),
      (acts, seed) => {
        const run = new Run(`changing ${seed}`);
        for (const one of acts) run.act(one);
        run.checkSteps();
        run.recover();
        run.checkSteps();
        total.accepted += run.accepted;
        total.joint += run.joint;
        total.wiped += run.wiped;
        total.committed += run.invariants.committed;
        total.terms += run.invariants.terms;
        total.snapshots += run.cluster.snapshotsInstalled;
        total.reads += run.invariants.readsChecked;
      },
    ),
    // Shrinking a failure would take minutes. The printed seed and path reproduce it.
    { numRuns: runs, seed: 4, endOnFailure: true },
  );
  // Checks that the runs covered the interesting situations often enough.
  expect(total.accepted).toBeGreaterThan(3 * runs);
  expect(total.joint).toBeGreaterThan(runs);
  for (const what of ['committed', 'terms', 'reads'] as const) {
    expect(total[what], what).toBeGreaterThan(3 * runs);
  }
  for (const what of ['wiped', 'snapshots'] as const) {
    expect(total[what], what).toBeGreaterThan(runs / 5);
  }
});
