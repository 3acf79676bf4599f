// `npm run bench -- search-speed`: how many runs a second `simulate` executes with real packages, under the
// default faults. With `--program`, another build runs the same searches, and the goals are ratios to it.
// A longer search then compares two workers with one.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { currentVersions } from '../correctness/packages-cases.ts';
import { simulatorOf, withPackages } from '../correctness/packages-project.ts';
import { type Cleanup, type Flags, type Outcome, runProgram } from '../lib/runner.ts';
import type { Measurement } from './search-speed-process.ts';

/** `ratioMin` compares with commit de89725b, whose Redis ran on a simulated cluster. */
const cases = [
  { name: 'bullmq', ratioMin: 4 },
  { name: 'express-services', ratioMin: 2 },
];
const workersRatioMin = 1.7;
/**
 * The search for workers has as many seeds as there are runs in this time. With extensions, it takes longer.
 */
const workersSeconds = 20;
const packages = ['bullmq', 'ioredis', 'express'].map((name) => `${name}@${currentVersions[name]}`);

const searchProgram = fileURLToPath(new URL('search-speed-process.js', import.meta.url));

interface Context extends Flags {
  readonly project: string;
  readonly cleanup: Cleanup;
}

/** Runs per second of elapsed time, and per second of processor time. */
interface Speed {
  readonly elapsed: number;
  readonly processor: number;
}

await runProgram({
  defaults: { seconds: 1, rounds: 300, seed: '1', nodes: 3 },
  async run(flags, { cleanup }): Promise<Outcome> {
    const directory = mkdtempSync(join(tmpdir(), 'dsys-search-speed-'));
    cleanup(() => rm(directory, { recursive: true, force: true }));
    const context = { ...flags, cleanup, project: withPackages(directory, 'current', packages) };
    const json: Record<string, unknown> = {};
    const lines: string[] = [];
    const missed: string[] = [];
    for (const { name, ratioMin } of cases.filter(({ name }) =>
      name.startsWith(flags.only ?? ''),
    )) {
      const own = speedOf(await measure(name, { ...context, program: undefined }));
      const other = flags.program ? speedOf(await measure(name, context)) : null;
      const rounds = flags.hasGoals ? Math.ceil(own.elapsed * workersSeconds) : flags.rounds;
      const twoWorkers = await compareWorkers(name, { ...context, program: undefined, rounds });
      json[name] = { own, other, twoWorkers };
      lines.push(`${name}: ${formatSpeed(own, 'runs a second')}`);
      lines.push(`  two workers: ${twoWorkers.text}`);
      if (twoWorkers.ratio < workersRatioMin)
        missed.push(`${name}: ${workersRatioMin} times as fast with two workers`);
      if (other === null) continue;
      const ratio = {
        elapsed: own.elapsed / other.elapsed,
        processor: own.processor / other.processor,
      };
      lines.push(`  the other build: ${formatSpeed(other, 'runs a second')}`);
      lines.push(`  this build: ${formatSpeed(ratio, 'times as fast')}`);
      if (ratio.elapsed < ratioMin) missed.push(`${name}: ${ratioMin} times as fast`);
    }
    return { json, text: lines.join('\n'), broken: [], missed };
  },
});

async function compareWorkers(name: string, context: Context) {
  const one = await measure(name, context);
  const two = await measure(name, context, 2);
  if (one.traceHash !== two.traceHash) throw new Error(`${name}: two workers have other traces`);
  const ratio = one.elapsedMs / two.elapsedMs;
  const seconds = (one.elapsedMs / 1000).toFixed(0);
  return { ratio, text: `${ratio.toFixed(2)} times as fast, where one takes ${seconds} s` };
}

/** Rejects if the search fails. */
async function measure(name: string, context: Context, workers = 1): Promise<Measurement> {
  const { project, program, seed, rounds, cleanup } = context;
  const simulator = simulatorOf(program);
  const args = [searchProgram, simulator, join(project, `correct/${name}.mjs`), seed, `${rounds}`];
  const env = { ...process.env, DSYS_HOME: join(project, 'home'), DSYS_WORKERS: `${workers}` };
  const running = promisify(execFile)(process.execPath, args, { env, cwd: project });
  const { child } = running;
  cleanup(async () => void (child.kill() && (await once(child, 'close'))));
  return JSON.parse((await running).stdout) as Measurement;
}

function speedOf({ runs, elapsedMs, processorMs }: Measurement): Speed {
  return { elapsed: (1000 * runs) / elapsedMs, processor: (1000 * runs) / processorMs };
}

function formatSpeed({ elapsed, processor }: Speed, unit: string): string {
  return `${elapsed.toFixed(1)} ${unit}, or ${processor.toFixed(1)} by processor time`;
}
