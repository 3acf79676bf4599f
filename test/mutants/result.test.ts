// Which results of a mutant fail the mutation tests, and how a measurement counts them.

import { expect, it } from 'vitest';
import type { InvariantName } from '../../src/simulation/cluster/outcome.ts';
import type { Bug } from './bug.ts';
import type { FoundFailure } from './find-failure.ts';
import { type BugResult, detectionLines, problemOf } from './result.ts';

function failure(seed: number, invariant: InvariantName = 'durability'): FoundFailure {
  return { seed, failure: { kind: 'correctness', invariant, message: 'facts', tick: 1 } };
}

function result(found: FoundFailure | null, withoutBug: FoundFailure | null = null): BugResult {
  const bug = { id: 'mutant', expect: ['durability'] } as unknown as Bug;
  return { bug, found, withoutBug, seconds: 0 };
}

it('only an expected check on a seed that passes without the bug is no problem', () => {
  expect(problemOf(result(failure(1)))).toBeNull();
  expect(problemOf(result(null))).toBe('NOT FOUND');
  expect(problemOf(result({ seed: 1, failure: 'stuck' }))).toContain('STUCK');
  expect(problemOf(result(failure(1, 'progress')))).toContain('FOUND BY progress');
  expect(problemOf(result(failure(1), failure(1)))).toContain('NO PROOF');
});

it('a measurement counts the seeds from the common start, and no seed that fails anyway', () => {
  const found = [failure(500), failure(509, 'progress'), failure(510), null].map((each) =>
    result(each),
  );
  const results = [...found, result(failure(500), failure(500))];
  expect(detectionLines(results, { start: 500, seedCount: 20 })).toEqual([
    'found 1 of 5 mutants by seed 1 of 20',
    'found 2 of 5 mutants by seed 10 of 20',
    'found 3 of 5 mutants by seed 20 of 20',
    '  not found: mutant',
    '  not found: mutant',
  ]);
});
