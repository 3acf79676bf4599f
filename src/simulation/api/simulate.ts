// `import { simulate } from 'dsys/sim'`: runs a user's code against hundreds of simulated clusters, and
// prints the shortest counterexample.
//
//   simulate ─► search ─► SimulationRun ─► SimulatedProgram ─► the user's function
//                              ▲ frames                               ▼ calls
//                          GuestLink ◄───── the client library ◄── tracedDb

import { connectOverride } from '../../database/client/platform/platform.ts';
import { wrongArgument } from '../../database/client/validation/arguments.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import {
  type Evidence,
  missedAllFaults,
  noEvidence,
} from '../../verification/checkers/evidence.ts';
import { awaitDebugger } from '../runtime/debugger.ts';
import { inRuntime, installRuntime } from '../runtime/runtime.ts';
import { saveProgramReplay, type TestCall } from '../search/replay-file.ts';
import { hashOf, type SearchResult, search } from '../search/search.ts';
import { decodePlan, type FaultPlan } from '../search/stored-plan.ts';
import { generatePlan, withFollowUp } from './generate-faults.ts';
import { type Settings, settingsOf } from './settings.ts';
import { currentWorld } from './simulated-program.ts';
import { type ProgramRunResult, SimulationRun } from './simulation-run.ts';
import { noteCall, replayRequest } from './test-runner.ts';
import type { Program, SimulateOptions, SimulateResult } from './types.ts';

export type { Evidence, FaultEvidence, Omission } from '../../verification/checkers/evidence.ts';
export type { FaultName, Program, SimulateOptions, SimulateResult, World } from './types.ts';

// Now, because the modules of the program may keep references to timers when they are loaded.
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
    const settings = settingsOf(options, test);
    const caller = noteCall();
    const replayed = await replay(caller, settings);
    if (replayed !== null) return replayed;
    const found = await inRuntime(() => searchSeeds(settings));
    const { seeds, undecided, traceHash, evidence, run } = found;
    if (run.verdict !== 'valid')
      throw failureOf(
        found,
        saveProgramReplay(found, { ...caller, args: caller.args() }, options.out),
      );
    expectEvidence(evidence, seeds);
    return { seeds, undecided, traceHash, evidence };
  } catch (error) {
    // Test runners print only the message.
    if (!(error instanceof DsysError) || error.hint === '') throw error;
    throw error.with({
      message: `${error.message}\n${formatAdvice(error.advice)}`,
      cause: error.cause,
    });
  }
}

function searchSeeds(settings: Settings): Promise<SearchResult<FaultPlan, ProgramRunResult>> {
  return search<FaultPlan, ProgramRunResult>(
    {
      concurrency: 1,
      generate: (seed, baseline) => generatePlan(seed, baseline?.points ?? null, settings),
      run: (plan) => new SimulationRun(plan, settings).play(),
      followUp({ plan, run: { points: reached, hasRecovered } }, known, round) {
        // After a pause, programs also poll more often, but that is the same code as before.
        const hasNewCalls = Object.keys(reached).some((name) => !(name in known));
        if (!hasNewCalls && !(hasRecovered && round === 0)) return null;
        return withFollowUp(plan, { reached, known }, settings);
      },
    },
    settings.seeds,
  );
}

/** null: no replay is wanted. If it is that of another call, this one is skipped. */
async function replay(
  { test, call }: Omit<TestCall, 'args'>,
  settings: Settings,
): Promise<SimulateResult | null> {
  const request = replayRequest();
  if (request === null) return null;
  if (request.caller.test !== test || request.caller.call !== call)
    return { seeds: 0, undecided: 0, traceHash: '', evidence: noEvidence };
  if (request.port !== null) awaitDebugger(request.port);
  try {
    const { cause, ...run } = await inRuntime(() =>
      new SimulationRun(decodePlan(request.plan), settings, true).play(),
    );
    request.respond({ run });
    const undecided = Number(run.verdict === 'unknown');
    return { seeds: 1, undecided, traceHash: hashOf(run), evidence: run.evidence };
  } catch (error) {
    if (error instanceof DsysError)
      request.respond({ error: { ...error, message: error.message } });
    throw error;
  }
}

function expectEvidence(evidence: Evidence, seeds: number): void {
  const unknown = (message: string, hint: string): DsysError =>
    new DsysError({
      code: 'not-as-expected',
      message,
      hint,
      details: { seeds, verdict: 'unknown', evidence },
    });
  if (evidence.checked === 0)
    throw unknown(
      'nothing was tested: the code has made no call to the cluster, and no timer has fired',
      'await the work in the function that you pass to simulate',
    );
  const requested = evidence.faults?.requested.join(', ');
  if (missedAllFaults(evidence.faults))
    throw unknown(
      `none of the requested faults took effect in a run with a verdict (${requested})`,
      'crash hits only programs, not the test; lose, delay, kill, split and slow need calls to the ' +
        'cluster; to test without faults, pass faults: []',
    );
}

function failureOf(
  { plan, run, seeds, undecided, evidence }: SearchResult<FaultPlan, ProgramRunResult>,
  replay: string,
): DsysError {
  const { verdict, why, story, cause } = run;
  const details = { seed: Number(plan.seed), seeds, verdict, replay, traceHash: hashOf(run) };
  const opening =
    verdict === 'invalid'
      ? `seed ${plan.seed}: ${why.split('\n')[0]}`
      : `${undecided} of ${seeds} runs prove nothing: catch errors such as this one of seed ${plan.seed}`;
  return new DsysError({
    code: 'not-as-expected',
    message: [opening, ...story].join('\n'),
    hint: advice`repeat it: ${dsys`replay ${replay}`}\nadd --ui to watch it, or --inspect to debug it`,
    // Not enumerable, or test runners would print the trace twice.
    details: Object.defineProperties(details, {
      story: { value: story },
      evidence: { value: evidence },
    }),
    cause,
  });
}
