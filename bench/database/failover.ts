// `npm run bench -- failover --rounds 10`: kills a leader under load and measures the time until
// the next commit in its partition. No acknowledged write may be lost. Goal: a median of at most
// 500 ms.

import { waitUntil } from '../../src/cluster/wait-until.ts';
import { seededRandom } from '../../src/core/model/random.ts';
import type { Db } from '../../src/database/client/api.ts';
import { Workload } from '../lib/checked-load.ts';
import { BenchCluster, killNow } from '../lib/cluster.ts';
import { runProgram } from '../lib/runner.ts';
import { firstPut, smallValue } from '../lib/store.ts';

const medianMsMax = 500;
const workers = 16;

/** Kills the leader of the key's partition and writes to the key until a write is committed. */
async function failOver(cluster: BenchCluster, db: Db, key: string): Promise<number> {
  await db.put(key, smallValue);
  const leader = (await db.get(key)).via;
  killNow(await cluster.pids(), leader);
  const killedAt = performance.now();
  await firstPut(() => db.put(key, smallValue));
  const tookMs = performance.now() - killedAt;
  await cluster.start(leader);
  return tookMs;
}

await runProgram({
  defaults: { seconds: 1, rounds: 10, seed: 'failover', nodes: 3 },
  async run({ rounds, seed }, { cleanup, say }) {
    const cluster = await BenchCluster.prepare();
    cleanup(() => cluster.close());
    await cluster.up();
    const db = await cluster.connect();
    cleanup(() => db.close());
    const workload = new Workload({ db, random: seededRandom(seed) });
    const load = workload.run(workers);
    const times: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      times.push(await failOver(cluster, db, `failover:${round}`));
      say(`round ${round}: ${times.at(-1)?.toFixed(0)} ms`);
    }
    workload.stop();
    await load;
    await waitUntil({ ask: () => allRunning(cluster), everyMs: 100, timeoutMs: 10_000 });
    await workload.verify();
    const sorted = [...times].sort((a, b) => a - b);
    const median = sorted[sorted.length >> 1] ?? 0;
    const slow =
      median > medianMsMax ? [`median ${median.toFixed(0)} ms, goal ${medianMsMax} ms`] : [];
    return {
      json: { timesMs: times, medianMs: median, acknowledged: workload.tally.writes.acknowledged },
      text: [
        `time from killing a leader to the next commit, ${rounds} rounds:`,
        `median ${median.toFixed(0)} ms, worst ${sorted.at(-1)?.toFixed(0)} ms;`,
        `${workload.tally.writes.acknowledged} acknowledged writes,`,
        `${workload.violations.length} violations`,
      ].join(' '),
      broken: workload.violations,
      missed: slow,
    };
  },
});

async function allRunning(cluster: BenchCluster): Promise<true | null> {
  const { nodes } = await cluster.status();
  return nodes.every((node) => node.state === 'up') ? true : null;
}
