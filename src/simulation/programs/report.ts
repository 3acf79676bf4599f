// Turns the finding of a search into the result of `simulate`, or into its error, with replay files and
// artifacts.

import { DsysError } from '../../foundation/errors.ts';
import { withTestName } from '../../timeline/program-timeline.ts';
import {
  artifactsDirectory,
  errorWithArtifacts,
  type FailureReport,
  reportOfError,
} from '../../verification/artifacts/artifacts.ts';
import { withOrigins } from '../guest/origins.ts';
import { inRuntime } from '../runtime/runtime.ts';
import { formatProgramReplay, saveReplay, type TestCall } from '../search/replay-file.ts';
import type { ProgramPlan } from './plans/search-run.ts';
import { recordPlan, runProgramPlan } from './run-plan.ts';
import { searchSeeds } from './search-seeds.ts';
import type { Settings } from './settings.ts';
import type { NotedCall } from './test-runner.ts';
import type { SimulateOptions, SimulateResult } from './types.ts';
import { describeExcuse, type ExcuseKind } from './verdicts/excuse-counts.ts';
import {
  createFailureError,
  expectSimulated,
  type ProgramAttempt,
} from './verdicts/failure-error.ts';
import { createResult, expectProof, type Finding, formatPass } from './verdicts/search-verdict.ts';
import { expectSameInWorker } from './workers/workers.ts';

export async function searchAndReport(
  { args, ...caller }: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
  { out, artifacts }: SimulateOptions,
): Promise<SimulateResult> {
  const directory = artifactsDirectory(artifacts);
  let parts: Partial<FailureReport> = {};
  try {
    const found = await searchSeeds({ args, ...caller }, settings);
    if (found.run.verdict === 'valid')
      return await pass(found, settings, (kind) =>
        saveExcuse(kind, settings, { ...caller, args: args('test') }, out),
      );
    expectSimulated(found, settings);
    const test = { ...caller, args: args('test') };
    const save = async (attempt: ProgramAttempt, count: number) => {
      const explained = await inRuntime(() => explain(attempt, settings));
      const text = formatProgramReplay(explained, test);
      return { ...explained, count, text, replay: saveReplay(text, 'json', out) };
    };
    const [{ count } = { count: 0 }, ...others] = found.failures;
    const first = await save(found, count);
    const saved = [];
    for (const other of others) saved.push(await save(other, other.count));
    const recorded = directory === null ? {} : await recordedParts(found.plan, settings, test);
    parts = { trace: found.run.trace, ...recorded, replay: { format: 'json', text: first.text } };
    throw createFailureError(found, [first, ...saved], settings.keepGoing);
  } catch (error) {
    if (directory === null || !(error instanceof DsysError)) throw error;
    const configuration = Object.values(settings.programs).map((program) =>
      typeof program === 'function' ? null : [program.args, program.env],
    );
    const report = reportOfError(`simulate ${caller.test}`.trim(), error);
    throw await errorWithArtifacts(error, directory, { ...report, ...parts, configuration });
  }
}

async function pass(
  found: Finding,
  settings: Settings,
  save: (kind: ExcuseKind) => Promise<string | null>,
): Promise<SimulateResult> {
  expectProof(found);
  const excused = [];
  for (const kind of found.totals.excuses.kinds)
    excused.push(describeExcuse(kind, await save(kind)));
  const result = createResult(found, excused);
  for (const line of formatPass(result, found.totals, settings)) process.stderr.write(`${line}\n`);
  return result;
}

/** Returns the path of the replay file. A directory that cannot be written must not fail a correct test. */
async function saveExcuse(
  { plan }: ExcuseKind,
  settings: Settings,
  test: TestCall,
  out: string | undefined,
): Promise<string | null> {
  const run = await inRuntime(() => runProgramPlan(plan, settings));
  const text = formatProgramReplay({ plan: run.plan, run }, test);
  try {
    return saveReplay(text, 'json', out);
  } catch {
    return null;
  }
}

/** Runs the plan again to add its counterexample, whose source lines are too slow to collect in every run. */
async function explain({ plan, run }: ProgramAttempt, settings: Settings): Promise<ProgramAttempt> {
  const again = await withOrigins(() => runProgramPlan(plan, settings, { detail: 'explained' }));
  if (settings.workers > 1) expectSameInWorker(plan.seed, again, run);
  // A worker cannot send what the program has thrown.
  return { plan, run: { ...run, story: again.story, cause: run.cause ?? again.cause } };
}

/**
 * Runs the plan again to record its events and logs. If that fails, the error shows only in the HTML
 * report.
 */
async function recordedParts(
  plan: ProgramPlan,
  settings: Settings,
  test: TestCall,
): Promise<Partial<FailureReport>> {
  const recorded = recordPlan(plan, settings);
  const events = recorded.then((run) => withTestName(run.events, test));
  const logs = new Map<string, { text: string }>();
  for (const event of await events.catch(() => [])) {
    if (event.kind !== 'step' || event.role !== 'log' || event.from === null) continue;
    logs.set(event.from, { text: `${logs.get(event.from)?.text ?? ''}${event.text}\n` });
  }
  const trace = await recorded.then(
    ({ fullTrace }) => fullTrace,
    () => undefined,
  );
  return {
    events: () => events,
    logs: Object.fromEntries(logs),
    ...(trace !== undefined && { trace }),
  };
}
