// Tests the rules of the paper "SWIM: Scalable Weakly-consistent Infection-style Process Group
// Membership Protocol" (Das, Gupta, Motivala, DSN 2002). Each test name ends with the section.

import { describe, expect, test } from 'vitest';
import { Gossip } from '../../../src/core/membership/beliefs.ts';
import { transmissionsMax } from '../../../src/core/membership/contract.ts';
import { Rotation } from '../../../src/core/membership/prober.ts';
import { incarnation, nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { seededRandom } from '../../../src/core/model/random.ts';
import { alive, dead, incarnationOf, me, SingleMember, suspect } from './single-member.ts';

const { probeTicks, probeTimeoutTicks } = limits;
const a = nodeId('a');
const b = nodeId('b');
const c = nodeId('c');
const d = nodeId('d');
const e = nodeId('e');
const five = { others: [a, b, c, d, e] };

describe('the failure detector', () => {
  test('pings one member per period, which answers with an ack of the same number (3.1)', () => {
    const member = new SingleMember(five);
    const { to, sequence } = member.nextPing();
    member.ack(to, sequence);
    member.forget();
    member.tick(probeTicks - 1);
    expect(member.sentOf('ping')).toHaveLength(0);
    member.tick(1);
    expect(member.sentOf('ping')).toHaveLength(1);
    member.receive(a, { kind: 'ping', sequence: 77, incarnation: incarnationOf(), rumours: [] });
    expect(member.sentOf('ack')).toMatchObject([{ to: a, message: { sequence: 77 } }]);
  });

  test('asks k other members to ping the target if there is no ack within the timeout (3.1)', () => {
    const member = new SingleMember(five);
    const { to } = member.nextPing();
    member.tick(probeTimeoutTicks - 1);
    expect(member.sentOf('ping-request')).toHaveLength(0);
    member.tick(1);
    const asked = member.sentOf('ping-request');
    expect(new Set(asked.map((request) => request.to)).size).toBe(limits.indirectProbes);
    expect(asked.every((request) => request.message.target === to && request.to !== to)).toBe(true);
  });

  test('pings the target for another member and forwards the ack (3.1)', () => {
    const member = new SingleMember(five);
    const request = { kind: 'ping-request', sequence: 9, target: b } as const;
    member.receive(a, { ...request, incarnation: incarnationOf(), rumours: [] });
    const [ping] = member.sentOf('ping');
    expect(ping?.to).toBe(b);
    member.ack(b, ping?.message.sequence ?? 0);
    expect(member.sentOf('ack')).toMatchObject([{ to: a, message: { sequence: 9 } }]);
  });

  test('accepts an ack through another member like one from the target (3.1)', () => {
    const member = new SingleMember(five);
    const { to, sequence } = member.nextPing();
    member.tick(probeTimeoutTicks);
    member.ack(member.sentOf('ping-request')[0]?.to as never, sequence);
    member.tick(probeTicks);
    expect(member.belief(to)).toBe('alive');
  });

  test('suspects the target if there is no ack until the end of the period (3.1)', () => {
    const member = new SingleMember(five);
    const { to } = member.nextPing();
    member.tick(probeTicks - 1);
    expect(member.belief(to)).toBe('alive');
    member.tick(1);
    expect(member.belief(to)).toBe('suspect');
  });

  test('does not suspect a target that connects during its probe (not in the paper)', () => {
    const member = new SingleMember(five);
    const { to } = member.nextPing();
    member.tick(probeTimeoutTicks);
    member.forget();
    member.step({ kind: 'connected', node: to, start: incarnation(1) });
    for (const ping of member.sentOf('ping')) member.ack(ping.to, ping.message.sequence);
    member.tick(probeTicks);
    expect(member.belief(to)).toBe('alive');
  });

  test('accepts an ack only while its number is outstanding and only from an expected sender (3.1)', () => {
    const member = new SingleMember(five);
    const { to, sequence } = member.nextPing();
    const stranger = member.others.find((node) => node !== to) as never;
    member.ack(stranger, sequence);
    member.ack(to, sequence - 1);
    member.ack(to, sequence + 1);
    member.tick(probeTicks);
    expect(member.belief(to)).toBe('suspect');
    for (let i = 0; i < 20; i++) member.ack(to, sequence);
    expect(member.belief(to)).toBe('suspect');
  });
});

describe('dissemination', () => {
  test('sends rumors with pings, ping requests and acks (4.1)', () => {
    const member = new SingleMember(five);
    member.rumours(a, suspect(b, a));
    member.nextPing();
    expect(member.sentOf('ping')[0]?.message.rumours).toContainEqual(suspect(b, a));
    member.tick(probeTimeoutTicks);
    expect(member.sentOf('ping-request')[0]?.message.rumours).toContainEqual(suspect(b, a));
    const other = new SingleMember(five);
    other.rumours(a, suspect(b, a));
    other.receive(d, { kind: 'ping', sequence: 1, incarnation: incarnationOf(), rumours: [] });
    expect(other.sentOf('ack')[0]?.message.rumours).toContainEqual(suspect(b, a));
  });

  test('sends each rumor λ log n times (4.1)', () => {
    const member = new SingleMember(five);
    member.rumours(a, suspect(b, a));
    for (let sequence = 1; sequence < 40; sequence++) {
      member.receive(c, { kind: 'ping', sequence, incarnation: incarnationOf(), rumours: [] });
    }
    const times = member.sentRumours.filter(({ node }) => node === b).length;
    expect(times).toBe(transmissionsMax(6, limits.rumourTransmissions));
  });

  test('sends rumors with fewer transmissions first, and newer ones before older ones (4.1)', () => {
    const gossip = new Gossip();
    gossip.add(alive(a));
    gossip.add(alive(b));
    const take = () => gossip.take({ count: 1, transmissions: 2 }).map(({ node }) => node);
    expect(take()).toEqual([b]);
    expect(take()).toEqual([a]);
    gossip.add(alive(c));
    expect(take()).toEqual([c]);
  });

  test('replaces an older rumor about a member with a newer one (4.2)', () => {
    const gossip = new Gossip();
    gossip.add(suspect(b, a));
    gossip.add(alive(b, 1));
    expect(gossip.take({ count: 9, transmissions: 3 })).toEqual([alive(b, 1)]);
  });
});

describe('suspicion', () => {
  test('leaves the suspect in the group, where it is still probed (4.2)', () => {
    const member = new SingleMember(five);
    member.rumours(a, suspect(b, a));
    expect(member.belief(b)).toBe('suspect');
    expect(member.nextPingOf(b)).toBeGreaterThan(0);
  });

  test('declares the member dead unless it is refuted, and spreads that (4.2)', () => {
    const member = new SingleMember(five);
    member.rumours(a, suspect(b, a));
    const longest = limits.suspicionMultiplier * limits.suspicionSpread * probeTicks;
    let passed = 0;
    while (member.belief(b) !== 'dead' && passed < longest) {
      const { to, sequence } = member.nextPing();
      if (to !== b) member.ack(to, sequence);
      member.tick(probeTicks - 1);
      passed += probeTicks;
    }
    expect(member.belief(b)).toBe('dead');
    member.nextPing();
    expect(member.sentRumours).toContainEqual(dead(b, me));
  });

  test('is refuted by the suspect with a higher incarnation (4.2)', () => {
    const member = new SingleMember(five);
    member.rumours(a, suspect(me, a));
    member.receive(c, { kind: 'ping', sequence: 1, incarnation: incarnationOf(), rumours: [] });
    const [ack] = member.sentOf('ack');
    expect(ack?.message.incarnation).toBe(incarnationOf(1));
    expect(ack?.message.rumours).toContainEqual(alive(me, 1));
  });

  test('of an old incarnation does not have to be refuted (4.2)', () => {
    const member = new SingleMember(five);
    member.rumours(a, suspect(me, a));
    member.rumours(b, suspect(me, b));
    member.receive(c, { kind: 'ping', sequence: 1, incarnation: incarnationOf(), rumours: [] });
    expect(member.sentOf('ack')[0]?.message.incarnation).toBe(incarnationOf(1));
  });

  /** The order of rumors in the paper, by column: which rumor replaces which belief. */
  const order: readonly [string, number, string, number, string][] = [
    ['alive', 1, 'alive', 0, 'alive'],
    ['alive', 1, 'suspect', 0, 'alive'],
    ['alive', 0, 'suspect', 0, 'suspect'],
    ['alive', 0, 'suspect', 1, 'suspect'],
    ['suspect', 1, 'suspect', 0, 'suspect'],
    ['suspect', 0, 'alive', 0, 'suspect'],
    ['suspect', 1, 'alive', 0, 'suspect'],
    ['suspect', 0, 'alive', 1, 'alive'],
    ['dead', 0, 'alive', 0, 'dead'],
    ['dead', 0, 'suspect', 0, 'dead'],
    ['dead', 1, 'suspect', 0, 'dead'],
  ];
  const rumour = { alive, suspect, dead } as const;
  const say = (word: string, refutations: number) =>
    word === 'alive'
      ? alive(b, refutations)
      : rumour[word as 'suspect' | 'dead'](b, c, refutations);

  test.each(order)('%s %i against %s %i: the result is %s in either order (4.2)', (...row) => {
    const [first, i, second, j, expected] = row;
    for (const rumours of [
      [say(first, i), say(second, j)],
      [say(second, j), say(first, i)],
    ]) {
      const member = new SingleMember(five);
      for (const each of rumours) member.rumours(a, each);
      expect(member.belief(b)).toBe(expected);
    }
  });

  test('does not hold for a member that returns after its death, unlike in the paper, because it kept its data', () => {
    const member = new SingleMember(five);
    member.rumours(a, dead(b, a));
    expect(member.belief(b)).toBe('dead');
    member.rumours(a, alive(b, 1));
    expect(member.belief(b)).toBe('alive');
    expect(member.nextPingOf(b)).toBeGreaterThan(0);
  });

  test('does not apply to dead members, which have no turn', () => {
    const member = new SingleMember(five);
    member.rumours(a, dead(b, a));
    member.forget();
    for (let i = 0; i < 12; i++) {
      const { to, sequence } = member.nextPing();
      // In addition to the turns, one dead member is tried now and then.
      if (to !== b) member.ack(to, sequence);
      expect(member.sentRumours.filter(({ node }) => node === b && to === b).every(isDeath)).toBe(
        true,
      );
    }
  });
});

const isDeath = ({ state }: { state: string }): boolean => state === 'dead';

describe('round-robin selection', () => {
  const names = Array.from({ length: 9 }, (_, i) => nodeId(`m${i}`));

  test('gives every member a turn before any has a second one (4.3)', () => {
    const rotation = new Rotation(names, seededRandom('rotation'));
    for (let round = 0; round < 50; round++) {
      const turns = names.map(() => rotation.next());
      expect([...turns].sort()).toEqual(names);
    }
  });

  test('lets at most 2(n−1)−1 periods pass between two turns of a member, and changes the order (4.3)', () => {
    const rotation = new Rotation(names, seededRandom('gaps'));
    const last = new Map(names.map((node) => [node, -1]));
    const orders = new Set<string>();
    let widest = 0;
    let order = '';
    for (let turn = 0; turn < 900; turn++) {
      const node = rotation.next() ?? nodeId('unknown');
      widest = Math.max(widest, turn - (last.get(node) ?? 0));
      last.set(node, turn);
      order += node;
      if (turn % names.length === names.length - 1) {
        orders.add(order);
        order = '';
      }
    }
    // Here n − 1 members have turns.
    expect(widest).toBeLessThanOrEqual(2 * names.length - 1);
    expect(orders.size).toBeGreaterThan(90);
  });

  test('inserts a new member at a random position (4.3)', () => {
    const places = Array.from({ length: 400 }, (_, i) => {
      const rotation = new Rotation(names, seededRandom(`newcomer ${i}`));
      rotation.next();
      rotation.add(nodeId('new'));
      const turns = Array.from({ length: 9 }, () => rotation.next());
      return turns.indexOf(nodeId('new'));
    });
    for (let place = 0; place < 9; place++) {
      expect(places.filter((each) => each === place).length).toBeGreaterThan(10);
    }
  });

  test('skips no other member when one leaves during a round (4.3)', () => {
    const rotation = new Rotation(names, seededRandom('leaver'));
    const first = [rotation.next(), rotation.next()];
    rotation.remove(first[0] as never);
    const rest = Array.from({ length: 7 }, () => rotation.next());
    expect(new Set([...first, ...rest]).size).toBe(9);
  });
});
