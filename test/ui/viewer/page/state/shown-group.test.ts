// The picture of five nodes tells the control group from the partition of the selected key.

import { expect, it } from 'vitest';
import type { Role } from '../../../../../src/database/events/node-events.ts';
import { clusterStateAt } from '../../../../../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../../../src/timeline/event.ts';
import {
  describeNode,
  sideWords,
  summaryOf,
} from '../../../../../src/ui/viewer/page/descriptions.ts';
import { controlGroup, groupToShow } from '../../../../../src/ui/viewer/page/state/shown-group.ts';

const left = ['node1', 'node2'];
const right = ['node3', 'node4', 'node5'];
const role = (node: string, group: number, role: Role, term: number): TimelineEvent => {
  return { t: 1, kind: 'role', node, group, role, term, leader: null };
};
const split: readonly TimelineEvent[] = [
  { t: 0, kind: 'opening', cluster: 'lab', source: 'live', epochMs: 0, partitions: 1 },
  ...left.map((node) => role(node, 0, 'candidate', 2)),
  ...right.map((node) => role(node, 0, node === 'node4' ? 'leader' : 'follower', 3)),
  role('node1', 1, 'leader', 1),
  role('node2', 1, 'follower', 1),
  role('node3', 1, 'candidate', 1),
];

function picture(key: string, events = split) {
  const state = clusterStateAt(events, 9);
  const group = groupToShow(key, state);
  return {
    sides: [left, right].map((side) => sideWords(side, state, group)),
    nodes: state.sortedNodes.map((node) => describeNode(node, state, group)),
  };
}

it('names the control group where a side without its leader can still lead partitions', () => {
  expect(summaryOf(clusterStateAt(split, 9))).toContain('node4 leads the control group in term 3');
  expect(picture('').sides).toEqual([
    '2 of 5 nodes: no leader of the control group',
    '3 of 5 nodes: node4 leads the control group in term 3',
  ]);
});

it('follows the partition of the selected key', () => {
  const { sides, nodes } = picture('cart');
  expect(sides).toEqual([
    '2 replicas of cart: node1 leads in term 1',
    '1 replica of cart: no leader',
  ]);
  expect(nodes[0]).toContain('node1: leader, term 1');
  expect(nodes[3]).toContain('node4: no replica');
});

it.each(['killed', 'paused'] as const)('does not count a %s node', (condition) => {
  const events = [...split, { t: 2, kind: 'condition', node: 'node1', condition } as const];
  expect(picture('', events).sides[0]).toBe('1 of 5 nodes running: no leader of the control group');
  expect(picture('cart', events).sides[0]).toBe('1 replica of cart: no leader');
});

it('stays with the only group of a cluster whose partitions elect no leaders', () => {
  const events = split.filter((event) => event.kind !== 'role' || event.group === 0);
  expect(groupToShow('cart', clusterStateAt(events, 9))).toBe(controlGroup);
});
