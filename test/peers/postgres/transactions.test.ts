// The transactions on the page of a failure are those of the server, whatever its clients were told.

import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inflateRawSync } from 'node:zlib';
import { expect, test } from 'vitest';
import type { Program, SimulateOptions } from '../../../src/simulation/programs/simulate.ts';
import { unpackEvents } from '../../../src/timeline/packed-events.ts';
import { failure, out } from '../../simulation/programs/outcomes.ts';
import { ask, connect, connectMany, withSchema } from './simulated.ts';

const schema = withSchema('CREATE TABLE items (id int PRIMARY KEY)');

/** Reads the events back from the page in the artifacts of a test that must fail. */
async function record(options: SimulateOptions, program: Program) {
  const artifacts = mkdtempSync(join(out, 'artifacts-'));
  await failure({ ...schema, artifacts, ...options }, program);
  const files = readdirSync(artifacts, { recursive: true, encoding: 'utf8' });
  const page = readFileSync(
    join(artifacts, files.find((name) => name.endsWith('.html')) ?? ''),
    'utf8',
  );
  const [, packed = ''] = /"packed":"([^"]+)"/.exec(page) ?? [];
  const events = unpackEvents(inflateRawSync(Buffer.from(packed, 'base64')).toString());
  const transactions = events.filter((event) => event.kind === 'sql-transaction');
  const outcomesOf = (name: string) =>
    transactions.filter(({ connection }) => connection === name).map(({ outcome }) => outcome);
  return { steps: events.filter((event) => event.kind === 'step'), transactions, outcomesOf };
}

const insert = 'INSERT INTO items VALUES (1)';

test.each([
  [['SELECT 1', insert, insert], 'commit commit rollback'],
  [['BEGIN', insert, 'ROLLBACK'], 'rollback'],
  [['BEGIN', insert, insert, 'SELECT 1', 'COMMIT'], 'rollback'],
  [['BEGIN', insert, 'SAVEPOINT a', insert, 'ROLLBACK TO a', 'COMMIT'], 'commit'],
  [['BEGIN', insert, 'COMMIT AND CHAIN'], 'commit open'],
  [['BEGIN', insert, 'SELECT pg_terminate_backend(pg_backend_pid())'], 'rollback'],
])('%j is recorded as: %s', async (statements, expected) => {
  const { outcomesOf, transactions } = await record({ seed: 1, faults: [] }, async ({ sleep }) => {
    const client = await connect();
    for (const sql of statements) await ask(client, sql);
    await sleep(100);
    throw new Error('the end');
  });
  expect(outcomesOf('test#1').join(' ')).toBe(expected);
  expect(transactions[0]?.program).toBe('test');
});

test('a restart of the server rolls back', async () => {
  const { outcomesOf } = await record({ seed: 1, faults: [] }, async ({ crash, sleep }) => {
    await ask(await connect(), `BEGIN; ${insert}`);
    await crash('postgres');
    await sleep(100);
    throw new Error('the end');
  });
  expect(outcomesOf('test#1')).toEqual(['rollback']);
});

test.each([
  ['1', 'commit'],
  ['0', 'rollback'],
])('a COMMIT that fails with a reset and leaves %s rows is a %s', async (rows, outcome) => {
  const { outcomesOf } = await record({ faults: ['reset'] }, async ({ heal, sleep }) => {
    const client = await connect().catch(() => null);
    if (client === null || (await ask(client, `BEGIN; ${insert}`)) !== '') return;
    const result = await ask(client, 'COMMIT');
    await heal();
    await sleep(1000);
    if (result !== '' && (await ask(await connect(), 'SELECT count(*) FROM items')) === rows)
      throw new Error('the end');
  });
  expect(outcomesOf('test#1')).toEqual([outcome]);
});

test('a wait names the holder, and lies within both transactions', async () => {
  const { steps, transactions } = await record({ seed: 1, faults: [] }, async ({ sleep }) => {
    const [holder, waiter] = await connectMany(2);
    await ask(holder, `BEGIN; ${insert}`);
    const waiting = ask(waiter, insert);
    await sleep(100);
    await ask(holder, 'COMMIT');
    throw new Error(await waiting);
  });
  const [wait, ...others] = steps.filter(({ waitsFor }) => waitsFor !== undefined);
  expect(others).toEqual([]);
  expect(transactions).toMatchObject([
    { connection: wait?.waitsFor, outcome: 'commit' },
    { connection: wait?.connection, outcome: 'rollback', t: wait?.t },
  ]);
  for (const { ms } of transactions) expect(ms).toBeGreaterThan(90);
});
