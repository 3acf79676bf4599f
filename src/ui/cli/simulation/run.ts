// Runs simulations, a single one in this process, several in worker processes.

import { join } from 'node:path';
import { LineFile } from '../../../cluster/processes/line-file.ts';
import { yieldToEventLoop } from '../../../cluster/wait-until.ts';
import { DsysError, errorMessage } from '../../../foundation/errors.ts';
import { packageRoot } from '../../../foundation/package.ts';
import type { Observer } from '../../../simulation/cluster/observers/observers.ts';
import type { Outcome } from '../../../simulation/cluster/outcome.ts';
import {
  type GeneratorOptions,
  generateAnyPlan,
} from '../../../simulation/cluster/plans/generate-plan.ts';
import type { Plan } from '../../../simulation/cluster/plans/plan.ts';
import { type RunReport, reportOf, summaryOf } from '../../../simulation/cluster/run-totals.ts';
import { simulate } from '../../../simulation/cluster/simulator.ts';
import {
  limitInlining,
  ProcessWorker,
  workerInput,
} from '../../../simulation/search/process-worker.ts';
import { runSeeds } from '../../../simulation/search/run-seeds.ts';
import { WorkerPool } from '../../../simulation/search/worker-pool.ts';
import { RunProgress } from '../../terminal/phases.ts';
import { planLines } from '../../terminal/simulation-view.ts';
import { paletteFor } from '../../terminal/text.ts';
import type { Output } from '../output.ts';
import { generatorFlags, type SimRequest } from './request.ts';

/** Runs one plan; `trace` is the file for its transcript. */
export async function runPlan(
  plan: Plan,
  options: { readonly trace?: string | null; readonly observers?: readonly Observer[] } = {},
): Promise<Outcome> {
  const { trace = null, observers = [] } = options;
  if (trace === null) return simulate(plan, { yieldToEventLoop, observers });
  const file = openTrace(trace);
  try {
    return await simulate(plan, { yieldToEventLoop, observers, trace: (line) => file.write(line) });
  } finally {
    file.close();
  }
}

/** Stops a run whose result is no longer needed. */
class Canceled extends Error {
  override readonly name = 'Canceled';
}

/** Runs all seeds, and returns their reports in seed order. */
export async function simulateSeeds(
  request: SimRequest,
  output: Output,
): Promise<readonly RunReport[]> {
  limitInlining();
  const { seeds, isFresh } = request;
  if (seeds.length === 1) return [await runAlone(request, output)];
  if (isFresh) output.note(`first seed ${seeds[0]}`);
  const phases = await output.phases();
  const progress = new RunProgress(seeds.length, { phases, note: (line) => output.note(line) });
  try {
    return await runMany(request, (report) => progress.advance(failureWords(report)));
  } finally {
    progress.end();
  }
}

/** Runs in a worker process: reads one seed per line and writes one report per line. */
export async function serveWorker(generator: GeneratorOptions, output: Output): Promise<void> {
  limitInlining();
  const input = workerInput();
  const whileWanted = async (): Promise<void> => {
    await yieldToEventLoop();
    if (input.isClosed) throw new Canceled();
  };
  for await (const seed of input.jobs) {
    const plan = generateAnyPlan(seed, generator);
    const outcome = await simulate(plan, { yieldToEventLoop: whileWanted });
    if (input.isClosed) return;
    output.line(JSON.stringify(reportOf(plan, outcome)));
  }
}

/** Prints the plan before running it. */
async function runAlone(
  { seeds, generator, trace }: SimRequest,
  output: Output,
): Promise<RunReport> {
  const [seed = ''] = seeds;
  if (!output.json && !output.quiet) {
    const facts = summaryOf(generateAnyPlan(seed, generator));
    for (const line of planLines(facts, paletteFor(process.stdout))) output.line(line);
    output.line('');
  }
  return runSeed(seed, { generator, trace });
}

/**
 * How many seeds per worker may be started beyond the oldest unfinished one. Some runs take fifty times as
 * long as others, and the other workers should not have to wait for such a run.
 */
const seedsAheadPerWorker = 64;

async function runMany(
  { seeds, generator, workers }: SimRequest,
  onReport: (report: RunReport) => void,
): Promise<readonly RunReport[]> {
  const args = [
    join(packageRoot(), 'bin', 'dsys.js'),
    'sim',
    '--as-worker',
    ...generatorFlags(generator),
  ];
  const pool =
    workers > 1 ? new WorkerPool(workers, () => new ProcessWorker<RunReport>(args)) : null;
  const run = async (seed: string): Promise<RunReport> => {
    const report = await (pool?.run(seed) ?? runSeed(seed, { generator, trace: null }));
    onReport(report);
    return report;
  };
  const reports: RunReport[] = [];
  try {
    const window = pool === null ? 1 : workers * seedsAheadPerWorker;
    for await (const report of runSeeds(seeds, run, window)) reports.push(report);
  } finally {
    await pool?.close();
  }
  return reports;
}

async function runSeed(
  seed: string,
  { generator, trace }: Pick<SimRequest, 'generator' | 'trace'>,
): Promise<RunReport> {
  const plan = generateAnyPlan(seed, generator);
  return reportOf(plan, await runPlan(plan, { trace }));
}

function failureWords({ seed, failure }: RunReport): string | null {
  if (failure === null) return null;
  return `✖ seed ${seed}: ${failure.kind}, ${failure.invariant}: ${failure.message.split('\n')[0]}`;
}

function openTrace(path: string): LineFile {
  try {
    return new LineFile(path);
  } catch (cause) {
    throw new DsysError({
      code: 'invalid-argument',
      message: `--trace: cannot write the file: ${errorMessage(cause)}`,
      hint: 'use a file in a writable directory',
      cause,
    });
  }
}
