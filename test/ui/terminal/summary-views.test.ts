// Tests the cluster, consensus and data views with five nodes, 64 partitions and spread leaders.

import { expect, it } from 'vitest';
import { type ClusterReport, clusterReport } from '../../../src/cluster/status/report.ts';
import { logIndex, nodeId, term } from '../../../src/core/model/ids.ts';
import type { View } from '../../../src/ui/terminal/status-view.ts';
import {
  clusterLines,
  consensusLines,
  dataSummaryLines,
} from '../../../src/ui/terminal/summary-views.ts';
import { plain } from '../../../src/ui/terminal/text.ts';
import { cluster, group, nodeReport, status } from '../../cluster/status/report-facts.ts';
import { useTerminal } from './terminal.ts';

const names = ['node1', 'node2', 'node3', 'node4', 'node5'].map(nodeId);
const ids = Array.from({ length: 65 }, (_, id) => id);

/** Every group has its own commit index, and node2 is behind. Restarted nodes do not know their bytes. */
function reportWith(killed: readonly string[] = [], restarted: readonly string[] = []) {
  const groupsOf = (name: string) =>
    ids.flatMap((id) => {
      const voters = id === 0 ? names : [...names, ...names].slice(id % 5, (id % 5) + 3);
      if (!voters.includes(nodeId(name))) return [];
      const commitIndex = logIndex(1_000_000 + id);
      return group(id, {
        voters,
        role: voters[0] === name ? 'leader' : 'follower',
        term: term(1 + (id % 3)),
        commitIndex,
        lastIndex: commitIndex,
        appliedIndex: logIndex(commitIndex - (name === 'node2' ? id : 0)),
        conflicts: 1,
        ...(!restarted.includes(name) && { bytes: 1000 }),
      });
    });
  const dead = { state: 'killed', pid: null, keys: null, bytes: null } as const;
  const disturbances = 'cut from node3,node4,node5, slow +100ms';
  return clusterReport({
    cluster: { ...cluster, nodes: 5, partitions: 64 },
    nodes: names.map((name) => nodeReport(name, killed.includes(name) ? dead : { disturbances })),
    answers: names
      .filter((name) => !killed.includes(name))
      .map((name) => status(name, [], { groups: groupsOf(name) })),
  });
}

const textOf = async (view: View, report: ClusterReport) => (await view(report, plain)).join('\n');

it.each([0, 1, 3, 5])(
  'each view leaves room for hints on one screen with %i nodes killed',
  async (killed) => {
    useTerminal();
    for (const view of [clusterLines, consensusLines, dataSummaryLines]) {
      const text = await textOf(view, reportWith(names.slice(0, killed)));
      expect(text).not.toMatch(/.{81}|NaN|undefined|Infinity/);
      expect(text.split('\n').length).toBeLessThanOrEqual(19);
    }
  },
);

it('the cluster view explains a quorum of 3 among more nodes', async () => {
  const answers = [status('node1', [0, 1, 2]), status('node2', []), status('node3', [])];
  const nodes = names.slice(0, 4).map((name) => nodeReport(name));
  const text = await textOf(
    clusterLines,
    clusterReport({ cluster: { ...cluster, nodes: 4 }, nodes, answers }),
  );
  expect(text).toContain('leader node1 (term 4)  quorum OK 3/3  3 of 4 nodes vote');
  expect(text).toMatch(/node4 +up +learner/);
  expect(text).toContain('QUORUM needs 2 of 3 voters');
});

it('the consensus view folds the partitions of each leader, and names the slowest replica', async () => {
  const text = await textOf(consensusLines, reportWith(['node5']));
  expect(text).toMatch(/node1 +12 of 12 +1-3 +1000005-1000060 +60 \(node2\) +5 10 15 20 25 30 …/);
  expect(text).toMatch(/none +0 of 13/);
});

it('the data view counts each partition once, although no node has them all', async () => {
  const text = await textOf(dataSummaryLines, reportWith(['node5']));
  expect(text).toContain('DATA   1280 keys  64 KB');
  expect(text).toContain('conflicts 64');
  expect(text).toMatch(/2 of 3 +26 .*\n3 of 3 +25 .*\nunavailable +13 /);
});

it('the data view says what it does not know', async () => {
  expect(await textOf(dataSummaryLines, reportWith(names.slice(2)))).toContain(
    'at least 1020 keys',
  );
  expect(await textOf(dataSummaryLines, reportWith(names))).toContain('keys unknown');
  expect(reportWith([], ['node1']).data.bytes).toBe(64_000);
  expect(reportWith([], names.slice(2)).data.bytes).toBeNull();
  const nodes = names.map((name) => nodeReport(name, { bytes: null }));
  const restarted = await textOf(dataSummaryLines, { ...reportWith([], names), nodes });
  expect(restarted).toContain('unknown until a restarted node loads its keys');
  expect(restarted).not.toMatch(/\d K?B/);
});
