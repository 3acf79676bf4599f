// `npm run bench -- samples`: tests the programs in templates/samples under faults. A false positive is an
// error, and so is a bug that no attempt catches. Whether one real run meets a bug depends on timing, so
// catching it at the first attempt and within 30 seconds is only a goal. Needs python3, go and rustc.

import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../../src/foundation/package.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

const home = mkdtempSync(join(tmpdir(), 'dsys-samples-'));
const sample = (file: string): string => join(packageRoot(), 'templates/samples', file);
const ids = [join(home, 'ids')];
const counter = [join(home, 'counter')];
const broadcast = ['python3', sample('broadcast.py')];
const raft = [process.execPath, sample('raft.mjs')];

/** The rounds of a program take turns with its workloads. */
const right = [
  { name: 'ids.go', command: ids, workloads: ['unique-ids'] },
  { name: 'broadcast.py', command: broadcast, workloads: ['broadcast', 'g-set'] },
  { name: 'counter.rs', command: counter, workloads: ['pn-counter', 'g-counter'] },
  {
    name: 'raft.mjs',
    command: raft,
    workloads: ['lin-kv', 'kafka', 'txn-list-append', 'txn-rw-register'],
  },
];

const wrong = [
  { bug: 'clock-ids', command: ids, words: 'unique-ids' },
  { bug: 'send-once', command: broadcast, words: 'broadcast --faults split' },
  { bug: 'lost-update', command: counter, words: 'g-counter --latency 5ms' },
  { bug: 'stale-cache', command: raft, words: 'lin-kv --faults split' },
  { bug: 'split-brain', command: raft, words: 'lin-kv --faults split --duration 20s' },
];

const secondsMax = 30;
const attemptsMax = 5;

interface Tested {
  /** Absent if dsys itself has failed. */
  readonly verdict?: string;
  readonly why?: string;
  readonly witness?: readonly unknown[];
}

async function test(words: string, command: readonly string[]): Promise<Tested> {
  const args = [
    join(packageRoot(), 'bin/dsys.js'),
    'test',
    ...words.split(' '),
    '--json',
    '--',
    ...command,
  ];
  const options = { env: { ...process.env, DSYS_HOME: home }, maxBuffer: 64 << 20 };
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, options, (_, stdout) => resolve(stdout));
  });
  return JSON.parse(output) as Tested;
}

async function catchBug({ bug, command, words }: (typeof wrong)[number], seed: string) {
  const startedAt = performance.now();
  for (let attempt = 1; ; attempt++) {
    const ownSeed = attempt === 1 ? seed : `${seed}/${attempt}`;
    const {
      verdict,
      why,
      witness = [],
    } = await test(`${words} --seed ${ownSeed}`, [...command, bug]);
    const isCaught = verdict === 'invalid' && witness.length > 0;
    if (!isCaught && attempt < attemptsMax) continue;
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    const facts = `${witness.length} operations, attempt ${attempt}, ${seconds} s`;
    const line = `${bug}: ${isCaught ? why : 'not caught'} (${facts})`;
    return { bug, line, isCaught, isInTime: attempt === 1 && seconds <= secondsMax };
  }
}

await runProgram({
  defaults: { seconds: 10, rounds: 20, seed: '1', nodes: 5 },
  async run({ seconds, rounds, seed, nodes }, { say, cleanup }): Promise<Outcome> {
    cleanup(() => rm(home, { recursive: true, force: true }));
    const env = { ...process.env, GOCACHE: join(home, 'go') };
    execFileSync('go', ['build', '-o', ...ids, sample('ids.go')], { env });
    execFileSync('rustc', ['--edition', '2021', '-o', ...counter, sample('counter.rs')]);
    const lines: string[] = [];
    const broken: string[] = [];
    const missed: string[] = [];
    const testRight = async ({
      name,
      command,
      workloads,
    }: (typeof right)[number]): Promise<void> => {
      let valid = 0;
      for (let round = 0; round < rounds; round++) {
        const words = `${workloads[round % workloads.length]} --faults all --seed ${seed}/${round}`;
        const { verdict, why } = await test(
          `${words} --nodes ${nodes} --duration ${seconds}s`,
          command,
        );
        say(`${name}, ${words}: ${verdict}`);
        // A kill can leave an addition without a response, and a right counter then has no verdict.
        if (verdict === 'valid' || (verdict === 'unknown' && why?.includes('can hide a lost one')))
          valid += 1;
        else (verdict === 'unknown' ? missed : broken).push(`${name}, ${words}: ${why}`);
      }
      lines.push(`${name}: no violation in ${valid} of ${rounds} runs`);
      if (valid === 0) broken.push(`${name} was not valid in any run`);
    };
    await Promise.all(right.map(testRight));
    for (const { bug, line, isCaught, isInTime } of await Promise.all(
      wrong.map((each) => catchBug(each, seed)),
    )) {
      lines.push(line);
      if (!isCaught) broken.push(`${bug} was not caught in ${attemptsMax} attempts`);
      else if (!isInTime) missed.push(`${bug} was not caught in time`);
    }
    return { json: { lines }, text: lines.join('\n'), broken, missed };
  },
});
