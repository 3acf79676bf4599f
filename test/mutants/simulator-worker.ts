// The simulator as a worker. It is built once without bugs and once for each bug. It runs the
// requested seeds in turn and reports each result.

import { readFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import type { Failure } from '../../src/simulation/cluster/outcome.ts';
import {
  type GeneratorOptions,
  generateAnyPlan,
} from '../../src/simulation/cluster/plans/generate-plan.ts';
import type { Plan } from '../../src/simulation/cluster/plans/plan.ts';
import { parsePlanFile } from '../../src/simulation/cluster/plans/plan-file.ts';
import { simulate } from '../../src/simulation/cluster/simulator.ts';

export interface PlanOptions extends GeneratorOptions {
  /** A file whose plan is run with each seed, instead of a generated plan. */
  readonly planFile?: string;
  /** The same, for the plan that this seed generates. */
  readonly planSeed?: string;
}

/** What the worker is asked to run. */
export interface SeedsRequest {
  readonly seeds: readonly number[];
  readonly options: PlanOptions;
}

/** The result of one seed. */
export interface SeedResult {
  readonly seed: number;
  readonly failure: Failure | null;
}

function createPlan(seed: string, { planFile, planSeed, ...options }: PlanOptions): Plan {
  if (planFile === undefined) return { ...generateAnyPlan(planSeed ?? seed, options), seed };
  return { ...parsePlanFile(readFileSync(planFile, 'utf8'), planFile).plan, seed };
}

parentPort?.on('message', async ({ seeds, options }: SeedsRequest) => {
  for (const seed of seeds) {
    const { failure } = await simulate(createPlan(String(seed), options));
    parentPort?.postMessage({ seed, failure } satisfies SeedResult);
    if (failure !== null) return;
  }
});
