// Increments of a value whose time has passed, before the leader's periodic check has deleted it.

import { beforeEach, expect, it } from 'vitest';
import { groupId, type NodeId } from '../../../src/core/model/ids.ts';
import type { Operation } from '../../../src/core/model/operation.ts';
import type { Replica } from '../../../src/core/replicas/replica.ts';
import { put, World } from '../node/world.ts';

/** So short that a node takes a step of the clocks by this much for granted, without a message. */
const ttlMs = 100;
const increment = { kind: 'increment', key: 'hits', delta: 1 } as const;
let world: World;
let leader: NodeId;

/** A node reads its clock at a tick. */
function passTtl(): void {
  world.setClock(ttlMs);
  world.run(1);
}

beforeEach(() => {
  world = new World();
  world.runUntilLed();
  leader = world.leaderOf(world.groupOf('hits')) as NodeId;
  world.call(leader, { ...put('hits', '100'), ttlMs } as Operation);
});

it('an increment of an expired value starts from zero, and has no TTL', () => {
  expect(world.call(leader, increment)).toMatchObject({ number: 101 });
  passTtl();
  expect(world.call(leader, increment)).toMatchObject({ number: 1 });
  world.run(100);
  expect(world.get(leader, 'hits')).toBe('1');
});

it('increments start from zero although an earlier one changes the version to delete', () => {
  const replica = world.node(leader).replica(groupId(world.groupOf('hits'))) as Replica;
  const before = replica.appliedIndex;
  for (const node of world.names) world.stopDisk(node);
  const early = world.ask(leader, increment);
  passTtl();
  const late = [world.ask(leader, increment), world.ask(leader, increment)];
  world.run(20);
  // The two increments and the periodic check share one entry for the expiry.
  expect(replica.raft.view().lastIndex).toBe(before + 2);
  for (const node of world.names) world.startDisk(node);
  world.run(100);
  const answers = [early, ...late].map(({ id }) => world.answer(id));
  expect(answers).toMatchObject([{ number: 101 }, { number: 1 }, { number: 2 }]);
  expect(world.get(leader, 'hits')).toBe('2');
});
