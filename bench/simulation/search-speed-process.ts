// One search of `npm run bench -- search-speed`, in a process of its own. The arguments are the module
// `dsys/sim` of the build to measure, a test file, the first seed and the number of seeds.

import { pathToFileURL } from 'node:url';
import type { Program, SimulateOptions, simulate } from '../../src/simulation/programs/simulate.ts';

/** Printed as JSON. The times leave out the loading of dsys and of the test. */
export interface Measurement {
  /** How often the test function was called in this process, so not in workers. */
  readonly runs: number;
  readonly traceHash: string;
  readonly elapsedMs: number;
  /** Of all threads, including those that compile and collect garbage. */
  readonly processorMs: number;
}

const [simulator = '', file = '', seed = '', seeds] = process.argv.slice(2);
const build: { simulate: typeof simulate } = await import(pathToFileURL(simulator).href);
const { options, test }: { options: SimulateOptions; test: Program } = await import(
  pathToFileURL(file).href
);

let runs = 0;
const startMs = performance.now();
const startUsage = process.cpuUsage();
const { traceHash } = await build.simulate({ ...options, seed, seeds: Number(seeds) }, (world) => {
  runs += 1;
  return test(world);
});
const { user, system } = process.cpuUsage(startUsage);
const measurement: Measurement = {
  runs,
  traceHash,
  elapsedMs: performance.now() - startMs,
  processorMs: (user + system) / 1000,
};
process.stdout.write(JSON.stringify(measurement));
