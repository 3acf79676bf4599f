// Compares the transaction checker with an exhaustive one on thousands of small random histories.
// The histories come from a store without isolation, some of whose reads are stale. A final read of
// all keys makes the order of all versions known, so the checker must find every anomaly.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../../src/verification/checkers/history/history.ts';
import { stepBudget } from '../../../../src/verification/checkers/result.ts';
import { isolationNamed } from '../../../../src/verification/checkers/transactions/anomalies.ts';
import { checkTransactions } from '../../../../src/verification/checkers/transactions/isolation.ts';
import type { WriteWord } from '../../../../src/verification/checkers/transactions/steps.ts';
import { isSerializableByBruteForce, isSnapshotIsolatedByBruteForce } from './brute-force.ts';
import { draws, type OperationContext, play } from './sloppy-store.ts';

const runsOfOrders = 2000;
/** Trying every order of begin and commit is slow. */
const runsOfSnapshots = 600;

function verdictOf(operations: readonly Operation[], level: string, word: WriteWord): string {
  const isolation = isolationNamed(level);
  if (isolation === null) throw new Error(`unknown isolation level ${level}`);
  const budget = stepBudget(100_000);
  return checkTransactions({ operations, word, isolation, allowUnwritten: false, budget }).verdict;
}

type BruteForce = (operations: readonly Operation[], options: { strict: boolean }) => boolean;

interface Comparison {
  readonly level: string;
  readonly word: WriteWord;
  readonly twin: BruteForce;
  readonly strict: boolean;
  readonly runs: number;
  /**
   * If false, the checker may miss anomalies because it does not know the order of all versions.
   */
  readonly isComplete: boolean;
}

/** Counts the verdicts. */
async function compare(
  comparison: Comparison,
  source: fc.Arbitrary<OperationContext>,
): Promise<Record<string, number>> {
  const seen: Record<string, number> = { valid: 0, invalid: 0, unknown: 0 };
  await fc.assert(
    fc.property(source, (draw) => {
      const operations = play(draw, comparison.word);
      const verdict = verdictOf(operations, comparison.level, comparison.word);
      seen[verdict] = (seen[verdict] ?? 0) + 1;
      const isRight = comparison.twin(operations, { strict: comparison.strict });
      if (verdict === 'invalid') expect(isRight).toBe(false);
      else if (comparison.isComplete) expect(isRight).toBe(true);
    }),
    { numRuns: comparison.runs, seed: 21 },
  );
  return seen;
}

const levels: readonly (readonly [
  level: string,
  twin: BruteForce,
  strict: boolean,
  runs: number,
])[] = [
  ['serializable', isSerializableByBruteForce, false, runsOfOrders],
  ['strict-serializable', isSerializableByBruteForce, true, runsOfOrders],
  ['snapshot-isolation', isSnapshotIsolatedByBruteForce, false, runsOfSnapshots],
  ['strong-snapshot-isolation', isSnapshotIsolatedByBruteForce, true, runsOfOrders],
];

describe('the transaction checker and the exhaustive one', () => {
  for (const [level, twin, strict, runs] of levels) {
    it(`agree on ${level} of lists`, async () => {
      const comparison = { level, word: 'append', twin, strict, runs, isComplete: true } as const;
      const seen = await compare(comparison, draws({ blindWrites: true, endsWithReads: true }));
      expect(seen.invalid).toBeGreaterThan(runs / 10);
      expect(seen.valid).toBeGreaterThan(runs / 10);
    });

    it(`agree on ${level} of lists without a final read, except for anomalies that cannot be known`, async () => {
      const comparison = { level, word: 'append', twin, strict, runs, isComplete: false } as const;
      const seen = await compare(comparison, draws({ blindWrites: true, endsWithReads: false }));
      expect(seen.invalid).toBeGreaterThan(runs / 20);
    });

    it(`agree on ${level} of registers that are read before they are written`, async () => {
      const comparison = { level, word: 'w', twin, strict, runs, isComplete: true } as const;
      const seen = await compare(comparison, draws({ blindWrites: false, endsWithReads: true }));
      expect(seen.invalid).toBeGreaterThan(runs / 10);
      expect(seen.valid).toBeGreaterThan(runs / 20);
    });

    it(`agree on ${level} of registers as far as the order of versions is known`, async () => {
      const comparison = { level, word: 'w', twin, strict, runs, isComplete: false } as const;
      const seen = await compare(comparison, draws({ blindWrites: true, endsWithReads: false }));
      expect(seen.invalid).toBeGreaterThan(runs / 20);
    });
  }
});
