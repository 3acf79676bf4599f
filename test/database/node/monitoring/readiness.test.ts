// The reasons why a node is not ready.

import { expect, test } from 'vitest';
import { logIndex } from '../../../../src/core/model/ids.ts';
import { problemsOf } from '../../../../src/database/node/monitoring/pages.ts';
import { type Facts, monitoredNode } from './monitored-node.ts';

test.each<[string, Facts, readonly string[]]>([
  ['is ready when all its groups have a leader', {}, []],
  [
    'names all groups without a leader',
    { groups: { 0: { leader: null }, 2: { leader: null } } },
    ['the control group has no leader', 'partition 2 has no leader'],
  ],
  [
    'is not ready while it has many committed entries to apply',
    { groups: { 1: { commitIndex: logIndex(2000), appliedIndex: logIndex(999) } } },
    ['the replica of partition 1 is still catching up'],
  ],
  [
    'needs complete replicas of its partitions, but no vote in the control group',
    { replica: { isBehind: true } },
    [1, 2].map((partition) => `the replica of partition ${partition} is still catching up`),
  ],
  [
    'ignores replicas that wait for their removal',
    { groups: { 1: { leader: null } }, replica: { hasLeftGroup: true } },
    [],
  ],
  ['is not ready while it shuts down', { phase: 'shutting down' }, ['the node is shutting down']],
])('a node %s', (_, facts, problems) => {
  expect(problemsOf(monitoredNode(facts).node)).toEqual(problems);
});
