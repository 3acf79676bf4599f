// The hold of a commit in a real PostgreSQL: the client sees only a delay, and the server is left as it was.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { CommitHold } from '../../../src/harness/requests/commit-hold.ts';
import { control } from '../../../src/harness/requests/database.ts';
import { type Link, ServerProxy } from '../../../src/harness/requests/server-proxy.ts';
import { LiveSessions } from '../../../src/harness/requests/sessions.ts';
import { Traffic } from '../../../src/harness/requests/traffic.ts';
import { startCluster, type TestCluster } from '../../../src/harness/testing/testing.ts';
import type { Message } from '../../../src/verification/protocols/message.ts';
import { loginOf } from '../applications.ts';

const insert = 'INSERT INTO items VALUES (1)';
const listener = createServer((socket) => void proxy.accept(socket));
let cluster: TestCluster;
let sessions: LiveSessions;
let proxy: ServerProxy;

const run = async (text: string) => String(await sessions.run('postgres', text));
const countItems = async () => Number(await run('SELECT count(*) FROM public.items'));

beforeAll(async () => {
  const settings = { replicas: '0', 'synchronous-commit': 'on' };
  cluster = await startCluster({ recipe: 'postgres', settings });
  // The hold finds a session by the port of its client, so it must bypass the proxy of the cluster.
  sessions = new LiveSessions(loginOf(cluster), () => undefined);
  proxy = new ServerProxy({ ...loginOf(cluster), port: Number(await run('SHOW port')) }, '');
  await run(`CREATE DATABASE ${control}`);
  await run(`CREATE TABLE public.items (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);
    CREATE PROCEDURE public.add_two() LANGUAGE plpgsql
      AS 'BEGIN ${insert}; COMMIT; INSERT INTO items VALUES (2); END'`);
  await once(listener.listen(0, '127.0.0.1'), 'listening');
});
afterAll(() => {
  sessions.close();
  listener.close();
  return cluster.stop();
});

async function connect(): Promise<pg.Client> {
  const { port } = listener.address() as AddressInfo;
  const client = new pg.Client({ ...loginOf(cluster), host: '127.0.0.1', port, user: 'postgres' });
  await client.connect();
  onTestFinished(() => client.end());
  return client.on('notice', ({ message }) => expect.fail(message));
}

/** `result` resolves to the code of the statement's error, or to `ok`. */
async function sendHeld(query: string | pg.QueryConfig) {
  await run('DELETE FROM public.items');
  const client = await connect();
  const traffic = new Traffic(proxy.links, new AbortController().signal);
  const hold = new CommitHold(proxy, traffic, [...proxy.links].at(-1) as Link);
  await hold.prepare();
  const sent = new Promise<Message>((resolve) => {
    proxy.observer = (message) => () => resolve(message);
  });
  const result = client.query(query).then(
    () => 'ok',
    ({ code }) => code,
  );
  return { hold, result, isHeld: await hold.begin(await sent, Infinity) };
}

it.each([
  [insert, true, 'ok', 1],
  [{ text: 'INSERT INTO items VALUES ($1)', values: [1] }, true, 'ok', 1],
  [`${insert}; INSERT INTO items VALUES (2)`, true, 'ok', 2],
  ['CALL add_two()', true, 'ok', 2],
  [`COPY items FROM PROGRAM 'echo 1'`, true, 'ok', 1],
  ['CREATE INDEX CONCURRENTLY ON items (id)', true, 'ok', 0],
  ['VACUUM FULL items', true, 'ok', 0],
  ['DELETE FROM items', false, 'ok', 0],
  [`${insert}, (1)`, false, '23505', 0],
  [`SET synchronous_commit = off; ${insert}`, false, 'ok', 1],
])('%j is held: %s, and has its usual result', async (query, ...expected) => {
  const { hold, result, isHeld } = await sendHeld(query);
  await hold.release();
  expect([isHeld, await result, await countItems()]).toEqual(expected);
  expect(await run(`SELECT name FROM pg_file_settings WHERE name LIKE 'synchronous%'`)).toBe('');
});

it('hides the row and keeps its lock, and sees a rival that waits for it', async () => {
  const { hold, result } = await sendHeld(insert);
  expect([await countItems(), await hold.countBlocked()]).toEqual([0, 0]);
  const rival = (await connect()).query(insert).catch(({ code }) => code);
  await expect.poll(() => hold.countBlocked(), { timeout: 200_000 }).toBe(1);
  await hold.release();
  expect([await result, await rival]).toEqual(['ok', '23505']);
});
