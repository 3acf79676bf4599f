// Compares groups of up to 1,000 members with the published times: when a failure is first noticed,
// how fast a rumor spreads, and when a member is declared dead. Uses virtual time and fixed seeds.
// Each tolerance is explained next to its number.

import { beforeAll, describe, expect, test } from 'vitest';
import { suspicionTicksMin } from '../../../src/core/membership/contract.ts';
import type { NodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { type BeliefReport, Group } from './group.ts';
import { dead, incarnationOf } from './single-member.ts';

const { probeTicks } = limits;
const size = 1000;
const patience = 240_000;

const mean = (numbers: readonly number[]): number =>
  numbers.reduce((sum, number) => sum + number, 0) / numbers.length;

/** Expected number of periods until one of `probers` first pings a dead member of a group of n. */
const firstDetection = (n: number, probers = n - 1): number =>
  1 / (1 - (1 - 1 / (n - 1)) ** probers);

/** The period, counted from now, in which each victim is first pinged. */
function firstPings(group: Group, victims: ReadonlySet<NodeId>): number[] {
  const first = new Map<NodeId, number>();
  const before = group.now;
  group.filter = ({ to, message }) => {
    if (message.kind === 'ping' && victims.has(to) && !first.has(to)) {
      first.set(to, Math.ceil((group.now - before) / probeTicks));
    }
    return true;
  };
  group.runUntil(() => first.size === victims.size);
  return [...first.values()];
}

function byNode(reports: readonly BeliefReport[]): Map<NodeId, BeliefReport[]> {
  const groups = new Map<NodeId, BeliefReport[]>();
  for (const each of reports) {
    const group = groups.get(each.node) ?? [];
    group.push(each);
    groups.set(each.node, group);
  }
  return groups;
}

function settled(options: { size: number; seed: string }): Group {
  const group = new Group({ ...options, stepTicks: 5 });
  group.isRecording = false;
  group.connectAll();
  group.run(3 * probeTicks);
  return group;
}

describe('the first detection of a failure (SWIM, section 3.1)', () => {
  test.each([3, 5, 8, 10, 32])('takes 1/(1−(1−1/(n−1))^(n−1)) periods in a group of %i', (n) => {
    const periods = Array.from({ length: n < 20 ? 300 : 100 }, (_, trial) => {
      const group = settled({ size: n, seed: `first ${n} ${trial}` });
      const victim = group.names[trial % n] as NodeId;
      group.kill(victim);
      return firstPings(group, new Set([victim]))[0] ?? 0;
    });
    // The formula assumes randomly selected targets. Round-robin selection (4.3) is up to 8 %
    // faster. Three standard errors of 100 to 300 trials are 10 to 25 %.
    expect(mean(periods)).toBeLessThan(firstDetection(n) * 1.1);
    expect(mean(periods)).toBeGreaterThan(firstDetection(n) * 0.8);
    // Round-robin selection also guarantees an upper limit.
    expect(Math.max(...periods)).toBeLessThanOrEqual(2 * (n - 1) - 1);
  });
});

describe(`a group of ${size} members`, () => {
  let group: Group;
  beforeAll(() => {
    group = settled({ size, seed: 'thousand' });
  }, patience);

  test(
    'spreads a rumor to all members in about ln n periods (SWIM, section 4.1)',
    () => {
      const victims = group.names.filter((_, i) => i % 50 === 7);
      for (const [index, node] of victims.entries()) {
        group.kill(node);
        const to = group.names[index * 50] as NodeId;
        const by = group.names[1] as NodeId;
        const rumours = [dead(node, by)];
        const message = {
          kind: 'ack',
          sequence: 0,
          incarnation: incarnationOf(),
          rumours,
        } as const;
        group.step(to, { kind: 'message', from: by, message });
      }
      const before = group.now;
      group.run(10 * probeTicks);
      const reached = group.changes.filter(({ state }) => state === 'dead');
      const periods = reached.map(({ at }) => (at - before) / probeTicks).sort((a, b) => a - b);
      const living = size - victims.length;
      expect(periods).toHaveLength(victims.length * living);
      // In the model of the paper, with two contacts per period (one ping sent, one answered), half
      // of the members know the rumor after ln(n)/2 = 3.5 periods and all after ln(n) = 6.9. Its
      // contacts are continuous, while real ones wait for their turn: this costs half a period at
      // the start and reduces the growth per period from 7.4 to 4.8.
      const median = periods[Math.floor(periods.length / 2)] ?? 0;
      expect(median).toBeGreaterThan(Math.log(size) / 2);
      expect(median).toBeLessThan(Math.log(size) / 2 + 1.5);
      expect(periods.at(-1)).toBeGreaterThan(Math.log(size) - 1);
      expect(periods.at(-1)).toBeLessThan(Math.log(size) + 2.5);
    },
    patience,
  );

  test(
    'notices a failure, declares it and spreads it within the published times (SWIM; Lifeguard, section IV)',
    () => {
      const victims = new Set(group.names.filter((_, i) => i % 20 === 3));
      for (const victim of victims) group.kill(victim);
      const before = group.now;
      const living = size - victims.size - size / 50;
      // The standard deviation is 0.96 periods for one victim and 0.14 for the mean of 50. The
      // limit allows three of these.
      expect(
        Math.abs(mean(firstPings(group, victims)) - firstDetection(size, living)),
      ).toBeLessThan(0.42);
      group.changes.length = 0;
      group.run(26 * probeTicks);

      const deaths = byNode(group.changes.filter(({ state }) => state === 'dead'));
      expect(new Set(deaths.keys())).toEqual(victims);
      const inPeriods = (at: number): number => (at - before) / probeTicks;
      const first = [...deaths.values()].map((reports) => inPeriods(reports[0]?.at ?? 0));
      const last = [...deaths.values()].map((reports) => inPeriods(reports.at(-1)?.at ?? 0));
      for (const reports of deaths.values()) expect(reports).toHaveLength(living);
      // The time to the first ping, to the end of its period, and then the shortest suspicion of
      // this group. It applies because three members soon confirm the suspicion when so many probe.
      const shortest = suspicionTicksMin(size, limits) / probeTicks;
      expect(shortest).toBe(9);
      expect(Math.min(...first)).toBeGreaterThanOrEqual(shortest + 1);
      expect(mean(first)).toBeLessThan(shortest + 4);
      // From the first declaration to the last member it takes as long as a rumor.
      expect(mean(last) - mean(first)).toBeLessThan(Math.log(size) + 2.5);
    },
    patience,
  );
});
