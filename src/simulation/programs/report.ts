// Runs the search that the options ask for, and turns its outcome into the result of `simulate` or its error.

import { withOrigins } from '../guest/origins.ts';
import { inRuntime } from '../runtime/runtime.ts';
import { Reporter } from './reporter.ts';
import { reportRequests, searchRequests } from './requests/report.ts';
import { recordPlan, runProgramPlan } from './run-plan.ts';
import { runSeedsOn, withWorkers } from './search-seeds.ts';
import type { Settings } from './settings.ts';
import type { NotedCall } from './test-runner.ts';
import type { SimulateOptions, SimulateResult } from './types.ts';
import {
  createFailureError,
  expectSimulated,
  type ProgramAttempt,
} from './verdicts/failure-error.ts';
import {
  createResult,
  expectNoGuess,
  expectProof,
  type Finding,
  formatPass,
} from './verdicts/search-verdict.ts';
import { expectSameInWorker } from './workers/workers.ts';

export async function searchAndReport(
  caller: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
  options: SimulateOptions,
): Promise<SimulateResult> {
  const reporter = new Reporter(caller, settings, options);
  try {
    if (settings.requests !== null) {
      const search = await withWorkers(caller, settings, searchRequests);
      return await inRuntime(() => reportRequests(search, reporter));
    }
    const found = await withWorkers(caller, settings, runSeedsOn);
    return await inRuntime(() => (found.run.verdict === 'valid' ? pass : fail)(found, reporter));
  } catch (error) {
    throw await reporter.addArtifacts(error);
  }
}

async function pass(found: Finding, reporter: Reporter): Promise<SimulateResult> {
  expectProof(found, reporter.settings);
  const result = createResult(found, await reporter.saveExcuses(found.totals.excuses));
  expectNoGuess(result, found.totals);
  for (const line of formatPass(result, found.totals, reporter.settings))
    process.stderr.write(`${line}\n`);
  return result;
}

async function fail(found: Finding, reporter: Reporter): Promise<never> {
  const { settings } = reporter;
  expectSimulated(found, settings);
  const save = async (attempt: ProgramAttempt, count: number) => {
    const explained = await explain(attempt, settings);
    const replay = await reporter.saveFailure(explained, () => recordPlan(attempt.plan, settings));
    return { ...explained, count, replay };
  };
  const [{ count } = { count: 0 }, ...others] = found.failures;
  const first = await save(found, count);
  const saved = [];
  for (const other of others) saved.push(await save(other, other.count));
  throw createFailureError(found, [first, ...saved], settings.keepGoing);
}

/** Runs the plan again to add its counterexample, whose source lines are too slow to collect in every run. */
async function explain({ plan, run }: ProgramAttempt, settings: Settings): Promise<ProgramAttempt> {
  const again = await withOrigins(() => runProgramPlan(plan, settings, { detail: 'explained' }));
  if (settings.workers > 1) expectSameInWorker(plan.seed, again, run);
  // A worker cannot send what the program has thrown.
  return { plan, run: { ...run, story: again.story, cause: run.cause ?? again.cause } };
}
