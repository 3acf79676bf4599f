// PBFT clusters pass all checks with all kinds of faults, and each expected event happens.

import { expect, test } from 'vitest';
import { expectedPbftCoverage } from '../../../src/simulation/cluster/checks/checks.ts';
import { generateAnyPlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';

const seeds = Array.from({ length: 30 }, (_, at) => String(at + 1));

const seen = new Set<string>();

// One test for each seed, because on a busy machine all of them together exceed the timeout of a test.
test.each(seeds)('seed %s', async (seed) => {
  const { failure, coverage } = await simulate(generateAnyPlan(seed, { consensus: 'pbft' }));
  expect(failure).toBeNull();
  for (const [name, count] of Object.entries(coverage)) if (count > 0) seen.add(name);
});

test('these seeds reach every expected event', () => {
  expect(expectedPbftCoverage.filter((name) => !seen.has(name))).toEqual([]);
});
