// When a node answers a scan for the other partitions that it leads.

import { beforeEach, expect, it } from 'vitest';
import { bytes, session } from '../data/script.ts';
import { World } from '../node/world.ts';
import { ledWorld } from '../rebalancing/world.ts';

let world: World;
let leader: string;
let followers: string[];
/** The partition of the request, and the other one, which has the key k. */
let own: number;
let other: number;
let scan: object;

const deliver = (from, to, message) => world.node(to).step({ kind: 'message', from, message });
const termOf = (node) => world.node(node).replica(other).raft.term;

beforeEach(() => {
  world = ledWorld({ partitions: 2, leaders: 'together' });
  other = world.groupOf('k');
  own = 3 - other;
  leader = world.leaderOf(own);
  followers = world.names.filter((node) => node !== leader);
  scan = { kind: 'scan', group: own, prefix: '', after: null, limit: 10, others: [other] };
  world.put(leader, 'k', 'v');
  world.run(5);
});

it('serves a partition that it leads, but none that does not exist or has no keys to scan', () => {
  expect(world.call(leader, { ...scan, others: [0, other, 99] })).toMatchObject({
    entries: [],
    others: [{ group: other, entries: [{ key: 'k' }], next: null }],
    unserved: [0, 99],
  });
});

it('does not count a confirmation of another term', () => {
  world.lose('confirmed');
  const { id } = world.ask(leader, scan);
  const terms = [termOf(leader) - 1];
  deliver(followers[0], leader, { kind: 'confirmed', round: 1, groups: [other], terms });
  world.run(20);
  expect(world.answer(id)).toMatchObject({ unserved: [other] });
});

it('is not confirmed by followers that are in a later term', () => {
  const heartbeat = { kind: 'heartbeat', commitIndex: 0, readRound: 0, quiesce: false };
  const message = { ...heartbeat, term: termOf(leader) + 1 };
  for (const [at, node] of followers.entries())
    deliver(followers[1 - at], node, { kind: 'group', group: other, message });
  expect(world.call(leader, scan)).toMatchObject({ unserved: [other] });
});

it('leaves out a partition with an open transaction in the prefix', () => {
  const part = { reads: [], writes: [{ key: 'k', value: bytes('new'), ttlMs: 0 }], fences: [] };
  const message = { kind: 'prepare', txn: session('client', 1), anchor: own, part };
  deliver(followers[0], leader, { kind: 'transaction', group: other, isRelayed: false, message });
  world.run(5);
  expect(world.call(leader, scan)).toMatchObject({ unserved: [other] });
  expect(world.call(leader, { ...scan, prefix: 'x' })).toMatchObject({ unserved: [] });
});

it('leaves out a partition until it has committed an entry of its own term', () => {
  const transfer = (from, to) => {
    const replica = world.node(from).replica(other);
    replica.raft.transferLeadership(to);
    replica.touch();
    world.runUntil(() => world.leaderOf(other) === to);
  };
  transfer(leader, followers[0]);
  world.run(2);
  world.lose('appended');
  transfer(followers[0], leader);
  world.run(6);
  expect(world.call(leader, scan)).toMatchObject({ unserved: [other] });
});

it('asks no peer while the cluster may have older nodes', () => {
  world = new World({ partitions: 2, leaders: 'together', featureLevel: 6 });
  world.lose('announce-start');
  world.runUntilLed();
  expect(world.call(leader, scan)).toEqual({ kind: 'scanned', entries: [], next: null });
  expect(world.sentCount('confirm')).toBe(0);
});
