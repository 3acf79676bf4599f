// A test that tolerates errors must not pass if its service never gets to use the database.

import http from 'node:http';
import pg from 'pg';
import { expect, test } from 'vitest';
import { simulate, type World } from '../../../src/simulation/programs/simulate.ts';
import { failure } from '../../simulation/programs/outcomes.ts';
import { ask, connect, url, withSchema } from './simulated.ts';

const nothing = () => undefined;

test.each([
  ['postgres://localhost/postgres', 'it connects to localhost:5432'],
  ['postgres://db.invalid/postgres', 'it connects to db.invalid:5432'],
  ['postgres://postgres@postgres/shop', 'it gets FATAL 3D000: database "shop" does not exist'],
  ['postgres://postgres@postgres/postgres', 'it gets ERROR 42P01: relation "items" does not exist'],
])('a service that ignores its errors at %s does not pass', async (connectionString, why) => {
  const api = () => new pg.Pool({ connectionString }).query('TABLE items').catch(nothing);
  const options = { postgres: true, programs: { api }, faults: [], seeds: 1 };
  const { message, details } = await failure(options, async ({ finished }) => {
    await finished();
    await ask(await connect(), 'SELECT 1');
  });
  expect(details.verdict).toBe('unknown');
  expect(message).toContain(`api cannot use PostgreSQL, even without faults: ${why}`);
});

test('a test that never uses the database does not pass', async () => {
  const { message } = await failure({ postgres: true, seeds: 2 }, ({ sleep }) => sleep(10));
  expect(message).toMatch(/^nothing sent a statement to PostgreSQL/);
});

/** A service that reads the table `items`, and then the table in the path. */
function withService(statusOfError: number) {
  const api = () => {
    const pool = new pg.Pool({ connectionString: url }).on('error', nothing);
    const statusOf = async (path = '') => {
      if (!path.startsWith('/tables/')) return 404;
      await pool.query('SELECT * FROM items');
      await pool.query(`SELECT * FROM ${path.split('/')[2]}`);
      return 200;
    };
    return http
      .createServer(async (request, response) =>
        response.writeHead(await statusOf(request.url).catch(() => statusOfError)).end(),
      )
      .listen(80);
  };
  return { ...withSchema('CREATE TABLE items ()'), programs: { api }, seeds: 2 };
}

const calling =
  (urls: readonly string[]) =>
  async ({ heal }: World) => {
    for (const each of urls) await fetch(each).catch(nothing);
    await heal();
    await ask(await connect(), 'TABLE items');
  };

test.each([
  [['http://api:81/tables/items'], 'to api:81 fails, even without faults: ECONNREFUSED'],
  [['http://api/tabels/items'], 'to api:80 fails, even without faults: GET /tabels/items → 404'],
  [['http://api/tables/items', 'http://api/tables/nope'], 'it gets ERROR 42P01: relation "nope"'],
])('a test that only calls %j does not pass', async (urls, why) => {
  const { message, details } = await failure(withService(500), calling(urls));
  expect([details.verdict, message]).toEqual(['unknown', expect.stringContaining(why)]);
});

test('a service may respond to a missing table with 404', async () => {
  const { seeds } = await simulate(withService(404), calling(['http://api/tables/nope']));
  expect(seeds).toBe(2);
});
