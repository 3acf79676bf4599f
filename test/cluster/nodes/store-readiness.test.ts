// Tests what `up` waits for if every node already has a process.

import { describe, expect, it } from 'vitest';
import { assertEnoughRun, missingIn } from '../../../src/cluster/nodes/store-readiness.ts';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { cluster, names, nodeReport, status } from '../status/report-facts.ts';

const led = [status('node1', [1, 2]), status('node2', [0]), status('node3', [])];
const leaderless = names.map((name) => status(name, []));
const nodes = names.map((name) => nodeReport(name));

describe('a cluster whose nodes all have a process', () => {
  it('is available when every partition has a leader', () => {
    expect(missingIn(clusterReport({ cluster, nodes, answers: led }))).toEqual([]);
  });

  it('is not available while a node is starting', () => {
    const starting = nodeReport('node3', { state: 'starting', keys: null });
    const mixed = [...nodes.slice(0, 2), starting];
    const report = clusterReport({ cluster, nodes: mixed, answers: led.slice(0, 2) });
    expect(missingIn(report)).toEqual(['node3 is starting']);
  });

  it('is not available while partitions have no leader', () => {
    const report = clusterReport({ cluster, nodes, answers: leaderless });
    expect(missingIn(report)).toEqual(['2 partitions have no leader']);
  });

  it('cannot become available if too many nodes are paused', () => {
    const pausedNodes = (count: number) =>
      names.map((name, index) => nodeReport(name, { state: index < count ? 'paused' : 'up' }));
    expect(() => assertEnoughRun(pausedNodes(1), 2)).not.toThrow();
    expect(() => assertEnoughRun(pausedNodes(2), 2)).toThrow('node1, node2 are paused');
  });
});
