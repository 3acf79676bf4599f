// The sessions in which dsys queries a real PostgreSQL: their values, settings and errors.

import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { LiveSessions } from '../../../src/harness/requests/sessions.ts';
import { startCluster, type TestCluster } from '../../../src/harness/testing/testing.ts';
import { loginOf } from '../applications.ts';

const onNotification = vi.fn();
let cluster: TestCluster;
let sessions: LiveSessions;

const run = (text: string) => sessions.run('postgres', text);

beforeAll(async () => {
  cluster = await startCluster({ recipe: 'postgres', settings: { replicas: '0' } });
  sessions = new LiveSessions(loginOf(cluster), onNotification);
});
afterEach(() => {
  sessions.close();
  vi.unstubAllEnvs();
});
afterAll(() => cluster.stop());

it('returns the rows of all statements as text', async () => {
  expect(await run('')).toEqual([]);
  expect(await run(`SELECT true, NULL, 'é'; LISTEN a; NOTIFY a; SELECT ARRAY[1.50]`)).toEqual([
    ['t', 'null', 'é'],
    ['{1.50}'],
  ]);
  expect(onNotification).toHaveBeenCalledOnce();
});

it('ignores the PG* variables', async () => {
  vi.stubEnv('PGOPTIONS', '-c work_mem=nonsense');
  vi.stubEnv('PGSSLMODE', 'require');
  vi.stubEnv('PGSSLNEGOTIATION', 'direct');
  vi.stubEnv('PGREPLICATION', 'true');
  vi.stubEnv('PGUSER', 'ann');
  vi.stubEnv('PGBINARY', '1');
  const rows = await run('SELECT 1; SHOW lock_timeout; SHOW search_path');
  expect(rows.flat()).toEqual(['1', '30s', 'pg_catalog']);
});

it('runs the queries that wait behind a failed one', async () => {
  const results = ['SELECT 1', 'SELECT 1 / 0', 'SELECT 3'].map((text) => run(text).catch(String));
  expect(await Promise.all(results)).toEqual([
    [['1']],
    expect.stringContaining('division by zero'),
    [['3']],
  ]);
});

it('says why the server refused or ended a session', async () => {
  await expect(sessions.run('missing', '')).rejects.toThrow('"missing" does not exist');
  await expect(run('SELECT pg_terminate_backend(pg_backend_pid())')).rejects.toThrow('terminating');
  await expect(run('SELECT 1')).rejects.toThrow('terminating');
});

it.each([true, false])('rejects a query when it is closed (connected: %s)', async (isConnected) => {
  if (isConnected) await run('');
  const result = run('SELECT pg_sleep(600)');
  sessions.close();
  await expect(result).rejects.toThrow('its session has ended');
});

it('ends a running query after an abort, and begins no other', async () => {
  const controller = new AbortController();
  const own = new LiveSessions(loginOf(cluster), vi.fn(), controller.signal);
  await own.run('postgres', '');
  const result = own.run('postgres', 'SELECT pg_sleep(600)');
  controller.abort();
  await expect(result).rejects.toMatchObject({ code: 'interrupted' });
  await expect(own.run('postgres', '')).rejects.toMatchObject({ code: 'interrupted' });
});
