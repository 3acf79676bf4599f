// When a node answers a scan for the other partitions that it leads.

import { beforeEach, expect, it } from 'vitest';
import type { PeerMessage } from '../../../src/core/messages.ts';
import { type GroupId, groupId, logIndex, type NodeId, term } from '../../../src/core/model/ids.ts';
import type { Operation } from '../../../src/core/model/operation.ts';
import type { Replica } from '../../../src/core/replicas/replica.ts';
import { bytes, session } from '../data/script.ts';
import { World } from '../node/world.ts';
import { ledWorld } from '../rebalancing/world.ts';

let world: World;
let leader: NodeId;
let first: NodeId;
let second: NodeId;
/** The partition of the request, and the other one, which has the key k. */
let own: GroupId;
let other: GroupId;
let scan: Extract<Operation, { kind: 'scan' }>;

const deliver = (from: NodeId, to: NodeId, message: PeerMessage) =>
  world.node(to).step({ kind: 'message', from, message });
const replicaOn = (node: NodeId) => world.node(node).replica(other) as Replica;

beforeEach(() => {
  world = ledWorld({ partitions: 2, leaders: 'together' });
  other = groupId(world.groupOf('k'));
  own = groupId(3 - other);
  leader = world.leaderOf(own) as NodeId;
  [first, second] = world.names.filter((node) => node !== leader) as [NodeId, NodeId];
  scan = { kind: 'scan', group: own, prefix: '', after: null, limit: 10, others: [other] };
  world.put(leader, 'k', 'v');
  world.run(5);
});

it('serves a partition that it leads, but none that does not exist or has no keys to scan', () => {
  expect(world.call(leader, { ...scan, others: [groupId(0), other, groupId(99)] })).toMatchObject({
    entries: [],
    others: [{ group: other, entries: [{ key: 'k' }], next: null }],
    unserved: [0, 99],
  });
});

it('does not count a confirmation of another term', () => {
  world.lose('confirmed');
  const { id } = world.ask(leader, scan);
  const terms = [term(replicaOn(leader).raft.term - 1)];
  deliver(first, leader, { kind: 'confirmed', round: 1, groups: [other], terms });
  world.run(20);
  expect(world.answer(id)).toMatchObject({ unserved: [other] });
});

it('is not confirmed by followers that are in a later term', () => {
  const heartbeat = {
    kind: 'heartbeat',
    commitIndex: logIndex(0),
    readRound: 0,
    quiesce: false,
  } as const;
  const message = { ...heartbeat, term: term(replicaOn(leader).raft.term + 1) };
  deliver(first, second, { kind: 'group', group: other, message });
  deliver(second, first, { kind: 'group', group: other, message });
  expect(world.call(leader, scan)).toMatchObject({ unserved: [other] });
});

it('leaves out a partition with an open transaction in the prefix', () => {
  const part = { reads: [], writes: [{ key: 'k', value: bytes('new'), ttlMs: 0 }], fences: [] };
  const message = { kind: 'prepare', txn: session('client', 1), anchor: own, part } as const;
  deliver(first, leader, { kind: 'transaction', group: other, isRelayed: false, message });
  world.run(5);
  expect(world.call(leader, scan)).toMatchObject({ unserved: [other] });
  expect(world.call(leader, { ...scan, prefix: 'x' })).toMatchObject({ unserved: [] });
});

it('leaves out a partition until it has committed an entry of its own term', () => {
  const transfer = (from: NodeId, to: NodeId) => {
    const replica = replicaOn(from);
    replica.raft.transferLeadership(to);
    replica.touch();
    world.runUntil(() => world.leaderOf(other) === to);
  };
  transfer(leader, first);
  world.run(2);
  world.lose('appended');
  transfer(first, leader);
  world.run(6);
  expect(world.call(leader, scan)).toMatchObject({ unserved: [other] });
});

it('refuses a request that an older node could not apply', () => {
  world = new World({ partitions: 2, leaders: 'together', featureLevel: 6 });
  world.lose('announce-start');
  world.runUntilLed();
  const range = {
    kind: 'delete-range',
    group: own,
    prefix: '',
    from: '',
    before: null,
    limit: 1,
  } as const;
  expect(world.call(leader, range)).toMatchObject({
    refusal: { reason: 'feature-missing' },
  });
});

it('asks no peer while the cluster may have older nodes', () => {
  world = new World({ partitions: 2, leaders: 'together', featureLevel: 6 });
  world.lose('announce-start');
  world.runUntilLed();
  expect(world.call(leader, scan)).toEqual({
    kind: 'scanned',
    entries: [],
    next: null,
    indexes: [1],
  });
  expect(world.sentCount('confirm')).toBe(0);
});
