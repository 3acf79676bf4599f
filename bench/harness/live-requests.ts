// `npm run bench -- live-requests`: what a run of `dsys run --requests` costs with 300 tables and a million
// rows, and with empty tables, and whether memory grows in `--rounds` runs. The processor time is that of the
// whole machine, because most of it is spent in other processes.

import { createRequire } from 'node:module';
import { cpus } from 'node:os';
import { temporaryName } from '../../src/cluster/lifecycle/temporary-cluster.ts';
import { noProgress } from '../../src/cluster/wait-until.ts';
import { searchLive } from '../../src/harness/requests/requests.ts';
import { collectLists } from '../../src/harness/servers/path-config.ts';
import { describeServers } from '../../src/harness/servers/server-source.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';
import { heapMiB } from '../simulation/simulated-services.ts';

const slowdownMax = 2;
const growthMiBMax = 2;
/** Each request gets about so many races and faults. */
const runsPerRequest = 28;

const service = `
  const { Pool } = require(${JSON.stringify(createRequire(import.meta.url).resolve('pg'))});
  const pool = new Pool().on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
  require('node:http').createServer(async ({ url }, response) => {
    const client = await pool.connect();
    try {
      await client.query('BEGIN');
      await client.query('UPDATE counters SET n = n + 1');
      for (const table of ['big', 'keyless'])
        await client.query(\`INSERT INTO \${table} (note) VALUES ($1)\`, [url]);
      await client.query('COMMIT');
    } catch {
      response.statusCode = 500;
    }
    client.release(response.statusCode === 500);
    response.end();
  }).listen(process.env.PORT);`;

/** Each of the tables that the request adds to has a third of the rows. */
function createSchema(tables: number, rows: number): string {
  const fill = (name: string, count: number) =>
    `INSERT INTO ${name} (note) SELECT md5(i::text) FROM generate_series(1, ${Math.ceil(count)}) i`;
  const create = (name: string, count: number) =>
    `CREATE TABLE ${name} (id serial PRIMARY KEY, note text); ${fill(name, count)}`;
  return [
    'CREATE TABLE counters (id int PRIMARY KEY, n int); INSERT INTO counters VALUES (1, 0)',
    `CREATE TABLE keyless (note text); ${fill('keyless', rows / 3)}`,
    create('big', rows / 3),
    ...Array.from({ length: tables }, (_, at) => create(`t${at}`, rows / 3 / tables)),
  ].join(';');
}

/** Calls `sample` before each race and fault. Each new request or pair begins a new list of its results. */
async function search(schema: string, requests: number, sample: () => number) {
  const { servers } = await describeServers({
    recipe: 'postgres',
    setup: ['psql', '-qc', schema],
    command: ['node', '-e', service],
  });
  const path = `for i in $(seq ${requests}); do curl -fsS -X POST "$URL/r$i"; done`;
  const samples: number[][] = [];
  const report = (step: string, details: readonly string[]) => {
    if (details.length > 0) samples.at(-1)?.push(sample());
    else if (step.startsWith('testing')) samples.push([]);
  };
  const options = {
    name: temporaryName('bench'),
    basePort: undefined,
    timeMs: undefined,
    limit: { timeoutMs: 300_000, signal: new AbortController().signal },
    progress: { ...noProgress, report, fail: () => undefined },
    warn: () => undefined,
  };
  const config = { ...collectLists(() => []), command: ['sh', '-ec', path], settleMs: 200 };
  const failures = await searchLive(servers, config, options, async (result) => result.failures);
  if (failures.length > 0) throw new Error(`a correct service fails: ${failures[0]?.id}`);
  if (!samples.some(({ length }) => length > 1)) throw new Error('the search reported no runs');
  return samples;
}

async function measureRunMs(schema: string): Promise<number> {
  const busyMs = () => cpus().reduce((sum, { times }) => sum + times.user + times.sys, 0);
  const samples = (await search(schema, 3, busyMs)).flat();
  return (Number(samples.at(-1)) - Number(samples[0])) / (samples.length - 1);
}

await runProgram({
  defaults: { seconds: 1, seed: '1', rounds: 1000, nodes: 1 },
  async run({ rounds }): Promise<Outcome> {
    const emptyMs = await measureRunMs(createSchema(0, 0));
    const largeMs = await measureRunMs(createSchema(297, 1_000_000));
    const requests = Math.ceil(rounds / runsPerRequest);
    const lists = await search(createSchema(0, 0), requests, heapMiB);
    // Each request keeps its controls until the end. While none is new, only a leak makes the heap grow.
    const [heaps = []] = lists.toSorted((a, b) => b.length - a.length);
    const earlyMiB = Number(heaps[0]);
    const lateMiB = Number(heaps.at(-1));
    const all = lists.flat();
    const slowdown = largeMs / emptyMs;
    return {
      json: { emptyMs, largeMs, slowdown, runs: heaps.length, earlyMiB, lateMiB },
      text: [
        `a run costs ${largeMs.toFixed(0)} ms with a million rows, and ${emptyMs.toFixed(0)} ms with none`,
        `${requests} requests take ${all.length} runs, and ${all.at(-1)?.toFixed(1)} MiB of heap`,
        `in ${heaps.length} runs without a new request, it grows by ${(lateMiB - earlyMiB).toFixed(1)} MiB`,
      ].join('\n'),
      broken:
        lateMiB - earlyMiB > growthMiBMax
          ? [`the heap grows by more than ${growthMiBMax} MiB`]
          : [],
      missed: slowdown > slowdownMax ? [`at most ${slowdownMax} times as much`] : [],
    };
  },
});
