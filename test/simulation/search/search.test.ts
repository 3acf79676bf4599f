// The search for a failing seed, on a program that is only a function of its faults.

import { expect, test } from 'vitest';
import { search } from '../../../src/simulation/search/search.ts';
import type { RunResult, SearchPlan } from '../../../src/simulation/search/target.ts';
import { noEvidence } from '../../../src/verification/checkers/evidence.ts';

/** Seed N has the faults 0 to N - 1. */
function searched(outcome: (faults: readonly unknown[]) => Partial<RunResult>, concurrency = 1) {
  const passed = { verdict: 'valid', why: '', symptom: '', story: [] } as const;
  const generate = (seed: string): SearchPlan => ({
    seed,
    faults: [...Array(Number(seed)).keys()],
  });
  const run = async ({ faults }: SearchPlan) => ({
    ...passed,
    trace: String(faults),
    evidence: noEvidence,
    ...outcome(faults),
  });
  return search(
    { concurrency, generate, run },
    Array.from({ length: 20 }, (_, at) => String(at + 1)),
  );
}

test('the first failure keeps only the faults that its symptom needs, with any concurrency', async () => {
  const outcome = (faults: readonly unknown[]): Partial<RunResult> =>
    faults.includes(6) ? { verdict: 'invalid', symptom: String(faults.includes(2)) } : {};
  const found = await searched(outcome);
  expect(found).toMatchObject({ seeds: 7, plan: { seed: '7', faults: [2, 6] } });
  expect(await searched(outcome, 4)).toEqual(found);
});

test('a failure that only occurs without faults counts', async () => {
  const found = await searched(({ length }) => (length === 0 ? { verdict: 'invalid' } : {}));
  expect(found).toMatchObject({ plan: { seed: '0' }, run: { verdict: 'invalid' } });
});

test.each([
  [1, 'unknown'],
  [2, 'valid'],
])('with a verdict in %i of 20 runs, the search is %s', async (decided, verdict) => {
  const found = await searched(({ length }) => (length > decided ? { verdict: 'unknown' } : {}));
  expect(found).toMatchObject({ undecided: 20 - decided, run: { verdict } });
});

test('one run in which nodes stay silent denies a pass, but does not hide a later failure', async () => {
  const silent = { verdict: 'unknown', isUnresponsive: true } as const;
  expect(await searched(({ length }) => (length === 3 ? silent : {}))).toMatchObject({
    plan: { seed: '3' },
    run: { verdict: 'unknown' },
  });
  const found = await searched(({ length }) =>
    length === 9 ? { verdict: 'invalid' } : length === 3 ? silent : {},
  );
  expect(found).toMatchObject({ seeds: 9, run: { verdict: 'invalid' } });
});

test('the faults and operations of runs without a verdict are no evidence', async () => {
  const faults = { requested: ['kill'], effective: { kill: 1 } };
  const run = { ...noEvidence, operations: 1, checked: 1 };
  const { evidence } = await searched(({ length }) =>
    length > 5 ? { verdict: 'unknown', evidence: { ...run, faults } } : { evidence: run },
  );
  expect(evidence).toMatchObject({ operations: 20, checked: 5, omitted: [{ operations: 15 }] });
  expect(evidence.faults?.effective).toEqual({});
});
