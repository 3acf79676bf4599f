// `npm run bench -- requests`: what the option `requests` adds to the time of a run, with 300 tables and a
// million rows, and whether memory grows along a path of `--rounds` requests.

import http from 'node:http';
import { createRequire } from 'node:module';
import { monotonicMs } from '../../src/foundation/real-time.ts';
import { outside } from '../../src/simulation/guest/guest.ts';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../src/simulation/programs/simulate.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';
import { heapMiB } from './simulated-services.ts';

const { Pool } = createRequire(import.meta.url)('pg');

const tables = 300;
const rows = 1_000_000;
const slowdownMax = 2;
const growthMiBMax = 5;

function createTables(count: number) {
  return async (connectionString: string): Promise<void> => {
    const pool = new Pool({ connectionString });
    for (let at = 0; at < count; at++)
      await pool.query(`CREATE TABLE t${at} (id serial PRIMARY KEY, n int, note text);
        INSERT INTO t${at} (n, note)
        SELECT 0, md5(i::text) FROM generate_series(1, ${Math.ceil(rows / tables)}) i`);
    await pool.end();
  };
}

const api: Program = ({ postgresUrl }) => {
  const pool = new Pool({ connectionString: postgresUrl }).on('error', () => undefined);
  const sql =
    'WITH counted AS (UPDATE t0 SET n = n + 1 WHERE id = 1) INSERT INTO t1 (note) VALUES ($1)';
  const respond: http.RequestListener = async ({ url }, response) => {
    await pool.query(sql, [url]).catch(() => response.writeHead(500));
    response.end();
  };
  return http.createServer(respond).listen(80);
};

/** Calls `sample` at the beginning of each run, and returns its results. */
async function search(
  options: SimulateOptions,
  requests: number,
  sample: () => number,
): Promise<readonly number[]> {
  const samples: number[] = [];
  await simulate(
    { ...options, programs: { api }, setup: () => samples.push(outside(sample)) },
    async () => {
      for (let at = 0; at < requests; at++)
        await fetch(`http://api/orders/${at}`, { method: 'POST' });
    },
  );
  return samples;
}

async function measureRunMs(options: SimulateOptions): Promise<number> {
  const startsMs = await search(
    { ...options, postgres: { setup: createTables(tables) } },
    5,
    monotonicMs,
  );
  // The first run copies the whole database.
  return (Number(startsMs.at(-1)) - Number(startsMs[1])) / (startsMs.length - 2);
}

await runProgram({
  defaults: { seconds: 1, seed: '1', rounds: 100, nodes: 3 },
  async run({ rounds }): Promise<Outcome> {
    const plainMs = await measureRunMs({ seeds: 30, faults: [] });
    const requestsMs = await measureRunMs({ requests: true });
    const heaps = await search(
      { requests: true, postgres: { setup: createTables(2) } },
      rounds,
      heapMiB,
    );
    const earlyMiB = Number(heaps[Math.floor(heaps.length / 10)]);
    const lateMiB = Number(heaps.at(-1));
    const slowdown = requestsMs / plainMs;
    return {
      json: { plainMs, requestsMs, slowdown, runs: heaps.length, earlyMiB, lateMiB },
      text: [
        `a run takes ${requestsMs.toFixed(0)} ms with requests, and ${plainMs.toFixed(0)} ms without`,
        `${rounds} requests take ${heaps.length} runs`,
        `heap: ${earlyMiB.toFixed(1)} MiB after a tenth, ${lateMiB.toFixed(1)} MiB at the end`,
      ].join('\n'),
      broken:
        lateMiB - earlyMiB > growthMiBMax
          ? [`the heap grows by more than ${growthMiBMax} MiB`]
          : [],
      missed: slowdown > slowdownMax ? [`at most ${slowdownMax} times as long`] : [],
    };
  },
});
