// Tests the choice of preferred leaders: as even as possible, with as few changes as necessary.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { leadingOrder } from '../../../src/core/placement/leaders.ts';
import { Draft, spreadLeads } from '../../../src/core/placement/planner.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';

const names = ['a', 'b', 'c', 'd', 'e'];
const members = names.map((name) => ({ node: nodeId(name), zone: '' }));

/** Each row is a string of replicas, with the leader first. */
function spreadOf(rows: readonly string[]): string[] {
  const current = [[], ...rows.map((row) => [...row].map(nodeId))];
  const draft = new Draft({ current, members, partitions: rows.length, hash: hashText });
  spreadLeads(draft);
  return draft.toRows().map((row) => row.join(''));
}

const leadsOf = (rows: readonly string[]): number[] =>
  names.map((name) => rows.filter((row) => row[0] === name).length);

const squares = (rows: readonly string[]): number =>
  leadsOf(rows).reduce((sum, leads) => sum + leads * leads, 0);

/** The smallest sum of squares, found by trying every leader of every row. */
function evenest(rows: readonly string[]): number {
  const choices = rows.reduce<string[][]>(
    (all, row) => all.flatMap((chosen) => [...row].map((leader) => [...chosen, leader])),
    [[]],
  );
  return Math.min(...choices.map(squares));
}

describe('the preferred leaders', () => {
  it('do not change if they are even', () => {
    expect(spreadOf(['abc', 'bca', 'cab'])).toEqual(['abc', 'bca', 'cab']);
  });

  it('move directly to a node that leads too few partitions', () => {
    expect(leadsOf(spreadOf(['ab', 'ac', 'ac'])).slice(0, 3)).toEqual([1, 1, 1]);
  });

  it('move along a chain of nodes if there is no direct way', () => {
    const spread = spreadOf(['ab', 'ab', 'ab', 'bc', 'bc', 'cd']);
    expect(leadsOf(spread).slice(0, 4)).toEqual([2, 2, 1, 1]);
  });

  it('change without reordering the other replicas', () => {
    expect(spreadOf(['abc', 'abc'])).toEqual(expect.arrayContaining(['abc']));
    const [moved] = spreadOf(['abc', 'abc']).filter((row) => row[0] !== 'a');
    expect(moved).toMatch(/^(bac|cab)$/);
  });

  it('are as even as the best of all choices', async () => {
    const row = fc
      .shuffledSubarray(names, { minLength: 1, maxLength: 3 })
      .map((all) => all.join(''));
    await fc.assert(
      fc.property(fc.array(row, { minLength: 1, maxLength: 7 }), (rows) => {
        const spread = spreadOf(rows);
        expect(squares(spread)).toBe(evenest(rows));
        const sortedRow = (each: string) => [...each].sort().join('');
        expect(spread.map(sortedRow)).toEqual(rows.map(sortedRow));
      }),
      { numRuns: 200 },
    );
  });
});

describe('the order in which few nodes should lead', () => {
  const orderOf = (rows: readonly string[], first: string | null = null): string =>
    leadingOrder(
      [[], ...rows.map((row) => [...row].map(nodeId))],
      first === null ? null : nodeId(first),
    ).join('');

  it('begins with the given node and continues with those that hold the most other partitions', () => {
    expect(orderOf(['abc', 'bcd', 'cde', 'ade'], 'a')).toBe('acdbe');
  });

  it('is by name among equals', () => {
    expect(orderOf(['abc', 'def'])).toBe('adbecf');
  });

  it('ignores a first node without partitions', () => {
    expect(orderOf(['ab'], 'x')).toBe('ab');
  });
});
