// `npm run bench -- key-pages`: what a page of the web UI's table of keys costs with a thousand keys, and
// with a million. Processor time is that of all nodes together, including their idle work.

import { openCluster } from '../../src/cluster/cluster.ts';
import { readKeys } from '../../src/cluster/status/stored-keys.ts';
import { listedKeysMax } from '../../src/core/model/key-listing.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { cpuMs } from '../lib/processes.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

/** The goal for the processor time with a million keys, relative to that with a thousand. */
const growthMax = 2;
const retriesMax = 30;

interface Cost {
  readonly ms: number;
  readonly cpuMs: number;
  readonly retries: number;
}

async function measurePage(bench: BenchCluster, rounds: number, range = {}): Promise<Cost> {
  const cluster = await openCluster('lab');
  const pids = [...(await bench.pids()).values()];
  const used = () => pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
  const before = used();
  const start = performance.now();
  // A page that times out is requested again, as a user would, and its cost includes all attempts.
  let retries = 0;
  for (let round = 0; round < rounds + retries; round++) {
    const { rows, error } = await readKeys(cluster, { prefix: '', limit: listedKeysMax, ...range });
    if (rows?.length !== listedKeysMax && ++retries > retriesMax)
      throw new Error(error ?? 'the page is not full');
  }
  return { ms: (performance.now() - start) / rounds, cpuMs: (used() - before) / rounds, retries };
}

async function measureAll(bench: BenchCluster, keys: number, rounds: number) {
  process.env.DSYS_HOME = bench.home;
  await bench.up();
  await bench.fill(keys);
  const costs: Record<string, Cost> = { 'once after loading': await measurePage(bench, 1) };
  // The nodes are still writing their checkpoints, and have not compiled the code of a scan yet.
  await measurePage(bench, rounds);
  costs['first page'] = await measurePage(bench, rounds);
  costs['late page'] = await measurePage(bench, rounds, { after: 'key:9' });
  costs.prefix = await measurePage(bench, rounds, { prefix: 'key:5' });
  await using db = await bench.connect();
  const put = (_: unknown, at: number) => db.put(`key:${at}+`, '', { timeoutMs: 60_000 });
  await Promise.all(Array.from({ length: 5000 }, put));
  costs['once after 5,000 new keys'] = await measurePage(bench, 1);
  await bench.dsys('down');
  await bench.up('--timeout', '3m');
  costs['once after a restart'] = await measurePage(bench, 1);
  return costs;
}

await runProgram({
  defaults: { seconds: 1, rounds: 50, seed: '1', nodes: 3 },
  async run({ rounds, nodes }, { cleanup }): Promise<Outcome> {
    const measure = async (keys: number) => {
      const bench = await BenchCluster.prepare(nodes);
      cleanup(() => bench.close());
      return measureAll(bench, keys, rounds).finally(() => bench.close());
    };
    const thousand = await measure(1000);
    const million = await measure(1_000_000);
    const format = (cost?: Cost) =>
      `${cost?.ms.toFixed(0)} ms (${cost?.cpuMs.toFixed(0)} ms CPU, ${cost?.retries} retries)`;
    const line = (name: string) =>
      `${name}: ${format(thousand[name])} with 1,000 keys, ${format(million[name])} with 1,000,000`;
    const hasGrown = (name: string) =>
      Number(million[name]?.cpuMs) > growthMax * Number(thousand[name]?.cpuMs);
    const names = Object.keys(thousand);
    return {
      json: { thousand, million },
      text: names.map(line).join('\n'),
      broken: [],
      missed: names.filter(hasGrown).map(line),
    };
  },
});
