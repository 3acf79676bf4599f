// Network faults between a node and its transport, with a manual clock.

import { expect, test } from 'vitest';
import type { NetworkEffect } from '../../../src/foundation/faults/kinds.ts';
import { memberOf } from '../../core/node/world.ts';
import { NetworkWorld, node1, node2, node3 } from './test-network.ts';

const oneToTwo = { from: [node1], to: [node2], oneWay: true };
const between = { ...oneToTwo, oneWay: false };
const split: NetworkEffect = { kind: 'partition', groups: [[node1]], oneWay: false, breaks: false };

function sendTen(world: NetworkWorld): void {
  for (let number = 1; number <= 10; number++) world.send(node1, number);
}
const ten = Array.from({ length: 10 }, (_, at) => at + 1);

test('without faults, everything passes at once', () => {
  const world = new NetworkWorld();
  sendTen(world);
  expect(world.seen.node2).toEqual(ten);
});

test('a partition loses frames in both directions until it ends', () => {
  const world = new NetworkWorld();
  world.change(split);
  world.send(node1, 1);
  world.send(node2, 1);
  world.change();
  world.send(node1, 2);
  expect(world.seen).toEqual({ node1: [], node2: [2] });
});

test('one node that knows of a partition is enough to cut both directions', () => {
  const world = new NetworkWorld();
  world.two.change([split]);
  world.send(node1, 1);
  world.send(node2, 1);
  expect(world.seen).toEqual({ node1: [], node2: [] });
});

test('a one-way partition loses only the frames of the first group', () => {
  const world = new NetworkWorld();
  world.change({ ...split, oneWay: true });
  world.send(node1, 1);
  world.send(node2, 1);
  expect(world.seen).toEqual({ node1: [1], node2: [] });
});

test('an isolated node reaches no other node, and others are not affected', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'isolate', node: node3, breaks: false });
  world.send(node1, 1);
  world.change({ kind: 'isolate', node: node2, breaks: false });
  world.send(node1, 2);
  expect(world.seen.node2).toEqual([1]);
});

test('connections that break are reported to the node, and stay broken until the fault ends', () => {
  const world = new NetworkWorld();
  world.one.onPeerConnected(node2);
  world.one.change([{ ...split, breaks: true }]);
  world.one.onPeerDisconnected(node2);
  world.one.onPeerConnected(node2);
  expect(world.seen.node1).toEqual(['+node2', '-node2']);
  world.one.change([]);
  expect(world.seen.node1).toEqual(['+node2', '-node2', '+node2']);
});

test('a slow link delays frames in order, and a heal delivers the rest at once', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'slow', ...oneToTwo, delayMs: 100, jitterMs: 50 });
  sendTen(world);
  world.timer.advance(99);
  expect(world.seen.node2).toEqual([]);
  world.timer.advance(51);
  expect(world.seen.node2).toEqual(ten);
  world.send(node1, 11);
  world.send(node2, 1);
  expect(world.seen.node1).toEqual([1]);
  world.change();
  expect(world.seen.node2).toEqual([...ten, 11]);
});

test('a frame that is held back is lost when the link is cut', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'slow', ...oneToTwo, delayMs: 100, jitterMs: 0 });
  world.send(node1, 1);
  world.change(split);
  world.change();
  expect(world.seen.node2).toEqual([]);
});

test('a slow link holds a limited amount of data', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'slow', ...oneToTwo, delayMs: 100, jitterMs: 0 });
  const frame = new Uint8Array(4 << 20);
  for (let sent = 0; sent < 100; sent++) world.one.sendToPeer({ peer: node2, lane: 'bulk', frame });
  expect(world.seen.node1).toContain('over-credit');
});

test.each<NetworkEffect>([
  { kind: 'slow', ...oneToTwo, delayMs: 100, jitterMs: 0 },
  { kind: 'reorder', ...oneToTwo, share: 1, windowMs: 100 },
])('a frame that $kind delays does not reach the replacement of its receiver', (effect) => {
  const world = new NetworkWorld();
  world.change(effect);
  world.send(node1, 1);
  world.one.setMembers([{ ...memberOf(node2, 'new'), publicKey: 'new' }]);
  world.send(node1, 2);
  world.one.setMembers([{ ...memberOf(node2, 'new'), publicKey: 'new' }]);
  world.timer.advance(100);
  expect(world.seen.node2).toEqual([2]);
});

test('frames are lost, duplicated and reordered as often as wanted', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'flaky', ...between, share: 1 });
  sendTen(world);
  expect(world.seen.node2).toEqual([]);
  world.change({ kind: 'dup', ...between, share: 1 });
  world.send(node1, 1);
  expect(world.seen.node2?.splice(0)).toEqual([1, 1]);
  world.change({ kind: 'reorder', ...between, share: 0.5, windowMs: 20 });
  sendTen(world);
  world.timer.advance(20);
  expect(world.seen.node2).not.toEqual(ten);
  expect([...(world.seen.node2 ?? [])].sort((a, b) => Number(a) - Number(b))).toEqual(ten);
});

test('only messages of one kind are dropped', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'drop', ...between, message: 'append' });
  world.send(node1, 1);
  world.change({ kind: 'drop', ...between, message: 'alive' });
  world.send(node1, 2);
  expect(world.seen.node2).toEqual([1]);
});

test('clients are ignored, disconnected, refused or slow', () => {
  const world = new NetworkWorld();
  const clients = { kind: 'clients', node: node1, delayMs: 0, first: null } as const;
  const seen = world.seen.node1 ?? [];
  world.change({ ...clients, how: 'ignore', first: 2 });
  for (let sent = 0; sent < 3; sent++) world.request();
  expect(seen.splice(0)).toEqual(['request c1']);
  world.change({ ...clients, how: 'reset' });
  world.request();
  expect(seen.splice(0)).toEqual(['closed', 'open']);
  world.change({ ...clients, how: 'refuse' });
  world.change();
  expect(seen.splice(0)).toEqual(['closed', 'open']);
  world.change({ ...clients, how: 'slow', delayMs: 50 });
  world.request();
  expect(seen).toEqual([]);
  world.timer.advance(50);
  expect(seen).toEqual(['request c1']);
  world.change({ ...clients, node: node2, how: 'ignore' });
  world.request();
  expect(seen).toHaveLength(2);
});

test('a node that loses its responses still gets the requests', () => {
  const world = new NetworkWorld();
  world.change({ kind: 'clients', node: node1, how: 'lose', delayMs: 0, first: null });
  world.request();
  world.answer();
  expect(world.seen.node1).toEqual(['request c1']);
  world.change();
  world.answer();
  expect(world.seen.node1).toEqual(['request c1', 'answer']);
});
