// Tests whole nodes in virtual time when one of them is killed, paused, restarted or delayed.

import { describe, expect, it } from 'vitest';
import type { NodeId } from '../../../src/core/model/ids.ts';
import { controlGroup, groupId, nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { put, World } from './world.ts';

const key = 'user:1001';
const ticksPerSecond = 1000 / limits.tickMs;

function ledWorld(options: ConstructorParameters<typeof World>[0] = {}): World {
  const world = new World({ partitions: 8, ...options });
  world.runUntilLed();
  return world;
}

function leaderOf(world: World): NodeId {
  const leader = world.leaderOf(world.groupOf(key));
  if (leader === null) throw new Error('no leader');
  return leader;
}

function nextOf(world: World, not: NodeId): NodeId {
  const other = world.names.find((name) => name !== not);
  if (other === undefined) throw new Error('no other node');
  return other;
}

/** Returns the number of ticks until a put through `via` succeeds. */
function ticksToNextPut(world: World, via: NodeId): number {
  const ask = world.ask(
    via,
    { kind: 'put', key, value: Buffer.from('next'), ifVersion: null, context: null },
    { forward: true, timeoutMs: 20_000 },
  );
  let ticks = 0;
  world.runUntil(() => {
    ticks++;
    return world.answer(ask.id) !== undefined;
  });
  expect(world.answer(ask.id)).toMatchObject({ kind: 'written' });
  return ticks;
}

describe('a new cluster', () => {
  it('has a single leader for all groups', () => {
    const world = new World({ partitions: 9 });
    world.run(10);
    expect(new Set(world.groups().map((group) => world.leaderOf(group)))).toEqual(
      new Set([world.names[0]]),
    );
  });

  it('has as few leaders as possible if there are more nodes than replicas', () => {
    const world = new World({ nodes: 5, partitions: 32 });
    world.run(20);
    const leaders = new Set(world.groups().map((group) => world.leaderOf(group)));
    expect(leaders).not.toContain(null);
    expect(leaders.size).toBeLessThanOrEqual(3);
    for (const group of world.groups()) {
      const leader = world.leaderOf(controlGroup) as NodeId;
      const isHeld = world.node(leader).replica(groupId(group)) !== undefined;
      if (isHeld) expect(world.leaderOf(group)).toBe(leader);
    }
  });

  it('distributes the leaders evenly with `spread`', () => {
    const world = new World({ partitions: 9, leaders: 'spread' });
    world.run(10);
    const leaders = world.groups().map((group) => world.leaderOf(group));
    expect(leaders).not.toContain(null);
    for (const name of world.names) {
      expect(leaders.slice(1).filter((leader) => leader === name).length).toBeLessThanOrEqual(4);
    }
  });

  it('elects its first leaders without PreVote, and later ones with it', () => {
    const world = new World({ partitions: 9 });
    world.run(10);
    expect(world.sentCount('request-vote')).toBeGreaterThan(0);
    expect(world.sentCount('poll')).toBe(0);
    world.kill(leaderOf(world));
    world.run(ticksPerSecond);
    expect(world.sentCount('poll')).toBeGreaterThan(0);
  });

  it.each([
    [3, limits.aliveTicks],
    [6, limits.aliveTicksLarge],
  ])('of %i nodes becomes quiescent when idle: a node then sleeps for %i ticks', (nodes, rest) => {
    const world = ledWorld({ nodes });
    world.put(leaderOf(world), key, 'v');
    world.run(ticksPerSecond);
    expect(world.names.map((name) => world.node(name).restingTicks)).toEqual(
      world.names.map(() => rest),
    );
  });

  it.each([
    [3, ticksPerSecond / limits.aliveTicks],
    [6, ticksPerSecond / limits.aliveTicksLarge],
  ])('of %i nodes sends %d pings per second when idle', (nodes, greetings) => {
    const world = ledWorld({ nodes });
    const before = world.sentCount('alive');
    world.run(10 * ticksPerSecond);
    const perPair = (world.sentCount('alive') - before) / (nodes * (nodes - 1)) / 10;
    expect(perPair).toBeCloseTo(greetings, 0);
  });

  it('does not start an election because a host was late and has not read its messages yet', () => {
    const world = ledWorld({ nodes: 6, partitions: 32 });
    const rolesOf = (name: NodeId) =>
      world.groups().flatMap((group) => world.node(name).replica(groupId(group))?.raft.role ?? []);
    for (let i = 0; i < 60; i++) world.put(leaderOf(world), `k${i}`, 'v', { forward: true });
    world.run(4);
    for (const name of world.names) {
      const before = rolesOf(name);
      world.node(name).step({ kind: 'tick', ticks: limits.aliveTicksLarge, wallMs: 0 });
      expect(rolesOf(name), name).toEqual(before);
    }
  });

  it('does not return leaderships to a node that is shutting down, even if it looks healthy', () => {
    const world = ledWorld();
    world.run(10 * ticksPerSecond);
    const leaving = leaderOf(world);
    world.node(leaving).step({ kind: 'drain' });
    world.runUntil(() => world.node(leaving).drained);
    const terms = () =>
      world.groups().map((group) => world.node(leaving).replica(groupId(group))?.raft.term);
    const before = terms();
    world.run(2 * ticksPerSecond);
    expect(terms()).toEqual(before);
  });

  it('works with a single node', () => {
    const world = ledWorld({ nodes: 1 });
    world.put(leaderOf(world), key, 'alone');
    expect(world.get(leaderOf(world), key, { consistency: 'all' })).toBe('alone');
  });

  it('with five nodes and three replicas: a node without a replica names the ones that have it', () => {
    const world = ledWorld({ nodes: 5, partitions: 16 });
    const group = world.groupOf(key);
    const outside = world.names.find((name) => !world.node(name).replica(group as never));
    if (outside === undefined) throw new Error('every node has a replica of the partition');
    const result = world.put(outside, key, 'v');
    expect(result).toMatchObject({
      kind: 'refused',
      refusal: { reason: 'not-leader', effect: 'none' },
    });
  });
});

describe('the start of a node', () => {
  it('is registered by the control group, unless its data directory is not the known one', () => {
    const foreign = nodeId('node3');
    const world = new World({ foreign });
    world.runUntilLed();
    world.run(3 * ticksPerSecond);
    for (const name of world.names) {
      const machine = world.node(name).replica(controlGroup)?.machine;
      if (machine?.kind !== 'control') throw new Error('no control group');
      const known = world.names.map((each) => machine.control.incarnationOf(each));
      expect(known).toEqual([1, 1, 0]);
    }
  });
});

describe('failover', () => {
  it('replaces a killed leader within 150 ms, even if its groups were quiescent', () => {
    const world = ledWorld();
    world.run(ticksPerSecond);
    const leader = leaderOf(world);
    world.kill(leader);
    expect(ticksToNextPut(world, nextOf(world, leader))).toBeLessThanOrEqual(15);
  });

  it('elects a new leader for every group of a killed node within 300 ms', () => {
    const world = ledWorld();
    world.run(ticksPerSecond);
    const leader = leaderOf(world);
    world.kill(leader);
    const isLed = (group: number) => world.leaderOf(group) !== null;
    world.runUntil(() => world.groups().every(isLed), 30);
  });

  it('sends a watcher elsewhere when its replica has lost the leader', () => {
    const world = ledWorld();
    world.run(ticksPerSecond);
    const node = nextOf(world, leaderOf(world));
    const group = groupId(1);
    const after = world.node(node).replica(group)?.appliedIndex ?? null;
    const watch = { kind: 'watch', group, what: 'prefix', text: '', after } as const;
    const { id } = world.ask(node, watch, { consistency: 'one', timeoutMs: 60_000 });
    world.run(ticksPerSecond);
    expect(world.answer(id)).toBeUndefined();
    for (const name of world.names) if (name !== node) world.cut(node, name);
    world.run(ticksPerSecond);
    expect(world.answer(id)).toMatchObject({ refusal: { reason: 'not-leader' } });
  });

  it('notices within an election timeout that a leader is paused, although its connections stay open', () => {
    const world = ledWorld();
    world.run(ticksPerSecond);
    const leader = leaderOf(world);
    for (const name of world.names) if (name !== leader) world.cut(leader, name);
    const ticks = ticksToNextPut(world, nextOf(world, leader));
    expect(ticks).toBeLessThanOrEqual(limits.electionTicksMax + 15);
  });

  it('makes a paused leader a follower when it continues', () => {
    const world = ledWorld();
    const old = leaderOf(world);
    for (const name of world.names) if (name !== old) world.cut(old, name);
    world.runUntil(() => leaderOf(world) !== old);
    ticksToNextPut(world, nextOf(world, old));
    world.run(3 * ticksPerSecond);
    world.heal();
    world.run(ticksPerSecond);
    expect(world.get(old, key, { consistency: 'one' })).toBe('next');
    expect(world.get(old, key, { forward: true })).toBe('next');
  });

  it('elects a new leader after the leader restarted, although the followers were quiescent', () => {
    const world = ledWorld();
    world.run(ticksPerSecond);
    const old = leaderOf(world);
    const other = nextOf(world, old);
    world.node(other).step(world.peerUp(old, 2));
    world.run(100);
    expect(world.leaderOf(world.groupOf(key))).not.toBeNull();
  });

  it("does not treat peers as silent if the node's own event loop was late", () => {
    const world = ledWorld();
    world.run(ticksPerSecond);
    const before = world.groups().map((group) => world.leaderOf(group));
    const late = world.names[0] as NodeId;
    world.node(late).step({ kind: 'tick', ticks: 500, wallMs: 1_700_000_100_000 });
    world.run(ticksPerSecond);
    expect(world.groups().map((group) => world.leaderOf(group))).toEqual(before);
  });
});

describe('leaderships', () => {
  it('all move to the first of the other nodes when the leader dies', () => {
    const world = ledWorld();
    world.kill(world.names[0] as NodeId);
    world.runUntilLed();
    const leaders = new Set(world.groups().map((group) => world.leaderOf(group)));
    expect(leaders).toEqual(new Set([world.names[1]]));
  });

  it('all move to another node when the leader is cut off, and stay there when it returns', () => {
    const world = ledWorld();
    const first = leaderOf(world);
    for (const name of world.names) if (name !== first) world.cut(first, name);
    world.runUntil(() => world.groups().every((group) => world.leaderOf(group) !== first));
    const next = world.leaderOf(controlGroup);
    world.heal();
    world.run(10 * ticksPerSecond);
    expect(new Set(world.groups().map((group) => world.leaderOf(group)))).toEqual(new Set([next]));
  });

  it('follow the leader of the control group', () => {
    const world = ledWorld();
    const next = nextOf(world, leaderOf(world));
    world.node(leaderOf(world)).replica(controlGroup)?.raft.transferLeadership(next);
    world.run(10 * ticksPerSecond);
    expect(new Set(world.groups().map((group) => world.leaderOf(group)))).toEqual(new Set([next]));
  });

  it('move to a node that gets new entries last, also while clients write all the time', () => {
    const world = ledWorld();
    const last = world.names.at(-1) as NodeId;
    const group = world.groupOf(key);
    world.node(leaderOf(world)).replica(controlGroup)?.raft.transferLeadership(last);
    for (let tick = 0; tick < 10 * ticksPerSecond; tick++) {
      const leader = world.leaderOf(group);
      if (leader !== null) world.ask(leader, put(key, String(tick)));
      world.run(1);
    }
    expect(world.leaderOf(controlGroup)).toBe(last);
    expect(world.leaderOf(group)).toBe(last);
  });

  it('return to the preferred leader with `spread`, once it has been stable for a while', () => {
    const world = ledWorld({ leaders: 'spread' });
    const preferred = world.groups().map((group) => world.leaderOf(group));
    const away = leaderOf(world);
    for (const name of world.names) if (name !== away) world.cut(away, name);
    world.runUntil(() => world.groups().every((group) => world.leaderOf(group) !== away));
    world.heal();
    world.run(2 * ticksPerSecond);
    expect(world.leaderOf(world.groupOf(key))).not.toBe(away);
    world.run(8 * ticksPerSecond);
    expect(world.groups().map((group) => world.leaderOf(group))).toEqual(preferred);
  });
});

describe('tombstones', () => {
  it('are purged on every replica once all have passed them', () => {
    const world = ledWorld();
    const leader = leaderOf(world);
    world.put(leader, key, 'v');
    world.call(leader, { kind: 'delete', key, ifVersion: null, context: null });
    expect(partitionOf(world, leader).read(key)?.value).toBeNull();
    world.run(10 * ticksPerSecond);
    for (const name of world.names) expect(partitionOf(world, name).read(key)).toBeNull();
  });

  it('stay while a replica is unreachable, because it may have a write that has not seen them', () => {
    const world = ledWorld();
    const leader = leaderOf(world);
    world.put(leader, key, 'v');
    world.kill(nextOf(world, leader));
    world.call(leader, { kind: 'delete', key, ifVersion: null, context: null });
    world.run(10 * ticksPerSecond);
    expect(partitionOf(world, leader).read(key)?.value).toBeNull();
    expect(partitionOf(world, leader).read(key)).not.toBeNull();
  });
});

function partitionOf(world: World, name: NodeId) {
  const machine = world.node(name).replica(world.groupOf(key) as never)?.machine;
  if (machine?.kind !== 'data') throw new Error('no partition');
  return machine.partition;
}
