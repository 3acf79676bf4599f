// Puts nodes into states that few seeds of the simulator reach. A pinned seed would lose them with every
// change of the timing.

import { beforeEach, expect, it } from 'vitest';
import type { PeerMessage } from '../../../src/core/messages.ts';
import { type GroupId, groupId, logIndex, type NodeId, term } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import type { Replica } from '../../../src/core/replicas/replica.ts';
import { bytes, session } from '../data/script.ts';
import { ledWorld, row } from '../rebalancing/world.ts';
import { memberOf, put, type World } from './world.ts';

let world: World;
let group: GroupId;
/** A partition with another leader. */
let anchor: GroupId;
let leader: NodeId;
let follower: NodeId;
const txn = session('client', 1);
const get = { kind: 'get', key: 'k' } as const;

const replicaOn = (node: NodeId) => world.node(node).replica(group) as Replica;
const deliver = (from: NodeId, to: NodeId, message: PeerMessage) =>
  world.node(to).step({ kind: 'message', from, message });

beforeEach(() => {
  world = ledWorld({ partitions: 3, leaders: 'spread' });
  group = groupId(world.groupOf('k'));
  anchor = groupId(1 + (group % 3));
  leader = world.leaderOf(group) as NodeId;
  follower = world.leaderOf(anchor) as NodeId;
  expect(follower).not.toBe(leader);
});

it('a leader steps down when it learns that a voter has a new disk', () => {
  const { members } = row(world, leader);
  const removed = members.filter(({ node }) => node === follower);
  const renewed = members.map((each) =>
    each.node === follower ? memberOf(follower, 'a new disk') : each,
  );
  deliver(follower, leader, {
    kind: 'address-book',
    index: logIndex(1000),
    members: renewed,
    removed,
  });
  expect(replicaOn(leader).raft.isLeader).toBe(false);
});

it('a new replica is no copy until it has applied an entry of its leader', () => {
  const replica = replicaOn(follower);
  replica.provenAt = null;
  const next = term(replica.raft.term + 1);
  const append = {
    kind: 'append',
    term: next,
    prevIndex: logIndex(50),
    prevTerm: next,
    entries: [],
    commitIndex: replica.appliedIndex,
  } as const;
  deliver(leader, follower, { kind: 'group', group, message: append });
  expect(replica.isReadable(follower)).toBe(false);
});

it('a leader that is no copy does not forward a request at one to itself', () => {
  const { placement } = row(world, leader);
  expect(placement[group]?.[0]).toBe(leader);
  replicaOn(leader).provenAt = logIndex(1000);
  const result = world.call(leader, get, { consistency: 'one', forward: true });
  expect(result).toMatchObject({ refusal: { reason: 'not-leader' } });
});

it('a write at all goes to the next leader if its deadline comes as the leadership ends', () => {
  world.stopDisk(follower);
  const { id } = world.ask(leader, put('k', 'v'), { consistency: 'all', timeoutMs: 200 });
  world.run(15);
  replicaOn(leader).raft.resign();
  world.node(leader).step({ kind: 'tick', ticks: 10, wallMs: 0 });
  world.run(1);
  expect(world.answer(id)).toMatchObject({ refusal: { reason: 'not-leader' } });
});

it('the saved state has the applied index, although more is committed', () => {
  world.put(leader, 'k', 'applied');
  world.stopDisk(leader);
  world.ask(leader, put('k', 'committed'), { consistency: 'all' });
  const replica = replicaOn(leader);
  world.runUntil(() => replica.raft.view().commitIndex > replica.appliedIndex, 5);
  replica.savedIndex = logIndex(0);
  expect(replica.takeChanges()?.point.index).toBe(replica.appliedIndex);
});

it('a partition confirms the outcome of an unknown transaction only through its log', () => {
  const message = { kind: 'resolve', txn, anchor, outcome: 'committed' } as const;
  world.stopDisk(leader);
  deliver(follower, leader, { kind: 'transaction', group, message, isRelayed: false });
  world.run(5);
  expect(world.sentCount('transaction')).toBe(0);
  world.startDisk(leader);
  world.run(5);
  expect(world.sentCount('transaction')).toBe(1);
});

it('a read waits for the outcome of a transaction that writes its key', () => {
  const part = { reads: [], writes: [{ key: 'k', value: bytes('v'), ttlMs: 0 }], fences: [] };
  const mail = { kind: 'transaction', group, isRelayed: false } as const;
  deliver(follower, leader, { ...mail, message: { kind: 'prepare', txn, anchor, part } });
  world.run(5);
  const { id } = world.ask(leader, get);
  world.run(5);
  deliver(follower, leader, {
    ...mail,
    message: { kind: 'resolve', txn, anchor, outcome: 'committed' },
  });
  world.run(5);
  expect(world.answer(id)).toMatchObject({ value: bytes('v') });
});

it('a leader that is cut off does not reject the cursor of a newer one', () => {
  for (const node of world.names) if (node !== leader) world.cut(leader, node);
  const watch = { kind: 'watch', group, what: 'key', text: 'k', after: logIndex(50) } as const;
  expect(world.call(leader, watch, { timeoutMs: 5000 })).toMatchObject({
    refusal: { reason: 'not-leader' },
  });
});

it('an expired lock is opened by one entry, however long that takes to commit', () => {
  const node = world.leaderOf(0) as NodeId;
  const control = world.node(node).replica(groupId(0)) as Replica;
  world.call(node, { kind: 'lease-begin', ttlMs: 1000, client: 'c' });
  const lease = control.appliedIndex;
  world.call(node, { kind: 'lock-ask', name: 'job', lease, value: '', waits: false });
  const grantedAt = control.appliedIndex;
  world.runUntil(() => control.appliedIndex > grantedAt);
  for (const name of world.names) world.stopDisk(name);
  world.run(4 * limits.coolingTicks);
  expect(control.raft.view().lastIndex).toBe(control.appliedIndex + 1);
});

it('a transfer to the preferred leader that keeps failing becomes rare', () => {
  replicaOn(leader).raft.transferLeadership(follower);
  replicaOn(leader).touch();
  world.runUntil(() => world.leaderOf(group) === follower);
  world.lose('timeout-now');
  world.run(1500);
  for (let puts = 0; puts < 20; puts++) {
    expect(world.put(follower, 'k', 'v', { timeoutMs: 50 }).kind).toBe('written');
    world.run(10);
  }
});
