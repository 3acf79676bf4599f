// `npm run bugs`: starts a cluster with each known bug (`dsys up --bug`), and checks that its workload and
// `dsys check` find it within a minute. Then checks that the same workloads report nothing in a normal
// cluster.

import { knownBugs } from '../../src/cluster/processes/known-bugs.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { type Cleanup, type Outcome, runProgram } from '../lib/runner.ts';

const secondsMax = 60;
/** Some bugs need a rare order of events. */
const missesMax = 2;

interface Round {
  readonly name: string;
  /** What was found; null: nothing. */
  readonly found: string | null;
  readonly seconds: number;
}

interface Detection {
  readonly name: string;
  readonly workload: string;
  readonly options: readonly string[];
  /** Of one workload. */
  readonly seconds: number;
}

function whyOf(check: unknown): string {
  return String((check as { readonly why?: unknown }).why);
}

/** Repeats the workload until something is found or the minute is over. */
async function detect(
  { name, workload, options, seconds }: Detection,
  cleanup: Cleanup,
): Promise<Round> {
  const cluster = await BenchCluster.prepare();
  cleanup(() => cluster.close());
  try {
    await cluster.up(...options);
    const startedAt = performance.now();
    const elapsed = () => (performance.now() - startedAt) / 1000;
    let found: string | null = null;
    do {
      const size = ['--clients', '10', '--rate', '500', '--duration', `${seconds}s`];
      const ran = await cluster.attempt('workload', ...workload.split(' '), ...size);
      const checked = await cluster.attempt('check', '--timeout', '20s');
      const problem = [ran, checked].find(({ exitCode }) => exitCode > 1);
      if (problem !== undefined) throw new Error(JSON.stringify(problem));
      found = checked.exitCode === 1 ? whyOf(checked.output) : null;
    } while (found === null && options.length > 0 && elapsed() + seconds < secondsMax);
    return { name, found, seconds: Math.round(elapsed()) };
  } finally {
    await cluster.close();
  }
}

await runProgram({
  defaults: { seconds: 12, rounds: 11, seed: '1', nodes: 3 },
  async run({ seconds, rounds }, { say, cleanup }): Promise<Outcome> {
    const bugs = Object.entries(knownBugs()).slice(0, rounds);
    const all: Round[] = [];
    const play = async (next: Detection): Promise<void> => {
      const round = await detect(next, cleanup);
      all.push(round);
      say(`${round.name}: ${round.found ?? 'nothing found'} (${round.seconds} s)`);
    };
    for (const [name, { workload }] of bugs)
      await play({ name, workload, options: ['--bug', name], seconds });
    for (const workload of new Set(bugs.map(([, bug]) => bug.workload)))
      await play({ name: `sound: ${workload}`, workload, options: [], seconds });
    const isSound = ({ name }: Round) => name.startsWith('sound');
    const accused = all.filter((round) => isSound(round) && round.found !== null);
    const missed = all.filter((round) => !isSound(round) && round.found === null);
    const broken = accused.map(({ name, found }) => `${name}: ${found}`);
    if (missed.length > missesMax)
      broken.push(`not found: ${missed.map(({ name }) => name).join(', ')}`);
    return {
      json: { rounds: all },
      text: all
        .map(({ name, found, seconds }) => `${name.padEnd(16)} ${seconds} s  ${found ?? '-'}`)
        .join('\n'),
      broken,
      missed: [],
    };
  },
});
