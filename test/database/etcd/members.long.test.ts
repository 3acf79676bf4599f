// A client talks only to the cluster that it knows, at all addresses of its members.

import { afterEach, describe, expect, test } from 'vitest';
import { findMembers } from '../../../src/database/etcd/members.ts';
import type { DsysError } from '../../../src/foundation/errors.ts';
import { endAll, openClient, startFake, startFakes } from './fake-cluster.ts';

afterEach(endAll);

const patient = { timeoutMs: 30_000 };
const anonymous = { tls: null, login: null };
const ownId = 0xabcn.toString(16);

describe('a server of another cluster', () => {
  test('gets no writes, and what it answers is refused', async () => {
    const { db, first, second } = await startFakes(2, { clusterId: ownId });
    second.clusterId = 0xdefn;
    first.stop();
    for (const work of [() => db.put('a', 'x', patient), () => db.get('a', patient)])
      await expect(work()).rejects.toMatchObject({
        code: 'unauthorized',
        outcome: 'failed',
        message: expect.stringContaining('belongs to another etcd cluster (def, not abc)'),
      });
    expect(second.received).not.toContain('txn');
  });

  test('is noticed when it takes over the address of a connected one', async () => {
    const { fake, server } = await startFake();
    const db = await openClient([server]);
    await db.put('a', 'x');
    fake.stop();
    const { fake: other } = await startFake(Number(server.split(':')[1]));
    other.clusterId = 0xdefn;
    const put = () => db.put('a', 'y', patient).catch((error: DsysError) => error.code);
    // Only a write can find out that a connection has just ended.
    let result = await put();
    while (result === 'outcome-unknown') result = await put();
    expect(result).toBe('unauthorized');
    expect(new Set(other.received)).toEqual(new Set(['status']));
  });

  test('does not stop the others', async () => {
    const { db, first, second } = await startFakes(2, { clusterId: ownId });
    first.clusterId = 0xdefn;
    expect((await db.put('a', 'x', patient)).via).toBe('node2');
    expect(second.received).toEqual(['status', 'txn']);
  });
});

test('a cursor of another cluster is refused', async () => {
  const { db, first } = await startFakes(1);
  first.onWatch = (_, stream) => {
    const kv = { key: Buffer.from('a'), modRevision: 8n };
    stream.write(first.changes({ events: [{ kv }] }, 8n));
  };
  const change = await db.watch({ key: 'a' }).next();
  const { cursor = '' } = change.value ?? {};
  expect(cursor).toMatch(/^[0-9a-z]+:8$/);
  const { db: other, first: foreign } = await startFakes(1);
  foreign.clusterId = 0xdefn;
  await expect(other.watch({ key: 'a', from: cursor }).ready).rejects.toMatchObject({
    code: 'invalid-argument',
    message: expect.stringContaining('another cluster'),
  });
  // Earlier versions did not name the cluster.
  await other.watch({ key: 'a', from: '8' }).ready;
});

describe('the members', () => {
  const member = (ID: bigint, name: string, ...servers: string[]) => {
    return { ID, name, clientURLs: servers.map((server) => `http://${server}`), isLearner: false };
  };

  test('are found at the given address first, then at all that they publish', async () => {
    const { fake, server } = await startFake();
    const unreachable = ['10.0.0.1:1', '10.0.0.2:1'];
    fake.members = [member(2n, 'b', ...unreachable), member(1n, 'a', 'a.invalid:2379')];
    // A user may read only some of the keys.
    fake.on('range', 'permission denied');
    expect(await findMembers({ ...anonymous, servers: [server] })).toEqual({
      clusterId: ownId,
      members: [
        { node: 'a', server, others: ['a.invalid:2379'] },
        { node: 'b', server: '10.0.0.1:1', others: ['10.0.0.2:1'] },
      ],
    });
  });

  test('keep their own addresses behind a load balancer', async () => {
    const [{ fake: a, server: ownA }, { fake: b, server: ownB }, { fake: balancer, server }] =
      await Promise.all([startFake(), startFake(), startFake()]);
    b.memberId = 2n;
    for (const fake of [a, b, balancer])
      fake.members = [member(1n, 'a', ownA), member(2n, 'b', ownB)];
    const { members } = await findMembers({ ...anonymous, servers: [server] }, { isForLong: true });
    expect(members).toEqual([
      { node: 'a', server: ownA, others: [server] },
      { node: 'b', server: ownB, others: [] },
    ]);
  });

  test('have their ids as names if those are missing or equal', async () => {
    const { fake, server } = await startFake();
    fake.members = [
      member(1n, 'default', server),
      member(0xbcn, 'default', server),
      member(0xcdn, '', server),
      { ...member(4n, 'learner', server), isLearner: true },
    ];
    const { members } = await findMembers({ ...anonymous, servers: [server] });
    expect(members.map(({ node }) => node)).toEqual(['1', 'bc', 'cd']);
  });

  test('are used at their other addresses', async () => {
    const { fake, server } = await startFake();
    const cluster = [{ node: 'a', server: '127.0.0.1:1', others: [server] }];
    const db = await openClient(cluster);
    expect((await db.put('a', 'x', patient)).via).toBe('a');
    expect((await db.get('a', { ...patient, via: 'a' })).via).toBe('a');
    expect(fake.received).toEqual(['status', 'txn', 'range']);
  });
});
