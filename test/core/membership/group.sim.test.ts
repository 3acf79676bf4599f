// Tests a whole group in virtual time: what happens when members pause, are cut off, return or are
// removed.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Rumour } from '../../../src/core/membership/contract.ts';
import { type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Group } from './group.ts';
import { alive, dead, me, SingleMember, suspect } from './single-member.ts';

const { probeTicks, probeTimeoutTicks, suspicionMultiplier } = limits;
const [m1, m2, m3, m4, m5] = [1, 2, 3, 4, 5].map((i) => nodeId(`m${i}`)) as readonly NodeId[] as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
  NodeId,
];

const calm = (size: number, seed = 'calm'): Group => {
  const group = new Group({ size, seed });
  group.connectAll();
  group.run(5 * probeTicks);
  expect(group.changes).toEqual([]);
  return group;
};

const deaths = (group: Group) => group.changes.filter(({ state }) => state === 'dead');

describe('a group', () => {
  test('connects when its members start together, and suspects none in a healthy network', () => {
    const group = new Group({ size: 7 });
    group.run(60 * probeTicks);
    for (const observer of group.names) {
      for (const peer of group.names) {
        if (peer !== observer) expect(group.belief(observer, peer)).toBe('alive');
      }
    }
    expect(group.changes.every(({ before }) => before === 'unknown')).toBe(true);
  });

  test('sends about one ping per member and period, whatever its size', () => {
    for (const size of [3, 30]) {
      const group = calm(size);
      group.sent.length = 0;
      group.run(50 * probeTicks);
      const perMemberAndPeriod = group.sentOf('ping').length / size / 50;
      expect(perMemberAndPeriod).toBeGreaterThan(0.97);
      expect(perMemberAndPeriod).toBeLessThan(1.03);
    }
  });

  test('suspects a dead member, and then all members declare it dead', () => {
    const group = calm(5);
    group.kill(m5);
    const all = () => [m1, m2, m3, m4].every((observer) => group.belief(observer, m5) === 'dead');
    const ticks = group.runUntil(all);
    const shortest = suspicionMultiplier * probeTicks;
    expect(ticks).toBeGreaterThan(shortest);
    expect(ticks).toBeLessThan(shortest + 10 * probeTicks);
    expect(new Set(deaths(group).map(({ node }) => node))).toEqual(new Set([m5]));
  });

  test('does not declare a member dead because of one bad link: other members are asked', () => {
    const group = calm(5);
    group.cut(m1, m2);
    group.run(60 * probeTicks);
    expect(group.changes).toEqual([]);
    expect(group.sentOf('ping-request').length).toBeGreaterThan(5);
  });

  test('sometimes suspects members when messages are lost, but declares none dead', () => {
    const group = calm(6, 'loss');
    let count = 0;
    group.filter = () => ++count % 5 !== 0;
    group.run(300 * probeTicks);
    expect(deaths(group)).toEqual([]);
  });

  test('declares the other side dead during a network partition, and reunites afterwards', () => {
    const group = calm(5);
    for (const left of [m1, m2]) for (const right of [m3, m4, m5]) group.cut(left, right);
    group.runUntil(
      () => group.belief('m1', 'm5') === 'dead' && group.belief('m5', 'm1') === 'dead',
    );
    group.heal();
    const allAlive = () =>
      group.names.every((observer) =>
        group.names.every((peer) => peer === observer || group.belief(observer, peer) === 'alive'),
      );
    group.runUntil(allAlive, 5 * limits.deadProbeTicks);
  });

  test('sends the same messages for the same seed', () => {
    const record = (seed: string): string => {
      const group = new Group({ size: 5, seed });
      group.run(10 * probeTicks);
      group.kill(m3);
      group.run(20 * probeTicks);
      return JSON.stringify(group.sent);
    };
    expect(record('one')).toBe(record('one'));
    expect(record('one')).not.toBe(record('two'));
  });
});

describe('a member that pauses', () => {
  test('for 2 s does not suspect or declare dead any others when it continues', () => {
    for (let seed = 0; seed < 40; seed++) {
      const group = calm(5, `stall ${seed}`);
      group.run(seed * 7);
      group.pause(m1);
      group.run(200);
      group.resume(m1, 200);
      expect(group.member('m1').localHealth).toBeGreaterThanOrEqual(2);
      group.run(20 * probeTicks);
      expect(group.changes.filter(({ observer }) => observer === m1)).toEqual([]);
      expect(deaths(group)).toEqual([]);
    }
  });

  test('during a suspicion declares no member dead before it has read its messages', () => {
    const group = calm(5);
    group.step(m1, {
      kind: 'message',
      from: m2,
      message: { kind: 'ack', sequence: 0, incarnation: alive(m2).incarnation, rumours: [] },
    });
    group.kill(m5);
    group.runUntil(() => group.belief('m1', 'm5') === 'suspect');
    const before = group.now;
    group.pause(m1);
    group.run(20 * probeTicks);
    expect(group.belief('m1', 'm5')).toBe('suspect');
    group.member('m1').step({ kind: 'stall', lateTicks: group.now - before });
    group.member('m1').step({ kind: 'tick', ticks: probeTicks });
    expect(group.belief('m1', 'm5')).toBe('suspect');
  });

  test('for a long time is declared dead, and refutes that soon after it continues', () => {
    const group = calm(3);
    group.pause(m3);
    group.runUntil(
      () => group.belief('m1', 'm3') === 'dead' && group.belief('m2', 'm3') === 'dead',
    );
    const stalled = group.now;
    group.resume(m3, stalled);
    const back = () => group.belief('m1', 'm3') === 'alive' && group.belief('m2', 'm3') === 'alive';
    expect(group.runUntil(back)).toBeLessThan(2 * probeTicks);
    expect(deaths(group).every(({ node }) => node === m3)).toBe(true);
  });

  test('in a group of 3 is suspected within 2(n−1) periods', () => {
    for (let seed = 0; seed < 30; seed++) {
      const group = calm(3, `paused ${seed}`);
      group.pause(m3);
      const ticks = group.runUntil(() => group.changes.some(({ node }) => node === m3));
      // 2(n−1)−1 periods until its turn and one for the probe. Each peer alone would need no
      // longer.
      expect(ticks).toBeLessThanOrEqual(4 * probeTicks + 2);
    }
  });
});

describe('a lost connection', () => {
  const killWithSockets = (group: Group, name: NodeId): void => {
    group.kill(name);
    for (const observer of group.names) {
      if (observer !== name) group.step(observer, { kind: 'disconnected', node: name });
    }
  };

  test('to a killed member makes it a suspect immediately, without a timeout', () => {
    const group = calm(5);
    killWithSockets(group, m5);
    const suspected = () => [m1, m2, m3, m4].every((each) => group.belief(each, m5) === 'suspect');
    expect(group.runUntil(suspected)).toBeLessThanOrEqual(3);
    const dead = () => [m1, m2, m3, m4].every((each) => group.belief(each, m5) === 'dead');
    // Confirmations are sent with the probes. Each one shortens the timeout, and three make it
    // minimal.
    const ticks = group.runUntil(dead);
    expect(ticks).toBeGreaterThanOrEqual(suspicionMultiplier * probeTicks - 1);
    expect(ticks).toBeLessThan(9 * probeTicks);
  });

  test('is enough for a suspicion in a group of two', () => {
    const member = new SingleMember({ others: ['a'] });
    member.step({ kind: 'disconnected', node: nodeId('a') });
    expect(member.belief(nodeId('a'))).toBe('suspect');
  });

  test('to a member that others can reach does not make it a suspect', () => {
    const group = calm(5);
    group.cut(m1, m2);
    group.step(m1, { kind: 'disconnected', node: m2 });
    group.run(30 * probeTicks);
    expect(group.changes).toEqual([]);
  });

  test('does not affect the health score of this member', () => {
    const group = calm(5);
    killWithSockets(group, m5);
    group.run(probeTimeoutTicks);
    expect(group.member('m1').localHealth).toBe(0);
  });

  test('that is replaced by one of a later start marks the member as alive immediately', () => {
    const group = calm(3);
    killWithSockets(group, m3);
    group.run(10 * probeTicks);
    expect(group.belief('m1', 'm3')).toBe('dead');
    group.start(m3, 2);
    for (const observer of [m1, m2]) {
      group.step(observer, { kind: 'connected', node: m3, start: 2 as never });
      expect(group.belief(observer, m3)).toBe('alive');
    }
    group.changes.length = 0;
    group.run(30 * probeTicks);
    expect(group.changes.filter(({ observer }) => observer !== m3)).toEqual([]);
  });

  test('that is replaced by one of the same start lets a suspect refute immediately', () => {
    const member = new SingleMember({ others: ['a', 'b'] });
    const [a] = member.others as [NodeId];
    member.rumours(nodeId('b'), suspect(a, nodeId('b')));
    member.step({ kind: 'connected', node: a, start: 1 as never });
    expect(member.sentOf('ping')).toMatchObject([{ to: a, message: { rumours: [{ node: a }] } }]);
  });
});

describe('the list of members', () => {
  const others = ['a', 'b', 'c'];
  const [a, b, c] = others.map(nodeId) as [NodeId, NodeId, NodeId];

  test('is requested by a new member until somebody answers', () => {
    const member = new SingleMember({ others, unmet: true });
    member.tick(3 * probeTicks);
    expect(member.sentOf('sync').length).toBeGreaterThan(1);
    expect(member.sentOf('sync')[0]?.message.wantsAnswer).toBe(true);
    const rumours = [alive(a, 2), alive(b), dead(c, b)];
    member.receive(a, {
      kind: 'sync',
      incarnation: alive(a, 2).incarnation,
      rumours,
      wantsAnswer: false,
    });
    expect([a, b].map((node) => member.belief(node))).toEqual(['alive', 'alive']);
    // Another member may be wrong about a death, so it is treated as a suspicion (as in
    // memberlist).
    expect(member.belief(c)).toBe('suspect');
    member.forget();
    member.tick(5 * probeTicks);
    expect(member.sentOf('sync')).toEqual([]);
  });

  test('is returned completely, including the member that is asked', () => {
    const member = new SingleMember({ others });
    member.rumours(a, dead(b, a));
    const ask = { kind: 'sync', incarnation: alive(c).incarnation, wantsAnswer: true } as const;
    member.receive(c, { ...ask, rumours: [] });
    const [answer] = member.sentOf('sync');
    expect(answer).toMatchObject({ to: c, message: { wantsAnswer: false } });
    expect(answer?.message.rumours).toEqual([alive(me), alive(a), dead(b, a), alive(c)]);
  });

  test('contains a new member as unknown until it is first reached, and probes it', () => {
    const member = new SingleMember({ others });
    const d = nodeId('d');
    member.step({ kind: 'members', members: [me, a, b, c, d] });
    expect(member.belief(d)).toBe('unknown');
    member.rumours(a, alive(d));
    expect(member.belief(d)).toBe('alive');
    expect(member.nextPingOf(d)).toBeGreaterThan(0);
  });

  test('remembers members that left for a while, and no rumor brings them back', () => {
    const member = new SingleMember({ others });
    member.step({ kind: 'members', members: [me, a, b] });
    member.rumours(a, alive(c, 5), suspect(c, a, 6));
    member.rumours(c, suspect(a, c));
    expect([member.belief(c), member.belief(a)]).toEqual(['left', 'alive']);
    member.step({ kind: 'tick', ticks: limits.leftTicks - 1 });
    expect(member.belief(c)).toBe('left');
    member.step({ kind: 'tick', ticks: 1 });
    expect(member.belief(c)).toBeUndefined();
  });

  test('is not affected by old rumors when a member leaves and joins again', () => {
    const member = new SingleMember({ others });
    member.rumours(a, alive(c, 5));
    member.step({ kind: 'members', members: [me, a, b] });
    member.step({ kind: 'members', members: [me, a, b, c] });
    member.rumours(a, dead(c, a, 4));
    expect(member.belief(c)).toBe('unknown');
  });
});

test('beliefs do not depend on the order of rumors', async () => {
  const a = nodeId('a');
  const b = nodeId('b');
  const rumour = fc
    .record({ say: fc.constantFrom(alive, suspect, dead), refutations: fc.nat(3) })
    .map(
      ({ say, refutations }): Rumour =>
        say === alive ? alive(a, refutations) : (say as typeof suspect)(a, b, refutations),
    );
  await fc.assert(
    fc.property(fc.array(rumour, { maxLength: 8 }), fc.nat(), (rumours, turn) => {
      const one = new SingleMember({ others: ['a', 'b'] });
      const two = new SingleMember({ others: ['a', 'b'] });
      const cut = rumours.length === 0 ? 0 : turn % rumours.length;
      for (const each of rumours) one.rumours(b, each);
      for (const each of [...rumours.slice(cut), ...rumours.slice(0, cut)].reverse()) {
        two.rumours(b, each);
      }
      expect(two.member.view()).toEqual(one.member.view());
    }),
  );
});
