// `npm run bench -- leases`: the cost of 1,000 idle leases with a key each, and how soon their keys are gone
// when the renewals stop. Goals: at most 10 % of a core on each node, and a second more than the TTL.

import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCluster } from '../lib/cluster.ts';
import { cpuMs } from '../lib/processes.ts';
import { runProgram } from '../lib/runner.ts';

const leases = 1000;
const clients = 20;
const ttlMs = 10_000;
const shareMax = 0.1;
/** By then V8 has optimized the renewals. */
const warmUpMs = 20_000;

await runProgram({
  defaults: { seconds: 10, rounds: 1, seed: 'leases', nodes: 3 },
  async run({ seconds, nodes: size }, { cleanup }) {
    const cluster = await BenchCluster.prepare(size);
    cleanup(() => cluster.close());
    await cluster.up();
    const db = await cluster.connect();
    const holders = await Promise.all(Array.from({ length: clients }, () => cluster.connect()));
    cleanup(async () => void (await Promise.all([db, ...holders].map((each) => each.close()))));
    for (let at = 0; at < leases; at++) {
      const holder = holders[at % clients] ?? db;
      await holder.put(`service:${at}`, 'up', { lease: await holder.lease({ ttlMs }) });
    }
    const changes = db.watch();
    await changes.ready;
    let changed = 0;
    const deleted = (async () => {
      for await (const _ of changes) if (++changed === leases) break;
    })();
    const { nodes } = await cluster.status();
    await sleep(warmUpMs);
    const used = () => nodes.map(({ pid }) => cpuMs(pid ?? 0));
    const before = used();
    await sleep(seconds * 1000);
    const shares = used().map((ms, at) => (ms - (before[at] ?? 0)) / (seconds * 1000));
    const broken = changed === 0 ? [] : [`a watch saw ${changed} changes of idle leases`];
    const stoppedAt = performance.now();
    await Promise.all(holders.map((each) => each.close()));
    await deleted;
    const goneMs = Math.round(performance.now() - stoppedAt);
    const cpu = `the nodes use ${shares.map((share) => (100 * share).toFixed(1)).join(', ')} % of a core`;
    const gone = `with a TTL of ${ttlMs} ms, the last key is gone after ${goneMs} ms`;
    return {
      json: { shares, goneMs },
      text: `${cpu}\n${gone}`,
      broken,
      missed: [
        ...(Math.max(...shares) > shareMax ? [cpu] : []),
        ...(goneMs > ttlMs + 1000 ? [gone] : []),
      ],
    };
  },
});
