// Watches of etcd: nothing is missed, and every end is an error that the reader gets.

import { afterEach, describe, expect, test } from 'vitest';
import type { WatchRequest } from '../../../src/database/etcd/rpc.ts';
import { endAll, startFakes } from './fake-cluster.ts';

afterEach(endAll);

const put = (key: Buffer | string, modRevision: bigint) => {
  return { kv: { key: Buffer.from(key), value: Buffer.from('x'), modRevision } };
};
const binary = Buffer.from('bin\xff\xfe', 'latin1');

/** From which revision a watch begins, and whether it wants its responses in parts. */
const beginningOf = (request: WatchRequest['requestUnion']) => {
  if (request?.$case !== 'createRequest') return null;
  return { from: request.value.startRevision, fragment: request.value.fragment };
};

test('a watch names a key that is not text, and goes on', async () => {
  const { db, first } = await startFakes(1);
  first.onWatch = (_, stream) =>
    stream.write(first.changes({ events: [put(binary, 8n), put('d', 9n)] }));
  const watch = db.watch();
  expect((await watch.next()).value).toMatchObject({ key: 'bin\ufffd0xfffe' });
  expect((await watch.next()).value).toMatchObject({ key: 'd' });
  await watch.return?.();
});

test('a response can have any number of changes', async () => {
  const { db, first } = await startFakes(1);
  const count = 150_000;
  const events = Array.from({ length: count }, (_, at) => put('a', BigInt(8 + at)));
  first.onWatch = (_, stream) => stream.write(first.changes({ events }));
  const watch = db.watch({ key: 'a' });
  let last = 0;
  for await (const { version } of watch) {
    last = version.index;
    if (last === 7 + count) break;
  }
  expect(last).toBe(7 + count);
});

test('only answers that were too large are asked for in parts', async () => {
  const { db, first } = await startFakes(1);
  first.onWatch = (request, stream) => {
    if (beginningOf(request)?.fragment) {
      stream.write(first.changes({ events: [put('a', 8n)], fragment: true }));
      stream.write(first.changes({ events: [put('b', 8n)] }));
    } else {
      const value = Buffer.alloc(201 << 20);
      stream.write(first.changes({ events: [{ kv: { key: Buffer.from('a'), value } }] }));
    }
  };
  const watch = db.watch();
  expect((await watch.next()).value).toMatchObject({ key: 'a', version: { index: 8 } });
  expect((await watch.next()).value).toMatchObject({ key: 'b', version: { index: 8 } });
  expect(first.watched.map(beginningOf)).toEqual([
    { from: 8n, fragment: false },
    { from: 8n, fragment: true },
  ]);
  await watch.return?.();
});

test.each([
  ['3.5.8', 51n],
  // Such a server may report its progress before earlier changes.
  ['3.5.7', 8n],
])('an idle watch of etcd %s continues from revision %i', async (version, from) => {
  const { db, first } = await startFakes(1);
  first.version = version;
  first.onWatch = (request, stream) => {
    // Other keys have changed since the beginning, and then the connection ends.
    if (request?.$case === 'progressRequest') stream.write(first.changes({}, 50n));
    const isOver = version === '3.5.7' || request?.$case === 'progressRequest';
    if (first.watched.filter(beginningOf).length > 1)
      stream.write(first.changes({ events: [put('a', 60n)] }));
    else if (isOver) stream.end();
  };
  const change = await db.watch({ key: 'a', from: '7' }).next();
  expect(change.value).toMatchObject({ version: { index: 60 } });
  expect(first.watched.flatMap((each) => beginningOf(each)?.from ?? [])).toEqual([8n, from]);
});

describe('a watch that etcd refuses', () => {
  const cancelReason = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied';

  test('ends at once if the user has no permission', async () => {
    const { db, first } = await startFakes(1, { login: { name: 'me', password: 'secret' } });
    first.onWatch = (_, stream) =>
      stream.write(first.changes({ created: true, canceled: true, cancelReason }));
    first.on('range', 'permission denied');
    await expect(db.watch({ key: 'a', from: '7' }).next()).rejects.toMatchObject({
      code: 'unauthorized',
    });
    const beginning = ['status', 'login', 'memberList', 'status'];
    expect(first.received).toEqual([...beginning, 'watch', 'range']);
  });

  test('continues with a new login if the old one had expired', async () => {
    const { db, first } = await startFakes(1, { login: { name: 'me', password: 'secret' } });
    await db.get('a');
    first.on('range', 'invalid auth token', 'ok');
    first.onWatch = (_, stream) => {
      const isRefused = first.watched.length === 1;
      const refusal = { created: true, canceled: true, cancelReason };
      stream.write(first.changes(isRefused ? refusal : { events: [put('a', 8n)] }));
    };
    const change = await db.watch({ key: 'a', from: '7' }).next();
    expect(change.value).toMatchObject({ key: 'a' });
    expect(first.received.filter((name) => name === 'login')).toHaveLength(2);
  });
});
