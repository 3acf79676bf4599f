// `npm run bench -- simulate`: the programs of users in the simulator. Every sample bug must be found
// within 200 seeds, no corrected program may fail in `--rounds` seeds, and a seed should be cheap.

import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { DsysError } from '../../src/foundation/errors.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../src/simulation/programs/simulate.ts';
import { dsysProgram } from '../lib/processes.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

const sample = (file: string): string => join(packageRoot(), 'templates/samples', file);
const bugs: Record<string, (isRight: boolean) => [SimulateOptions, Program]> = await import(
  pathToFileURL(sample('mistakes.mjs')).href
);
const raftBugs = ['await-vote', 'forget-vote', 'longest-log', 'log-and', 'old-term'];
/** The factors by which the timers of that Raft are multiplied. */
const slownesses = [1, 5, 20];
/** Of raft.mjs. live-samples.ts looks for them in real time, where finding them takes luck. */
const splitBugs = ['stale-cache', 'split-brain'];

const roundsInFull = 1000;
const seedsMax = 200;
const secondsMax = 60;
const seedsPerSecondMin = 20;

interface Searched {
  readonly verdict?: unknown;
  readonly seeds?: unknown;
  readonly story?: readonly string[] | undefined;
}

async function ofFunction(
  [options, test]: [SimulateOptions, Program],
  seed: string,
  seeds: number,
): Promise<Searched> {
  try {
    return { verdict: 'valid', ...(await simulate({ ...options, seed, seeds }, test)) };
  } catch (error) {
    if (error instanceof DsysError && error.code === 'not-as-expected') return error.details;
    throw error;
  }
}

async function ofRaft(flags: string, args: string, file = 'textbook-raft.cjs'): Promise<Searched> {
  const words = [
    ...`test lin-kv --json --simulate ${flags}`.split(' '),
    sample(file),
    ...args.split(' '),
  ];
  const { stdout } = await execa(process.execPath, [dsysProgram, ...words], { reject: false });
  const { failures = [], ...found } = JSON.parse(stdout) as Searched & {
    failures?: readonly Searched[];
  };
  return { ...found, story: failures[0]?.story };
}

const hundredOperations: Program = async ({ connect }) => {
  const db = await connect();
  for (let at = 0; at < 100; at++) {
    const key = `k${at % 7}`;
    await (at % 2 === 0 ? db.put(key, 'v') : db.get(key)).catch(() => null);
  }
};

await runProgram({
  defaults: { seconds: secondsMax, rounds: roundsInFull, seed: '1', nodes: 3 },
  async run({ rounds, seed, nodes, seconds }, { say, cleanup }): Promise<Outcome> {
    const home = mkdtempSync(join(tmpdir(), 'dsys-simulate-'));
    cleanup(() => rm(home, { recursive: true, force: true }));
    process.env.DSYS_HOME = home;
    const lines: string[] = [];
    const broken: string[] = [];
    const missed: string[] = [];
    /** Returns how many seconds it took. */
    const expect = async (name: string, wanted: string, work: () => Promise<Searched>) => {
      say(name);
      const startedAt = performance.now();
      const { verdict, seeds, story } = await work();
      const took = (performance.now() - startedAt) / 1000;
      const told = story === undefined ? '' : `, a story of ${story.length} lines`;
      lines.push(`${name}: ${verdict} after ${seeds} seeds and ${took.toFixed(1)} s${told}`);
      if (verdict !== wanted)
        broken.push([`${name} is not ${wanted}`, ...(story ?? [])].join('\n'));
      if (wanted === 'invalid' && took > seconds) missed.push(`${name} was found late`);
      return took;
    };
    const took = await expect('100 operations', 'valid', () =>
      ofFunction([{ nodes }, hundredOperations], seed, rounds),
    );
    if (rounds / took < seedsPerSecondMin)
      missed.push(`fewer than ${seedsPerSecondMin} seeds per second`);
    for (const [name, make] of Object.entries(bugs)) {
      await expect(name, 'invalid', () => ofFunction(make(false), seed, seedsMax));
      await expect(`${name}, corrected`, 'valid', () => ofFunction(make(true), seed, rounds));
    }
    const flags = `--nodes ${nodes} --seed ${seed}`;
    // With few rounds, each bug is looked for at only one of the speeds.
    const isBrief = rounds < roundsInFull;
    for (const [at, bug] of raftBugs.entries())
      for (const slowness of isBrief ? [slownesses[at % slownesses.length]] : slownesses)
        await expect(`Raft with timers × ${slowness}, ${bug}`, 'invalid', () =>
          ofRaft(`${flags} --seeds ${seedsMax}`, `${bug} ${slowness}`),
        );
    for (const bug of splitBugs)
      await expect(`raft.mjs, ${bug}`, 'invalid', () =>
        ofRaft(`--seed ${seed} --seeds ${seedsMax} --faults split`, bug, 'raft.mjs'),
      );
    const seeds = isBrief ? Math.ceil(rounds / slownesses.length) : rounds;
    for (const slowness of slownesses)
      await expect(`Raft with timers × ${slowness}`, 'valid', () =>
        ofRaft(`${flags} --seeds ${seeds} --faults all`, `none ${slowness}`),
      );
    return { json: { lines }, text: lines.join('\n'), broken, missed };
  },
});
