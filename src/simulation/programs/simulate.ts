// `import { simulate } from 'dsys/sim'`: runs a user's programs hundreds of times with different faults, and
// prints the shortest counterexample.
//
//   plans/ ── a plan, and a Chooser ─► execution/ ── a RunRecord ─► verdicts/
//
// run-plan.ts joins the three for one run, and search-seeds.ts repeats that for each seed.

import { yieldToEventLoop } from '../../cluster/wait-until.ts';
import * as library from '../../database/client/connect.ts';
import { connectOverride } from '../../database/client/platform/platform.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wrongArgument } from '../../foundation/input/arguments.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import { installRuntime } from '../runtime/runtime.ts';
import { hashOf } from '../search/search.ts';
import { currentWorld, sometimes } from './execution/current-world.ts';
import { replayPlan } from './replay.ts';
import { searchAndReport } from './report.ts';
import { parseSettings, type Settings } from './settings.ts';
import { type NotedCall, noteCall, replayRequest, roleInReplay } from './test-runner.ts';
import type { Program, SimulateOptions, SimulateResult } from './types.ts';
import { emptyResult } from './verdicts/search-verdict.ts';
import { keyOf, remembered } from './workers/earlier-calls.ts';
import { serve, workerRequest } from './workers/worker.ts';

export type {
  Evidence,
  FaultEvidence,
  Omission,
  Recovery,
} from '../../verification/checkers/evidence.ts';
export type {
  AcceptedFinding,
  NotCompared,
  OutsideCall,
  RequestResult,
  RequestsOptions,
  RequestWarning,
  ResponseData,
} from '../../verification/requests/types.ts';
export type {
  Coverage,
  CoveredPoint,
  ExcusedError,
  FaultName,
  HostHandler,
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
connectOverride.connect = (options) => currentWorld()?.connect(options);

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
      return await remembered(caller, searchAndReport(caller, settings, options)).catch((error) => {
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
    await yieldToEventLoop();
    Error.captureStackTrace(failure, simulate);
    throw failure;
  }
}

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
  const outcome = request.earlier[keyOf(caller)] ?? { result: emptyResult };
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
  if (role === 'skip') return emptyResult;
  if (role === 'fail')
    throw new DsysError({
      code: 'not-as-expected',
      message: 'this call failed in the original run',
    });
  try {
    const run = await replayPlan(request, settings);
    request.respond({ run });
    const undecided = Number(run.verdict === 'unknown');
    return {
      ...emptyResult,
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
