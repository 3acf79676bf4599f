// What the tests of job queues share. A job inserts its order, so the table shows which jobs have run.

import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { ignore } from '../waiting.mjs';

export const orders = ['a', 'b', 'c'];
export const insertOrder = 'INSERT INTO orders VALUES ($1) ON CONFLICT DO NOTHING';

export async function createTables(url) {
  const pool = new pg.Pool({ connectionString: url });
  await pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
  await pool.end();
}

/** Hangs, and so fails the test, if a job never runs. */
export async function untilAllDone({ postgresUrl }, whileWaiting = ignore) {
  const pool = new pg.Pool({ connectionString: postgresUrl });
  while ((await pool.query('TABLE orders')).rowCount < orders.length) {
    await sleep(2000);
    await whileWaiting(pool);
  }
}
