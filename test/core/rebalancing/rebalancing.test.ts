// Tests adding and removing members while clients write, with all parts of a node.

import { describe, expect, it } from 'vitest';
import { featureLevelOfThisBuild } from '../../../src/core/model/control-row.ts';
import { groupId, type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import type { Replica } from '../../../src/core/replicas/replica.ts';
import { memberOf, put, World } from '../node/world.ts';
import { administer, isSettled, join, ledWorld, node1, node2, node3, node4, row } from './world.ts';

describe('adding a member', () => {
  it('gives it a share of the replicas, and every key can still be read through it', () => {
    const world = ledWorld({ partitions: 16 });
    for (let i = 0; i < 50; i++) world.put(node1, `k${i}`, `v${i}`, { forward: true });
    join(world, node4);
    world.runUntil(() => isSettled(world), 4000);
    const held = world
      .groups()
      .filter((group) => group > 0 && world.node(node4).replica(groupId(group)));
    // A quarter of 48 replicas.
    expect(held.length).toBeGreaterThanOrEqual(10);
    expect(held.length).toBeLessThanOrEqual(15);
    for (let i = 0; i < 50; i++) {
      expect(world.get(node4, `k${i}`, { forward: true })).toBe(`v${i}`);
    }
  });

  it('lets it answer questions about members only after it has received the list', () => {
    const world = ledWorld();
    for (const name of world.names) world.kill(name);
    world.start(memberOf(node4, 'storage-node4'));
    const answer = world.call(node4, { kind: 'topology' });
    expect(answer).toMatchObject({ kind: 'refused', refusal: { reason: 'unavailable' } });
  });

  it('can be repeated, but not with another disk under the same name', () => {
    const world = ledWorld();
    const member = memberOf(node4, 'storage-node4');
    join(world, node4);
    expect(administer(world, { kind: 'join', member }).kind).toBe('administered');
    const other = administer(world, { kind: 'join', member: memberOf(node4, 'another') });
    expect(other).toMatchObject({ kind: 'refused', refusal: { reason: 'member-exists' } });
  });
});

describe('removing a member', () => {
  it('moves its replicas away, and it then exits', () => {
    const world = ledWorld({ nodes: 4, partitions: 16 });
    for (let i = 0; i < 20; i++) world.put(node1, `k${i}`, `v${i}`, { forward: true });
    world.call(node2, put('k3', 'tentative'), { consistency: 'one' });
    const leave = { kind: 'leave', node: node2, how: 'leaving', force: false } as const;
    expect(administer(world, leave).kind).toBe('administered');
    world.runUntil(() => world.node(node2).removed, 6000);
    world.kill(node2);
    world.runUntilLed();
    const names = () => row(world, node1).members.map(({ node }) => node);
    world.runUntil(() => names().join() === [node1, node3, node4].join());
    for (let i = 0; i < 20; i++) {
      const expected = i === 3 ? 'tentative' : `v${i}`;
      expect(world.get(node1, `k${i}`, { forward: true })).toBe(expected);
    }
    expect(isSettled(world)).toBe(true);
  });

  it('is refused if fewer members than replicas would remain', () => {
    const world = ledWorld();
    const leave = { kind: 'leave', node: node2, how: 'leaving', force: false } as const;
    const refused = administer(world, leave);
    expect(refused).toMatchObject({ kind: 'refused', refusal: { reason: 'member-needed' } });
    expect(row(world, node1).departures).toEqual([]);
  });

  it('is refused as a loss while the member is running', () => {
    const world = ledWorld({ nodes: 4 });
    const lost = { kind: 'leave', node: node2, how: 'lost', force: false } as const;
    const refused = administer(world, lost);
    expect(refused).toMatchObject({ kind: 'refused', refusal: { reason: 'member-needed' } });
  });
});

describe('a member that is declared lost but is running', () => {
  const lose = (world: World, node: NodeId): void => {
    const lost = { kind: 'leave', node, how: 'lost', force: true } as const;
    expect(administer(world, lost).kind).toBe('administered');
  };

  // Found by the simulator (seed 842): the node stopped when the control group had removed it, but
  // another group, whose third voter was dead, still needed its vote.
  it('stops when it is no longer a member, and not earlier', () => {
    const world = ledWorld({ nodes: 5, partitions: 8 });
    lose(world, node2);
    const isListed = () => row(world, node1).members.some(({ node }) => node === node2);
    world.runUntil(() => !isListed() || world.node(node2).removed, 6000);
    expect(isListed()).toBe(false);
    world.runUntil(() => world.node(node2).removed);
  });

  // Found by the simulator (seed 766): the node did not know that it was removed, and only the
  // leader of a group can move it.
  it('moves the groups that it leads', () => {
    const world = ledWorld({ nodes: 5, partitions: 8, replicationFactor: 2 });
    const first = world.leaderOf(0) as NodeId;
    const votersOf = (number: number) =>
      world.node(world.leaderOf(number) as NodeId).replica(groupId(number))?.members ?? [];
    const group = world.groups().find((number) => !votersOf(number).includes(first)) as number;
    const led = world.leaderOf(group) as NodeId;
    // Neither of the two voters can lead without the other. They cannot reach the other nodes for a
    // while.
    const strangers = world.alive.filter((name) => !votersOf(group).includes(name));
    for (const name of strangers) world.cut(led, name);
    lose(world, led);
    const voters = () => world.node(first).replica(groupId(0))?.raft.configuration.voters ?? [];
    world.runUntil(() => !voters().includes(led));
    world.run(50);
    world.heal();
    world.runUntil(() => row(world, first).members.every(({ node }) => node !== led), 6000);
    expect(votersOf(group)).not.toContain(led);
  });
});

describe('a replacement', () => {
  it('takes the name of a lost disk when every group has removed the old one', () => {
    const world = ledWorld({ partitions: 8 });
    for (let i = 0; i < 20; i++) world.put(node1, `k${i}`, `v${i}`, { forward: true });
    world.kill(node3);
    const lost = { kind: 'leave', node: node3, how: 'lost', force: false } as const;
    world.run(100);
    expect(administer(world, lost).kind).toBe('administered');
    const names = () => row(world, node1).members.map(({ node }) => node);
    world.runUntil(() => names().join() === [node1, node2].join(), 3000);
    join(world, node3, 'a new disk');
    world.runUntil(() => isSettled(world), 6000);
    world.kill(node1);
    world.runUntilLed();
    for (let i = 0; i < 20; i++) {
      expect(world.get(node3, `k${i}`, { forward: true })).toBe(`v${i}`);
    }
  });
});

describe('the voters of the control group', () => {
  const voters = (world: World): number => {
    const led = world.leaderOf(0);
    const raft = led === null ? undefined : world.node(led).replica(groupId(0))?.raft;
    return raft?.configuration.votersOutgoing.length === 0 ? raft.configuration.voters.length : 0;
  };

  it('are three again soon after a lost one is replaced, so that another one may fail', () => {
    const world = ledWorld({ partitions: 4 });
    world.kill(node3);
    world.run(100);
    const lost = { kind: 'leave', node: node3, how: 'lost', force: false } as const;
    expect(administer(world, lost).kind).toBe('administered');
    world.runUntil(() => row(world, node1).members.length === 2, 3000);
    expect(voters(world)).toBe(2);
    join(world, node3, 'a new disk');
    world.runUntil(() => voters(world) === 3);
    world.run(500);
    world.kill(node2);
    world.runUntilLed();
    expect(world.put(node1, 'k', 'v', { forward: true }).kind).toBe('written');
  });

  it('include a new member as soon as it has caught up', () => {
    const world = ledWorld({ nodes: 4, partitions: 4 });
    expect(voters(world)).toBe(3);
    join(world, nodeId('node5'));
    world.run(20);
    expect(voters(world)).toBe(5);
  });
});

describe('a member that is dead for too long', () => {
  it('is replaced automatically', () => {
    const world = ledWorld({ nodes: 4, partitions: 8, deadNodeTimeoutMs: 3000 });
    for (let i = 0; i < 20; i++) world.put(node1, `k${i}`, `v${i}`, { forward: true });
    world.kill(node4);
    world.runUntil(() => row(world, node1).members.length === 3, 5000);
    world.runUntil(() => isSettled(world), 3000);
    for (let i = 0; i < 20; i++) {
      expect(world.get(node1, `k${i}`, { forward: true })).toBe(`v${i}`);
    }
  });

  it('stays a member if the others could not take its replicas', () => {
    const world = ledWorld({ deadNodeTimeoutMs: 1000 });
    world.kill(node3);
    world.run(2000);
    expect(row(world, node1).departures).toEqual([]);
    expect(row(world, node1).members).toHaveLength(3);
  });
});

describe('a new feature', () => {
  it('is used when every member has announced it, and not earlier', () => {
    const world = new World({ featureLevel: 1 });
    world.cut(node1, node3);
    world.cut(node2, node3);
    world.run(300);
    expect(row(world, node1).featureLevel).toBe(1);
    const early = administer(world, { kind: 'join', member: memberOf(node4, 'storage-node4') });
    expect(early).toMatchObject({ kind: 'refused', refusal: { reason: 'feature-missing' } });
    world.heal();
    world.runUntil(() => row(world, node1).featureLevel === featureLevelOfThisBuild);
    world.run(300);
    expect(world.sentCount('membership')).toBeGreaterThan(0);
    join(world, node4);
    world.runUntil(() => isSettled(world), 4000);
  });
});

describe('the leader of a group', () => {
  it('does not change members according to a placement that is older than its log', () => {
    const world = ledWorld({ nodes: 4, partitions: 4 });
    const group = groupId(1);
    const led = world.leaderOf(1) as NodeId;
    const { raft } = world.node(led).replica(group) as Replica;
    const newer = row(world, led).epoch + 5;
    expect(raft.proposeConfiguration([], newer).kind).toBe('proposed');
    world.run(5);
    const before = raft.configuration;
    const leaver = before.voters.find((node) => node !== led && node !== world.leaderOf(0));
    administer(world, { kind: 'leave', node: leaver as NodeId, how: 'leaving', force: false });
    world.run(500);
    expect(world.leaderOf(1)).not.toBeNull();
    expect(raft.configuration.voters).toEqual(before.voters);
  });
});
