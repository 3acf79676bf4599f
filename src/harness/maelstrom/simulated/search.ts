// `dsys test --simulate`: runs a test with many seeds, and records the simplest failure, or else the last
// run.

import { rmSync } from 'node:fs';
import { type SearchResult, search } from '../../../simulation/search/search.ts';
import {
  type Attempt,
  baselineSeed,
  type SearchTarget,
} from '../../../simulation/search/target.ts';
import { createRun, programTests, type Run } from '../../runs/stored/runs.ts';
import type { TestPlan } from '../test-run.ts';
import { baselinePlan, generatePlan, type SimulatedTestPlan } from './fault-strategies.ts';
import { scriptIn } from './script.ts';
import type { SimulatedTestResult } from './test-run.ts';
import { createThreadPool, type OnSlowRun } from './test-threads.ts';
import { baselineOf, type WantedTest } from './time-scales.ts';

export type TestSearchResult = SearchResult<SimulatedTestPlan, SimulatedTestResult>;

export async function searchTestRuns(
  { test, open }: WantedTest,
  seeds: readonly string[],
  signal: AbortSignal,
  { onSeed, onSlowRun }: { onSeed: (played: SimulatedTestResult) => void; onSlowRun: OnSlowRun },
): Promise<TestSearchResult> {
  const wanted = { open, test: { ...test, command: scriptIn(test.command) } };
  const threads = createThreadPool(signal, onSlowRun);
  const run = (plan: SimulatedTestPlan) => threads.run({ plan, run: null, port: null });
  const observe = async (each: TestPlan) =>
    (await run(baselinePlan(baselineSeed, each))).observations;
  try {
    const faultless = await baselineOf(wanted, observe);
    const target: SearchTarget<SimulatedTestPlan, SimulatedTestResult> = {
      concurrency: threads.size,
      generate: (seed, baseline) =>
        baseline === null
          ? baselinePlan(seed, faultless)
          : generatePlan(seed, baseline.observations, wanted),
      run,
      simpler: shorter,
    };
    return await search(target, seeds, { onSeed });
  } finally {
    await threads.close();
  }
}

/** Runs the plan and records it as a run. If `port` is set, waits for a debugger there. */
export async function recordPlan(
  plan: SimulatedTestPlan,
  signal: AbortSignal,
  port: number | null,
): Promise<{ readonly run: Run; readonly played: SimulatedTestResult }> {
  const threads = createThreadPool(signal);
  const run = createRun(programTests(), plan.test.workload);
  try {
    return { run, played: await threads.run({ plan, run, port }) };
  } catch (error) {
    rmSync(run.directory, { recursive: true, force: true });
    throw error;
  } finally {
    await threads.close();
  }
}

const timeMsMin = 100;

function shorter({
  plan,
  run,
}: Attempt<SimulatedTestPlan, SimulatedTestResult>): readonly SimulatedTestPlan[] {
  const { test } = plan;
  return [test.timeMs / 8, test.timeMs / 2, run.provedMs + 1, run.provedMs + test.timeoutMs]
    .map(Math.ceil)
    .filter((timeMs) => timeMs >= timeMsMin && timeMs < test.timeMs)
    .sort((a, b) => a - b)
    .map((timeMs) => ({
      ...plan,
      test: { ...test, timeMs },
      faults: plan.faults.filter(
        ({ trigger }) => trigger.kind === 'call' || trigger.afterMs < timeMs,
      ),
    }));
}
