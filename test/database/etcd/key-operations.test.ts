// The operations on keys, with a fake etcd server.

import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { deadlineOf } from '../../../src/database/etcd/leases.ts';
import { RangeResponse } from '../../../src/database/etcd/rpc.ts';
import { RpcConnection } from '../../../src/database/etcd/rpc-connection.ts';
import { keyBytes, keyText } from '../../../src/database/etcd/values.ts';
import { endAll, startFakes } from './fake-cluster.ts';

afterEach(endAll);

const binary = Buffer.from('bin\xff\xfe', 'latin1');

test('the name of a key gives its bytes back, and begins with its text', async () => {
  const piece = fc.oneof(
    fc
      .constantFrom('a', 'é', '😀', '\0', '\ufeff', '\ufffd', '\ufffd0x', '\ufffd0xff', '61')
      .map((text) => Buffer.from(text)),
    fc.constantFrom(0x80, 0xbf, 0xc3, 0xed, 0xef, 0xf0, 0xff).map((byte) => Buffer.of(byte)),
  );
  const property = fc.property(fc.array(piece, { maxLength: 6 }), (pieces) => {
    const key = Buffer.concat([Buffer.from('\ufffd/'), ...pieces]);
    expect(keyText(key)).toMatch(/^\ufffd\//);
    expect(keyBytes(keyText(key))).toEqual(key);
    expect(keyBytes(`${keyText(key)}\0`)).toEqual(Buffer.concat([key, Buffer.of(0)]));
  });
  await fc.assert(property, { numRuns: 2000, seed: 1 });
  expect(keyText(binary)).toBe('bin\ufffd0xfffe');
});

test('a name with bytes is no prefix, because its range would have other keys', async () => {
  const { db } = await startFakes(1);
  await expect(db.deleteRange({ prefix: 'a\ufffd0x80' })).rejects.toMatchObject({
    code: 'invalid-argument',
  });
});

test('no id that etcd or an earlier dsys has chosen is taken for a deadline', () => {
  const now = BigInt(Date.now());
  const ofEtcd = (member: bigint) => (member << 48n) | ((now & 0xff_ffff_ffffn) << 8n) | 1n;
  const ids = [
    ...Array.from({ length: 2 ** 15 }, (_, member) => ofEtcd(BigInt(member))),
    now,
    now | (4n << 44n),
  ];
  expect(ids.filter((id) => deadlineOf(id) !== null)).toEqual([]);
  expect(deadlineOf(0x6407_4000_0000_0000n | now)).toBe(Number(now));
  expect(deadlineOf(0x6407_4000_0000_0001n)).toBeNull();
});

test('increments that share a write get its outcome, and one that ends before it has no effect', async () => {
  const { db, first } = await startFakes(1);
  const patient = { timeoutMs: 200_000 };
  const release = first.hold('range');
  const abort = new AbortController();
  const calls = [db.incr('n', 1, patient), db.incr('n', 10, { ...patient, signal: abort.signal })];
  calls.push(
    db.incr('n', 100, patient),
    db.incr('n', Number.MAX_SAFE_INTEGER, patient),
    db.incr('n', 1000, patient),
  );
  const results = Promise.all(
    calls.map((call) =>
      call.then(
        ({ value }) => value,
        ({ code }) => code,
      ),
    ),
  );
  await vi.waitFor(() => expect(first.received).toContain('range'), { timeout: 200_000 });
  abort.abort();
  release();
  // The fake server never has the key.
  expect(await results).toEqual([1, 'interrupted', 100, 'not-a-number', 1100]);
  expect(first.received.filter((name) => name === 'txn')).toHaveLength(2);
  first.on('txn', 'ok', 'request timed out');
  const later = await Promise.allSettled([1, 2, 3].map(() => db.incr('n', 1, patient)));
  expect(later.map((each) => 'reason' in each && each.reason.outcome)).toEqual([
    false,
    'unknown',
    'unknown',
  ]);
});

test('an increment keeps its own timeout while it waits for others', async () => {
  const { db, first } = await startFakes(1);
  const release = first.hold('txn');
  const slow = db.incr('n', 1, { timeoutMs: 200_000 });
  await expect(db.incr('n', 1, { timeoutMs: 50 })).rejects.toMatchObject({
    code: 'timeout',
    outcome: 'failed',
  });
  release();
  await slow;
  await db.incr('n', 1, { timeoutMs: 200_000 });
  expect(first.received.filter((name) => name === 'txn')).toHaveLength(2);
});

test('a watch opens without counting its keys', async () => {
  const { db } = await startFakes(1);
  const call = vi.spyOn(RpcConnection.prototype, 'call');
  const watch = db.watch({ prefix: 'a' });
  await watch.ready;
  await watch.return?.();
  const ranges = call.mock.calls.filter(([{ path }]) => path.endsWith('/Range'));
  expect(ranges.map(([, request]) => request)).toMatchObject([{ rangeEnd: Buffer.alloc(0) }]);
});

test('without a leader, `one` also reads values that expire', async () => {
  const { db, first } = await startFakes(1);
  const kvs = [{ key: Buffer.from('a'), value: Buffer.from('x'), lease: 5n }];
  first.range = RangeResponse.fromPartial({ kvs });
  first.on('ttl', 'no leader');
  const found = await db.get('a', { consistency: 'one' });
  expect([found.text, found.expiresAt]).toEqual(['x', undefined]);
  // The time can be over during an attempt, or between two of them.
  await expect(db.get('a', { timeoutMs: 500 })).rejects.toMatchObject({
    code: expect.stringMatching(/^(unavailable|timeout)$/),
    outcome: 'failed',
  });
});

test('a transaction that is too large for etcd says what etcd counts', async () => {
  const { db, first } = await startFakes(1);
  first.on('txn', 'too many operations in txn request');
  await expect(db.batch([{ put: 'a', value: 'x' }])).rejects.toMatchObject({
    code: 'invalid-argument',
    outcome: 'failed',
    hint: expect.stringContaining('128'),
  });
});

test('a user who may not count the keys still sees the servers', async () => {
  const { db, first } = await startFakes(1);
  first.on('range', 'permission denied');
  const [response] = await db.nodes({ timeoutMs: 200_000 });
  expect(response).toMatchObject({ ok: true, answer: { hidesKeys: true } });
});

test.each(['one', 'quorum'] as const)(
  'a scan needs a leader unless it is at one: %s',
  async (consistency) => {
    const { db } = await startFakes(1);
    const call = vi.spyOn(RpcConnection.prototype, 'call');
    await db.scan({ consistency, timeoutMs: 30_000 })[Symbol.asyncIterator]().next();
    const serializable = consistency === 'one';
    expect(call.mock.lastCall).toMatchObject([
      {},
      { serializable },
      { needsLeader: !serializable },
    ]);
  },
);

test('a key among the locks cannot be written, because scans would leave it out', async () => {
  const { db } = await startFakes(1);
  const key = '_dsys/locks/a';
  const refusal = { outcome: 'failed', message: expect.stringContaining('reserved') };
  await expect(db.put(key, '1')).rejects.toMatchObject(refusal);
  await expect(db.incr(key)).rejects.toMatchObject(refusal);
  await expect(db.batch([{ put: key, value: '1' }])).rejects.toMatchObject(refusal);
});
