// Tests which replica a rescue takes.

import { expect, test } from 'vitest';
import { groupId, logIndex, nodeId, term } from '../../../src/core/model/ids.ts';
import type { SurvivingReplica } from '../../../src/core/rescue/partition.ts';
import { rescue } from '../../../src/core/rescue/rescue.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';
import { memberOf } from '../node/world.ts';

const group = groupId(1);
const bootstrap = {
  members: ['a', 'b'].map((name) => memberOf(nodeId(name), name)),
  settings: { replicationFactor: 2, partitions: 1, resolver: 'lww', deadNodeTimeoutMs: 1 },
  featureLevel: 1,
} as const;

function replica(name: string, lastTerm: number, lastIndex: number): SurvivingReplica {
  const start = { term: term(lastTerm), index: logIndex(lastIndex) };
  const empty = { rows: [], tombstones: [], entries: [], tentative: [], find: () => null };
  return { ...empty, node: nodeId(name), group, start, point: null };
}

test.each([
  ['a later term wins over a longer log', replica('a', 2, 5), replica('b', 1, 9)],
  ['the longer log wins within a term', replica('a', 2, 6), replica('b', 2, 5)],
])('%s (Raft paper, section 5.4.1)', (_, newer, older) => {
  expect(rescue([newer, older], bootstrap, hashText).partitions.get(group)?.replica).toBe(newer);
  expect(rescue([older, newer], bootstrap, hashText).partitions.get(group)?.replica).toBe(newer);
});
