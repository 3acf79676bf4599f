// Compares two runs of one plan, and describes how they differ.

import { DsysError } from '../../foundation/errors.ts';
import {
  type Attempt,
  baselineSeed,
  type RunResult,
  type SearchPlan,
  type SearchTarget,
} from './target.ts';

/** Rejects with `not-deterministic` unless `again` has the same steps as the attempt. */
export async function expectSameRun<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  { plan, run }: Attempt<Plan, Run>,
  again: Run,
): Promise<void> {
  if (again.trace === run.trace) return;
  // The two runs differ, so find the modules that may be to blame. That needs data which is slow to collect,
  // so run the plan twice more to collect it. The fault-free run has already collected it.
  const examined = async (known: Run) =>
    plan.seed === baselineSeed ? known : target.run(plan, true);
  const suspects = target.suspects?.(await examined(run), await examined(again)) ?? [];
  throw notDeterministic(plan.seed, run, again, suspects);
}

const shownLengthMax = 120;

export function notDeterministic(
  seed: string,
  one: RunResult,
  other: RunResult,
  suspects: readonly string[],
): DsysError {
  const a = one.trace.split('\n');
  const b = other.trace.split('\n');
  const step = firstDifference(a, b);
  const first = a[step] ?? 'nothing more';
  const second = b[step] ?? 'nothing more';
  const from = Math.max(0, firstDifference(first, second) - shownLengthMax + 30);
  const shown = (line: string) =>
    `${from > 0 ? '…' : ''}${line.slice(from, from + shownLengthMax)}`;
  return new DsysError({
    code: 'not-deterministic',
    message: [
      `the program is not deterministic: two runs of seed ${seed} differ at step ${step + 1}`,
      `  first run   ${shown(first)}`,
      `  second run  ${shown(second)}`,
      ...(suspects.length > 0
        ? [`  state probably outlives a run in: ${suspects.join(', ')}`]
        : []),
    ].join('\n'),
    hint:
      suspects.length > 0
        ? 'create that state inside the program, or make it a file ({ file }), which gets fresh modules'
        : 'look for state that outlives a run, or for a value that comes from the real machine',
    details: { seed, step: step + 1, first, second, suspects },
  });
}

function firstDifference(a: ArrayLike<string>, b: ArrayLike<string>): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
