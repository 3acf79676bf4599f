// Connects `simulate` to the seed search: defines its plans and runs, and collects totals over all seeds.

import { monotonicMs } from '../../foundation/real-time.ts';
import { outside } from '../runtime/guest.ts';
import { withOrigins } from '../runtime/origins.ts';
import { baselineSeed, type SearchResult, search } from '../search/search.ts';
import type { Step } from '../trace/steps.ts';
import type { ProgramPlan } from './faults/fault-source.ts';
import { simplerPlans } from './faults/shrink-faults.ts';
import { ExcuseCounts } from './outcome.ts';
import { type ProgramRunResult, runProgramPlan } from './program-simulation.ts';
import { services } from './services/services.ts';
import type { Settings } from './settings.ts';
import type { SimulateResult } from './types.ts';
import { loopIn } from './watchdog.ts';

export type Finding = SearchResult<ProgramPlan, ProgramRunResult> &
  Pick<SimulateResult, 'sometimes'> & { readonly excuses: ExcuseCounts };

const progressMs = 5000;
const progressSteps = 1000;

export function baselinePlan(settings: Settings): ProgramPlan {
  const needsCluster = [...settings.services.keys()].some((name) => services[name].needsCluster);
  return { seed: baselineSeed, faults: [], withoutCluster: !needsCluster };
}

export async function searchSeeds(settings: Settings): Promise<Finding> {
  const reached = new Map<string, number>();
  const excuses = new ExcuseCounts();
  const found = await search<ProgramPlan, ProgramRunResult>(
    {
      concurrency: 1,
      generate: (seed, baseline) =>
        baseline === null ? baselinePlan(settings) : { ...baseline.plan, seed, baseline },
      run: (plan, isExamined) =>
        runProgramPlan(plan, settings, { isExamined, onStep: createProgressReporter(plan.seed) }),
      suspects: (one, other) => one.uses.suspects(other.uses),
      planOf: (run) => run.plan,
      variants: ({ plan }, { points }) => simplerPlans(plan, points),
    },
    settings.seeds,
    (run) => {
      excuses.add(run.excuses);
      // Count a label of `sometimes` only for runs with a verdict. A run without one ended before its
      // assertions, so it has not tested the situation even if it reached it.
      for (const [label, isReached] of Object.entries(run.situations))
        reached.set(
          label,
          (reached.get(label) ?? 0) + Number(isReached && run.verdict !== 'unknown'),
        );
    },
  );
  const sometimes = Object.fromEntries(reached);
  if (found.run.verdict === 'valid') return { ...found, sometimes, excuses };
  const { story } = await withOrigins(() =>
    runProgramPlan(found.plan, settings, { detail: 'explained' }),
  );
  return { ...found, run: { ...found.run, story }, sometimes, excuses };
}

/** Returns a function that reports the progress of a slow run on stderr. */
function createProgressReporter(seed: string): (steps: readonly Step[]) => void {
  let dueMs = monotonicMs() + progressMs;
  const report = (steps: readonly Step[]): void => {
    if (monotonicMs() < dueMs) return;
    dueMs = monotonicMs() + progressMs;
    process.stderr.write(`seed ${seed} is at step ${steps.length}${loopIn(steps)}\n`);
  };
  return (steps) => {
    if (steps.length % progressSteps === 0) outside(() => report(steps));
  };
}
