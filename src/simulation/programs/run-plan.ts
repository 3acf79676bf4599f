// One run of the seed search, in three parts: choose its faults, execute it, and give its verdict.

import { withOrigins } from '../guest/origins.ts';
import { inRuntime } from '../runtime/runtime.ts';
import { baselineSeed } from '../search/target.ts';
import type { RunOptions, RunRecord } from './execution/contract.ts';
import { execute } from './execution/execution.ts';
import type { Observations } from './execution/injection/points.ts';
import { CallLog } from './execution/trials/call-log.ts';
import { type ProgramPlan, type ProposedPlan, SearchRun } from './plans/search-run.ts';
import type { Settings } from './settings.ts';
import { checkRun, type RunVerdict } from './verdicts/run-verdict.ts';

export interface ProgramRunResult
  extends RunVerdict,
    Observations,
    Pick<RunRecord, 'uses' | 'path'> {
  readonly extensions: readonly ProposedPlan[];
}

/**
 * Runs the plan. A plan may begin without a cluster, because starting one takes longer than many whole
 * runs. The run then starts over with one if a program needs it.
 */
export async function runProgramPlan(
  given: ProgramPlan,
  settings: Settings,
  options: RunOptions = {},
): Promise<ProgramRunResult> {
  const { search, ...replayable } = given;
  const chooser = new SearchRun(given, settings);
  const record = await execute(
    replayable,
    settings.requests ? new CallLog(settings) : chooser,
    settings,
    options,
  );
  if (record === null)
    return runProgramPlan({ ...given, withoutCluster: false }, settings, options);
  if (record.lackedRoles && given.seed === baselineSeed && record.ending.kind === 'return')
    // Start over with what this run has learned, so that it waits exactly as long as all later ones.
    return runProgramPlan({ permanentServers: [], ...record.plan }, settings, options);
  const checked = checkRun(record, settings, options);
  const { uses, path, durationsMs, elapsedMs } = record;
  const extensions = chooser.proposeExtensions(checked.verdict === 'unknown');
  return {
    ...checked,
    uses,
    path,
    durationsMs,
    elapsedMs,
    behaviors: chooser.behaviors,
    extensions,
  };
}

/** Runs the plan with all the detail that the web UI shows. */
export function recordPlan(plan: ProgramPlan, settings: Settings): Promise<ProgramRunResult> {
  return inRuntime(() => withOrigins(() => runProgramPlan(plan, settings, { detail: 'recorded' })));
}

/** A process has one simulated clock, so its runs must not overlap, even with those of a later search. */
export class Turns {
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
