// The undo of a search on real processes puts back exactly what a database had, whatever its types and keys.

import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Database } from '../../../src/harness/requests/database.ts';
import { startCluster, type TestCluster } from '../../../src/harness/testing/testing.ts';
import { loginOf } from '../applications.ts';
import { kinds, rightAmount } from '../requests/effect-kinds.ts';

const schema = `
  CREATE TYPE mood AS ENUM ('glad', 'it''s');
  CREATE SCHEMA "Odd one";
  CREATE TABLE "Odd one"."a""b" (
    id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "the text" text,
    twice int GENERATED ALWAYS AS (id * 2) STORED,
    bytes bytea, bits bit(3), doc json, tags text[], mood mood, at timestamptz, span interval, x float8,
    yes boolean, place point, price money);
  CREATE TABLE keyless (n int, doc json);
  CREATE TABLE parts (n int PRIMARY KEY, note text) PARTITION BY RANGE (n);
  CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10);
  CREATE TABLE high PARTITION OF parts FOR VALUES FROM (10) TO (99);
  CREATE TABLE child (part int REFERENCES parts ON UPDATE CASCADE ON DELETE CASCADE,
    n int, PRIMARY KEY (part, n));
  INSERT INTO "Odd one"."a""b" ("the text", bytes, bits, doc, tags, mood, at, span, x, yes, place, price)
    VALUES (E'it''s \\\\ é\\n' || (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 500) i),
      '\\x00ff', '101',
      '{"b": 1,  "a": "null"}', '{"a b",NULL}', 'it''s', now(), '1 year -2 days', 0.1, true,
      '(1,2)', 3),
    ('null', '', NULL, 'null', '{}', NULL, 'infinity', NULL, 'NaN', false, NULL, NULL);
  INSERT INTO keyless VALUES (1, '{}'), (1, '{}'), (2, NULL);
  INSERT INTO parts VALUES (1, 'one'), (2, NULL);
  INSERT INTO child VALUES (1, 1), (2, 1);
  CREATE ROLE editors;
  CREATE ROLE ann IN ROLE editors;
  GRANT SELECT ON keyless TO ann;
  GRANT CREATE ON DATABASE postgres TO ann;
  ALTER DATABASE postgres SET application_name = 'kept'`;
const tables = ['"Odd one"."a""b"', 'keyless', 'parts', 'child'];

let cluster: TestCluster;
let database: Database;

async function connect(name = 'postgres') {
  const client = new pg.Client({ connectionString: String(new URL(name, String(cluster.url))) });
  await client.connect();
  return client;
}

async function beginTransaction(name: string) {
  const client = await connect(name);
  onTestFinished(() => client.end());
  await client.query('BEGIN; SELECT pg_current_xact_id()');
  return client;
}

async function sql(text: string) {
  const client = await connect();
  return [await client.query(text).finally(() => client.end())].flat().map(({ rows }) => rows);
}

const dump = () =>
  sql(tables.map((name) => `SELECT (t.*)::text FROM ${name} t ORDER BY 1`).join(';'));

beforeAll(async () => {
  cluster = await startCluster({ recipe: 'postgres', settings: { replicas: '0' } });
  await sql('ALTER SYSTEM SET wal_level = logical');
  await sql('ALTER SYSTEM SET fsync = off');
  await cluster.restart('primary1');
  await sql(schema);
  database = new Database(loginOf(cluster));
  await database.open();
  await database.keepAsTemplates();
  await database.renew();
});

afterAll(async () => {
  database.close();
  await cluster.stop();
});

it.each([
  `UPDATE "Odd one"."a""b" SET yes = NOT yes; INSERT INTO "Odd one"."a""b" (x) VALUES (1e-300)`,
  'DELETE FROM "Odd one"."a""b"',
  `INSERT INTO keyless VALUES (1, '{}'), (3, '[ ]'); UPDATE keyless SET n = 5 WHERE n = 2`,
  'DELETE FROM keyless WHERE ctid = (SELECT min(ctid) FROM keyless)',
  `INSERT INTO keyless SELECT n / 2, '{}' FROM generate_series(1, 50000) n`,
  'UPDATE parts SET n = n + 10',
  `DELETE FROM parts; INSERT INTO parts VALUES (1, 'new'); SELECT pg_logical_emit_message(true, 'a', 'b')`,
])('undoes and redoes %s', async (statements) => {
  await database.renew();
  const before = { state: await database.getState(), rows: await dump() };
  await sql(statements);
  await database.read('the test');
  const after = { state: await database.getState(), rows: await dump() };
  expect(after.rows).not.toEqual(before.rows);
  expect(await database.restore(before.state)).toBe(true);
  expect(await dump()).toEqual(before.rows);
  await database.renew();
  expect(await database.restore(after.state)).toBe(true);
  expect(await dump()).toEqual(after.rows);
  // A new row must not get the id of one that was redone.
  await sql('INSERT INTO "Odd one"."a""b" DEFAULT VALUES');
});

it.each([
  'TRUNCATE keyless',
  'ALTER TABLE keyless ADD note text',
  'DO $$ BEGIN DROP TABLE child; END $$',
  'CREATE DATABASE tenant',
])('says that it cannot undo %s', async (statement) => {
  await database.renew();
  const state = await database.getState();
  await sql(statement);
  expect(await database.restore(state)).toBe(false);
});

it.each([
  ['CREATE ROLE bob', 'role bob'],
  ['REVOKE editors FROM ann', 'membership of ann in editors'],
  ['ALTER ROLE postgres CONNECTION LIMIT 90', 'role postgres'],
  [`ALTER ROLE ann SET work_mem = '1MB'`, 'settings of role ann'],
  [`ALTER DATABASE postgres SET work_mem = '1MB'`, 'settings of role - in database postgres'],
  ['REVOKE CREATE ON DATABASE postgres FROM ann', 'database postgres'],
  ['GRANT SET ON PARAMETER work_mem TO ann', 'parameter work_mem'],
  [`COMMENT ON ROLE ann IS 'new'`, 'comment on role ann'],
  [
    'DROP OWNED BY ann; DROP ROLE ann',
    'database postgres, membership of ann in editors, role ann, table public.keyless',
  ],
])('sees %s, and takes it back at a clean start', async (statement, objects) => {
  for (let starts = 0; starts < 2; starts++) {
    await database.renew();
    const state = await database.getState();
    await sql(statement);
    const { writes } = await database.read('the test');
    expect(
      writes
        .map(({ before, after }) => (before ?? after)?.object)
        .sort()
        .join(', '),
    ).toBe(objects);
    expect(await database.restore(state)).toBe(false);
  }
});

const ofDatabase = kinds.filter(({ httpHost, mailHost }) => !httpHost && !mailHost);

it.each(ofDatabase)(
  'sees or names $name, as the simulator does',
  async ({ schema = '', perform, entry }) => {
    await sql(schema);
    await database.read('the setup');
    const pool = new pg.Pool({ connectionString: String(cluster.url) }).on(
      'error',
      () => undefined,
    );
    await perform(pool, { amount: rightAmount, label: 'tea' }).finally(() => pool.end());
    const { writes, exclusions } = await database.read('the test');
    expect(writes.length > 0 || exclusions.some(({ name }) => entry?.test(name))).toBe(true);
  },
);

it('gives a copy the settings of its template', async () => {
  await database.renew();
  expect(await sql('SHOW application_name')).toEqual([[{ application_name: 'kept' }]]);
});

it('reads a copy that was made during a transaction of the server, such as an ANALYZE', async () => {
  const other = await beginTransaction('template1');
  let isRenewed = false;
  const renewed = database.renew().finally(() => {
    isRenewed = true;
  });
  const blocked = `SELECT FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted`;
  while (!isRenewed && (await other.query(blocked)).rowCount === 0);
  await other.query('COMMIT');
  await renewed;
  await sql('INSERT INTO keyless VALUES (7)');
  expect((await database.read('the test')).writes).toMatchObject([{ after: { n: '7' } }]);
});

it('lets the application create a database, and names it while it cannot be read', async () => {
  await database.renew();
  await sql('CREATE DATABASE tenant');
  const { exclusions } = await database.read('the test');
  expect(exclusions).toContainEqual({ name: 'the new database tenant', reason: 'elsewhere' });
  await beginTransaction('template1');
  expect(await database.restore(await database.getState())).toBe(true);
  expect((await database.read('the test')).exclusions).toEqual(exclusions);
});
