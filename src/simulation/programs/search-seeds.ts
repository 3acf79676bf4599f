// Connects `simulate` to the seed search: defines its plans and runs, and collects totals over all seeds.

import { monotonicMs } from '../../foundation/real-time.ts';
import { withOrigins } from '../runtime/origins.ts';
import { consecutiveSeeds } from '../search/run-seeds.ts';
import type { Family } from '../search/schedule.ts';
import { type SearchResult, search } from '../search/search.ts';
import { type Attempt, baselineSeed, type SearchTarget } from '../search/target.ts';
import { type ProgramRunResult, runProgramPlan } from './execution/execution.ts';
import type { Observations } from './execution/injection/injection-points.ts';
import type { ProgramPlan } from './plans/search-run.ts';
import { simplerPlans } from './plans/shrink-faults.ts';
import { Sweep } from './plans/sweep.ts';
import { Progress } from './progress.ts';
import type { Settings } from './settings.ts';
import { CoverageCounts } from './verdicts/coverage.ts';
import { ExcuseCounts } from './verdicts/excuse-counts.ts';
import { expectSameInWorker, type Workers } from './workers/workers.ts';

export type ProgramAttempt = Attempt<ProgramPlan, ProgramRunResult>;

export type Finding = SearchResult<ProgramPlan, ProgramRunResult> & { readonly totals: Totals };

/** What the runs of all seeds have done together. */
class Totals {
  seeds = 0;
  failed = 0;
  readonly excuses = new ExcuseCounts();
  readonly coverage = new CoverageCounts();
  /** For each label of `sometimes`, the number of seeds in which its condition was true. */
  readonly situations = new Map<string, number>();
  /** The labels for which each seed has been counted. */
  readonly #counted = new WeakMap<Family, Set<string>>();

  addRun(run: ProgramRunResult, family: Family): void {
    const counted = this.#counted.get(family) ?? new Set();
    this.seeds += Number(!this.#counted.has(family));
    this.#counted.set(family, counted);
    this.failed += Number(run.verdict === 'invalid' && !family.hasFailed);
    this.excuses.add(run.excuses);
    this.coverage.add(run, this.seeds);
    // A run without a verdict has ended before its assertions, so it has not tested a situation even if it
    // has reached it.
    for (const [label, isReached] of Object.entries(run.situations)) {
      const counts = isReached && run.verdict !== 'unknown' && !counted.has(label);
      if (counts) counted.add(label);
      this.situations.set(label, (this.situations.get(label) ?? 0) + Number(counts));
    }
  }
}

/** A process has one simulated clock, so its runs must not overlap, even with those of a later search. */
class Turns {
  #latest: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  take<Result>(run: () => Promise<Result>): Promise<Result> {
    const result = this.#latest.then(() => {
      if (this.#isClosed) throw new Error('the search has ended');
      return run();
    });
    this.#latest = result.catch(() => undefined);
    return result;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#latest;
  }
}

export function baselinePlan(): ProgramPlan {
  return { seed: baselineSeed, faults: [], withoutCluster: true };
}

export async function searchSeeds(settings: Settings, workers: Workers | null): Promise<Finding> {
  const { firstSeed, seedCount, budgetMs, keepGoing, hasChosenSeed } = settings;
  const totals = new Totals();
  const progress = new Progress(settings);
  const endMs = monotonicMs() + (budgetMs ?? Number.POSITIVE_INFINITY);
  const isOutOfTime = (): boolean => monotonicMs() >= endMs;
  const sweepSeedsOf = (baseline: Observations) => new Sweep(baseline, settings.faults).seeds;
  const turns = new Turns();
  const runHere = (plan: ProgramPlan, isExamined: boolean): Promise<ProgramRunResult> =>
    turns.take(() =>
      runProgramPlan(plan, settings, { isExamined, onStep: progress.watchRun(plan.seed) }),
    );
  const target: SearchTarget<ProgramPlan, ProgramRunResult> = {
    concurrency: settings.workers,
    generate: (seed, baseline) =>
      baseline === null
        ? baselinePlan()
        : { ...baseline.plan, seed, search: { baseline: observationsOf(baseline), depth: 0 } },
    async run(plan, isExamined) {
      progress.onRun(totals);
      // What an examined run collects cannot be sent between processes.
      if (workers !== null && !isExamined) return workers.run(plan);
      const run = await runHere(plan, isExamined);
      if (plan.seed === baselineSeed) workers?.onBaseline(run);
      return run;
    },
    // A worker may differ from this process in something that matters only after a fault.
    ...(workers !== null && { repeat: (plan) => runHere(plan, false) }),
    suspects: (one, other) => one.uses.suspects(other.uses),
    planOf: (run) => run.plan,
    extensionsOf: (run, baseline) =>
      run.extensions.map(({ faults, depth, target, ...others }) => {
        const search = { baseline: observationsOf(baseline), depth, ...(target && { target }) };
        return { ...others, plan: { ...run.plan, faults, search } };
      }),
    sweepSeedsOf,
    variants: ({ plan }, { points }) => simplerPlans(plan, points, settings.faults),
  };
  const found = await search(target, consecutiveSeeds(firstSeed, seedCount), {
    keepGoing,
    runsFirstFamily: hasChosenSeed,
    onRun: (run, family) => totals.addRun(run, family),
    isOutOfTime,
  })
    .catch((error) => Promise.reject(workers?.explain(error) ?? error))
    .finally(() => turns.close())
    .finally(() => progress.erase());
  if (isOutOfTime()) totals.coverage.onOutOfTime(Math.min(seedCount, sweepSeedsOf(found.baseline)));
  return { ...found, totals };
}

function observationsOf({ points, durationsMs, elapsedMs, behaviors }: Observations): Observations {
  return { points, durationsMs, elapsedMs, behaviors };
}

/** Runs the plan again to add its counterexample, whose source lines are too slow to collect in every run. */
export async function explain(
  { plan, run }: ProgramAttempt,
  settings: Settings,
): Promise<ProgramAttempt> {
  const again = await withOrigins(() => runProgramPlan(plan, settings, { detail: 'explained' }));
  if (settings.workers > 1) expectSameInWorker(plan.seed, again, run);
  // A worker cannot send what the program has thrown.
  return { plan, run: { ...run, story: again.story, cause: run.cause ?? again.cause } };
}
