// The search for the transfers with an unknown outcome that explain the final balances of a bank.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  findUnexplainedGroup,
  type Move,
} from '../../../../src/verification/checkers/replicas/transfer-search.ts';

const names = ['a', 'b', 'c', 'd', 'e'];
const moves = fc
  .record({
    from: fc.constantFrom(...names),
    to: fc.constantFrom(...names),
    amount: fc.integer({ min: 1, max: 5 }),
  })
  .filter(({ from, to }) => from !== to);

function differencesAfter(applied: readonly Move[]) {
  const differences = new Map(names.map((name) => [name, 0]));
  for (const { from, to, amount } of applied) {
    differences.set(from, Number(differences.get(from)) - amount);
    differences.set(to, Number(differences.get(to)) + amount);
  }
  return differences;
}

test('agrees with trying every subset, if transfers take effect up to twice', async () => {
  const answers = new Set();
  const history = fc.array(fc.tuple(moves, fc.nat(2)), { maxLength: 8 });
  const agrees = fc.property(history, (pairs) => {
    const open = pairs.map(([move]) => move);
    const wanted = differencesAfter(pairs.flatMap(([move, times]) => Array(times).fill(move)));
    const subsets = open.reduce<Move[][]>(
      (all, move) => all.flatMap((some) => [some, [...some, move]]),
      [[]],
    );
    const exists = subsets.some((some) => `${[...differencesAfter(some)]}` === `${[...wanted]}`);
    answers.add(exists);
    expect(findUnexplainedGroup(open, wanted) === undefined).toBe(exists);
  });
  await fc.assert(agrees, { seed: 1, numRuns: 500 });
  expect(answers.size).toBe(2);
});

test('accuses no group at the limit of the search, and still searches the others', () => {
  // Even amounts cannot explain an odd difference, but the search has too many sums to try.
  const many = Array.from({ length: 300 }, (_, at) => ({
    from: 'a',
    to: 'b',
    amount: 2 * (at + 1),
  }));
  const one = { from: 'c', to: 'd', amount: 2 };
  const odd = { from: 'a', to: 'b', amount: 45_001 };
  expect(findUnexplainedGroup(many, differencesAfter([odd]))).toBe('undecided');
  expect(
    findUnexplainedGroup([...many, one], differencesAfter([odd, { ...one, amount: 1 }])),
  ).toEqual([one]);
});
