// Connects `simulate` to the seed search: defines its plans and runs, and collects totals over all seeds.

import { monotonicMs } from '../../foundation/real-time.ts';
import { inRuntime } from '../runtime/runtime.ts';
import { consecutiveSeeds } from '../search/run-seeds.ts';
import { search } from '../search/search.ts';
import { baselineSeed, type SearchTarget } from '../search/target.ts';
import type { Observations } from './execution/injection/points.ts';
import type { ProgramPlan } from './plans/search-run.ts';
import { simplerPlans } from './plans/shrink-faults.ts';
import { Sweep } from './plans/sweep.ts';
import { Progress } from './progress.ts';
import { type ProgramRunResult, runProgramPlan, Turns } from './run-plan.ts';
import type { Settings } from './settings.ts';
import type { NotedCall } from './test-runner.ts';
import { summarize } from './verdicts/failure-error.ts';
import { type Finding, Totals } from './verdicts/search-verdict.ts';
import { Workers } from './workers/workers.ts';

export function baselinePlan(): ProgramPlan {
  return { seed: baselineSeed, faults: [], withoutCluster: true };
}

export async function withWorkers<Result>(
  { args, ...caller }: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
  search: (workers: Workers | null, settings: Settings) => Promise<Result>,
): Promise<Result> {
  // Earlier tests of the file may have set something that this test depends on, so workers run them too.
  const workers =
    settings.workers > 1
      ? new Workers(settings.workers, { ...caller, args: args('file') }, baselinePlan())
      : null;
  try {
    return await inRuntime(() => search(workers, settings));
  } finally {
    await workers?.close();
  }
}

export async function runSeedsOn(workers: Workers | null, settings: Settings): Promise<Finding> {
  const { firstSeed, seedCount, budgetMs, keepGoing, hasChosenSeed } = settings;
  const totals = new Totals();
  const progress = new Progress(settings);
  const endMs = monotonicMs() + (budgetMs ?? Number.POSITIVE_INFINITY);
  const isOutOfTime = (): boolean => monotonicMs() >= endMs;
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
      progress.warn(run.warnings);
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
    sweepSeedsOf: (baseline) => new Sweep(baseline, settings.faults).seeds,
    variants: ({ plan }, { points }) => simplerPlans(plan, points, settings.faults),
  };
  const found = await search(target, consecutiveSeeds(firstSeed, seedCount), {
    keepGoing,
    runsFirstFamily: hasChosenSeed,
    onRun: (run, family) => totals.addRun(run, family),
    onShrink: (run) => progress.onShrink(run.plan.seed, summarize(run)),
    isOutOfTime,
  })
    .catch((error) => Promise.reject(workers?.explain(error) ?? error))
    .finally(() => turns.close())
    .finally(() => progress.erase());
  totals.coverage.finish(
    new Sweep(found.baseline, settings.faults),
    isOutOfTime() && found.seeds < seedCount,
  );
  return { ...found, totals };
}

function observationsOf({ points, durationsMs, elapsedMs, behaviors }: Observations): Observations {
  return { points, durationsMs, elapsedMs, behaviors };
}
