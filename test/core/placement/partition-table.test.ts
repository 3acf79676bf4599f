// Tests the initial placement: enough distinct replicas, an even load, and an even share of
// leaders.

import { describe, expect, it } from 'vitest';
import { features } from '../../../src/core/model/control-row.ts';
import { placeAll } from '../../../src/core/placement/partition-table.ts';
import { controlVotersMax, electorate } from '../../../src/core/placement/voters.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';
import { membersOf } from './tables.ts';

function place(nodes: number, options: { featureLevel?: number; zones?: string[] } = {}) {
  return placeAll({
    members: membersOf(nodes, options.zones),
    partitions: 64,
    replicationFactor: 3,
    hash: hashText,
    featureLevel: options.featureLevel ?? 2,
  });
}

function countsOf(nodes: readonly string[]): number[] {
  const counts = new Map<string, number>();
  for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
  return [...counts.values()];
}

describe('the initial placement', () => {
  it.each([1, 2, 3, 4, 5, 7, 9, 10])(
    'on %i nodes has distinct replicas for every partition',
    (n) => {
      for (const row of place(n).slice(1)) {
        expect(row).toHaveLength(Math.min(3, n));
        expect(new Set(row).size).toBe(row.length);
      }
    },
  );

  it.each([3, 4, 5, 6, 7, 8, 9, 10])(
    'on %i nodes has at most 1.30 × the mean load on any node',
    (n) => {
      const counts = countsOf(place(n).slice(1).flat());
      const mean = (64 * 3) / n;
      expect(counts).toHaveLength(n);
      expect(Math.max(...counts) / mean).toBeLessThanOrEqual(1.3);
    },
  );

  it.each([3, 4, 5, 7, 10])('on %i nodes lets no node lead more than its share', (n) => {
    const leads = countsOf(
      place(n)
        .slice(1)
        .map((row) => row[0] ?? ''),
    );
    expect(Math.max(...leads)).toBeLessThanOrEqual(Math.ceil(64 / n) + 1);
  });

  it('of the control group has the voters that the planner would choose', () => {
    for (const nodes of [1, 2, 3, 4, 5, 9]) {
      const zones = ['a', 'a', 'b'];
      const members = membersOf(nodes, zones);
      expect(place(nodes, { zones })[0]).toEqual(
        electorate({ current: [], members, featureLevel: 2 }),
      );
    }
  });

  it('of the control group has the original voters in clusters created before this rule', () => {
    const old = { featureLevel: 1, zones: ['a', 'a', 'b'] };
    expect(place(4, old)[0]).toEqual(['node1', 'node2', 'node3', 'node4']);
    expect(place(6, old)[0]).toEqual(['node1', 'node2', 'node3', 'node4', 'node5']);
    expect(place(9, old)[0]).toHaveLength(controlVotersMax);
    expect(place(6, old).slice(1)).toEqual(place(6, { zones: old.zones }).slice(1));
  });

  it.each([
    [3, 1],
    [5, 5],
    [6, 2],
    [9, 3],
    [10, 10],
  ])('on %i nodes uses %i sets of nodes', (nodes, sets) => {
    const rows = place(nodes, { featureLevel: features.sets }).slice(1);
    expect(new Set(rows.map((row) => [...row].sort().join())).size).toBe(sets);
    expect(rows.every((row) => new Set(row).size === 3)).toBe(true);
    const counts = countsOf(rows.flat());
    expect(counts).toHaveLength(nodes);
    expect((Math.max(...counts) * nodes) / (64 * 3)).toBeLessThanOrEqual(1.3);
  });

  it('needs more sets if there are zones', () => {
    const zones = ['a', 'b', 'b', 'c', 'a', 'b'];
    expect(place(6, { featureLevel: features.sets, zones })).toEqual(place(6, { zones }));
  });

  it('is the same for the same members', () => {
    expect(place(5)).toEqual(place(5));
  });
});
