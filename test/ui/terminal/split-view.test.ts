// What a person is told about the sides of a split.

import { expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { groupOfKey } from '../../../src/foundation/wire/key-hash.ts';
import { type SplitFacts, splitLines } from '../../../src/ui/terminal/split-view.ts';

const namesUpTo = (count: number) => Array.from({ length: count }, (_, at) => `node${at + 1}`);

interface Setup {
  readonly nodes: readonly string[];
  readonly states?: Readonly<Record<string, string>>;
  readonly removed?: readonly string[];
  readonly algorithm?: 'raft' | 'pbft';
  readonly partitions?: readonly (readonly string[])[];
  readonly services?: SplitFacts['services'];
  readonly otherFaults?: readonly string[];
}

function linesAfter(groups: readonly (readonly string[])[], setup: Setup): readonly string[] {
  const { nodes, states = {}, algorithm = 'raft', partitions = [nodes] } = setup;
  const report = {
    nodes: nodes.map((name) => ({ name, state: states[name] ?? 'up' })),
    membership: { removed: setup.removed ?? [] },
    consensus: {
      algorithm,
      control: { voters: nodes.filter((node) => !setup.removed?.includes(node)) },
      partitions: partitions.map((replicas) => ({ replicas })),
    },
  } as unknown as SplitFacts['report'];
  const sides = groups.map((group) => group.map(nodeId));
  const split = { kind: 'partition', groups: sides, oneWay: false, breaks: false } as const;
  const { services = [], otherFaults = [] } = setup;
  return splitLines(split, { report, services, otherFaults });
}

test('three nodes that hold everything need one line for each side', () => {
  expect(linesAfter([['node1']], { nodes: namesUpTo(3) })).toEqual([
    'node1: 1 of 3 nodes, no majority',
    'node2 node3: 2 of 3 nodes, a majority',
    'try both sides:',
    '  1 of 3 replicas, fails:    dsys put side node1 --via node1',
    '  2 of 3 replicas, succeeds: dsys put side node2 --via node2',
  ]);
});

const onTheLeft = ['node1', 'node2', 'node3'];
const onTheRight = ['node2', 'node4', 'node5'];

test('on five nodes, the key has its majority where the control group has', () => {
  const partitions = [1, 2].map((id) => (id === groupOfKey('side', 2) ? onTheLeft : onTheRight));
  const lines = linesAfter([['node1', 'node2']], { nodes: namesUpTo(5), partitions });
  const [, key = ''] = /; (\w+) has/.exec(lines.join('\n')) ?? [];
  expect(partitions[groupOfKey(key, 2) - 1]).toBe(onTheRight);
  expect(lines).toEqual([
    'node1 node2: 2 of 5 nodes, no majority in the control group',
    '  has most of the replicas of 1 of 2 partitions',
    'node3 node4 node5: 3 of 5 nodes, a majority in the control group',
    '  has most of the replicas of 1 of 2 partitions',
    `try both sides; ${key} has its replicas on node2 node4 node5:`,
    `  1 of 3 replicas, fails:    dsys put ${key} node2 --via node2`,
    `  2 of 3 replicas, succeeds: dsys put ${key} node4 --via node4`,
  ]);
});

test('if there is no such key, the puts say that the smaller side succeeds', () => {
  const lines = linesAfter([['node1', 'node2']], { nodes: namesUpTo(5), partitions: [onTheLeft] });
  expect(lines.slice(-2)).toEqual([
    '  2 of 3 replicas, succeeds: dsys put side node1 --via node1',
    '  1 of 3 replicas, fails:    dsys put side node3 --via node3',
  ]);
});

test.each(['killed', 'paused'])('a %s node does not count, and no put goes through it', (state) => {
  const lines = linesAfter([['node1']], { nodes: namesUpTo(3), states: { node2: state } });
  expect(lines.slice(1)).toEqual([
    `node2 node3: 1 of 3 nodes (node2 ${state}), no majority`,
    'try both sides:',
    '  1 of 3 replicas, fails:    dsys put side node1 --via node1',
    '  1 of 3 replicas, fails:    dsys put side node3 --via node3',
  ]);
});

test('a removed node is neither counted nor named', () => {
  const setup = { nodes: namesUpTo(4), removed: ['node4'], partitions: [namesUpTo(3)] };
  expect(linesAfter([['node1']], setup)[1]).toBe('node2 node3: 2 of 3 nodes, a majority');
});

test('a side without a running node cannot be tried', () => {
  const lines = linesAfter([['node1']], { nodes: namesUpTo(3), states: { node1: 'stopped' } });
  expect(lines).toEqual([
    'node1: 0 of 3 nodes (node1 stopped), no majority',
    'node2 node3: 2 of 3 nodes, a majority',
  ]);
});

test('nothing is promised for sides that overlap, or without naming the other faults', () => {
  const bridge = [namesUpTo(3), ['node3', 'node4', 'node5']];
  const lines = linesAfter(bridge, { nodes: namesUpTo(5), otherFaults: ['f1'] });
  expect(lines.slice(-2)).toEqual([
    'the sides overlap, so it also matters which of them reach a leader',
    'other active faults may change this: f1',
  ]);
});

test('four of seven nodes can decide with Raft, but not with PBFT', () => {
  const larger = (algorithm: 'raft' | 'pbft') =>
    linesAfter([namesUpTo(3)], { nodes: namesUpTo(7), algorithm })[1];
  expect(larger('raft')).toBe('node4 node5 node6 node7: 4 of 7 nodes, a majority');
  expect(larger('pbft')).toBe('node4 node5 node6 node7: 4 of 7 nodes, no quorum');
});

test('with several services, each counts its own running nodes, unless it has only one', () => {
  const services = [
    { name: 'app', count: 1 },
    { name: 'redis', count: 3 },
  ];
  const nodes = ['app1', 'redis1', 'redis2', 'redis3'];
  expect(
    linesAfter([['app1', 'redis1']], { nodes, services, states: { redis3: 'killed' } }),
  ).toEqual(['app1 redis1: 1 of 3 redis nodes', 'redis2 redis3: 1 of 3 redis nodes']);
});

test('--via is suggested for Raft, but not for PBFT, whose clients ask all nodes', () => {
  const textFor = (algorithm: 'raft' | 'pbft') =>
    linesAfter([['node1']], { nodes: namesUpTo(4), algorithm }).join();
  expect(textFor('raft')).toContain('--via');
  expect(textFor('pbft')).not.toContain('--via');
});
