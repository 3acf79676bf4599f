// Tests that `dsys status` calls a partition available only if it can commit.

import { expect, it } from 'vitest';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import type { LiveEffect } from '../../../src/foundation/faults/kinds.ts';
import { cluster, group, names, nodeReport, peerStatus, status } from './report-facts.ts';

const nodes = names.map((name) => nodeReport(name));
const slowDisk = (node: string, delayMs: number): LiveEffect => ({
  kind: 'disk-slow',
  node: nodeId(node),
  delayMs,
});
const allLinks = { from: names.map(nodeId), to: [], oneWay: false };

it.each<[string, number, LiveEffect[]]>([
  ['one stalled disk', 0, [slowDisk('node2', 10_000)]],
  ['slow disks', 0, names.map((node) => slowDisk(node, 100))],
  [
    'a stalled and a full disk',
    2,
    [slowDisk('node2', 10_000), { kind: 'disk-full', node: nodeId('node3') }],
  ],
  [
    'a leader that the next write replaces',
    0,
    [{ kind: 'drop', message: 'append', ...allLinks, from: [nodeId('node1')] }],
  ],
  ['dropped entries', 2, [{ kind: 'drop', message: 'append', ...allLinks }]],
  ['dropped acknowledgments', 2, [{ kind: 'drop', message: 'appended', ...allLinks }]],
])('with %s, %i idle partitions are unavailable', (_, unavailable, effects) => {
  const answers = [status('node1', [0, 1, 2]), status('node2', []), status('node3', [])];
  expect(clusterReport({ cluster, nodes, answers, effects }).data.unavailable).toBe(unavailable);
});

it('a leader that does not respond to clients counts only while its followers hear from it', () => {
  const groups = [0, 1, 2].map((number) => group(number, { leader: nodeId('node1') }));
  const partitionAfter = (silentMs: number) => {
    const peers = [peerStatus('node1', { silentMs })];
    const answers = ['node2', 'node3'].map((name) => status(name, [], { groups, peers }));
    return clusterReport({ cluster, nodes, answers, effects: [] }).consensus.partitions[0];
  };
  expect(partitionAfter(5)).toMatchObject({
    leader: 'node1',
    available: true,
    copies: 2,
    unseen: 1,
  });
  expect(partitionAfter(5000)).toMatchObject({ leader: null, available: false });
});
