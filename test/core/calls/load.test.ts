// Which requests count as the load of a partition, and at which node.

import { beforeEach, expect, it } from 'vitest';
import {
  connectionId,
  type GroupId,
  groupId,
  logIndex,
  type NodeId,
} from '../../../src/core/model/ids.ts';
import { uncountedIdMin } from '../../../src/core/model/operation.ts';
import { put, World } from '../node/world.ts';

const key = 'user:1001';
let world: World;
let group: GroupId;
let leader: NodeId;
let follower: NodeId;

beforeEach(() => {
  world = new World();
  world.runUntilLed();
  world.run(100);
  group = groupId(world.groupOf(key));
  leader = world.leaderOf(group) as NodeId;
  follower = world.names.find((name) => name !== leader) as NodeId;
});

const counted = () =>
  world.names.flatMap((node) =>
    (world.node(node).status().requests ?? []).map((counts) => ({ node, ...counts })),
  );

it('counts a forwarded request only at the leader, and a redirected one nowhere', () => {
  world.put(follower, key, 'Alice', { forward: true });
  world.get(follower, key, { forward: true });
  expect(world.put(follower, key, 'Bob').kind).toBe('refused');
  expect(counted()).toEqual([{ node: leader, group, reads: 1, writes: 1 }]);
});

it('counts a request at `one` at its replica, and not again when it is merged', () => {
  world.put(follower, key, 'Alice', { consistency: 'one' });
  world.get(follower, key, { consistency: 'one' });
  world.run(100);
  expect(counted()).toEqual([{ node: follower, group, reads: 1, writes: 1 }]);
});

it('counts a transaction once in each of its partitions', () => {
  const keyIn = (id: number) =>
    Array.from({ length: 100 }, (_, at) => `k${at}`).find((each) => world.groupOf(each) === id) ??
    '';
  const empty = { reads: [], writes: [], fences: [] };
  const writes = [{ key: keyIn(1), value: null, ttlMs: null }];
  const parts = [
    { group: groupId(1), part: { ...empty, writes } },
    { group: groupId(2), part: { ...empty, reads: [{ key: keyIn(2), version: logIndex(0) }] } },
  ];
  expect(world.call(world.leaderOf(1) as NodeId, { kind: 'transact', parts }).kind).not.toBe(
    'refused',
  );
  expect(counted()).toMatchObject([
    { group: 1, reads: 0, writes: 1 },
    { group: 2, reads: 1, writes: 0 },
  ]);
});

it('counts a write once although a snapshot holds it back', () => {
  world.call(leader, {
    kind: 'pin',
    group,
    name: 'backup',
    prefix: '',
    holdMs: 200,
    previous: null,
  });
  const { id } = world.ask(leader, put(key, 'Alice'));
  expect(world.answer(id)).toBeUndefined();
  world.runUntil(() => world.answer(id) !== undefined);
  expect(counted()).toEqual([{ node: leader, group, reads: 0, writes: 1 }]);
});

it('does not count watches, nor the requests of dsys itself, even if they are forwarded', () => {
  world.call(leader, { kind: 'watch', group, what: 'prefix', text: '', after: null });
  const request = {
    operation: { kind: 'get', key },
    consistency: 'quorum',
    timeoutMs: 1000,
    session: null,
    forward: true,
  } as const;
  for (const [at, node] of world.names.entries())
    world.node(node).step({
      kind: 'request',
      connection: connectionId('page'),
      request: { ...request, id: uncountedIdMin + at },
    });
  world.runUntil(() => world.names.every((node) => world.node(node).openCalls === 0));
  expect(counted()).toEqual([]);
});
