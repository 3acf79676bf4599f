// One login serves all requests, and is repeated when etcd no longer accepts its token.

import { afterEach, expect, test } from 'vitest';
import { endAll, startFakes } from './fake-cluster.ts';
import type { FakeEtcd } from './fake-etcd.ts';

afterEach(endAll);

const patient = { timeoutMs: 30_000 };
const login = { name: 'root', password: 'secret' };

test('parallel requests share a login, however long it takes', async () => {
  const { db, first } = await startFakes(1, { login });
  const finish = first.hold('login');
  const reads = Array.from({ length: 64 }, () => db.get('a', patient));
  while (!first.received.includes('login')) await new Promise(setImmediate);
  finish();
  await Promise.all(reads);
  expect(first.received.filter((name) => name !== 'range')).toEqual(['status', 'login']);
  expect(first.tokens).toEqual(reads.map(() => 'token2'));
});

test.each([
  'invalid auth token',
  // Somebody has changed the users, which ends tokens of the kind JWT.
  'revision of auth store is old',
  'user name is empty',
])('after "%s", the client logs in again', async (message) => {
  const { db, first } = await startFakes(1, { login });
  await db.get('a');
  first.on('txn', message, 'ok');
  await db.put('a', 'x', patient);
  expect(first.received).toEqual(['status', 'login', 'range', 'txn', 'login', 'txn']);
  expect(first.tokens).toEqual(['token2', 'token2', 'token5']);
});

test('requests that were refused together log in only once', async () => {
  const { db, first } = await startFakes(1, { login });
  await db.get('a');
  first.on('range', ...Array.from({ length: 16 }, () => 'invalid auth token'), 'ok');
  await Promise.all(Array.from({ length: 16 }, () => db.get('a', patient)));
  expect(first.received.filter((name) => name === 'login')).toHaveLength(2);
});

/** As etcd does without a token. */
function refuseWatches(fake: FakeEtcd): void {
  fake.onWatch = (_, stream) => stream.write(fake.changes({ created: true, canceled: true }));
}

test('a server that wants a login gets no password if it belongs to another cluster', async () => {
  const { db, first } = await startFakes(1, { login, clusterId: 'def' });
  first.on('status', 'user name is empty');
  refuseWatches(first);
  await expect(db.get('a', patient)).rejects.toThrow('another etcd cluster');
  expect(first.received).not.toContain('login');
});

test('a user who may not see the status can use keys, and is told why status fails', async () => {
  const { db, first } = await startFakes(1, { login });
  first.on('status', 'user name is empty', 'permission denied');
  refuseWatches(first);
  await db.put('a', 'x', patient);
  expect(await db.nodes(patient)).toMatchObject([
    { error: { code: 'unauthorized', message: expect.stringContaining('role root') } },
  ]);
});

test('new versions of etcd tell nothing before a login', async () => {
  const { db, first } = await startFakes(1, { login });
  first.on('status', 'user name is empty', 'ok');
  refuseWatches(first);
  await db.get('a', patient);
  expect(first.received).toEqual(['status', 'watch', 'login', 'status', 'range']);
  const { db: anonymous, first: strict } = await startFakes(1);
  strict.on('status', 'user name is empty');
  await expect(anonymous.put('a', 'x')).rejects.toMatchObject({ code: 'unauthorized' });
});
