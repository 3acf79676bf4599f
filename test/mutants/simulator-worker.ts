// The simulator as a worker. It is built once without bugs and once for each bug. It runs the
// requested seeds in turn and reports each result.

import { parentPort } from 'node:worker_threads';
import type { Failure } from '../../src/simulation/cluster/outcome.ts';
import {
  type GeneratorOptions,
  generateAnyPlan,
} from '../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../src/simulation/cluster/simulator.ts';

/** What the worker is asked to run. */
export interface SeedsRequest {
  readonly seeds: readonly number[];
  readonly options: GeneratorOptions;
}

/** The result of one seed. */
export interface SeedResult {
  readonly seed: number;
  readonly failure: Failure | null;
}

parentPort?.on('message', async ({ seeds, options }: SeedsRequest) => {
  for (const seed of seeds) {
    const { failure } = await simulate(generateAnyPlan(String(seed), options));
    parentPort?.postMessage({ seed, failure } satisfies SeedResult);
    if (failure !== null) return;
  }
});
