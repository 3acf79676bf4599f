// Keys of etcd are bytes, those of dsys are text. What cannot be shown unchanged is refused.

import { afterEach, expect, test, vi } from 'vitest';
import { RangeResponse } from '../../../src/database/etcd/rpc.ts';
import { RpcConnection } from '../../../src/database/etcd/rpc-connection.ts';
import { endAll, startFakes } from './fake-cluster.ts';

afterEach(endAll);

const binary = Buffer.from('bin\xff\xfe', 'latin1');

test('a scan ends with an error at a key that is not text', async () => {
  const { db, first } = await startFakes(1);
  const pages = [[Buffer.from('a'), Buffer.from('b'), binary, Buffer.from('c')], [binary]];
  const found: string[] = [];
  const scan = async () => {
    for await (const { key } of db.scan()) {
      found.push(key);
      const kvs = pages.at(-1)?.map((each) => ({ key: each })) ?? [];
      first.range = RangeResponse.fromPartial({ kvs });
    }
  };
  first.range = RangeResponse.fromPartial({ kvs: pages[0]?.map((key) => ({ key })) ?? [] });
  await expect(scan()).rejects.toMatchObject({
    code: 'unsupported',
    message: expect.stringContaining('62696efffe'),
  });
  expect(found).toEqual(['a', 'b']);
});

test('locks of other programs whose names are not text do not hide the cluster', async () => {
  const { db, first } = await startFakes(1);
  const key = Buffer.concat([Buffer.from('_dsys/locks/'), binary]);
  first.range = RangeResponse.fromPartial({ kvs: [{ key }] });
  expect((await db.control({ timeoutMs: 200_000 })).locks).toEqual([]);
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
