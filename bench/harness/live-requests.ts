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
const growthMiBMax = 5;
/** Each request gets at least so many races and faults. */
const runsPerRequest = 19;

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

/** Calls `sample` before each race and fault, and returns its results. */
async function search(schema: string, requests: number, sample: () => number) {
  const { servers } = await describeServers({
    recipe: 'postgres',
    setup: ['psql', '-qc', schema],
    command: ['node', '-e', service],
  });
  const path = `for i in $(seq ${requests}); do curl -fsS -X POST "$URL/r$i"; done`;
  const samples: number[] = [];
  const report = (_: string, details: readonly string[]) =>
    void (details.length > 0 && samples.push(sample()));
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
  return samples;
}

async function measureRunMs(schema: string): Promise<number> {
  const busyMs = () => cpus().reduce((sum, { times }) => sum + times.user + times.sys, 0);
  const samples = await search(schema, 3, busyMs);
  return (Number(samples.at(-1)) - Number(samples[0])) / (samples.length - 1);
}

await runProgram({
  defaults: { seconds: 1, seed: '1', rounds: 1000, nodes: 1 },
  async run({ rounds }): Promise<Outcome> {
    const emptyMs = await measureRunMs(createSchema(0, 0));
    const largeMs = await measureRunMs(createSchema(297, 1_000_000));
    const heaps = await search(createSchema(0, 0), Math.ceil(rounds / runsPerRequest), heapMiB);
    const earlyMiB = Number(heaps[Math.floor(heaps.length / 10)]);
    const lateMiB = Number(heaps.at(-1));
    const slowdown = largeMs / emptyMs;
    return {
      json: { emptyMs, largeMs, slowdown, runs: heaps.length, earlyMiB, lateMiB },
      text: [
        `a run costs ${largeMs.toFixed(0)} ms with a million rows, and ${emptyMs.toFixed(0)} ms with none`,
        `${heaps.length} runs`,
        `heap: ${earlyMiB.toFixed(1)} MiB after a tenth, ${lateMiB.toFixed(1)} MiB at the end`,
      ].join('\n'),
      broken:
        lateMiB - earlyMiB > growthMiBMax
          ? [`the heap grows by more than ${growthMiBMax} MiB`]
          : [],
      missed: slowdown > slowdownMax ? [`at most ${slowdownMax} times as much`] : [],
    };
  },
});
