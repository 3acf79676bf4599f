// A call waits for a leader until its timeout, as long as any server can be reached.

import { performance } from 'node:perf_hooks';
import { afterEach, expect, test, vi } from 'vitest';
import type { Db } from '../../../src/database/client/api.ts';
import { RpcConnection } from '../../../src/database/etcd/rpc-connection.ts';
import { endAll, startFakes } from './fake-cluster.ts';

afterEach(async () => {
  vi.restoreAllMocks();
  await endAll();
});

const patient = { timeoutMs: 1_000_000 };
const election = ['no leader', 'no leader', 'ok'];

/** Stops the client's clock, except that each request takes `ms`. Returns the requests. */
function letRequestsTake(ms: number) {
  const { calls } = vi.spyOn(RpcConnection.prototype, 'call').mock;
  const startMs = performance.now();
  vi.spyOn(performance, 'now').mockImplementation(() => startMs + calls.length * ms);
  return calls;
}

const operations: readonly (readonly [string, string, (db: Db) => Promise<unknown>])[] = [
  ['get', 'range', (db) => db.get('a', patient)],
  ['scan', 'range', (db) => db.scan(patient)[Symbol.asyncIterator]().next()],
  ['put', 'txn', (db) => db.put('a', 'x', patient)],
  ['put with a TTL', 'grant', (db) => db.put('a', 'x', { ttlMs: 5000, ...patient })],
  ['incr', 'txn', (db) => db.incr('a', 1, patient)],
];

test.each(operations)('%s waits for a leader although a server is dead', async (_, name, run) => {
  const { db, first, second } = await startFakes(2);
  first.stop();
  second.on(name, ...election);
  letRequestsTake(2000);
  await expect(run(db)).resolves.toBeDefined();
});

test('a learner does not end the wait for a leader', async () => {
  const { db, first, second } = await startFakes(2);
  first.on('range', 'rpc not supported for learner');
  second.on('range', ...election);
  letRequestsTake(2000);
  expect((await db.get('a', patient)).via).toBe('node2');
});

test('a write that is lost after the election has an unknown outcome, and is not repeated', async () => {
  const { db, first, second } = await startFakes(2);
  first.stop();
  second.on('txn', 'no leader', 'leader changed', 'ok');
  letRequestsTake(2000);
  await expect(db.put('a', 'x', patient)).rejects.toMatchObject({ outcome: 'unknown' });
});

test('a write is not repeated when its refusal could arrive too late', async () => {
  const { db, first } = await startFakes(1);
  first.on('txn', 'no leader', null);
  letRequestsTake(30_000);
  const put = db.put('a', 'x', { timeoutMs: 60_060 });
  await expect(put).rejects.toMatchObject({ code: 'unavailable', outcome: 'failed' });
});

test('the reason of one server is reported although the last attempt goes to a dead one', async () => {
  const { db, first, second } = await startFakes(2);
  second.stop();
  first.on('txn', 'ok', 'no leader');
  // With an open connection, the number of requests does not depend on the speed of the machine.
  await db.put('a', 'x', patient);
  const requests = letRequestsTake(30_000);
  const put = db.put('a', 'x', { timeoutMs: 60_000 });
  await expect(put).rejects.toMatchObject({ code: 'unavailable', outcome: 'failed' });
  expect(requests).toHaveLength(2);
});

test('refusals do not lengthen the wait for a server that may be paused', async () => {
  const { db, first, second } = await startFakes(2);
  for (const fake of [first, second]) fake.on('range', ...election);
  const requests = letRequestsTake(1);
  await db.get('a', patient);
  const timeouts = requests.map(([, , { timeoutMs }]) => timeoutMs);
  expect(new Set(timeouts).size).toBeLessThan(timeouts.length);
});

test('a call fails early if every server is dead, after it has tried each one', async () => {
  const { db, first, second } = await startFakes(2);
  for (const fake of [first, second]) fake.stop();
  const requests = letRequestsTake(2000);
  const put = db.put('a', 'x', patient);
  await expect(put).rejects.toMatchObject({ code: 'not-running', outcome: 'failed' });
  expect(requests).toHaveLength(2);
});
