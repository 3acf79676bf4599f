// A shop that retries a transaction after an error of the database. That is wrong if the error has hidden a
// successful commit. With IDEMPOTENCY_KEY=on, the second attempt recognizes the first one.

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import pg from 'pg';

const { PORT, DATABASE_URL, IDEMPOTENCY_KEY } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL });
// A broken connection must not end the process. The query that uses it fails instead.
pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));

async function insert({ customer, item }, key) {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    await client.query('INSERT INTO orders VALUES ($1, $2, $3) ON CONFLICT DO NOTHING', [
      customer,
      item,
      key,
    ]);
    await client.query('COMMIT');
    client.release();
  } catch (error) {
    client.release(error);
    throw error;
  }
}

async function handle(request) {
  const { pathname, searchParams } = new URL(request.url, 'http://shop');
  if (pathname === '/health') return 'ok';
  if (request.method === 'GET') {
    const query = 'SELECT item FROM orders WHERE customer = $1';
    return (await pool.query(query, [searchParams.get('customer')])).rows.map(({ item }) => item);
  }
  const order = await json(request);
  const key = IDEMPOTENCY_KEY === 'on' ? randomUUID() : null;
  await insert(order, key).catch(() => insert(order, key));
  return 'ordered';
}

createServer((request, response) =>
  handle(request).then(
    (result) => response.end(JSON.stringify(result)),
    (error) => response.writeHead(503).end(error.message),
  ),
).listen(PORT, '127.0.0.1');
