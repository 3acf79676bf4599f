// A node is ruled out as a caller only if it cannot have opened the connection.

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { SocketFinder } from '../../../src/harness/proxy/socket-finder.ts';

const node1 = nodeId('node1');

test.runIf(process.platform === 'linux')(
  'a node is ruled out until it has a new socket',
  async () => {
    const server = createServer().listen(0, '127.0.0.1');
    const node = fork(new URL('caller.mjs', import.meta.url), { execArgv: [] });
    onTestFinished(() => {
      node.kill();
      server.close();
    });
    await Promise.all([once(server, 'listening'), once(node, 'message')]);
    const { port } = server.address() as AddressInfo;
    const accept = async () => {
      const [socket] = (await once(server, 'connection')) as [Socket];
      onTestFinished(() => void socket.on('error', () => undefined).destroy());
      return [`${socket.remotePort ?? 0}>${port}`] as const;
    };
    const finder = new SocketFinder(() => new Map([[node.pid ?? 0, node1]]));
    // Linux can skip a socket while other programs close theirs.
    const expectOwner = (query: Parameters<SocketFinder['find']>[0], owner: string | null) =>
      vi.waitFor(() => {
        const listing = finder.find(query);
        if (listing === null) return 'ruled out';
        expect(listing.sockets).toMatchObject([{ owner }]);
        return 'listed';
      }, 200_000);

    connect(port, '127.0.0.1').on('error', () => undefined);
    const ofClient = { wanted: await accept(), suspects: [node1] };
    expect(await expectOwner({ ...ofClient, suspects: null }, null)).toBe('listed');
    await vi.waitFor(() => expect(finder.find(ofClient)).toBeNull(), 200_000);

    node.send(port);
    const ofNode = { wanted: await accept(), suspects: [node1] };
    expect(finder.find({ ...ofNode, suspects: [] })).toBeNull();
    // First its socket is new, then it is known.
    for (const _ of [1, 2]) expect(await expectOwner(ofNode, node1)).toBe('listed');
  },
);
