// What is left of the faults when a node leaves the cluster.

import { expect, test } from 'vitest';
import { effectWithout } from '../../../src/cluster/faults/faults.ts';
import { nodeId } from '../../../src/core/model/ids.ts';

const [node1, node2, node4] = ['node1', 'node2', 'node4'].map(nodeId) as [never, never, never];
const slow = { kind: 'slow', delayMs: 100, jitterMs: 0, oneWay: false } as const;
const partition = { kind: 'partition', oneWay: false, breaks: false } as const;

test('nothing of its own, so that a later node with its name has no faults', () => {
  const gone = [
    { kind: 'isolate', node: node4, breaks: false } as const,
    { ...partition, groups: [[node4]] },
    { ...partition, oneWay: true, groups: [[node4], [node1]] },
    { ...slow, from: [node4], to: [] },
    { ...slow, from: [node1], to: [node4] },
  ];
  for (const effect of gone) expect(effectWithout(effect, 'node4')).toBeNull();
});

test('what concerns other nodes', () => {
  const both = { ...partition, groups: [[node1, node4], [node2]] };
  expect(effectWithout(both, 'node4')).toEqual({ ...partition, groups: [[node1], [node2]] });
  const links = { ...slow, from: [node1, node4], to: [] };
  expect(effectWithout(links, 'node4')).toEqual({ ...slow, from: [node1], to: [] });
  const others = { ...slow, from: [node1], to: [node2] };
  expect(effectWithout(others, 'node4')).toBe(others);
});
