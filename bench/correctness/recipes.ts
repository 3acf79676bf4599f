// `npm run bench -- recipes`: runs the commands of docs/guide/real-databases.md on real servers. Each must
// find its anomaly, and each control must be valid. With --no-goals, a run that finds nothing is repeated,
// but a control never is. Needs the servers of the recipes.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../../src/foundation/package.ts';
import { type Cleanup, median, type Outcome, runProgram } from '../lib/runner.ts';
import { type RecipeCase, recipeCases } from './recipes-cases.ts';
import { projectWithDrivers } from './recipes-drivers.ts';

/** A write counts as lost only after the settle time of 30 seconds. */
const secondsMax = 75;
const foundShareMin = 0.9;
const acknowledgedMin = 500;
const attemptsMax = 4;

interface Report {
  /** Absent if dsys itself has failed. */
  readonly verdict?: string;
  readonly why?: string;
  readonly error?: { readonly message: string };
  readonly anomalies?: readonly { readonly name: string }[];
  readonly outcomes?: { readonly ok: number };
}

interface Attempt {
  readonly isExpected: boolean;
  readonly summary: string;
  readonly seconds: number;
  readonly acknowledged: number;
}

interface Place {
  readonly home: string;
  readonly cwd: string;
  readonly cleanup: Cleanup;
}

async function runOnce({ words, anomaly }: RecipeCase, place: Place): Promise<Attempt> {
  const located = words
    .split(' ')
    .map((word) => (word.startsWith('templates/') ? join(packageRoot(), word) : word));
  const args = [join(packageRoot(), 'bin/dsys.js'), 'run', '--json', ...located];
  const env = { ...process.env, DSYS_HOME: place.home };
  const startedAt = performance.now();
  const output = await new Promise<string>((resolve) => {
    const options = { env, cwd: place.cwd, maxBuffer: 64 << 20 };
    const child = execFile(process.execPath, args, options, (_, stdout) => resolve(stdout));
    place.cleanup(async () => void (child.kill() && (await once(child, 'close'))));
  });
  const { verdict, why, error, anomalies = [], outcomes } = JSON.parse(output) as Report;
  return {
    isExpected:
      anomaly === null
        ? verdict === 'valid'
        : verdict === 'invalid' && anomalies.some(({ name }) => name === anomaly),
    summary: [verdict, why, error?.message].filter(Boolean).join(': '),
    seconds: Math.round((performance.now() - startedAt) / 100) / 10,
    acknowledged: outcomes?.ok ?? 0,
  };
}

function rate({ name, anomaly }: RecipeCase, runs: readonly Attempt[]) {
  const expected = runs.filter(({ isExpected }) => isExpected);
  const inTime = expected.filter(({ seconds }) => seconds < secondsMax).length;
  const times = runs.map(({ seconds }) => seconds);
  const fewest = Math.min(...runs.map(({ acknowledged }) => acknowledged));
  const line =
    `${name}: ${anomaly ?? 'valid'} in ${expected.length} of ${runs.length} runs; ` +
    `median ${median(times)} s, at most ${Math.max(...times)} s; at least ${fewest} acknowledged`;
  const unexpected = runs.filter(({ isExpected }) => !isExpected);
  const isBroken = anomaly === null || expected.length === 0;
  const goal =
    anomaly === null
      ? fewest < acknowledgedMin && `${name}: fewer than ${acknowledgedMin} acknowledged operations`
      : inTime < foundShareMin * runs.length &&
        `${name}: found within ${secondsMax} s in only ${inTime} of ${runs.length} runs`;
  return {
    line,
    broken: isBroken ? unexpected.map(({ summary }) => `${name}: ${summary}`) : [],
    missed: goal ? [goal] : [],
  };
}

function casesNamed(only: string | undefined): readonly RecipeCase[] {
  const beginnings = only?.split(',') ?? [''];
  const names = recipeCases.map(({ name }) => name);
  const unknown = beginnings.find((each) => !names.some((name) => name.startsWith(each)));
  if (unknown !== undefined) throw new Error(`there is no ${unknown}; use ${names.join(', ')}`);
  return recipeCases.filter(({ name }) => beginnings.some((each) => name.startsWith(each)));
}

await runProgram({
  defaults: { seconds: 1, rounds: 10, seed: '1', nodes: 3 },
  async run({ rounds, only, hasGoals }, { say, cleanup }): Promise<Outcome> {
    const results = new Map(casesNamed(only).map((each) => [each, [] as Attempt[]]));
    const home = mkdtempSync(join(tmpdir(), 'dsys-recipes-'));
    cleanup(() => rm(home, { recursive: true, force: true }));
    const needsDrivers = [...results.keys()].some(({ name }) =>
      /^(mongodb|nats|rabbitmq)/.test(name),
    );
    const place = { home, cwd: needsDrivers ? projectWithDrivers(home) : home, cleanup };
    for (let round = 0; round < rounds; round++)
      for (const [each, runs] of results) {
        const attempts = hasGoals || each.anomaly === null ? 1 : attemptsMax;
        for (let attempt = 0; attempt < attempts; attempt++) {
          const run = await runOnce(each, place);
          runs.push(run);
          const facts = `${run.seconds} s, ${run.acknowledged} acknowledged`;
          say(`${each.name}${run.isExpected ? '' : ' (unexpected)'}: ${facts}, ${run.summary}`);
          if (run.isExpected) break;
        }
      }
    const rates = [...results].map(([each, runs]) => rate(each, runs));
    return {
      json: { runs: Object.fromEntries([...results].map(([{ name }, runs]) => [name, runs])) },
      text: rates.map(({ line }) => line).join('\n'),
      broken: rates.flatMap(({ broken }) => broken),
      missed: rates.flatMap(({ missed }) => missed),
    };
  },
});
