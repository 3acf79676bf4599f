// What the statuses of the other nodes show about one that does not respond.

import { expect, it } from 'vitest';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { cluster, group, names, nodeReport, peerStatus, status } from './report-facts.ts';

const nodes = names.map((name) => nodeReport(name));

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
