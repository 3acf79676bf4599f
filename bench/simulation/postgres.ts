// `npm run bench -- postgres`: a service with ten transactions in the simulator, with faults. Its time per
// run is compared with that of `bench services`, and its memory and disk must not grow with the seeds.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import http from 'node:http';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { outside } from '../../src/simulation/guest/guest.ts';
import { type Program, simulate } from '../../src/simulation/programs/simulate.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';
import { heapMiB, placeOrders } from './simulated-services.ts';

const { Pool } = createRequire(import.meta.url)('pg');

const orders = 10;
const slowdownMax = 3;
const growthMiBMax = 5;
const ignore = (): undefined => undefined;

let serverDirectory = '';

async function migrate(url: string): Promise<void> {
  const pool = new Pool({ connectionString: url });
  await pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
  await pool.query('CREATE TABLE stock AS SELECT 100 AS n');
  const { rows } = await pool.query('SHOW data_directory');
  serverDirectory = dirname(rows[0].data_directory);
  await pool.end();
}

const shop: Program = ({ postgresUrl }) => {
  const pool = new Pool({ connectionString: postgresUrl }).on('error', ignore);
  pool.on('connect', (client: NodeJS.EventEmitter) => client.on('error', ignore));
  const order = async (id: unknown): Promise<string> => {
    const client = await pool.connect();
    try {
      await client.query('BEGIN');
      const added = await client.query('INSERT INTO orders VALUES ($1) ON CONFLICT DO NOTHING', [
        id,
      ]);
      await client.query('UPDATE stock SET n = n - $1', [added.rowCount]);
      await client.query('COMMIT');
      client.release();
      return 'ok';
    } catch (error) {
      client.release(true);
      throw error;
    }
  };
  return http
    .createServer(async ({ url }, response) => response.end(await order(url).catch(String)))
    .listen(80);
};

const client: Program = async (world) => {
  await placeOrders(orders, world);
  await world.heal();
  const { rows } = await new Pool({ connectionString: world.postgresUrl }).query('TABLE stock');
  assert.equal(rows[0].n, 100 - orders);
};

function diskMiB(): number {
  const sizes = readdirSync(serverDirectory, { recursive: true, encoding: 'utf8' }).map(
    (name) => statSync(join(serverDirectory, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  return sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20;
}

function servicesPerSecond(seeds: number): number {
  const program = fileURLToPath(new URL('services.js', import.meta.url));
  const args = [program, '--rounds', String(seeds), '--json', '--no-goals'];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })).runsPerSecond;
}

await runProgram({
  defaults: { seconds: 1, seed: '1', rounds: 2000, nodes: 3 },
  async run({ seed: first, rounds: seeds }): Promise<Outcome> {
    const reference = servicesPerSecond(seeds);
    const early = { seed: Number(first) + Math.floor(seeds / 10), heap: 0, disk: 0 };
    const late = { ...early, seed: Number(first) + seeds - 1 };
    const setup: Program = ({ seed }) => {
      const sample = [early, late].find((each) => each.seed === seed);
      if (sample) Object.assign(sample, { heap: heapMiB(), disk: outside(diskMiB) });
    };
    const startMs = performance.now();
    const postgres = { setup: migrate };
    const { runs } = await simulate(
      { seed: first, seeds, setup, postgres, programs: { shop } },
      client,
    );
    assert(early.disk > 1, `the files of the server are not in ${serverDirectory}`);
    const runsPerSecond = (1000 * runs) / (performance.now() - startMs);
    const slowdown = reference / runsPerSecond;
    const sizes = ['heap', 'disk'] as const;
    return {
      json: { seeds, runsPerSecond, slowdown, early, late },
      text: [
        `${runsPerSecond.toFixed(1)} runs a second, over ${seeds} seeds`,
        `${slowdown.toFixed(2)} times as slow as bench services, which makes ${reference.toFixed(1)}`,
        ...sizes.map(
          (size) =>
            `${size}: ${early[size].toFixed(1)} MiB after a tenth, ${late[size].toFixed(1)} MiB at the end`,
        ),
      ].join('\n'),
      broken: sizes
        .filter((size) => late[size] - early[size] > growthMiBMax)
        .map((size) => `the ${size} grows by more than ${growthMiBMax} MiB`),
      missed: slowdown > slowdownMax ? [`at most ${slowdownMax} times as long`] : [],
    };
  },
});
