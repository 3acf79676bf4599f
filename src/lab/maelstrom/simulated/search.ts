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
import type { TrialPlan } from '../test-run.ts';
import { type AmbushPlan, drawAmbushes } from './generate-faults.ts';
import { scriptIn } from './script.ts';
import type { PlayedTrial } from './test-run.ts';
import { type OnSlowRun, TrialThreads } from './worker-pool.ts';

export type TrialFinding = Finding<AmbushPlan, PlayedTrial>;

export async function searchTrials(
  wanted: TrialPlan,
  seeds: readonly string[],
  signal: AbortSignal,
  { onSeed, onSlowRun }: { onSeed: (played: PlayedTrial) => void; onSlowRun: OnSlowRun },
): Promise<TrialFinding> {
  const trial = { ...wanted, command: scriptIn(wanted.command) };
  const threads = new TrialThreads(signal, onSlowRun);
  const subject: Subject<AmbushPlan, PlayedTrial> = {
    lanes: threads.lanes,
    draw: (seed, cues) => drawAmbushes(seed, cues, trial),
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
): Promise<{ readonly run: Run; readonly played: PlayedTrial }> {
  const threads = new TrialThreads(signal);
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

function shorter({ plan, run }: Attempt<AmbushPlan, PlayedTrial>): readonly AmbushPlan[] {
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
