// `import { simulate } from 'dsys/sim'`: runs a user's programs hundreds of times with different faults, and
// prints the shortest counterexample.
//
//   simulate ─► search ─► ProgramSimulation ─► SimulatedProgram ─► the user's function or file
//                                ▲                                    │ calls, sockets, files
//                           FaultSource ◄──── injection points ──── sites/

import * as library from '../../database/client/connect.ts';
import { connectOverride } from '../../database/client/platform/platform.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wrongArgument } from '../../foundation/input/arguments.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import { setImmediate } from '../../foundation/real-time.ts';
import { withTestName } from '../../timeline/program-timeline.ts';
import {
  artifactsDirectory,
  errorWithArtifacts,
  type FailureReport,
  reportOfError,
} from '../../verification/artifacts/artifacts.ts';
import { noEvidence } from '../../verification/checkers/evidence.ts';
import { awaitDebugger } from '../runtime/debugger.ts';
import { withOrigins } from '../runtime/origins.ts';
import { inRuntime, installRuntime } from '../runtime/runtime.ts';
import { formatProgramReplay, saveReplay, type TestCall } from '../search/replay-file.ts';
import { hashOf } from '../search/search.ts';
import { decodePlan } from '../search/stored-plan.ts';
import { currentWorld, sometimes } from './execution/current-world.ts';
import { type ProgramRunResult, runProgramPlan } from './execution/execution.ts';
import type { ProgramPlan } from './plans/search-run.ts';
import {
  baselinePlan,
  explain,
  type Finding,
  type ProgramAttempt,
  searchSeeds,
} from './search-seeds.ts';
import { parseSettings, type Settings } from './settings.ts';
import { type NotedCall, noteCall, replayRequest, roleInReplay } from './test-runner.ts';
import type { Program, SimulateOptions, SimulateResult } from './types.ts';
import { formatPass } from './verdicts/excuse-counts.ts';
import {
  createFailureError,
  expectEvidence,
  expectSimulated,
  expectSituations,
} from './verdicts/failure-error.ts';
import { keyOf, remembered } from './workers/earlier-calls.ts';
import { serve, workerRequest } from './workers/worker.ts';
import { Workers } from './workers/workers.ts';

export type {
  Evidence,
  FaultEvidence,
  Omission,
  Recovery,
} from '../../verification/checkers/evidence.ts';
export type {
  Coverage,
  CoveredPoint,
  FaultName,
  PostgresOptions,
  Program,
  ProgramFile,
  SimulateFailure,
  SimulateOptions,
  SimulateResult,
  World,
} from './types.ts';
export { sometimes };

// Install the runtime on import, because the program's modules may capture the timer functions when they
// load.
installRuntime();
connectOverride.connect = () => currentWorld()?.connect();

/**
 * Calls `test` once or more for each seed. Rejects with `not-as-expected` if it or one of the programs
 * throws, or if the runs prove nothing; with `not-simulated`; or with `not-deterministic`. Without `test`, a
 * run ends when all programs have returned.
 */
export function simulate(test: Program): Promise<SimulateResult>;
export function simulate(options: SimulateOptions, test?: Program): Promise<SimulateResult>;
export async function simulate(
  options: SimulateOptions | Program,
  test?: Program,
): Promise<SimulateResult> {
  if (typeof options === 'function') {
    if (test !== undefined)
      throw wrongArgument('the first of two arguments', 'the options', options);
    return simulate({}, options);
  }
  if (currentWorld() !== undefined)
    throw new DsysError({
      code: 'invalid-argument',
      message: 'a simulated program cannot call simulate',
    });
  try {
    const settings = parseSettings(options, test, {
      dsys: library,
      'dsys/sim': { simulate, sometimes },
    });
    const { onFailure, ...caller } = noteCall();
    try {
      const replayed = (await work(caller, settings)) ?? (await replay(caller, settings));
      if (replayed !== null) return replayed;
      return await remembered(caller, search(caller, settings, options)).catch((error) => {
        onFailure();
        throw error;
      });
    } finally {
      for (const service of settings.services.values()) await service.close?.();
    }
  } catch (error) {
    if (!(error instanceof DsysError) || error.hint === '') throw error;
    // Append the advice to the message, because test runners print nothing else.
    const message = `${error.message}\n${formatAdvice(error.advice)}`;
    const failure = error.with({ message, cause: error.cause });
    // Node.js prints the source line of the first stack frame, which should be the user's call. So wait for
    // an immediate, which removes the scheduler's frames from the stack.
    await new Promise((resolve) => setImmediate(resolve));
    Error.captureStackTrace(failure, simulate);
    throw failure;
  }
}

async function search(
  { args, ...caller }: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
  { out, artifacts }: SimulateOptions,
): Promise<SimulateResult> {
  const directory = artifactsDirectory(artifacts);
  let parts: Partial<FailureReport> = {};
  try {
    const found = await searchWithWorkers({ args, ...caller }, settings);
    if (found.run.verdict === 'valid') return pass(found);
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

async function searchWithWorkers(
  { args, ...caller }: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
): Promise<Finding> {
  // Earlier tests of the file may have set something that this test depends on, so workers run them too.
  const workers =
    settings.workers > 1
      ? new Workers(settings.workers, { ...caller, args: args('file') }, baselinePlan())
      : null;
  try {
    return await inRuntime(() => searchSeeds(settings, workers));
  } finally {
    await workers?.close();
  }
}

/** Returns the result of a search without a failure, or throws if it has proved nothing. */
function pass(found: Finding): SimulateResult {
  const { seeds, runs, undecided, traceHash, evidence, totals } = found;
  expectEvidence(found);
  if (seeds > 1) expectSituations(found);
  const { excusedCrashes, mostCommonCause } = totals.excuses;
  const { coverage, warning } = totals.coverage;
  const counts = { seeds, runs, undecided, excusedCrashes, mostCommonCause };
  if (mostCommonCause !== null) process.stderr.write(`${formatPass(counts)}\n`);
  if (warning !== null) process.stderr.write(`${warning}\n`);
  return {
    ...counts,
    traceHash,
    evidence,
    coverage,
    sometimes: Object.fromEntries(totals.situations),
  };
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
  const recorded = record(plan, settings);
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

function record(plan: ProgramPlan, settings: Settings): Promise<ProgramRunResult> {
  return inRuntime(() => withOrigins(() => runProgramPlan(plan, settings, { detail: 'recorded' })));
}

const skipped: SimulateResult = {
  seeds: 0,
  runs: 0,
  undecided: 0,
  excusedCrashes: 0,
  mostCommonCause: null,
  traceHash: '',
  evidence: noEvidence,
  coverage: { points: {}, isStillGrowing: false },
  sometimes: {},
};

/**
 * Handles this call in a worker, which serves one call and skips the others. Returns null in other processes.
 */
async function work(
  caller: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
): Promise<SimulateResult | null> {
  const request = workerRequest();
  if (request === null) return null;
  if (roleInReplay(caller, request.caller) === 'repeat') return serve(settings);
  const outcome = request.earlier[keyOf(caller)] ?? { result: skipped };
  if ('error' in outcome) throw new DsysError(outcome.error);
  return outcome.result;
}

/**
 * Handles a request from `dsys replay`. Returns null if there is none, and skips this call if the request
 * is for another.
 */
async function replay(
  caller: Omit<NotedCall, 'onFailure'>,
  settings: Settings,
): Promise<SimulateResult | null> {
  const request = replayRequest();
  if (request === null) return null;
  const role = roleInReplay(caller, request.caller);
  if (role === 'skip') return skipped;
  if (role === 'fail')
    throw new DsysError({
      code: 'not-as-expected',
      message: 'this call failed in the original run',
    });
  try {
    const plan = decodePlan(request.plan);
    // Do the fault-free run first, as the search did, so that packages have filled their caches and pools.
    await inRuntime(() => runProgramPlan(baselinePlan(), settings));
    if (request.port !== null) awaitDebugger(request.port);
    const { cause, uses, excuses, usageProblems, extensions, ...run } = await record(
      plan,
      settings,
    );
    request.respond({
      run: { ...run, unreachedFaults: plan.faults.length - run.plan.faults.length },
    });
    const undecided = Number(run.verdict === 'unknown');
    return {
      ...skipped,
      seeds: 1,
      runs: 2,
      undecided,
      traceHash: hashOf(run),
      evidence: run.evidence,
    };
  } catch (error) {
    if (error instanceof DsysError)
      request.respond({ error: { ...error, message: error.message } });
    throw error;
  }
}
