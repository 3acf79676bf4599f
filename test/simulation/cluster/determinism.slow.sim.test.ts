// The same plan gives the same run, byte for byte, and a change in one place does not affect
// others.

import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { memberNames } from '../../../src/simulation/cluster/machines/initial-cluster.ts';
import { Fingerprint } from '../../../src/simulation/cluster/observers/trace.ts';
import { generatePlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import { generateFaults } from '../../../src/simulation/cluster/plans/swarm-faults.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';

async function traceOf(seed: string, nodes: number) {
  const lines: string[] = [];
  const plan = generatePlan(seed, { nodes, ticks: 800 });
  const outcome = await simulate(plan, { trace: (line) => lines.push(line) });
  return { lines, outcome };
}

describe('The same plan', () => {
  test.each([3, 5])('gives byte-identical traces (%i nodes)', async (nodes) => {
    const one = await traceOf('twice', nodes);
    const other = await traceOf('twice', nodes);
    expect(one.lines.length).toBeGreaterThan(3000);
    expect(other.lines).toEqual(one.lines);
    expect(other.outcome).toEqual(one.outcome);
  });

  test('gives the same trace while another run is in progress', async () => {
    const alone = await traceOf('together', 3);
    const [one] = await Promise.all([traceOf('together', 3), traceOf('neighbour', 3)]);
    expect(one.outcome.traceHash).toBe(alone.outcome.traceHash);
  });

  test('has the same hash with and without a trace', async () => {
    const plan = generatePlan('unread', { nodes: 3, ticks: 300 });
    const read = await simulate(plan, { trace: () => undefined });
    const unread = await simulate(plan);
    expect(unread.traceHash).toBe(read.traceHash);
  });

  test('can be stored as JSON', async () => {
    const plan = generatePlan('json', { nodes: 3, ticks: 300 });
    const again = JSON.parse(JSON.stringify(plan));
    expect(again).toEqual(plan);
    expect((await simulate(again)).traceHash).toBe((await simulate(plan)).traceHash);
  });
});

describe('Another seed', () => {
  test('gives another plan and another trace', async () => {
    const one = await traceOf('a', 3);
    const other = await traceOf('b', 3);
    expect(one.outcome.traceHash).not.toBe(other.outcome.traceHash);
  });
});

describe('An additional random number', () => {
  const draw = {
    random: seededRandom('streams'),
    members: memberNames(3),
    ticks: 5000,
    disksLostMax: 1,
  };

  test('of another kind of fault does not change the others', () => {
    const few = generateFaults(draw, { kill: 10, pause: 20 });
    const more = generateFaults(draw, { kill: 10, pause: 20, slow: 30, skew: 5 });
    expect(few.length).toBeGreaterThan(5);
    expect(more.length).toBeGreaterThan(few.length);
    expect(more.filter(({ fault: { kind } }) => kind === 'kill' || kind === 'pause')).toEqual(few);
  });

  test('of a longer run only adds faults at the end', () => {
    const short = generateFaults(draw, { kill: 10, pause: 20 });
    const long = generateFaults({ ...draw, ticks: 9000 }, { kill: 10, pause: 20 });
    expect(long.filter(({ fault }) => fault.at < draw.ticks)).toEqual(short);
  });

  test('of another cluster size does not change limits, network and disks', () => {
    const three = generatePlan('size', { nodes: 3 });
    const five = generatePlan('size', { nodes: 5 });
    expect(five.limits).toEqual(three.limits);
    expect(five.network).toEqual(three.network);
    expect(five.disk).toEqual(three.disk);
  });
});

describe('A fingerprint', () => {
  test('depends on every character, on their order, and on the numbers mixed in', () => {
    const of = (...parts: readonly (string | readonly [number, number])[]) => {
      const print = new Fingerprint();
      for (const part of parts) {
        if (typeof part === 'string') print.add(part);
        else print.mix(part[0], part[1]);
      }
      return print.digits;
    };
    const all = [
      of(),
      of('a'),
      of('b'),
      of('ab'),
      of('ba'),
      of('a', [1, 2]),
      of('a', [2, 1]),
      of([1, 2], 'a'),
      of([1, 1_700_000_000_000]),
      of([1, 1_700_000_000_001]),
      of([1, 1_700_000_000_000 + 2 ** 32]),
    ];
    expect(new Set(all).size).toBe(all.length);
    expect(all.every((digits) => /^[0-9a-f]{16}$/.test(digits))).toBe(true);
  });
});
