// Who has opened a connection: what the system lists, and what the proxy concludes from it.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listSockets, type SocketListing } from '../../../src/cluster/ports/port-occupant.ts';
import { type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import { Callers } from '../../../src/harness/proxy/callers.ts';

const node1 = nodeId('node1');

/** `owners`: by the port of the caller. */
function listing(
  owners: Record<number, NodeId | null>,
  problem: string | null = null,
): SocketListing<NodeId> {
  const sockets = Object.entries(owners).map(([port, owner]) => {
    return { protocol: 'tcp' as const, local: Number(port), remote: 80, owner };
  });
  return { sockets, problem };
}

function finder(...listings: SocketListing<NodeId>[]) {
  const lookUp = vi.fn(
    async () => (listings.length > 1 ? listings.shift() : listings[0]) ?? listing({}),
  );
  const callers = new Callers(lookUp);
  return { lookUp, find: (remotePort: number) => callers.find({ remotePort, localPort: 80 }) };
}

test('a socket belongs to a node, to a client, or is gone', async () => {
  const { find } = finder(listing({ 1: node1, 2: null }));
  expect(await Promise.all([1, 2, 3].map(find))).toMatchObject([
    { kind: 'node', node: node1 },
    { kind: 'client' },
    { kind: 'unknown' },
  ]);
});

test('a socket that a node opens during a listing is not taken for a client', async () => {
  const { find, lookUp } = finder(listing({ 2: node1 }));
  let second: Promise<unknown> | undefined;
  lookUp.mockImplementationOnce(async () => {
    second = find(2);
    return listing({ 1: null, 2: null });
  });
  expect([await find(1), await second]).toEqual([
    { kind: 'client' },
    { kind: 'node', node: node1 },
  ]);
});

test('a socket that a listing has skipped is looked for again', async () => {
  expect(await finder(listing({}), listing({ 1: node1 })).find(1)).toEqual({
    kind: 'node',
    node: node1,
  });
});

test('one listing serves all connections that are waiting', async () => {
  const { find, lookUp } = finder(listing({ 1: null, 2: null, 3: node1 }));
  const kinds = (await Promise.all([1, 2, 3].map(find))).map(({ kind }) => kind);
  expect([kinds, lookUp.mock.calls]).toEqual([
    ['client', 'client', 'node'],
    [[{ wanted: ['1>80', '2>80', '3>80'], suspects: null }]],
  ]);
});

test('nobody is a client if the listing has failed or is incomplete', async () => {
  const unknown = { kind: 'unknown', reason: 'no permission' };
  const failing = finder(listing({}, 'no permission'));
  expect([await failing.find(1), failing.lookUp.mock.calls.length]).toEqual([unknown, 1]);
  const { find } = finder(listing({ 1: null, 2: node1 }, 'no permission'));
  expect([await find(1), await find(2)]).toEqual([unknown, { kind: 'node', node: node1 }]);
});

test('the listing has both ends of a connection, and its owner', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const client = connect(port, '127.0.0.1');
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  onTestFinished(() => {
    for (const socket of [client, accepted]) socket.destroy();
    server.close();
  });
  const expected = [
    [port, 0],
    [port, client.localPort],
    [client.localPort, port],
  ].map(([local, remote]) =>
    expect.objectContaining({ protocol: 'tcp', local, remote, owner: 'me' }),
  );
  // Linux can skip a socket while other programs close theirs.
  await vi.waitFor(() => {
    expect(listSockets(new Map([[process.pid, 'me']]), ['tcp', 'udp'])).toEqual({
      sockets: expect.arrayContaining(expected),
      problem: null,
    });
  }, 200_000);
});

test('a missing lsof is a problem, and not an empty listing', () => {
  vi.stubEnv('PATH', '/nonexistent');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(listSockets(new Map(), ['tcp'], 'darwin').problem).toMatch(/lsof failed: .*ENOENT/);
});
