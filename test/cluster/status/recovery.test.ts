// Tests the hints of `dsys status`, and that members reported by a node that was cut off are recognized.

import { describe, expect, it } from 'vitest';
import { faultReport } from '../../../src/cluster/faults/faults.ts';
import { isOutdated } from '../../../src/cluster/membership/pending-moves.ts';
import { recoverySteps } from '../../../src/cluster/status/recovery.ts';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import type { NodeState } from '../../../src/database/status/reachability.ts';
import { adviceText } from '../../../src/foundation/errors.ts';
import { cluster, controlRow, names, nodeReport, status } from './report-facts.ts';

const answers = [status('node1', [1]), status('node2', [0]), status('node3', [2])];
const placement = [names, names, names];

function stepsFor(
  states: readonly NodeState[],
  more: Partial<Parameters<typeof clusterReport>[0]> = {},
) {
  const nodes = names.map((name, at) => nodeReport(name, { state: states[at] ?? 'up' }));
  const report = clusterReport({ cluster, nodes, answers, ...more });
  return recoverySteps(report).map((step) => adviceText(step));
}

describe('the status', () => {
  it('of a healthy cluster has no hint', () => {
    expect(stepsFor([])).toEqual([]);
  });

  it('ends faults and brings nodes back before it finishes changes of the members', () => {
    const effect = { kind: 'isolate', node: nodeId('node1'), breaks: false } as const;
    const faults = [faultReport({ id: 'f1', since: 0, expires: null, effect })];
    const control = controlRow({ members: ['node1', 'node2', 'node4'], placement });
    expect(stepsFor(['killed', 'paused', 'stopped'], { faults, control })).toEqual([
      'end the fault: dsys heal f1',
      'resume the paused node: dsys resume node2',
      'start the stopped node: dsys start node1',
      'node4 has not finished joining; continue with: dsys join node4',
      'node3 was removed from the cluster; run dsys replace node3 (adds it again with a new disk) ' +
        'or dsys leave node3 (takes it off the list)',
    ]);
  });

  it('brings back the Redis gateway', () => {
    const redis = { name: 'redis.gateway', address: '', pid: null, uptimeMs: null };
    expect(stepsFor([], { redis: { ...redis, state: 'killed' } })).toEqual([
      'start the Redis gateway: dsys start redis',
    ]);
  });

  it.each<[readonly NodeState[], string]>([
    [['stopped', 'killed', 'stopped'], 'dsys up'],
    [['up', 'unreachable'], 'dsys restart node2'],
    [['suspect'], 'dsys wait --for converged'],
  ])('of nodes that are %j suggests %s', (states, command) => {
    expect(stepsFor(states)).toEqual([expect.stringContaining(command)]);
  });
});

describe('a list of members', () => {
  const row = controlRow({ members: names, placement });
  const { members } = controlRow({ members: [...names, 'node4'], placement });

  it('is outdated if it lacks a node that has joined, or has one that has left', () => {
    expect(isOutdated(row, { members, removed: [] })).toBe(true);
    const removed = members.slice(0, 1).map((member) => ({ ...member, at: '' }));
    expect(isOutdated(row, { members: row.members.slice(1), removed })).toBe(true);
  });

  it('is not outdated if it is ahead of cluster.json', () => {
    expect(isOutdated(row, { members: row.members.slice(1), removed: [] })).toBe(false);
    expect(isOutdated({ ...row, removed: members.slice(3) }, { members, removed: [] })).toBe(false);
  });
});
