// The real PostgreSQL inside `simulate`: its locks and timeouts work, and a seed repeats every byte.

import net from 'node:net';
import type pg from 'pg';
import { expect, test } from 'vitest';
import type { World } from '../../../src/simulation/programs/simulate.ts';
import { outcomes } from '../../simulation/programs/outcomes.ts';
import { ask, connect, connectMany, once, withSchema } from './simulated.ts';

const schema = withSchema(`
  CREATE EXTENSION pgcrypto;
  CREATE EXTENSION "uuid-ossp";
  CREATE TABLE accounts (id int PRIMARY KEY, n int);
  INSERT INTO accounts VALUES (1, 0), (2, 0);
  CREATE TABLE names (name text PRIMARY KEY, who int);
  CREATE TABLE jobs (id serial, at timestamptz DEFAULT now(), key uuid DEFAULT gen_random_uuid());
  INSERT INTO jobs SELECT FROM generate_series(1, 3);`);

const values = `
  SELECT now()::text, clock_timestamp()::text, random(), gen_random_uuid(), uuid_generate_v4(),
    uuid_generate_v1(), gen_random_bytes(4)::text, gen_salt('bf'), pg_backend_pid(), txid_current(),
    'made'::regclass::oid, pg_postmaster_start_time()::text, (SELECT string_agg(jobs::text, ',') FROM jobs)`;

test('a seed repeats all values, also in another search, and another seed has others', async () => {
  const search = async () => {
    const seen = new Map<number, Set<string>>();
    await once({ ...schema, seeds: 3 }, async ({ seed }) => {
      const client = await connect();
      await client.query('CREATE TABLE made (); CREATE ROLE made');
      await client.query('CREATE DATABASE made');
      await client.query('ALTER DATABASE postgres SET search_path = nothing');
      seen.set(seed, (seen.get(seed) ?? new Set()).add(await ask(client, values)));
    });
    return [...seen.values()].flatMap((texts) => [...texts]);
  };
  const first = await search();
  // The seeds 0 and 1 run twice.
  expect(first).toHaveLength(4);
  expect(new Set(first.map((text) => /\S+-4\S+ \S+-4\S+ \S+-11ee-\S+/.exec(text)?.[0])).size).toBe(
    4,
  );
  expect(await search()).toEqual(first);
});

test('the clock is that of the simulation, and the rows of the setup are a little older', () =>
  once({ ...schema, startDate: '2031-05-01' }, async ({ advance }) => {
    const client = await connect();
    const behindMs = async (sql: string) => Date.now() - (await client.query(sql)).rows[0].at;
    expect(await behindMs('SELECT max(at) AS at FROM jobs')).toBeGreaterThan(0);
    expect(await behindMs('SELECT min(at) AS at FROM jobs')).toBeLessThan(61_000);
    await advance('1h');
    for (const now of ['now()', 'CURRENT_TIMESTAMP', `'now'::timestamptz`, 'clock_timestamp()'])
      expect(Math.abs(await behindMs(`SELECT ${now} AS at`))).toBeLessThan(10);
  }));

test('timeouts, sleeps and cancellations take simulated time', () =>
  once(schema, async ({ sleep }) => {
    const [a, b, c] = await connectMany(3);
    const timed = async (work: Promise<string>, startMs = Date.now()) =>
      `${await work} after ${Math.round((Date.now() - startMs) / 1000)} s`;
    expect(await timed(ask(a, 'SELECT 1, pg_sleep(3600)'))).toBe('1  after 3600 s');
    await ask(a, `SET statement_timeout = '5s'`);
    expect(await timed(ask(a, 'SELECT pg_sleep(60)'))).toBe('57014 after 5 s');
    await ask(b, `SET idle_in_transaction_session_timeout = '10s'; BEGIN; LOCK accounts`);
    await ask(a, `SET lock_timeout = '2s'`);
    const reads = [a, c].map((client) => timed(ask(client, 'SELECT min(id) FROM accounts')));
    expect(await Promise.all(reads)).toEqual(['55P03 after 2 s', '1 after 10 s']);
    const pid = Number(await ask(c, 'SELECT pg_backend_pid()'));
    const canceled = ask(c, 'SELECT pg_sleep(60)');
    await sleep(20);
    const cancelRequest = Buffer.from(Int32Array.of(16, 80_877_102, pid, 0).buffer).swap32();
    net.connect(5432, 'postgres').end(cancelRequest);
    expect(await canceled).toBe('57014');
    const victim = ask(c, 'SELECT pg_sleep(60)');
    expect(await ask(a, `SELECT pg_terminate_backend(${pid}, 1000)`)).toBe('true');
    expect(await victim).toBe('57P01');
  }));

test('a deadlock aborts one transaction, and the seed decides which', async () => {
  const victims = await outcomes({ ...schema, faults: [], seeds: 12 }, async () => {
    const [a, b] = await connectMany(2);
    const update = (client: pg.Client, id: number) =>
      ask(client, `BEGIN; UPDATE accounts SET n = 1 WHERE id = ${id} RETURNING 'ok'`);
    await Promise.all([update(a, 1), update(b, 2)]);
    return Promise.all([update(a, 2), update(b, 1)]);
  });
  expect(victims).toEqual(['40P01,ok', 'ok,40P01']);
});

test('the seed orders backends that are released together', async () => {
  const winners = await outcomes({ ...schema, faults: [], seeds: 20 }, async ({ sleep }) => {
    const [holder, ...others] = await connectMany(4);
    await ask(holder, `BEGIN; INSERT INTO names VALUES ('ann', 9)`);
    const inserts = [];
    for (const [who, client] of others.entries()) {
      inserts.push(ask(client, `INSERT INTO names VALUES ('ann', ${who}) RETURNING who`));
      await sleep(20);
    }
    await ask(holder, 'ROLLBACK');
    return (await Promise.all(inserts)).filter((result) => result !== '23505');
  });
  expect(winners).toEqual(['0', '1', '2']);
});

test('SKIP LOCKED, advisory locks, NOTIFY and serialization failures are real', () =>
  once(schema, async ({ sleep }) => {
    const [a, b] = await connectMany(2);
    const both = (sql: string) => Promise.all([ask(a, sql), ask(b, sql)]).then((all) => all.sort());
    const take = 'BEGIN; SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED';
    expect(await both(take)).toEqual(['1', '2']);
    expect(await both('COMMIT; SELECT pg_try_advisory_lock(1)')).toEqual(['false', 'true']);
    const heard: unknown[] = [];
    await b.on('notification', ({ payload }) => heard.push(payload)).query('LISTEN jobs');
    await ask(a, `NOTIFY jobs, 'new'`);
    await sleep(20);
    expect(heard).toEqual(['new']);
    await both('BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM accounts');
    await ask(a, 'UPDATE accounts SET n = 1 WHERE id = 1');
    await ask(b, 'UPDATE accounts SET n = 1 WHERE id = 2');
    expect(await both('COMMIT')).toEqual(['', '40001']);
  }));

test('TLS, large values and many connections work', () =>
  once({}, async () => {
    const client = await connect({ ssl: true });
    const text = 'é'.repeat(2_000_000);
    expect((await ask(client, 'SELECT $1::text', [text])) === text).toBe(true);
    const pids = await Promise.all(
      (await connectMany(90)).map((each) => ask(each, 'SELECT pg_backend_pid()')),
    );
    expect(new Set(pids).size).toBe(90);
  }));

async function leaveWorkOpen({ sleep }: World) {
  const [holder, waiter] = await connectMany(2);
  await ask(holder, `INSERT INTO names VALUES ('committed', 0)`);
  await ask(holder, `BEGIN; INSERT INTO names VALUES ('open', 0); SELECT FROM accounts FOR UPDATE`);
  const waiting = ask(waiter, 'UPDATE accounts SET n = 7');
  await sleep(20);
  return { waiting };
}

test('a restart keeps what is committed, and aborts open and waiting transactions', () =>
  once({ ...schema, seeds: 8 }, async (world) => {
    const { waiting } = await leaveWorkOpen(world);
    await world.crash('postgres');
    expect(await waiting).toBe('Connection terminated unexpectedly');
    await expect(connect()).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    await world.heal();
    const client = await connect();
    expect(await ask(client, 'SELECT array_agg(name)::text FROM names')).toBe('{committed}');
    expect(await ask(client, 'UPDATE accounts SET n = n RETURNING n')).toBe('0');
  }));

test('clock_timestamp() advances within a statement, and never goes back', () =>
  once({}, async () => {
    const [a, b] = await connectMany(2);
    await ask(a, 'CREATE TABLE times AS SELECT clock_timestamp() t FROM generate_series(1, 20000)');
    expect(await ask(b, 'SELECT count(DISTINCT t), max(t) < now() FROM times')).toBe('20000 true');
  }));

test('CREATE DATABASE waits for the sessions of its template to end', () =>
  once({}, async ({ sleep }) => {
    const user = await connect({ connectionString: 'postgres://postgres@postgres/template1' });
    const created = ask(await connect(), 'CREATE DATABASE copy');
    await sleep(300).then(() => user.end());
    expect(await created).toBe('');
  }));
