// `npm run test:mutants [-- BUG …]`: mutation tests of the simulator. Inserts one bug at a time, and runs
// seeds until a check fails. The same seed must pass without the bug.
//
//   (no flag)       regression test: the pinned seed of every mutant must violate an expected check
//   --pin           the same, but searches on from the pinned seed, and saves the seed that it finds
//   --from SEED     measurement: how many seeds does it take from this one? `random` chooses one
//   --seeds N       how many seeds to try for each mutant
//   --shard K/N     only every Nth mutant, from the Kth on

import { randomInt } from 'node:crypto';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { limitInlining } from '../../src/simulation/search/process-worker.ts';
import { type Bug, pinSeed, readBugs } from './bug.ts';
import { type BuildPaths, buildSimulator } from './build.ts';
import { runCatchingTests } from './catching-tests.ts';
import { type FoundFailure, Simulator } from './find-failure.ts';
import { type BugResult, detectionLines, lineOf, problemOf } from './result.ts';
import type { PlanOptions } from './simulator-worker.ts';

const { values: flags, positionals: wanted } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: { type: 'string' },
    from: { type: 'string' },
    shard: { type: 'string', default: '1/1' },
    pin: { type: 'boolean', default: false },
  },
});

function positiveInteger(flag: string, text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw new Error(`--${flag} must be a positive integer, not ${text}`);
}

/** The first seed of all mutants; null: each has its own. */
function startOf(from: string | undefined): number | null {
  if (from === undefined) return null;
  return from === 'random' ? randomInt(1, 2 ** 32) : positiveInteger('from', from);
}

const start = startOf(flags.from);
const isMeasurement = start !== null && !flags.pin;
const usualSeeds = flags.pin ? '200' : isMeasurement ? '50' : '1';
const seedCount = positiveInteger('seeds', flags.seeds ?? usualSeeds);

/** What the simulator generates to find the bug. */
function optionsFor({ consensus, plan }: Bug): PlanOptions {
  if (typeof plan === 'number') return { planSeed: String(plan) };
  if (plan !== undefined) return { planFile: `test/simulation/cluster/regressions/${plan}.json` };
  return consensus === undefined ? {} : { consensus };
}

/** The build without a bug. Each seed runs only once, however many bugs need it. */
class RunsWithoutBug {
  readonly #simulator: Simulator;
  readonly #runs = new Map<string, Promise<FoundFailure | null>>();

  constructor(simulator: Simulator) {
    this.#simulator = simulator;
  }

  /** Returns the failure of the seed, or null. */
  run(seed: number, options: PlanOptions): Promise<FoundFailure | null> {
    const name = `${options.consensus} ${options.planFile} ${seed}`;
    const known = this.#runs.get(name);
    if (known !== undefined) return known;
    const run = this.#simulator.findFailure({ seeds: [seed], options });
    this.#runs.set(name, run);
    return run;
  }
}

/** Returns the first failure that is not only a symptom, or null. */
async function findBug(simulator: Simulator, bug: Bug): Promise<FoundFailure | null> {
  const { symptoms = [], firstSeed = 1 } = bug;
  let left = Array.from({ length: seedCount }, (_, at) => (start ?? firstSeed) + at);
  while (left.length > 0) {
    const found = await simulator.findFailure({ seeds: left, options: optionsFor(bug) });
    if (found === null || found.failure === 'stuck') return found;
    if (!symptoms.includes(found.failure.invariant)) return found;
    left = left.filter((seed) => seed > found.seed);
  }
  return null;
}

async function testBug(
  bug: Bug,
  paths: BuildPaths,
  runsWithoutBug: RunsWithoutBug,
): Promise<BugResult> {
  const begun = performance.now();
  const simulator = new Simulator(await buildSimulator(paths, bug));
  const found = await findBug(simulator, bug).finally(() => simulator.close());
  const withoutBug = found && (await runsWithoutBug.run(found.seed, optionsFor(bug)));
  return { bug, found, withoutBug, seconds: (performance.now() - begun) / 1000 };
}

async function findAll(paths: BuildPaths, bugs: readonly Bug[]): Promise<readonly BugResult[]> {
  const original = new Simulator(await buildSimulator(paths, null));
  const runsWithoutBug = new RunsWithoutBug(original);
  const queue = bugs.filter(({ test }) => test === undefined);
  const results: BugResult[] = [];
  const lane = async () => {
    for (let bug = queue.shift(); bug !== undefined; bug = queue.shift()) {
      const result = await testBug(bug, paths, runsWithoutBug);
      console.log(lineOf(result));
      results.push(result);
      if (flags.pin && result.found !== null && problemOf(result) === null) {
        pinSeed(paths.root, bug, result.found.seed);
      }
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, lane));
  await original.close();
  return results;
}

/** The builds are below node_modules, where they find the packages and tools ignore them. */
async function withBuildFolder<T>(
  root: string,
  work: (paths: BuildPaths) => Promise<T>,
): Promise<T> {
  const parent = join(root, 'node_modules/.cache');
  await mkdir(parent, { recursive: true });
  const folder = await mkdtemp(join(parent, 'mutants-'));
  try {
    return await work({ root, folder });
  } finally {
    await rm(folder, { recursive: true });
  }
}

function selectBugs(all: readonly Bug[]): readonly Bug[] {
  const unknown = wanted.find((name) => !all.some(({ id }) => id === name));
  if (unknown !== undefined)
    throw new Error(`there is no mutant test/mutants/bugs/${unknown}.json`);
  if (all.length === 0) throw new Error('there are no mutants in test/mutants/bugs');
  const [shard = 0, shards = 0] = flags.shard
    .split('/')
    .map((part) => positiveInteger('shard', part));
  const selected = all
    .filter(({ id }) => wanted.length === 0 || wanted.includes(id))
    .filter((_, at) => at % shards === shard - 1);
  if (selected.length === 0) throw new Error(`--shard ${flags.shard} selects no mutant`);
  return selected;
}

function reportProblems(results: readonly BugResult[], missedByTests: readonly string[]): void {
  const missed = results.filter((result) => problemOf(result) !== null).map(({ bug }) => bug.id);
  missed.push(...missedByTests);
  console.log(`found ${bugs.length - missed.length} of ${bugs.length} mutants`);
  if (missed.length === 0) return;
  const search = `--seeds ${seedCount}${start === null ? '' : ` --from ${start} --pin`}`;
  console.log(`repeat it: npm run test:mutants -- ${search} ${missed.join(' ')}`);
  if (!flags.pin)
    console.log(`if runs have changed: npm run test:mutants -- --pin ${missed.join(' ')}`);
  process.exitCode = 1;
}

limitInlining();
const root = process.cwd();
const bugs = selectBugs(readBugs(root));
if (isMeasurement) console.log(`--from ${start} --seeds ${seedCount}`);
const results = await withBuildFolder(root, (paths) => findAll(paths, bugs));
if (isMeasurement) {
  console.log(detectionLines(results, { start, seedCount }).join('\n'));
  // A miss is part of the measurement. A failure without a mutant is not.
  if (results.some(({ withoutBug }) => withoutBug !== null)) process.exitCode = 1;
} else
  reportProblems(results, await withBuildFolder(root, (paths) => runCatchingTests(paths, bugs)));
