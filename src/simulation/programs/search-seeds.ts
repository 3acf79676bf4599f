// Connects `simulate` to the seed search: defines its plans and runs, and collects totals over all seeds.

import { monotonicMs } from '../../foundation/real-time.ts';
import { withOrigins } from '../runtime/origins.ts';
import { consecutiveSeeds } from '../search/run-seeds.ts';
import {
  type Attempt,
  baselineSeed,
  type SearchResult,
  type SearchTarget,
  search,
} from '../search/search.ts';
import { CoverageCounts } from './coverage.ts';
import type { ProgramPlan } from './faults/fault-source.ts';
import { simplerPlans } from './faults/shrink-faults.ts';
import { ExcuseCounts } from './outcome.ts';
import { type ProgramRunResult, runProgramPlan } from './program-simulation.ts';
import { Progress } from './progress.ts';
import type { Settings } from './settings.ts';

export type ProgramAttempt = Attempt<ProgramPlan, ProgramRunResult>;

export type Finding = SearchResult<ProgramPlan, ProgramRunResult> & { readonly totals: Totals };

/** What all runs of a search have done together. */
export class Totals {
  /** All executions, including those that repeat a run or shrink a failure. */
  runs = 0;
  seeds = 0;
  failed = 0;
  readonly excuses = new ExcuseCounts();
  readonly coverage = new CoverageCounts();
  /** For each label of `sometimes`, the number of runs in which its condition was true. */
  readonly situations = new Map<string, number>();

  addSeed(run: ProgramRunResult): void {
    this.seeds += 1;
    this.failed += Number(run.verdict === 'invalid');
    this.excuses.add(run.excuses);
    this.coverage.add(run);
    // A run without a verdict has ended before its assertions, so it has not tested a situation even if it
    // has reached it.
    for (const [label, isReached] of Object.entries(run.situations)) {
      const counts = isReached && run.verdict !== 'unknown';
      this.situations.set(label, (this.situations.get(label) ?? 0) + Number(counts));
    }
  }
}

export function baselinePlan(): ProgramPlan {
  return { seed: baselineSeed, faults: [], withoutCluster: true };
}

export async function searchSeeds(settings: Settings): Promise<Finding> {
  const totals = new Totals();
  const progress = new Progress(settings);
  const target: SearchTarget<ProgramPlan, ProgramRunResult> = {
    concurrency: 1,
    generate: (seed, baseline) =>
      baseline === null ? baselinePlan() : { ...baseline.plan, seed, baseline },
    run(plan, isExamined) {
      progress.update(totals);
      totals.runs += 1;
      return runProgramPlan(plan, settings, { isExamined, onStep: progress.watchRun(plan.seed) });
    },
    suspects: (one, other) => one.uses.suspects(other.uses),
    planOf: (run) => run.plan,
    variants: ({ plan }, { points }) => simplerPlans(plan, points),
  };
  const options = { keepGoing: settings.keepGoing, onSeed: totals.addSeed.bind(totals) };
  const found = await search(target, seedsOf(settings, monotonicMs()), options).finally(() =>
    progress.erase(),
  );
  return { ...found, totals };
}

/** Yields at least one seed, however small the budget is. */
function* seedsOf(
  { firstSeed, seedCount, budgetMs }: Settings,
  startMs: number,
): Generator<string> {
  for (const seed of consecutiveSeeds(firstSeed, seedCount)) {
    yield seed;
    if (budgetMs !== null && monotonicMs() - startMs >= budgetMs) return;
  }
}

/** Runs the plan again to add its counterexample, whose source lines are too slow to collect in every run. */
export async function explain(
  { plan, run }: ProgramAttempt,
  settings: Settings,
): Promise<ProgramAttempt> {
  const { story } = await withOrigins(() =>
    runProgramPlan(plan, settings, { detail: 'explained' }),
  );
  return { plan, run: { ...run, story } };
}
