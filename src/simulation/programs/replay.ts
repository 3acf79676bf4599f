// Runs the plan of a replay file. A plan names its faults by point and visit, so after an edit they can miss,
// or hit something else. A pass then proves nothing, and a search with the same kinds of faults decides.

import { missedAllFaults } from '../../verification/checkers/evidence.ts';
import { awaitDebugger } from '../runtime/debugger.ts';
import { inRuntime } from '../runtime/runtime.ts';
import { firstDifferentStep } from '../search/fingerprints.ts';
import type { RecordedResult } from '../search/replay-file.ts';
import type { FaultPlan } from '../search/stored-plan.ts';
import { nameOfFault } from './execution/injection/points.ts';
import { replayTrial } from './requests/report.ts';
import { type ProgramRunResult, recordPlan, runProgramPlan } from './run-plan.ts';
import { baselinePlan, runSeedsOn } from './search-seeds.ts';
import type { Settings } from './settings.ts';
import type { ReplayRequest } from './test-runner.ts';
import type { RunVerdict } from './verdicts/run-verdict.ts';

/** A test that names one seed still gets a whole search. */
const seedsMin = 100;

export async function replayPlan(
  { plan, steps, port }: ReplayRequest,
  settings: Settings,
): Promise<RecordedResult> {
  const { experiment, excusesMax } = plan;
  if (typeof experiment === 'object' && excusesMax === undefined && settings.requests !== null)
    return withoutInternals(
      await inRuntime(() => replayTrial({ ...plan, experiment }, settings, port)),
    );
  // Do the fault-free run first, as the search did, so that packages have filled their caches and pools.
  const baseline = await inRuntime(() => runProgramPlan(baselinePlan(), settings));
  if (port !== null) awaitDebugger(port);
  const run = await recordPlan(plan, settings);
  const unreachedFaults = plan.faults.length - run.plan.faults.length;
  const differsAt = steps === undefined ? null : firstDifferentStep(steps, run.trace);
  const mayHaveMissed =
    unreachedFaults > 0 || (differsAt !== null && differsAt <= run.lastFaultStep);
  const result = { ...withoutInternals(run), unreachedFaults };
  if (run.verdict !== 'valid') return result;
  const why = baseline.usageProblems[0]?.message;
  if (why !== undefined) return { ...result, verdict: 'unknown', why, story: [...run.story, why] };
  if (typeof experiment === 'object' && settings.requests !== null)
    return withoutInternals(
      await inRuntime(() =>
        replayTrial({ ...plan, experiment }, { ...settings, expectedErrors: [] }, null),
      ),
    );
  return mayHaveMissed ? { ...result, ...(await searchAgain(plan, settings)) } : result;
}

async function searchAgain(plan: FaultPlan, settings: Settings): Promise<Partial<RecordedResult>> {
  const faults = [...new Set(plan.faults.map(nameOfFault))];
  const seedCount = Math.max(seedsMin, settings.seedCount);
  const chosen = { faults, hasChosenFaults: true };
  const narrowed = { ...settings, ...chosen, seedCount, workers: 1, keepGoing: false };
  const found = await inRuntime(() => runSeedsOn(null, narrowed));
  const search = { faults, seeds: found.seeds };
  if (found.run.verdict === 'valid') {
    if (!missedAllFaults(found.evidence.faults)) return { search };
    const why = `no fault took effect in ${found.seeds} seeds with ${faults.join(', ')}`;
    return { verdict: 'unknown', why, story: [why] };
  }
  return { ...withoutInternals(await recordPlan(found.plan, narrowed)), search };
}

function withoutInternals(run: RunVerdict & Partial<ProgramRunResult>): RecordedResult {
  const { cause, uses, path, warnings, excuses, usageProblems, extensions, ...data } = run;
  return data;
}
