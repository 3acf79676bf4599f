// `npm run bench -- rolling`: runs `dsys rolling-restart` on five nodes under load with consistency
// `quorum`. No operation may fail within its timeout, which includes retries. Goal: p99 of the
// latency under 1 s. With `--program`, that build starts the cluster and provides the client, so the
// restart is an upgrade to this build.

import { BenchCluster, loadBuild } from '../lib/cluster.ts';
import { PartitionLoad, percentile } from '../lib/partition-load.ts';
import { runProgram } from '../lib/runner.ts';

const partitions = 64;
const p99MsMax = 1000;

await runProgram({
  defaults: { seconds: 1, rounds: 1, seed: 'rolling', nodes: 5 },
  async run({ nodes, program }, { cleanup }) {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    const before = program === undefined ? cluster : cluster.withBuild(await loadBuild(program));
    await before.up();
    const db = await before.connect();
    cleanup(() => db.close());
    const load = new PartitionLoad(db, partitions);
    load.start();
    cleanup(() => load.stop());
    const result = (await cluster.dsys('rolling-restart')) as {
      nodes: { node: string; downMs: number; caughtUpMs: number }[];
      durationMs: number;
    };
    await load.stop();
    await load.verify();
    await cluster.dsys('wait', '--for', 'all-up', '--timeout', '1m');
    await cluster.dsys('wait', '--for', 'converged', '--timeout', '1m');
    const latencies = load.takeLatencies();
    const p99 = percentile(latencies, 0.99);
    const maxMs = Math.max(0, ...latencies);
    const { tally, violations, errors } = load;
    const failed = tally.writes.failed + tally.writes.unknown + tally.readsFailed;
    const done = tally.writes.acknowledged + tally.reads;
    return {
      json: { ...result, p99Ms: p99, maxMs, ...tally, violations },
      text: [
        ...result.nodes.map(
          ({ node, downMs, caughtUpMs }) =>
            `${node}  down for ${downMs} ms, caught up after ${caughtUpMs} ms`,
        ),
        `${done} operations, ${failed} failed; errors: ${JSON.stringify(Object.fromEntries(errors))}`,
        `latency p50 ${inMs(percentile(latencies, 0.5))}, p99 ${inMs(p99)}, max ${inMs(maxMs)}`,
      ].join('\n'),
      broken: [...violations, ...(failed > 0 ? [`${failed} operations failed`] : [])],
      missed:
        p99 >= p99MsMax ? [`p99 latency ${p99.toFixed(0)} ms, goal under ${p99MsMax} ms`] : [],
    };
  },
});

function inMs(number: number): string {
  return `${number.toFixed(0)} ms`;
}
