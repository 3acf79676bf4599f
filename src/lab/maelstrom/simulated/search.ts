// `dsys test --simulate`: plays a test with many seeds, and records the simplest failure, or else the
// last run.

import { rmSync } from 'node:fs';
import {
  type Attempt,
  type Finding,
  type Subject,
  search,
} from '../../../simulation/search/search.ts';
import { createRun, programTests, type Run } from '../../runs/runs.ts';
import type { TestPlan } from '../test-run.ts';
import { type AmbushPlan, generateAmbushes } from './generate-faults.ts';
import { scriptIn } from './script.ts';
import type { SimulatedTestResult } from './test-run.ts';
import { type OnSlowRun, WorkerPool } from './worker-pool.ts';

export type TestSearchResult = Finding<AmbushPlan, SimulatedTestResult>;

export async function searchTestRuns(
  wanted: TestPlan,
  seeds: readonly string[],
  signal: AbortSignal,
  { onSeed, onSlowRun }: { onSeed: (played: SimulatedTestResult) => void; onSlowRun: OnSlowRun },
): Promise<TestSearchResult> {
  const trial = { ...wanted, command: scriptIn(wanted.command) };
  const threads = new WorkerPool(signal, onSlowRun);
  const subject: Subject<AmbushPlan, SimulatedTestResult> = {
    lanes: threads.lanes,
    draw: (seed, cues) => generateAmbushes(seed, cues, trial),
    play: (plan) => threads.play({ plan, run: null, port: null }),
    simpler: shorter,
  };
  return search(subject, seeds, onSeed).finally(() => threads.close());
}

/** `port`: for a debugger. */
export async function recordPlan(
  plan: AmbushPlan,
  signal: AbortSignal,
  port: number | null,
): Promise<{ readonly run: Run; readonly played: SimulatedTestResult }> {
  const threads = new WorkerPool(signal);
  const run = createRun(programTests(), plan.trial.workload);
  try {
    return { run, played: await threads.play({ plan, run, port }) };
  } catch (error) {
    rmSync(run.directory, { recursive: true, force: true });
    throw error;
  } finally {
    await threads.close();
  }
}

const timeMsMin = 100;

function shorter({ plan, run }: Attempt<AmbushPlan, SimulatedTestResult>): readonly AmbushPlan[] {
  const { trial } = plan;
  return [trial.timeMs / 8, trial.timeMs / 2, run.provedMs + 1, run.provedMs + trial.timeoutMs]
    .map(Math.ceil)
    .filter((timeMs) => timeMs >= timeMsMin && timeMs < trial.timeMs)
    .sort((a, b) => a - b)
    .map((timeMs) => ({
      ...plan,
      trial: { ...trial, timeMs },
      faults: plan.faults.filter(({ afterMs }) => afterMs < timeMs),
    }));
}
