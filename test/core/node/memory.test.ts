// Tests what nodes do when their heap, or their memory for recent changes, is full.

import { beforeEach, describe, expect, it } from 'vitest';
import { groupId, type LogIndex, logIndex, type NodeId } from '../../../src/core/model/ids.ts';
import type { Operation } from '../../../src/core/model/operation.ts';
import { put, World } from './world.ts';

let world: World;
let leader: NodeId;
let follower: NodeId;

const groupOf = (key: string) => groupId(world.groupOf(key));

function open(options: ConstructorParameters<typeof World>[0]): void {
  world = new World(options);
  world.runUntilLed();
  leader = world.leaderOf(groupOf('old')) as NodeId;
  follower = world.names.find((name) => name !== leader) as NodeId;
  world.put(leader, 'old', 'value');
}

const remove = (key: string): Operation => ({
  kind: 'delete',
  key,
  ifVersion: null,
  context: null,
});

function transact(value: Uint8Array | null): Operation {
  const part = { reads: [], writes: [{ key: 'new', value, ttlMs: 0 }], fences: [] };
  return { kind: 'transact', parts: [{ group: groupOf('new'), part }] };
}

function setFull(node: NodeId, isFull: boolean): void {
  world.node(node).step({ kind: 'memory', pressure: isFull ? 'full' : 'none' });
  world.run(20);
}

describe('while the heap of a node is full', () => {
  beforeEach(() => open({ partitions: 1 }));

  it.each(['leader', 'follower'])('the cluster refuses to store more: %s', (role) => {
    const full = role === 'leader' ? leader : follower;
    setFull(full, true);
    const refusal = {
      reason: 'memory-full',
      effect: 'none',
      message: `the heap of ${full} is full`,
    };
    const increment = { kind: 'increment', key: 'new', delta: 1 } as const;
    for (const operation of [put('new', 'v'), increment, transact(Buffer.from('v'))])
      expect(world.call(leader, operation)).toMatchObject({ refusal });
    expect(world.put(follower, 'new', 'v', { consistency: 'one' })).toMatchObject({ refusal });
    expect(world.get(leader, 'new')).toBeNull();
    setFull(full, false);
    expect(world.put(leader, 'new', 'v').kind).toBe('written');
  });

  it('reads and deletes go on', () => {
    setFull(leader, true);
    expect(world.get(leader, 'old')).toBe('value');
    expect(world.call(leader, remove('old')).kind).toBe('written');
    expect(world.call(leader, transact(null))).toMatchObject({ kind: 'transacted', why: null });
  });

  it('deletes wait if even their tombstones would not fit', () => {
    world.node(follower).step({ kind: 'memory', pressure: 'critical' });
    world.run(20);
    for (const operation of [remove('old'), transact(null)])
      expect(world.call(leader, operation)).toMatchObject({ refusal: { reason: 'memory-full' } });
    expect(world.get(leader, 'old')).toBe('value');
  });

  it('the others take writes again once it is stopped', () => {
    setFull(follower, true);
    world.kill(follower);
    expect(world.put(leader, 'new', 'v').kind).toBe('written');
  });
});

describe('a watch of a key, after other writes have displaced its changes', () => {
  let seen: LogIndex;
  const watch = (text: string) =>
    world.call(leader, {
      kind: 'watch',
      group: groupOf(text),
      what: 'key',
      text,
      after: seen,
    });
  const displace = () => {
    for (let count = 0; count < 20; count++) world.put(leader, 'other', 'x'.repeat(1000));
    world.run(500);
  };

  beforeEach(() => {
    open({ partitions: 1, bounds: { changeBytesMax: 4000 } });
    seen = logIndex(world.node(leader).replica(groupOf('old'))?.appliedIndex ?? 0);
  });

  it.each(['old', 'missing'])('goes on if the key is unchanged: %s', (key) => {
    displace();
    expect(watch(key)).toMatchObject({ kind: 'changes', changes: [] });
  });

  it.each([put('old', 'new'), remove('old')])('ends if its key has changed: $kind', (change) => {
    world.call(leader, change);
    displace();
    expect(watch('old')).toMatchObject({ refusal: { reason: 'compacted' } });
  });
});

it('keys that expire together do not displace the changes of a watch between two requests', () => {
  open({ nodes: 1, partitions: 32 });
  const expiring = (at: number) => ({ key: `k${at}`, value: Buffer.from('v'), ttlMs: 3_600_000 });
  const byGroup = new Map(
    world
      .groups()
      .map(groupId)
      .map((group) => [group, [] as ReturnType<typeof expiring>[]]),
  );
  for (let at = 0; at < 36_000; at++) byGroup.get(groupOf(`k${at}`))?.push(expiring(at));
  for (const [group, writes] of [...byGroup].filter(([, { length }]) => length > 0))
    world.call(leader, {
      kind: 'transact',
      parts: [{ group, part: { reads: [], writes, fences: [] } }],
    });
  const group = groupOf('old');
  expect(world.node(leader).status().keys).toBe(36_001);
  world.setClock(7_200_000);
  for (let round = 0; round < 30; round++) {
    const after = logIndex(world.node(leader).replica(group)?.appliedIndex ?? 0);
    world.run(10);
    const watch = { kind: 'watch', group, what: 'prefix', text: 'old', after } as const;
    expect(world.call(leader, watch, { timeoutMs: 10 }).kind).toBe('changes');
  }
  expect(world.node(leader).status().keys).toBe(1);
});
