// The simulated network: the contract of every transport, and its faults.

import { describe, expect, test, vi } from 'vitest';
import type { Member } from '../../../../src/core/model/control-row.ts';
import { type NodeId, nodeId, storageId } from '../../../../src/core/model/ids.ts';
import type { ClientSocket } from '../../../../src/database/client/platform/platform.ts';
import type { Transport, TransportEvents } from '../../../../src/foundation/io.ts';
import {
  type ClientSocketOptions,
  SimulatedNetwork,
  type SimulatedNetworkOptions,
} from '../../../../src/simulation/cluster/machines/network.ts';
import { transportContract } from '../../../foundation/io/transport.contract.ts';

const memberOf = (node: NodeId, generation = 1): Member => ({
  node,
  storageId: storageId(`storage ${generation} of ${node}`),
  addresses: { peer: `${node}/${generation}`, client: '', bulk: `${node}/${generation}/bulk` },
  publicKey: `key ${generation} of ${node}`,
  zone: '',
});
const names = ['node1', 'node2', 'node3'].map(nodeId);
const members = names.map((name) => memberOf(name));
const node1 = nodeId('node1');
const node2 = nodeId('node2');

const quiet = { onUp: () => undefined, onDown: () => undefined, onFrame: () => undefined };
let sockets = 0;

/** Including what the deliveries cause. */
function deliverAll(network: SimulatedNetwork): void {
  while (network.deliverDue() > 0);
}

function connectTo(
  network: SimulatedNetwork,
  options: Partial<ClientSocketOptions> & Pick<ClientSocketOptions, 'node'>,
): ClientSocket {
  sockets += 1;
  const { publicKey } = memberOf(options.node);
  const name = `client ${sockets}`;
  return network.clientSocket({ name, publicKey, events: quiet, delay: () => 0, ...options });
}

transportContract('in memory', async () => {
  const network = new SimulatedNetwork();
  const open = (self: NodeId, known = members): Transport =>
    network.transport({ self, members: known });
  return {
    members,
    successor: async (self) => memberOf(self, 2),
    open,
    openRival: open,
    client: (node, onFrame) => {
      const socket = connectTo(network, { node, events: { ...quiet, onFrame } });
      return { send: (frame) => void socket.send(frame), close: () => void socket.close() };
    },
    until: async (condition) => {
      for (let round = 0; round < 10 && !condition(); round++) deliverAll(network);
      expect(condition()).toBe(true);
    },
    close: async () => undefined,
  };
});

const silent: TransportEvents = {
  onPeerFrame: () => undefined,
  onClientFrame: () => undefined,
  onPeerConnected: () => undefined,
  onPeerDisconnected: () => undefined,
  onDrop: () => undefined,
};

async function pair(options: SimulatedNetworkOptions = {}) {
  const network = new SimulatedNetwork(options);
  const received: string[] = [];
  const a = network.transport({ self: node1, members });
  const b = network.transport({ self: node2, members });
  await a.start(silent);
  await b.start({ ...silent, onPeerFrame: (frame) => received.push(String(frame[0])) });
  deliverAll(network);
  const send = (value: number) =>
    a.sendToPeer({ peer: node2, lane: 'raft', frame: new Uint8Array([value]) });
  return { network, received, send };
}

test('nothing is delivered before the owner asks for it', async () => {
  const { network, received, send } = await pair();
  send(1);
  send(2);
  expect(received).toEqual([]);
  expect(network.deliverDue()).toBe(2);
  expect(received).toEqual(['1', '2']);
  expect(network.deliverDue()).toBe(0);
});

test('frames may be lost, duplicated and delayed, but a lane keeps its order', async () => {
  const fates = [
    { copies: 1, delayTicks: 5, lateTicks: 0 },
    { copies: 0, delayTicks: 0, lateTicks: 0 },
    { copies: 2, delayTicks: 1, lateTicks: 0 },
  ];
  const { network, received, send } = await pair({
    delivery: () => fates.shift() ?? { copies: 1, delayTicks: 0, lateTicks: 0 },
  });
  for (const value of [1, 2, 3, 4]) send(value);
  network.advance(4);
  deliverAll(network);
  expect(received).toEqual([]);
  network.advance(1);
  deliverAll(network);
  expect(received).toEqual(['1', '3', '3', '4']);
});

test('later frames overtake a reordered one', async () => {
  const late = [3, 0, 0];
  const { network, received, send } = await pair({
    delivery: () => ({ copies: 1, delayTicks: 0, lateTicks: late.shift() ?? 0 }),
  });
  for (const value of [1, 2, 3]) send(value);
  deliverAll(network);
  expect(received).toEqual(['2', '3']);
  network.advance(3);
  deliverAll(network);
  expect(received).toEqual(['2', '3', '1']);
});

test('deliverDue does not deliver what its deliveries cause', async () => {
  const { network, received, send } = await pair();
  network.schedule(() => send(1));
  expect(network.deliverDue()).toBe(1);
  expect(received).toEqual([]);
  expect(network.deliverDue()).toBe(1);
  expect(received).toEqual(['1']);
});

describe('connections', () => {
  async function watched() {
    const network = new SimulatedNetwork();
    const links: string[] = [];
    const watch = (self: string): TransportEvents => ({
      ...silent,
      onPeerConnected: (peer) => links.push(`${self}+${peer}`),
      onPeerDisconnected: (peer) => links.push(`${self}-${peer}`),
    });
    const a = network.transport({ self: node1, members });
    const b = network.transport({ self: node2, members });
    await a.start(watch('node1'));
    await b.start(watch('node2'));
    deliverAll(network);
    links.length = 0;
    return { network, links, a, b, watch };
  }

  test('to a node without power remain until it is back', async () => {
    const { network, links, b, watch } = await watched();
    b.vanish();
    network.advance(100);
    deliverAll(network);
    expect(links).toEqual([]);
    await network.transport({ self: node2, members }).start(watch('node2'));
    deliverAll(network);
    expect(links.sort()).toEqual(['node1+node2', 'node2+node1']);
  });
});

describe('the socket of a client', () => {
  /** Answers every frame with the same frame. */
  async function echo(network: SimulatedNetwork) {
    const node = network.transport({ self: node1, members });
    const onClientFrame: TransportEvents['onClientFrame'] = (frame, connection) =>
      node.sendToClient({ connection, frame, onLost: () => undefined });
    await node.start({ ...silent, onClientFrame });
    return node;
  }

  async function connected(options: Partial<ClientSocketOptions> = {}) {
    const network = new SimulatedNetwork();
    const log: string[] = [];
    const events = {
      onUp: () => log.push('up'),
      onDown: (fault: string) => log.push(fault),
      onFrame: (frame: Uint8Array) => log.push(String(frame[0])),
    };
    const node = await echo(network);
    const socket = connectTo(network, { node: node1, events, ...options });
    const pass = (ticks: number): string[] => {
      for (let tick = 0; tick < ticks; tick++) {
        network.advance(1);
        deliverAll(network);
      }
      return log.splice(0);
    };
    return { network, node, socket, pass };
  }

  test('delivers frames in order, each with the generated delay', async () => {
    const delays = [0, 3, 0];
    const { socket, pass } = await connected({ delay: () => delays.shift() ?? 0 });
    expect(pass(1)).toEqual(['up']);
    for (const value of [1, 2]) void socket.send(new Uint8Array([value]));
    expect(pass(2)).toEqual([]);
    expect(pass(1)).toEqual(['1', '2']);
  });

  test('reports that the process ended, and connects to the next one', async () => {
    const { network, node, pass } = await connected();
    pass(1);
    await node.close();
    expect(pass(3)).toEqual(['lost', 'unreachable']);
    await echo(network);
    expect(pass(40)).toEqual(['up']);
  });

  test('does not notice a power cut until the machine is back', async () => {
    const { network, node, socket, pass } = await connected();
    pass(1);
    node.vanish();
    void socket.send(new Uint8Array([1]));
    expect(pass(40)).toEqual([]);
    await echo(network);
    void socket.send(new Uint8Array([2]));
    expect(pass(40)).toEqual(['lost', 'up']);
  });

  test('waits for a paused process, and refuses one with another key', async () => {
    const { network, node, pass } = await connected({ publicKey: 'another key' });
    expect(pass(1)).toEqual(['wrong-node']);
    node.isPaused = true;
    const onUp = vi.fn();
    connectTo(network, { node: node1, events: { ...quiet, onUp } });
    pass(40);
    expect(onUp).not.toHaveBeenCalled();
    node.isPaused = false;
    pass(1);
    expect(onUp).toHaveBeenCalledOnce();
  });
});

test('the order of links changes from tick to tick if there is a seed', async () => {
  async function orders(phaseSeed?: number): Promise<string[]> {
    const network = new SimulatedNetwork(phaseSeed === undefined ? {} : { phaseSeed });
    const received: string[] = [];
    const onPeerFrame = (frame: Uint8Array, from: string) => received.push(`${from}:${frame[0]}`);
    const [a, b, c] = names.map((self) => network.transport({ self, members }));
    if (a === undefined || b === undefined || c === undefined) throw new Error('three members');
    for (const node of [a, b]) await node.start(silent);
    await c.start({ ...silent, onPeerFrame });
    deliverAll(network);
    const to = { peer: nodeId('node3'), lane: 'raft' } as const;
    return Array.from({ length: 30 }, () => {
      network.advance(1);
      received.length = 0;
      for (const value of [1, 2]) {
        a.sendToPeer({ ...to, frame: new Uint8Array([value]) });
        b.sendToPeer({ ...to, frame: new Uint8Array([value]) });
      }
      expect(network.deliverDue()).toBe(4);
      return received.join(' ');
    });
  }
  const fixed = new Set(await orders());
  expect([...fixed]).toEqual(['node1:1 node2:1 node1:2 node2:2']);
  const drawn = new Set(await orders(77));
  expect([...drawn].sort()).toEqual([
    'node1:1 node1:2 node2:1 node2:2',
    'node2:1 node2:2 node1:1 node1:2',
  ]);
});
