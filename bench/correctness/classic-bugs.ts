// `npm run bench -- classic-bugs`: classic bugs of programs with sockets, files, Redis and PostgreSQL, under
// the default faults. Each must be found within 100 seeds, and no corrected twin may fail
// in `--rounds` seeds.

import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { DsysError } from '../../src/foundation/errors.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../src/simulation/programs/simulate.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

type Twins = (isFixed: boolean) => [SimulateOptions, Program];

const seedsMax = 100;

/** The bugs of one file, with names such as `redis/counterWithoutExpiry`. */
async function bugsOf(area: string): Promise<readonly (readonly [string, Twins])[]> {
  const file = pathToFileURL(join(packageRoot(), `bench/correctness/classic-bugs/${area}.mjs`));
  const exported = Object.entries<Twins>(await import(file.href));
  return exported.map(([name, twins]) => [`${area}/${name}`, twins]);
}

const allBugs = (await Promise.all(['sockets', 'files', 'redis', 'postgres'].map(bugsOf))).flat();

/** null: it has passed. */
async function failureOf([options, test]: ReturnType<Twins>, search: SimulateOptions) {
  try {
    await simulate({ ...options, ...search }, test);
    return null;
  } catch (error) {
    if (error instanceof DsysError && error.code === 'not-as-expected') return error;
    throw error;
  }
}

await runProgram({
  defaults: { seconds: 1, seed: '1', rounds: 200, nodes: 3 },
  async run({ seed, rounds, only = '' }, { cleanup, say }): Promise<Outcome> {
    const out = mkdtempSync(join(tmpdir(), 'dsys-classic-bugs-'));
    cleanup(() => rm(out, { recursive: true }));
    const beginnings = only.split(',');
    const bugs = allBugs.filter(([name]) => beginnings.some((start) => name.startsWith(start)));
    if (bugs.length === 0) throw new Error(`no bug has a name that begins with ${only}`);
    const seedsNeeded: Record<string, number | null> = {};
    const broken: string[] = [];
    for (const [name, twins] of bugs) {
      const found = await failureOf(twins(false), { seed, seeds: seedsMax, out });
      const isFound = found?.details.verdict === 'invalid';
      seedsNeeded[name] = isFound ? Number(found.details.seeds) : null;
      say(`${name}: ${found?.message ?? 'not found'}`);
      if (!isFound) broken.push(`${name} was not found in ${seedsMax} seeds`);
      const wrong = await failureOf(twins(true), { seed, seeds: rounds, out });
      if (wrong !== null) broken.push(`the corrected ${name} fails: ${wrong.message}`);
    }
    const lines = Object.entries(seedsNeeded).map(
      ([name, seeds]) =>
        `${name.padEnd(32)}${seeds === null ? 'not found' : `found in ${seeds} seeds`}`,
    );
    return { json: { seedsNeeded }, text: lines.join('\n'), broken, missed: [] };
  },
});
