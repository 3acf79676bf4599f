// Tests the progress of moving replicas, computed from the desired placement and the reports of the
// leaders, and how evenly they are distributed.

import { describe, expect, it } from 'vitest';
import {
  groupsToJoin,
  movesOf,
  nodeMoves,
  unfinishedMoves,
} from '../../../src/cluster/membership/pending-moves.ts';
import { balanceOf, sharesOf } from '../../../src/cluster/status/balance.ts';
import { groupId } from '../../../src/core/model/ids.ts';
import type { GroupView } from '../../../src/database/status/group-views.ts';
import { controlRow } from '../status/report-facts.ts';

function view(voters: readonly string[], changes: Partial<GroupView> = {}): GroupView {
  const [leader = null] = voters;
  const facts = { leader, term: 1, commitIndex: 10, learners: [], keys: 5, reports: new Map() };
  return { ...facts, voters, ...changes };
}

const isInPlace = (...args: Parameters<typeof groupsToJoin>) => groupsToJoin(...args).length === 0;
const isAllInPlace = (...args: Parameters<typeof unfinishedMoves>) =>
  unfinishedMoves(...args).length === 0;

const three = ['node1', 'node2', 'node3'];
const four = [...three, 'node4'];

describe('a node that joins', () => {
  const row = controlRow({
    members: four,
    placement: [four, ['node4', 'node2', 'node3'], ['node1', 'node2', 'node4'], three],
  });

  it('is shown as joining, with the replicas it still needs', () => {
    const control = view(three, { learners: ['node4'] });
    const views = [control, view(three), view(['node1', 'node2', 'node4']), view(three)];
    expect(movesOf(row, views)).toEqual({
      replicas: 9,
      remaining: 1,
      surplus: 1,
      joining: [{ node: 'node4', moved: 1, total: 2 }],
      departures: [],
    });
    expect(nodeMoves(row, views, 'node4')).toEqual({ node: 'node4', moved: 1, total: 2 });
    expect(isInPlace(row, views, 'node4')).toBe(false);
  });

  it('has finished when its groups have the desired voters and it knows the control group', () => {
    const settled = [view(['node4', 'node2', 'node3']), view(['node1', 'node2', 'node4'])];
    const control = view(three, { learners: ['node4'] });
    expect(isInPlace(row, [control, ...settled, view(three)], 'node4')).toBe(true);
    expect(isInPlace(row, [view(three), ...settled, view(three)], 'node4')).toBe(false);
    const joint = view(['node1', 'node2', 'node3', 'node4']);
    expect(isInPlace(row, [control, joint, ...settled], 'node4')).toBe(false);
    expect(isAllInPlace(row, [view(three), ...settled, view(three)])).toBe(false);
    expect(isAllInPlace(row, [view(four), ...settled, view(three)])).toBe(true);
  });

  it('has finished although the move of another node in the same group has not', () => {
    const placement = [three, ['node1', 'node4', 'node5']];
    const both = controlRow({ members: [...four, 'node5'], placement });
    const control = view(three, { learners: ['node4', 'node5'] });
    const views = [control, view(['node1', 'node2', 'node5'], { learners: ['node4'] })];
    expect(groupsToJoin(both, views, 'node5')).toEqual([]);
    expect(groupsToJoin(both, views, 'node4')).toEqual([1]);
  });

  it('that replaces a voter of the control group has finished when it votes there', () => {
    const whole = [view(three), view(three), view(three), view(three)];
    const replaced = controlRow({ members: three, placement: [three, three, three, three] });
    const two = view(['node1', 'node2'], { learners: ['node3'] });
    expect(isInPlace(replaced, [two, ...whole.slice(1)], 'node3')).toBe(false);
    expect(isInPlace(replaced, whole, 'node3')).toBe(true);
    // A new voter in addition to an odd number is not urgent (core/rebalancing/moves.ts).
    const five = [...four, 'node5'];
    const grown = controlRow({ members: five, placement: [five, three, three, three] });
    const hearing = view(three, { learners: ['node4', 'node5'] });
    expect(isInPlace(grown, [hearing, ...whole.slice(1)], 'node5')).toBe(true);
  });

  it('ignores groups without a known leader', () => {
    const silent = view(three, { leader: null });
    const views = [view(four), silent, silent, view(three)];
    expect(movesOf(row, views)).toMatchObject({ replicas: 3, remaining: 0, joining: [] });
  });
});

describe('a node that leaves', () => {
  const leaving = { node: 'node4', how: 'leaving', epoch: 2, groups: [0, 2].map(groupId) } as const;
  const row = controlRow({
    members: four,
    departures: [leaving],
    placement: [three, three, three, three],
  });

  it('is shown with its remaining groups; the node that replaces it is not shown as joining', () => {
    const views = [view(four), view(three), view(['node1', 'node2', 'node4']), view(three)];
    expect(movesOf(row, views)).toEqual({
      replicas: 9,
      remaining: 1,
      surplus: 1,
      joining: [],
      departures: [{ node: 'node4', how: 'leaving', groups: 2 }],
    });
    expect(isAllInPlace(row, [view(three), view(three), view(three), view(three)])).toBe(false);
  });
});

it('a higher replication factor does not make any node join', () => {
  const row = controlRow({ members: three, placement: [three, three, three] });
  const two = ['node1', 'node2'];
  expect(movesOf(row, [view(three), view(two), view(['node3', 'node1'])])).toMatchObject({
    remaining: 2,
    joining: [],
  });
});

describe('the balance', () => {
  it('is the highest share divided by the mean', () => {
    const views = [view(three), view(['node1', 'node2']), view(['node1'])];
    const shares = sharesOf(three, views);
    expect(shares[0]).toEqual({ name: 'node1', replicas: 3, leads: 3, keys: 15 });
    expect(balanceOf(shares)).toEqual({ replicas: 1.5, leads: 3, keys: 1.5 });
  });

  it('of an empty cluster is even', () => {
    expect(balanceOf(sharesOf(three, []))).toEqual({ replicas: 1, leads: 1, keys: 1 });
  });
});
