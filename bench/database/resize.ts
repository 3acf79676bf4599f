// `npm run bench -- resize`: times the README's `join` and `leave`, and a `replace`, on a new cluster with
// `--keys` keys. With `--program`, it measures that build in turn, and this one must not be slower.

import { tmpdir } from 'node:os';
import { BenchCluster, loadBuild, thisBuild } from '../lib/cluster.ts';
import { median, runProgram } from '../lib/runner.ts';

const columns = ['join', 'leave', 'replace', 'sum'] as const;
type Times = Readonly<Record<(typeof columns)[number], number>>;

async function measure(cluster: BenchCluster, keys: number): Promise<Times> {
  const time = async (command: string, ...rest: string[]): Promise<number> => {
    const begin = performance.now();
    await cluster.dsys(command, ...rest);
    return performance.now() - begin;
  };
  await cluster.up();
  await cluster.fill(keys);
  await cluster.dsys('kill', 'leader');
  await cluster.dsys('start', 'all');
  const join = await time('join');
  const leave = await time('leave', 'node1');
  await cluster.dsys('kill', 'node3');
  const replace = await time('replace', 'node3');
  return { join, leave, replace, sum: join + leave + replace };
}

function formatTimes(name: string, runs: readonly Times[]): string {
  const cells = columns.map(
    (column) => `${column} ${(median(runs.map((run) => run[column])) / 1000).toFixed(2)} s`,
  );
  return [name.padEnd(11), ...cells].join('  ');
}

await runProgram({
  defaults: { seconds: 1, rounds: 3, seed: 'resize', nodes: 3 },
  async run({ rounds, nodes, keys, program }, { cleanup, say }) {
    const builds = [{ name: 'this build', build: thisBuild, runs: [] as Times[] }];
    if (program !== undefined)
      builds.push({ name: 'other build', build: await loadBuild(program), runs: [] });
    for (let round = 0; round < rounds; round++) {
      for (const { name, build, runs } of round % 2 === 0 ? builds : [...builds].reverse()) {
        const cluster = await BenchCluster.prepare(nodes, tmpdir(), build);
        cleanup(() => cluster.close());
        runs.push(await measure(cluster, keys));
        say(formatTimes(name, runs.slice(-1)));
        await cluster.close();
      }
    }
    const [own = 0, other] = builds.map(({ runs }) => median(runs.map(({ sum }) => sum)));
    const ratio = other === undefined ? null : own / other;
    return {
      json: { keys, ratio, builds: builds.map(({ name, runs }) => ({ name, runs })) },
      text: [
        `medians (rounds: ${rounds}, keys: ${keys})`,
        ...builds.map(({ name, runs }) => formatTimes(name, runs)),
        ...(ratio === null ? [] : [`ratio of the sums: ${ratio.toFixed(2)}`]),
      ].join('\n'),
      broken: [],
      missed: ratio !== null && ratio > 1 ? ['this build is slower than the other one'] : [],
    };
  },
});
