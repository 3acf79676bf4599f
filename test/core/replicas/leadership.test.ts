// When a group returns to its preferred leader.

import { expect, test, vi } from 'vitest';
import { type LeadershipOptions, PreferredLeaders } from '../../../src/core/replicas/leadership.ts';

/** node2 leads, node1 is preferred and looks prompt, and node3 is as given. */
function transfersWith(third: { mode: string; learner: boolean; isReachable: boolean }): unknown[] {
  const transferLeadership = vi.fn();
  const first = { node: 'node1', mode: 'replicate', learner: false, caughtUp: true, prompt: true };
  const raft = {
    isLeader: true,
    configuration: { voters: ['node1', 'node2', 'node3'] },
    progressOf: () => [first, { node: 'node3', ...third }],
    transferLeadership,
  };
  const options = {
    self: 'node2',
    replicas: {
      all: [{ group: 0, raft, voters: raft.configuration.voters, touch: vi.fn() }],
      controlRow: { settings: { leaders: 'spread' }, placement: [raft.configuration.voters] },
    },
    liveness: {
      wellTicks: () => 1000,
      isSteady: () => true,
      reachable: (node: string) => node !== 'node3' || third.isReachable,
    },
  };
  new PreferredLeaders(options as unknown as LeadershipOptions).tick(1000);
  return transferLeadership.mock.calls.flat();
}

test('a leadership is not returned while a voter receives a snapshot', () => {
  const receiving = { mode: 'snapshot', learner: false, isReachable: true };
  expect(transfersWith(receiving)).toEqual([]);
  for (const other of [{ mode: 'replicate' }, { learner: true }, { isReachable: false }])
    expect(transfersWith({ ...receiving, ...other })).toEqual(['node1']);
});
