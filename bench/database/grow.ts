// `npm run bench -- grow`: takes a cluster with `--keys` keys from three nodes to nine and back, in one
// change each way and with one command for each node, and checks that no key is lost.

import { BenchCluster } from '../lib/cluster.ts';
import { median, runProgram } from '../lib/runner.ts';

const added = [4, 5, 6, 7, 8, 9].map((number) => `node${number}`);
/** The six new nodes hold 126 replicas in the end. */
const movesMax = 130;

const ways = [
  { name: 'one change', changes: [added.join()] },
  { name: 'six changes', changes: added },
];

async function measure(cluster: BenchCluster, keys: number, changes: readonly string[]) {
  await cluster.up();
  await cluster.fill(keys);
  const count = async () => ((await cluster.dsys('scan', '--count')) as { count: number }).count;
  const before = await count();
  const startedAt = performance.now();
  let moved = 0;
  for (const names of changes)
    moved += ((await cluster.dsys('join', names)) as { moved: number }).moved;
  const grownAt = performance.now();
  for (const names of changes) await cluster.dsys('leave', names);
  const leaveMs = performance.now() - grownAt;
  return { moved, joinMs: grownAt - startedAt, leaveMs, lost: before - (await count()) };
}

await runProgram({
  defaults: { seconds: 1, rounds: 3, seed: 'grow', nodes: 3 },
  async run({ rounds, keys }, { cleanup }) {
    const results = ways.map((way) => ({
      ...way,
      runs: [] as Awaited<ReturnType<typeof measure>>[],
    }));
    for (let round = 0; round < rounds; round++)
      for (const { changes, runs } of results) {
        const cluster = await BenchCluster.prepare();
        cleanup(() => cluster.close());
        runs.push(await measure(cluster, keys, changes));
        await cluster.close();
      }
    const seconds = (times: number[]) => `${(median(times) / 1000).toFixed(1)} s`;
    const lines = results.map(({ name, runs }) =>
      [
        name.padEnd(12),
        `3 to 9: ${seconds(runs.map(({ joinMs }) => joinMs))}, ${runs[0]?.moved} replicas moved`,
        `9 to 3: ${seconds(runs.map(({ leaveMs }) => leaveMs))}`,
      ].join('  '),
    );
    const hasLost = results.some(({ runs }) => runs.some(({ lost }) => lost !== 0));
    const movesMore = results[0]?.runs.some(({ moved }) => moved > movesMax);
    return {
      json: { keys, results },
      text: [`medians (rounds: ${rounds}, keys: ${keys})`, ...lines].join('\n'),
      broken: [
        ...(hasLost ? ['the number of keys has changed'] : []),
        ...(movesMore ? [`one change moved more than ${movesMax} replicas`] : []),
      ],
      missed: [],
    };
  },
});
