// The ZeroMQ transport fulfils the transport contract, and handles wrong keys, ports and messages.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { curveKeyPair, Dealer } from 'zeromq';
import { connectionId, nodeId } from '../../../src/core/model/ids.ts';
import type { Transport, TransportEvents } from '../../../src/foundation/io.ts';
import { transportContract } from '../../foundation/io/transport.contract.ts';
import { ClusterFixture } from './fixture.ts';

const node1 = nodeId('node1');
const node2 = nodeId('node2');
const until = (condition: () => boolean): Promise<void> =>
  vi.waitUntil(condition, { interval: 2 }).then(() => undefined);

transportContract('ZeroMQ', async () => {
  const cluster = await ClusterFixture.make();
  return {
    members: cluster.members,
    successor: (self) => cluster.successor(self),
    open: (self, members) => cluster.open(self, members === undefined ? {} : { members }),
    openRival: (self) => cluster.openRival(self),
    client: (node, onFrame) => {
      const socket = cluster.clientSocket(node);
      const read = async (): Promise<void> => {
        for await (const [frame] of socket) if (frame !== undefined) onFrame(frame);
      };
      read().catch(() => undefined);
      return { send: (frame) => void socket.send(frame), close: () => socket.close() };
    },
    until,
    close: async () => undefined,
  };
});

let cluster: ClusterFixture;
const opened: (Transport | Dealer)[] = [];
beforeEach(async () => {
  cluster = await ClusterFixture.make();
});
afterEach(async () => {
  await Promise.all(opened.splice(0).map((one) => one.close()));
});

function watch(log: string[]): TransportEvents {
  return {
    onPeerFrame: (frame) => log.push(`frame ${frame.length}`),
    onClientFrame: (frame) => log.push(`client frame ${frame.length}`),
    onPeerConnected: (peer) => log.push(`+${peer}`),
    onPeerDisconnected: (peer) => log.push(`-${peer}`),
    onDrop: (reason) => log.push(reason),
  };
}

async function started(transport: Transport): Promise<string[]> {
  const log: string[] = [];
  opened.push(transport);
  await transport.start(watch(log));
  return log;
}

test('a start with a busy port fails, and leaves no port open', async () => {
  const first = cluster.open(node1);
  const second = cluster.open(node1);
  await started(first);
  await expect(second.start(watch([]))).rejects.toMatchObject({
    code: 'port-busy',
    message: expect.stringContaining(cluster.member(node1).addresses.peer),
  });
  await first.close();
  await started(cluster.open(node1));
});

test('a reply is dropped while the socket for clients is being opened again', async () => {
  const transport = cluster.open(node1);
  await started(transport);
  await transport.acceptClients(false);
  const reopened = transport.acceptClients(true);
  await Promise.resolve();
  const reply = { connection: connectionId('01'), frame: new Uint8Array(1), onLost: () => null };
  expect(() => transport.sendToClient(reply)).not.toThrow();
  await reopened;
});

test('a node waits for its client port if another process took it while it was closed', async () => {
  const transport = cluster.open(node1);
  const log = await started(transport);
  await transport.acceptClients(false);
  const other = new Dealer();
  opened.push(other);
  await other.bind(cluster.member(node1).addresses.client);
  const reopened = transport.acceptClients(true);
  await until(() => log.includes('unreachable'));
  other.close();
  await expect(reopened).resolves.toBeUndefined();
});

test('a peer with a wrong key is rejected, and both sides report it', async () => {
  const node1Log = await started(cluster.open(node1));
  const node2Log = await started(cluster.open(node2, { keys: curveKeyPair() }));
  await until(() => node1Log.includes('unauthorized') && node2Log.includes('unauthorized'));
  expect(node2Log).not.toContain('+node1');
  expect(node1Log).not.toContain('+node2');
});

test('a removed member is rejected until it is added again', async () => {
  const a = cluster.open(node1);
  const node1Log = await started(a);
  a.setMembers(cluster.members.filter(({ node }) => node !== node2));
  const removed = await started(cluster.open(node2));
  await until(() => node1Log.includes('unauthorized') && removed.includes('unauthorized'));
  expect(removed).not.toContain('+node1');
  a.setMembers(cluster.members);
  await until(() => node1Log.includes('+node2') && removed.includes('+node1'));
});

test('a member with an invalid address does not affect the others', async () => {
  const a = cluster.open(node1);
  const log = await started(a);
  const invalid = { peer: 'tcp://ä:1', client: 'tcp://ä:2', bulk: 'tcp://ä:3' };
  const broken = { ...cluster.member(nodeId('node3')), addresses: invalid };
  a.setMembers([cluster.member(node1), broken, cluster.member(node2)]);
  expect(log).toEqual(['unreachable', 'unreachable']);
  await started(cluster.open(node2));
  await until(() => log.includes('+node2'));
});

test('a client with an unknown key is rejected', async () => {
  const log = await started(cluster.open(node1));
  const client = cluster.clientSocket(node1, curveKeyPair());
  opened.push(client);
  const rejected = new Promise((resolve) => client.events.on('handshake:error:auth', resolve));
  await rejected;
  await until(() => log.includes('unauthorized'));
});

test('clients cannot connect to the sockets for peers', async () => {
  const log = await started(cluster.open(node1));
  const { addresses, publicKey } = cluster.member(node1);
  const socket = new Dealer({
    linger: 0,
    curveServerKey: publicKey,
    curvePublicKey: cluster.clientKeys.publicKey,
    curveSecretKey: cluster.clientKeys.secretKey,
  });
  opened.push(socket);
  socket.connect(addresses.peer);
  await until(() => log.includes('unauthorized'));
});

test('an unencrypted connection is rejected', async () => {
  const log = await started(cluster.open(node1));
  const socket = new Dealer({ linger: 0 });
  opened.push(socket);
  socket.connect(cluster.member(node1).addresses.client);
  await until(() => log.includes('unauthorized'));
});

test('a message with several parts is dropped', async () => {
  const log = await started(cluster.open(node1));
  const client = cluster.clientSocket(node1);
  opened.push(client);
  await client.send(['two', 'parts']);
  await until(() => log.includes('malformed'));
});

test('a message that is too large is dropped, and later ones are received', async () => {
  const log = await started(cluster.open(node1));
  const client = cluster.clientSocket(node1);
  opened.push(client);
  await client.send(new Uint8Array(6 << 20));
  const next = cluster.clientSocket(node1);
  opened.push(next);
  await next.send(new Uint8Array(7));
  await until(() => log.includes('client frame 7'));
  expect(log).toEqual(['client frame 7']);
});

test('many frames do not block timers', async () => {
  const a = cluster.open(node1);
  const log = await started(a);
  let busyUntil = 0;
  const b = cluster.open(node2);
  opened.push(b);
  let frames = 0;
  await b.start({
    ...watch([]),
    onPeerFrame: () => {
      frames += 1;
      busyUntil = performance.now() + 0.5;
      while (performance.now() < busyUntil);
    },
  });
  await until(() => log.includes('+node2'));
  for (let i = 0; i < 600; i++)
    a.sendToPeer({ peer: node2, lane: 'raft', frame: new Uint8Array(100) });
  let turns = 0;
  await until(() => {
    turns += 1;
    return frames === 600;
  });
  expect(turns).toBeGreaterThan(30);
});

/** The name and the scheduling policy of a thread, from /proc/PID/stat; see proc_pid_stat(5). */
function policyOf(stat: string): readonly [name: string, policy: number] {
  const start = stat.indexOf('(');
  const end = stat.lastIndexOf(')');
  return [stat.slice(start + 1, end), Number(stat.slice(end + 2).split(' ')[38])];
}

test.runIf(existsSync('/proc/self/sched'))(
  'only the thread of ZeroMQ has the batch policy',
  async () => {
    await started(cluster.open(node1));
    const threads = readdirSync('/proc/self/task').map((thread) =>
      policyOf(readFileSync(`/proc/self/task/${thread}/stat`, 'utf8')),
    );
    expect(new Map(threads).get('ZMQbg/IO/0')).toBe(3);
    expect(policyOf(readFileSync('/proc/self/stat', 'utf8'))[1]).toBe(0);
  },
);
