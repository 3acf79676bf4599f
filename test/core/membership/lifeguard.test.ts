// Tests the rules of the paper "Lifeguard: Local Health Awareness for More Accurate Failure
// Detection" (Dadgar, Phillips, Currey, DSN workshops 2018). Each test name ends with the section.

import { describe, expect, test } from 'vitest';
import { Suspicion, suspicionTimeout } from '../../../src/core/membership/beliefs.ts';
import { LocalHealth } from '../../../src/core/membership/contract.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { dead, incarnationOf, me, SingleMember, suspect } from './single-member.ts';

const { probeTicks, probeTimeoutTicks } = limits;
const a = nodeId('a');
const b = nodeId('b');
const c = nodeId('c');
const d = nodeId('d');
const e = nodeId('e');
const f = nodeId('f');
const six = { others: [a, b, c, d, e, f] };

describe('local health', () => {
  test('stays between 0 and 8 and multiplies the timeouts accordingly (IV, LHA-Probe)', () => {
    const health = new LocalHealth(limits.localHealthMax);
    health.improve();
    expect([health.score, health.stretch(20)]).toEqual([0, 20]);
    for (let i = 0; i < 20; i++) health.worsen();
    expect([health.score, health.stretch(20)]).toEqual([8, 180]);
  });

  test('improves after an answered probe and worsens after a failed one (IV, LHA-Probe)', () => {
    const member = new SingleMember({ others: [a] });
    member.nextPing();
    member.tick(probeTicks);
    expect(member.member.localHealth).toBe(1);
    const [, again] = member.sentOf('ping');
    member.ack(a, again?.message.sequence ?? 0);
    expect(member.member.localHealth).toBe(0);
  });

  test('worsens after a missing nack, because this member may be the slow one (IV, LHA-Probe)', () => {
    const scoreAfter = (nacking: number): number => {
      const member = new SingleMember(six);
      const { sequence } = member.nextPing();
      member.tick(probeTimeoutTicks);
      for (const { to } of member.sentOf('ping-request').slice(0, nacking))
        member.nack(to, sequence);
      member.tick(probeTicks - probeTimeoutTicks);
      return member.member.localHealth;
    };
    expect([scoreAfter(3), scoreAfter(2)]).toEqual([1, 2]);
  });

  test('worsens when this member is suspected (IV, LHA-Probe)', () => {
    const member = new SingleMember(six);
    member.rumours(a, suspect(me, b));
    expect(member.member.localHealth).toBe(1);
  });

  test('worsens after a blocked event loop by the number of periods that it lasted, up to three', () => {
    const doubtAfter = (lateTicks: number): number => {
      const member = new SingleMember(six);
      member.step({ kind: 'stall', lateTicks });
      return member.member.localHealth;
    };
    expect([10, probeTicks, probeTicks + 1, 200, 100_000].map(doubtAfter)).toEqual([1, 1, 2, 2, 3]);
  });

  test('lengthens the timeout of acks and the time between probes (IV, LHA-Probe)', () => {
    const member = new SingleMember(six);
    const first = member.nextPing();
    member.ack(first.to, first.sequence);
    member.step({ kind: 'stall', lateTicks: 1 });
    expect(member.member.localHealth).toBe(1);
    const { to } = member.nextPing();
    member.tick(2 * probeTimeoutTicks - 1);
    expect(member.sentOf('ping-request')).toHaveLength(0);
    member.tick(1);
    expect(member.sentOf('ping-request')).toHaveLength(limits.indirectProbes);
    member.tick(2 * (probeTicks - probeTimeoutTicks) - 1);
    expect(member.belief(to)).toBe('alive');
    member.tick(1);
    expect(member.belief(to)).toBe('suspect');
  });

  test('is confirmed by a nack from the indirect prober after 80 % of the timeout (IV, LHA-Probe)', () => {
    const member = new SingleMember(six);
    const request = { kind: 'ping-request', sequence: 5, target: b } as const;
    member.receive(a, { ...request, incarnation: incarnationOf(), rumours: [] });
    member.tick(0.8 * probeTimeoutTicks - 1);
    expect(member.sentOf('nack')).toHaveLength(0);
    member.tick(1);
    expect(member.sentOf('nack')).toMatchObject([{ to: a, message: { sequence: 5 } }]);
    const [ping] = member.sentOf('ping');
    member.ack(b, ping?.message.sequence ?? 0);
    expect(member.sentOf('ack')).toMatchObject([{ to: a, message: { sequence: 5 } }]);
  });
});

describe('the timeout of a suspicion', () => {
  const bounds = { expected: 3, min: 50, max: 200 };

  test('decreases from Max to Min with the logarithm of the confirmations (IV, LHA-Suspicion)', () => {
    const timeouts = [0, 1, 2, 3, 4].map((count) => suspicionTimeout(count, bounds));
    expect(timeouts).toEqual([200, 125, 81, 50, 50]);
  });

  test('counts each other member only once (IV, LHA-Suspicion)', () => {
    const suspicion = new Suspicion({ accuser: a, now: 1000, limits: bounds });
    expect(suspicion.dueAt).toBe(1200);
    expect([suspicion.confirm(a), suspicion.dueAt]).toEqual([false, 1200]);
    expect([suspicion.confirm(b), suspicion.dueAt]).toEqual([true, 1125]);
    expect([suspicion.confirm(b), suspicion.dueAt]).toEqual([false, 1125]);
  });

  test('causes the first K confirmations to be forwarded, but no later ones (IV, LHA-Suspicion)', () => {
    const suspicion = new Suspicion({ accuser: a, now: 0, limits: bounds });
    expect([b, c, d, e].map((by) => suspicion.confirm(by))).toEqual([true, true, true, false]);
    const member = new SingleMember(six);
    member.rumours(a, suspect(f, a));
    member.rumours(a, suspect(f, b));
    member.nextPing();
    expect(member.sentRumours).toContainEqual(suspect(f, b));
  });

  test('expects no more confirmations than possible: none with two members, one with three', () => {
    const shortest = limits.suspicionMultiplier * probeTicks;
    const two = new SingleMember({ others: [a] });
    two.rumours(a);
    two.nextPing();
    two.tick(probeTicks);
    expect(two.belief(a)).toBe('suspect');
    two.tick(shortest - 1);
    expect(two.belief(a)).toBe('suspect');
    two.tick(1);
    expect(two.belief(a)).toBe('dead');
    const three = new SingleMember({ others: [a, b] });
    three.rumours(b, suspect(a, b));
    three.step({ kind: 'disconnected', node: a });
    three.nack(b, three.sentOf('ping-request')[0]?.message.sequence ?? 0);
    three.tick(shortest - 1);
    expect(three.belief(a)).toBe('suspect');
    three.tick(1);
    expect(three.belief(a)).toBe('dead');
  });
});

describe('the buddy system', () => {
  test('tells a suspect about the suspicion in the next ping, before all other rumors (IV, Buddy System)', () => {
    const member = new SingleMember({ ...six, timing: { ...limits, rumoursPerMessageMax: 1 } });
    member.rumours(a, suspect(f, a));
    for (let sequence = 1; sequence < 40; sequence++) {
      member.receive(a, { kind: 'ping', sequence, incarnation: incarnationOf(), rumours: [] });
    }
    member.rumours(a, dead(e, a));
    member.forget();
    member.nextPingOf(f);
    expect(member.sentOf('ping')[0]?.message.rumours).toEqual([suspect(f, a), dead(e, a)]);
  });

  test('lets the suspect refute in its response, which ends the suspicion (IV, Buddy System)', () => {
    const member = new SingleMember(six);
    member.rumours(a, suspect(f, a));
    const sequence = member.nextPingOf(f);
    member.receive(f, { kind: 'ack', sequence, incarnation: incarnationOf(1), rumours: [] });
    expect(member.belief(f)).toBe('alive');
  });
});
