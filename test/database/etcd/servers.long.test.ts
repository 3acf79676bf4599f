// What the client reports when an etcd server is silent, refuses, or has forgotten its login.

import { type AddressInfo, createServer } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { findMembers } from '../../../src/database/etcd/members.ts';
import { RangeResponse, TxnResponse } from '../../../src/database/etcd/rpc.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { endAll, openClient, startFake, startFakes } from './fake-cluster.ts';

afterEach(endAll);

const patient = { timeoutMs: 30_000 };

/**
 * Lets a call time out after its `request` has reached the first server. A busy machine can use up the time
 * before that, so the call is then made on new servers, with more time.
 */
async function timeOutAfter(
  request: 'txn' | 'ttl',
  count: number,
  call: (fakes: Awaited<ReturnType<typeof startFakes>>, timeoutMs: number) => Promise<unknown>,
) {
  for (let timeoutMs = 300; ; timeoutMs *= 2) {
    const fakes = await startFakes(count);
    fakes.first.on(request, null);
    const result = call(fakes, timeoutMs);
    await Promise.allSettled([result]);
    if (fakes.first.received.includes(request)) return { ...fakes, result };
    expect(timeoutMs, `${request} never arrived`).toBeLessThan(patient.timeoutMs);
  }
}

describe('a write', () => {
  test('without a response has an unknown outcome, is sent once, and the next one goes elsewhere', async () => {
    const { db, first, second, result } = await timeOutAfter('txn', 2, (fakes, timeoutMs) =>
      fakes.db.put('a', 'x', { timeoutMs }),
    );
    await expect(result).rejects.toMatchObject({ code: 'outcome-unknown', outcome: 'unknown' });
    expect([first.received, second.received]).toEqual([['status', 'txn'], []]);
    expect((await db.put('a', 'x', patient)).via).toBe('node2');
  });

  test('that the server gave up may still be executed', async () => {
    const { db, first } = await startFakes(1);
    first.on('txn', 'request timed out');
    await expect(db.put('a', 'x')).rejects.toMatchObject({ outcome: 'unknown' });
  });

  test('that fills the database of etcd may have been executed; later ones were not', async () => {
    const { db, first } = await startFakes(1);
    const attempt = () => db.put('a', 'x').catch((error: unknown) => error);
    const isFull = { hint: expect.stringContaining('etcdctl alarm disarm') };
    first.on('txn', 'mvcc: database space exceeded');
    expect(await attempt()).toMatchObject({ code: 'disk-full', outcome: 'failed', ...isFull });
    const kvs = (modRevision: bigint) => [{ key: Buffer.from('a'), modRevision }];
    first.range = RangeResponse.fromPartial({ kvs: kvs(8n) });
    expect(await attempt()).toMatchObject({
      code: 'outcome-unknown',
      outcome: 'unknown',
      ...isFull,
    });
    first.range = RangeResponse.fromPartial({ kvs: kvs(5n) });
    expect(await attempt()).toMatchObject({ code: 'disk-full', outcome: 'failed' });
    // Somebody may have deleted the key since.
    first.range = RangeResponse.create();
    first.revision = 9n;
    expect(await attempt()).toMatchObject({ outcome: 'unknown' });
  });

  test('that etcd canceled may still be executed', async () => {
    const { db, first } = await startFakes(1);
    for (const message of ['request cancelled', 'request canceled']) {
      first.on('txn', message);
      await expect(db.put('a', 'x')).rejects.toMatchObject({ outcome: 'unknown' });
    }
  });

  test('is not sent any more when it was aborted before', async () => {
    const { db, first } = await startFakes(1);
    first.on('grant', null, 'ok');
    const abort = new AbortController();
    const put = db.put('a', 'x', { ttlMs: 5000, signal: abort.signal, ...patient });
    while (!first.received.includes('grant')) await new Promise(setImmediate);
    abort.abort();
    await expect(put).rejects.toMatchObject({ code: 'interrupted', outcome: 'failed' });
    await db.get('a', patient);
    expect(first.received).not.toContain('txn');
  });

  test('that was committed does not fail because of what comes after it', async () => {
    const kv = { key: Buffer.from('a'), value: Buffer.from('x'), lease: 5n };
    const { result } = await timeOutAfter('ttl', 1, ({ db, first }, timeoutMs) => {
      first.txn = TxnResponse.fromPartial({
        succeeded: true,
        responses: [{ response: { $case: 'responseRange', value: { kvs: [kv] } } }],
      });
      return db.batch([{ get: 'a' }, { put: 'b', value: 'y' }], { timeoutMs });
    });
    await expect(result).rejects.toMatchObject({ outcome: 'unknown' });
  });
});

test('a read without a response goes to another server', async () => {
  const { db, first, second } = await startFakes(2);
  first.on('range', null);
  expect(await db.get('a', patient)).toMatchObject({ found: false, via: 'node2' });
  expect(second.received).toEqual(['range']);
});

test('a server that accepts no connection is passed over, also by writes', async () => {
  // Like a paused process: the system accepts connections, but nobody answers.
  const silent = createServer();
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
  const { port } = silent.address() as AddressInfo;
  const { fake, server } = await startFake();
  const db = await openClient([`127.0.0.1:${port}`, server]);
  expect((await db.put('a', 'x', patient)).via).toBe('node2');
  expect(fake.received).toEqual(['status', 'txn']);
  const alone = await openClient([`127.0.0.1:${port}`]);
  await expect(alone.put('a', 'x', { timeoutMs: 200 })).rejects.toMatchObject({
    code: 'timeout',
    outcome: 'failed',
  });
  silent.close();
});

test('the error of a connection has no details of the implementation', async () => {
  const other = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  const { port } = other.address() as AddressInfo;
  const db = await openClient([`127.0.0.1:${port}`]);
  await expect(db.get('a')).rejects.toMatchObject({
    code: 'not-running',
    message: expect.stringMatching(/: [A-Za-z ]+$/),
  });
  other.close();
});

test('a learner is passed over, and a cluster of learners is a clear error', async () => {
  const { db, first, second } = await startFakes(2);
  first.on('txn', 'rpc not supported for learner');
  expect((await db.put('a', 'x', patient)).via).toBe('node2');
  second.on('txn', 'rpc not supported for learner');
  await expect(db.put('a', 'x', patient)).rejects.toMatchObject({
    code: 'unavailable',
    outcome: 'failed',
    hint: expect.stringContaining('member that votes'),
  });
});

test('a server without a leader is asked again, and nothing has happened', async () => {
  const { db, first } = await startFakes(1);
  first.on('txn', 'no leader', 'no leader', 'ok');
  expect((await db.put('a', 'x', patient)).version.index).toBe(7);
  first.on('txn', 'no leader');
  const attempt = () => db.put('a', 'x', { timeoutMs: 200 }).catch((error: unknown) => error);
  // If the last request was still open at the deadline, the outcome is rightly unknown.
  const isUnknown = (result: unknown) =>
    result instanceof DsysError && result.outcome === 'unknown';
  let result = await attempt();
  while (isUnknown(result)) result = await attempt();
  expect(result).toMatchObject({ code: 'unavailable', outcome: 'failed' });
});

test('a lock survives lost responses', async () => {
  const { db, first, second } = await startFakes(2);
  first.on('grant', null);
  second.on('grant', 'lease already exists');
  second.on('revoke', null);
  first.on('revoke', 'requested lease not found');
  const lock = await db.lock('jobs', { ttlMs: 60_000 });
  expect(lock.token).toBe(7);
  await lock.release();
  expect(first.received).toEqual(['status', 'grant', 'revoke']);
  expect(second.received).toEqual(['status', 'grant', 'txn', 'revoke']);
});

test('after close(), everything is refused', async () => {
  const { db } = await startFakes(1);
  const lock = await db.lock('jobs');
  await db.close();
  await expect(db.get('a')).rejects.toMatchObject({ code: 'interrupted' });
  await expect(lock.release()).rejects.toMatchObject({ code: 'interrupted' });
});

test('an old version is refused', async () => {
  const { first, servers } = await startFakes(1);
  first.version = '3.3.25';
  const found = findMembers({ servers, tls: null, login: null });
  await expect(found).rejects.toMatchObject({
    code: 'protocol-mismatch',
    message: expect.stringContaining('3.3.25'),
  });
});
