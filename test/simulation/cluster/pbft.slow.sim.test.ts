// PBFT clusters pass all checks with all kinds of faults, and each expected event happens.

import { expect, test } from 'vitest';
import { expectedPbftCoverage } from '../../../src/simulation/cluster/checks/checks.ts';
import { generateAnyPlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';

const seeds = Array.from({ length: 30 }, (_, at) => String(at + 1));

test('30 seeds', async () => {
  const seen = new Set<string>();
  for (const seed of seeds) {
    const { failure, coverage } = await simulate(generateAnyPlan(seed, { consensus: 'pbft' }));
    expect(failure, `seed ${seed}`).toBeNull();
    for (const [name, count] of Object.entries(coverage)) if (count > 0) seen.add(name);
  }
  expect(expectedPbftCoverage.filter((name) => !seen.has(name))).toEqual([]);
});
