// The test that all drivers share. Two shops place orders, each in a transaction that also reduces the
// stock. They repeat an order until it succeeds, and it must then have been counted exactly once.

import assert from 'node:assert/strict';
import pg from 'pg';
import { retry } from '../waiting.mjs';

export const schema = new URL('schema.sql', import.meta.url);

/** `open` gets the URL of the database, and returns a function that places an order by its id. */
export function optionsFor(open) {
  const shop = async ({ name, postgresUrl }) => {
    const order = await open(postgresUrl);
    await Promise.all([1, 2].map((number) => retry(() => order(`${name}-${number}`))));
  };
  return { postgres: { setup: schema }, programs: { left: shop, right: shop } };
}

export async function test({ finished, heal, postgresUrl }) {
  await finished();
  await heal();
  const sql = 'SELECT n, (SELECT count(*)::int FROM orders) AS orders FROM stock';
  const { rows } = await new pg.Pool({ connectionString: postgresUrl }).query(sql);
  assert.deepEqual(rows, [{ n: 6, orders: 4 }]);
}
