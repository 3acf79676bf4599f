// Once the faults have ended, `end()` settles, whatever has happened to the connection.

import assert from 'node:assert/strict';
import pg from 'pg';
import { postgres } from '../programs/postgresql-stub.mjs';
import { becomesTrue, ignore, retry } from '../waiting.mjs';

const config = {
  host: 'postgres',
  user: 'shop',
  connectionTimeoutMillis: 1000,
  query_timeout: 1000,
};

export const options = { programs: { postgres } };

async function connect() {
  const client = new pg.Client(config).on('error', ignore);
  await client.connect();
  return client;
}

export async function test({ heal }) {
  const client = await retry(connect);
  await client.query('SELECT 1 WHERE false').catch(ignore);
  await heal();
  let hasEnded = false;
  client.end(() => {
    hasEnded = true;
  });
  assert.ok(await becomesTrue(() => hasEnded, 10_000), 'end() does not settle');
}
