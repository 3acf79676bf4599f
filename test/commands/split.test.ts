// What a person is told about the sides of a split.

import { expect, test } from 'vitest';
import { sharesOfServices, sidesOf } from '../../commands/split.ts';
import { nodeId } from '../../src/core/model/ids.ts';

const nodes = [1, 2, 3, 4, 5, 6, 7].map((number) => nodeId(`node${number}`));
const groups = [nodes.slice(0, 3)];
const split = { kind: 'partition', groups, oneWay: false, breaks: false } as const;

test('four of seven nodes can decide with Raft, but not with PBFT', () => {
  const sides = (consensus: 'raft' | 'pbft') =>
    sidesOf(split, { nodes, consensus }).map((side) => [side.nodes.length, side.hasQuorum]);
  expect(sides('raft')).toEqual([
    [3, false],
    [4, true],
  ]);
  expect(sides('pbft')).toEqual([
    [3, false],
    [4, false],
  ]);
});

test('with several services, each counts its own nodes, unless it has only one', () => {
  const app = { name: 'app', count: 1 };
  const services = [app, { name: 'redis', count: 3 }, { name: 'sentinel', count: 5 }];
  expect(sharesOfServices(['app1', 'redis1', 'sentinel1', 'sentinel4'], services)).toEqual([
    'app1 redis1 sentinel1 sentinel4: 1 of 3 redis nodes, 2 of 5 sentinel nodes',
  ]);
  expect(sharesOfServices(['app1'], [app, { name: 'db', count: 1 }])).toEqual([]);
});
