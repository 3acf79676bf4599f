// `npm run bench -- commands`: measures how long frequent commands take, in turn with a Node.js that does
// nothing.

import { BenchCluster } from '../lib/cluster.ts';
import { dsysProgram, timed } from '../lib/processes.ts';
import { median, runProgram } from '../lib/runner.ts';

const getRatioMax = 1.6;
const bare = 'node -e 0';
const commands = {
  [bare]: ['-e', '0'],
  'dsys put': [dsysProgram, 'put', 'key', 'value'],
  'dsys get': [dsysProgram, 'get', 'key'],
  'dsys status': [dsysProgram, 'status'],
  'dsys --help': [dsysProgram, '--help'],
};

await runProgram({
  defaults: { seconds: 1, rounds: 21, seed: 'commands', nodes: 3 },
  async run({ rounds, nodes }, { cleanup }) {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    await cluster.up();
    const runs: { readonly name: string; readonly ms: number }[] = [];
    for (let round = 0; round < rounds; round++)
      for (const [name, args] of Object.entries(commands))
        runs.push({
          name,
          ms: (await timed(process.execPath, args, { DSYS_HOME: cluster.home })).ms,
        });
    const msOf = (name: string) =>
      median(runs.filter((run) => run.name === name).map(({ ms }) => ms));
    const rows = Object.keys(commands).map((name) => ({
      name,
      ms: msOf(name),
      ratio: msOf(name) / msOf(bare),
    }));
    const lines = rows.map(
      ({ name, ms, ratio }) =>
        `${name.padEnd(12)} ${ms.toFixed(0).padStart(4)} ms  ${ratio.toFixed(2)} ×`,
    );
    const isSlow = msOf('dsys get') > getRatioMax * msOf(bare);
    return {
      json: { rows },
      text: lines.join('\n'),
      broken: [],
      missed: isSlow ? [`dsys get takes more than ${getRatioMax} times as long as ${bare}`] : [],
    };
  },
});
