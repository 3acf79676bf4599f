// `npm run bugs`: starts new clusters with each known bug (`dsys up --bug`), and checks that the workload
// which `up` suggests finds it every time. Then checks that the same workloads pass on a normal cluster.

import { knownBugs } from '../../src/cluster/processes/known-bugs.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { type Cleanup, type Outcome, runProgram } from '../lib/runner.ts';

interface Case {
  readonly name: string;
  /** The arguments of `dsys up`, and those of `dsys workload`. */
  readonly options: readonly string[];
  readonly workload: string;
  readonly expected: 'valid' | 'invalid';
  readonly runs: number;
}

interface Checked {
  readonly verdict?: string;
  readonly why?: string;
}

async function runOnce({ options, workload }: Case, cleanup: Cleanup): Promise<Checked> {
  const cluster = await BenchCluster.prepare();
  cleanup(() => cluster.close());
  try {
    await cluster.up(...options);
    const { output } = await cluster.attempt('workload', ...workload.split(' '));
    const { verdict, why } = Object(output);
    return { verdict, why: verdict === undefined ? JSON.stringify(output) : why };
  } finally {
    await cluster.close();
  }
}

function casesOf(runs: number, only = ''): readonly Case[] {
  const bugs = Object.entries(knownBugs()).filter(([name]) =>
    only.split(',').some((start) => name.startsWith(start)),
  );
  const workloads = new Set(bugs.map(([, { workload }]) => workload));
  return [
    ...bugs.map(([name, { workload }]): Case => {
      return { name, options: ['--bug', name], workload, expected: 'invalid', runs };
    }),
    ...[...workloads].map((workload): Case => {
      return { name: `no bug, ${workload}`, options: [], workload, expected: 'valid', runs: 1 };
    }),
  ];
}

await runProgram({
  defaults: { seconds: 1, rounds: 5, seed: '1', nodes: 3 },
  async run({ rounds, only }, { say, cleanup }): Promise<Outcome> {
    const results = [];
    for (const each of casesOf(rounds, only)) {
      const { name, expected, runs } = each;
      let matches = 0;
      for (let run = 0; run < runs; run++) {
        const { verdict = 'error', why = '' } = await runOnce(each, cleanup);
        say(`${name}: ${verdict} ${why}`);
        matches += Number(verdict === expected);
      }
      const line = `${name}: ${expected} in ${matches} of ${runs} runs`;
      results.push({ name, expected, runs, matches, line });
    }
    return {
      json: { results },
      text: results.map(({ line }) => line).join('\n'),
      broken: results.filter(({ matches, runs }) => matches < runs).map(({ line }) => line),
      missed: [],
    };
  },
});
