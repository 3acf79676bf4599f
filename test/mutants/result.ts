// The result for a deliberate bug, and how it is printed.

import type { Bug } from './bug.ts';
import type { FoundFailure } from './find-failure.ts';

export interface BugResult {
  readonly bug: Bug;
  readonly found: FoundFailure | null;
  /** The failure of the same seed without the bug, or null. */
  readonly withoutBug: FoundFailure | null;
  readonly seconds: number;
}

/** Returns the problem with the result, or null. */
export function problemOf({ bug, found, withoutBug }: BugResult): string | null {
  if (found === null) return 'NOT FOUND';
  if (found.failure === 'stuck') return `STUCK with seed ${found.seed}`;
  const { invariant, message } = found.failure;
  if (!bug.expect.includes(invariant)) {
    return `FOUND BY ${invariant}, expected ${bug.expect.join(' or ')}: ${firstLine(message)}`;
  }
  if (withoutBug === null) return null;
  const how =
    withoutBug.failure === 'stuck' ? 'does not end' : `violates ${withoutBug.failure.invariant}`;
  return `NO PROOF: seed ${withoutBug.seed} ${how} without the bug, too`;
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? '';
}

/** One line of the table: the bug, and the seed and the check that found it. */
export function lineOf(result: BugResult): string {
  const { bug, found, seconds } = result;
  const needed = found === null ? '-' : String(found.seed);
  const catcher = found !== null && found.failure !== 'stuck' ? found.failure.invariant : '-';
  const columns = [
    bug.id.padEnd(38),
    needed.padStart(10),
    catcher.padEnd(22),
    `${seconds.toFixed(1)} s`.padStart(8),
  ];
  const problem = problemOf(result);
  return [...columns, ...(problem === null ? [] : [problem])].join('  ');
}

/** How many mutants were found from a common first seed, and how soon. Any check may find them. */
export function detectionLines(
  results: readonly BugResult[],
  { start, seedCount }: { readonly start: number; readonly seedCount: number },
): readonly string[] {
  const seedsNeeded = ({ found, withoutBug }: BugResult): number =>
    found === null || found.failure === 'stuck' || withoutBug !== null
      ? Number.POSITIVE_INFINITY
      : found.seed - start + 1;
  const budgets = [...[1, 10, 100].filter((seeds) => seeds < seedCount), seedCount];
  const missed = results.filter((result) => seedsNeeded(result) > seedCount);
  return [
    ...budgets.map((seeds) => {
      const found = results.filter((result) => seedsNeeded(result) <= seeds);
      return `found ${found.length} of ${results.length} mutants by seed ${seeds} of ${seedCount}`;
    }),
    ...missed.map(({ bug }) => `  not found: ${bug.id}`),
  ];
}
