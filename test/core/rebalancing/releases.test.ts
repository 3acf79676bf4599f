// Tests that a group releases removed replicas, and that names and groups can return. No guarantee
// may be lost, and nothing may wait forever.

import { describe, expect, it } from 'vitest';
import { Calls } from '../../../src/core/calls/calls.ts';
import { AllReplicas } from '../../../src/core/calls/writes.ts';
import { HybridClock } from '../../../src/core/clocks/hlc.ts';
import { features } from '../../../src/core/model/control-row.ts';
import { groupId, logIndex, type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Outbox } from '../../../src/core/replicas/durability.ts';
import type { Liveness } from '../../../src/core/replicas/liveness.ts';
import { Replica } from '../../../src/core/replicas/replica.ts';
import { put, type World } from '../node/world.ts';
import {
  administer,
  isSettled,
  join,
  keyOf,
  ledWorld,
  node1,
  node2,
  node3,
  node4,
  row,
} from './world.ts';

/** The first nodes of the ring hold the partition, so the planner chooses them again. */
const ringOnly = features.policies;

describe('a name that is used again', () => {
  /** The disk of the node is lost, and a new one takes its name. */
  function replace(world: World, node: NodeId): void {
    world.kill(node);
    world.run(100);
    const lost = { kind: 'leave', node, how: 'lost', force: false } as const;
    expect(administer(world, lost).kind).toBe('administered');
    const [asked] = world.alive as [NodeId];
    world.runUntil(() => row(world, asked).members.every((member) => member.node !== node), 3000);
    join(world, node, 'a new disk');
    world.runUntil(() => isSettled(world), 6000);
  }

  // Found by the simulator (seed 5): both disks counted their incarnations from 1 and therefore
  // created the same dots.
  it('has its own dots, so writes at `one` on the new disk are not duplicates of earlier ones', () => {
    const world = ledWorld({ partitions: 1 });
    for (const key of ['k1', 'k2']) {
      expect(world.put(node3, key, 'old', { consistency: 'one' }).kind).toBe('written');
    }
    world.runUntil(() => world.get(node1, 'k2', { forward: true }) === 'old');
    replace(world, node3);
    // Until it knows that it is a voter.
    world.run(100);
    for (const key of ['k1', 'k2']) {
      expect(world.put(node3, key, 'new', { consistency: 'one' }).kind).toBe('written');
      world.runUntil(() => world.get(node1, key, { forward: true }) === 'new');
    }
  });
});

describe('a report that a group has released a node', () => {
  // A leader that was paused sends it late. By then the name belongs to another disk, which is also
  // being removed.
  it('counts only for the removal that it belongs to, not for a later one', () => {
    const world = ledWorld({ nodes: 4, partitions: 1 });
    const led = world.leaderOf(0) as NodeId;
    const leaving = world.alive.find(
      (node) => node !== led && node !== world.leaderOf(1),
    ) as NodeId;
    const { epoch } = row(world, led);
    const leave = { kind: 'leave', node: leaving, how: 'leaving', force: true } as const;
    const open = () => row(world, led).departures.find(({ node }) => node === leaving)?.groups;
    expect(administer(world, leave).kind).toBe('administered');
    const report = { kind: 'report-released', node: leaving, groups: [groupId(1)] } as const;
    const from = world.alive.find((node) => node !== led) as NodeId;
    const said = (of: number): void => {
      const message = { ...report, epoch: of };
      world.node(led).step({ kind: 'message', from, message });
      world.run(1);
    };
    said(epoch);
    expect(open()).toContain(groupId(1));
    said(epoch + 1);
    expect(open()).not.toContain(groupId(1));
  });
});

describe('a group that returns to a node', () => {
  // Found by the simulator (seed 440): the new replica used a term that belonged to the deleted
  // one.
  it('is created only after the deletion of the earlier replica is durable', () => {
    const world = ledWorld({ nodes: 4, partitions: 1, featureLevel: ringOnly });
    const configure = (copies: number): void => {
      const operation = { replicationFactor: copies, deadNodeTimeoutMs: null } as const;
      expect(administer(world, { kind: 'configure', ...operation }).kind).toBe('administered');
    };
    const holders = () => world.alive.filter((node) => world.node(node).replica(groupId(1)));
    const before = holders();
    const wanted = () => row(world, world.leaderOf(0) as NodeId).placement[1] ?? [];
    configure(2);
    const out = before.find((node) => !wanted().includes(node)) as NodeId;
    world.stopDisk(out);
    world.runUntil(() => !holders().includes(out));
    configure(3);
    const named = () => {
      const led = world.leaderOf(1);
      return led === null ? [] : (world.node(led).replica(groupId(1))?.members ?? []);
    };
    world.runUntil(() => named().includes(out));
    world.run(200);
    expect(holders()).not.toContain(out);
    world.startDisk(out);
    world.runUntil(() => isSettled(world), 6000);
    expect(holders()).toContain(out);
  });
});

describe('the replica of a removed node', () => {
  it('is deleted on disk, and the group keeps no tombstones for it', () => {
    const world = ledWorld({ nodes: 4, partitions: 8 });
    const leave = { kind: 'leave', node: node2, how: 'leaving', force: false } as const;
    expect(administer(world, leave).kind).toBe('administered');
    world.runUntil(() => world.node(node2).removed, 6000);
    const kept = world.groups().filter((group) => world.node(node2).replica(groupId(group)));
    expect(kept).toEqual([0]);
    for (const group of world.groups().slice(1)) {
      const led = world.leaderOf(group);
      const machine = led === null ? undefined : world.node(led).replica(groupId(group))?.machine;
      expect(machine?.kind === 'data' ? machine.partition.departed : null).toEqual([]);
    }
    expect(world.drops(node2).map(({ life }) => life)).not.toContain(0);
    expect(world.drops(node2).length).toBeGreaterThan(0);
  });

  it('is not released because of an outdated response', () => {
    const world = ledWorld({ nodes: 4, partitions: 1 });
    const led = world.leaderOf(1) as NodeId;
    const isHeld = (name: NodeId) => world.node(name).replica(groupId(1)) !== undefined;
    const holder = world.alive.find((name) => name !== led && isHeld(name)) as NodeId;
    const { term } = (world.node(led).replica(groupId(1)) as Replica).raft;
    for (let question = 1; question < 50; question++) {
      const index = logIndex(1000);
      const message = { kind: 'not-a-member', group: groupId(1), question, index, term } as const;
      world.node(holder).step({ kind: 'message', from: led, message });
    }
    world.run(1);
    expect(isHeld(holder)).toBe(true);
  });

  // Found by the simulator (seed 683): a learner that was never created had nothing to delete and
  // never asked.
  it('is released even if the node does not know that it ever had one', () => {
    const world = ledWorld({ nodes: 4, partitions: 1, featureLevel: ringOnly });
    const copies = (replicationFactor: number): void => {
      const operation = { replicationFactor, deadNodeTimeoutMs: null } as const;
      expect(administer(world, { kind: 'configure', ...operation }).kind).toBe('administered');
    };
    const outsider = world.alive.find((name) => !world.node(name).replica(groupId(1))) as NodeId;
    for (const other of world.alive) if (other !== outsider) world.cut(outsider, other);
    const led = () => world.node(world.leaderOf(1) as NodeId).replica(groupId(1)) as Replica;
    copies(4);
    world.runUntil(() => led().members.includes(outsider));
    copies(3);
    world.runUntil(() => !led().members.includes(outsider));
    const { machine } = led();
    const departed = () => (machine.kind === 'data' ? machine.partition.departed : []);
    world.runUntil(() => departed().length > 0);
    world.heal();
    world.runUntil(() => departed().length === 0);
    expect(world.node(outsider).replica(groupId(1))).toBeUndefined();
  });

  /** Removes a node that is cut off, and that has accepted a write which no other node knows. */
  function removeWithWrite() {
    const world = ledWorld({ nodes: 4, partitions: 1 });
    const holder = world.alive.find((name) => {
      return world.node(name).replica(groupId(1)) && world.leaderOf(1) !== name;
    }) as NodeId;
    const others = world.alive.filter((name) => name !== holder);
    const leave = { kind: 'leave', node: holder, how: 'leaving', force: false } as const;
    expect(administer(world, leave).kind).toBe('administered');
    for (const other of others) world.cut(holder, other);
    expect(world.put(holder, 'k', 'alone', { consistency: 'one' }).kind).toBe('written');
    world.run(300);
    expect(world.node(holder).replica(groupId(1))).toBeDefined();
    world.heal();
    return { world, holder, others };
  }

  it('merges its writes at `one` first, even if it learns late that it was removed', () => {
    const { world, holder, others } = removeWithWrite();
    world.runUntil(() => world.node(holder).removed, 6000);
    expect(world.get(others[0] as NodeId, 'k', { forward: true })).toBe('alone');
  });

  it('keeps its journal until the group has merged it', () => {
    const { world, holder, others } = removeWithWrite();
    // The replica learns that it was removed, but cannot hand over its write.
    world.lose('propose-merge');
    world.runUntil(() => world.node(holder).replica(groupId(1))?.retiredTo !== null, 6000);
    world.run(50);
    expect(world.drops(holder)).toEqual([]);
    world.heal();
    world.runUntil(() => world.node(holder).removed, 6000);
    expect(world.drops(holder)).toHaveLength(1);
    expect(world.get(others[0] as NodeId, 'k', { forward: true })).toBe('alone');
  });
});

describe('a leader that is cut off while its groups move away', () => {
  it('answers the pending proposals without waiting for the network to heal', () => {
    const world = ledWorld({ partitions: 16, leaders: 'spread' });
    const led = (node: NodeId) => world.groups().filter((group) => world.leaderOf(group) === node);
    const isolated = world.alive.find((node) => node !== world.leaderOf(0)) as NodeId;
    const groups = led(isolated);
    const newcomers = [node4, nodeId('node5'), nodeId('node6')];
    for (const other of [...world.alive, ...newcomers])
      if (other !== isolated) world.cut(isolated, other);
    const asked = groups.map((group) => {
      const key = `${keyOf(world, group)}`;
      return { group, id: world.ask(isolated, put(key, 'v'), { timeoutMs: 600_000 }).id };
    });
    for (const newcomer of newcomers) {
      join(world, newcomer);
      world.run(800);
    }

    const moved = asked.filter(({ group }) => {
      return !row(world, node4).placement[group]?.includes(isolated);
    });
    expect(moved.length).toBeGreaterThan(0);
    for (const { id } of moved)
      expect(world.answer(id)).toMatchObject({
        kind: 'refused',
        refusal: { reason: 'timeout', effect: 'unknown' },
      });
  });
});

describe('a leader with a slow disk', () => {
  /** The group commits the removal of a replica, but the leader has not applied it. */
  function removedButNotApplied() {
    const world = ledWorld({ nodes: 4, partitions: 1 });
    const leader = world.leaderOf(1) as NodeId;
    const control = world.leaderOf(0) as NodeId;
    const holder = world.names.find((name) => {
      return world.node(name).replica(groupId(1)) && name !== leader && name !== control;
    }) as NodeId;
    const leave = { kind: 'leave', node: holder, how: 'leaving', force: false } as const;
    expect(administer(world, leave).kind).toBe('administered');
    const { raft } = world.node(leader).replica(groupId(1)) as Replica;
    world.runUntil(() => raft.configuration.learners.length > 0, 500);
    world.cut(holder, leader);
    expect(world.call(holder, put('k', 'alone'), { consistency: 'one' }).kind).toBe('written');
    world.heal();
    world.stopDisk(leader);
    world.runUntil(() => !raft.configuration.voters.includes(holder), 50);
    world.runUntil(() => raft.configuration.votersOutgoing.length === 0, 50);
    for (const other of world.names) if (other !== holder) world.cut(holder, other);
    return { world, leader, control, holder };
  }

  it('does not report a release before it has applied it, so no write at `one` is lost', () => {
    const { world, leader, control, holder } = removedButNotApplied();
    world.run(25);
    const { appliedIndex, raft } = world.node(leader).replica(groupId(1)) as Replica;
    expect(appliedIndex).toBeLessThan(raft.view().configurationIndex);
    world.startDisk(leader);
    world.run(200);
    expect(row(world, control).members.map(({ node }) => node)).toContain(holder);
    world.heal();
    world.runUntil(() => world.node(holder).removed, 3000);
    world.kill(holder);
    world.runUntilLed();
    expect(world.get(control, 'k', { forward: true })).toBe('alone');
  });
});

describe('a replica', () => {
  const leaves = (leader: string | null, isMember: boolean, retiredTo: string | null = null) => {
    const replica = Object.create(Replica.prototype, {
      raft: { value: { leader, isMember } },
      retiredTo: { value: retiredTo },
    }) as Replica;
    return replica.hasLeftGroup;
  };

  it('is removed by a message from the leader, or according to its own log if there is no leader', () => {
    expect(leaves('node2', true)).toBe(false);
    expect(leaves(null, true)).toBe(false);
    // A new replica does not know its role yet, but its leader does.
    expect(leaves('node2', false)).toBe(false);
    expect(leaves(null, false)).toBe(true);
    expect(leaves('node2', true, 'node2')).toBe(true);
  });

  it('that was removed refuses reads at `all` without effect and leaves writes unknown', () => {
    const outbox = new Outbox();
    const liveness = { self: node1, reachable: () => true } as unknown as Liveness;
    const calls = new Calls(outbox, liveness, limits, new HybridClock());
    const every = new AllReplicas(calls, liveness);
    const raft = { isLeader: true, leader: node1, progressOf: () => [], broadcastCommit: () => {} };
    const replica = { group: groupId(1), raft, voters: [node1, node2] } as unknown as Replica;
    const version = { index: logIndex(3) } as never;
    for (const [id, written] of [null, version].entries()) {
      const request = { id, operation: { kind: 'get' }, session: null, timeoutMs: 1000 };
      const caller = { kind: 'node', node: node2 } as const;
      const call = calls.start(caller, request as never);
      const result = () => ({ kind: 'read' }) as never;
      every.start({ call, replica, index: logIndex(3), written, result });
    }
    calls.onRemoved(replica);
    const effects = outbox.take().messages.map(({ message }) => {
      const result = message.kind === 'forwarded' ? message.reply.result : null;
      return result?.kind === 'refused' ? result.refusal.effect : null;
    });
    expect(effects).toEqual(['none', 'unknown']);
    expect(calls.open).toBe(0);
  });
});
