// `npm run bench -- search-speed`: how many runs a second `simulate` executes with real packages, under the
// default faults. With `--program`, another build runs the same searches, and the goals are ratios to it.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { packageRoot } from '../src/foundation/package.ts';
import { currentVersions } from './packages-cases.ts';
import { withPackages } from './packages-project.ts';
import { type Cleanup, type Flags, type Outcome, runProgram } from './program.ts';
import type { Measurement } from './search-speed-process.ts';

/** `ratioMin` compares with commit de89725b, whose Redis ran on a simulated cluster. */
const cases = [
  { name: 'bullmq', ratioMin: 4 },
  { name: 'express-services', ratioMin: 2 },
];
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
      const own = await measure(join(packageRoot(), 'bin/dsys.js'), name, context);
      const other = flags.program ? await measure(resolve(flags.program), name, context) : null;
      json[name] = { own, other };
      lines.push(`${name}: ${formatSpeed(own, 'runs a second')}`);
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

/** `program` is the bin/dsys.js of a build. Rejects if the search fails. */
async function measure(program: string, name: string, context: Context): Promise<Speed> {
  const { project, seed, rounds, cleanup } = context;
  const simulator = createRequire(join(program, '../../package.json')).resolve('dsys/sim');
  const args = [searchProgram, simulator, join(project, `correct/${name}.mjs`), seed, `${rounds}`];
  const env = { ...process.env, DSYS_HOME: join(project, 'home'), DSYS_WORKERS: '1' };
  const running = promisify(execFile)(process.execPath, args, { env, cwd: project });
  const { child } = running;
  cleanup(async () => void (child.kill() && (await once(child, 'close'))));
  const { runs, elapsedMs, processorMs } = JSON.parse((await running).stdout) as Measurement;
  return { elapsed: (1000 * runs) / elapsedMs, processor: (1000 * runs) / processorMs };
}

function formatSpeed({ elapsed, processor }: Speed, unit: string): string {
  return `${elapsed.toFixed(1)} ${unit}, or ${processor.toFixed(1)} by processor time`;
}
