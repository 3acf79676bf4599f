// Tests which reports of a release the leader of the control group records (decision 008, rule 2).

import { expect, test } from 'vitest';
import { groupId } from '../../../src/core/model/ids.ts';
import { Departures } from '../../../src/core/rebalancing/moves.ts';
import { node1, node3 } from './world.ts';

const groups = [groupId(1)];

/** The leader is in term 2, and its applied state has a departure of epoch 5. */
function isRecorded({ epoch, appliedTerm }: { epoch: number; appliedTerm: number }): boolean {
  const proposed: unknown[] = [];
  const control = {
    raft: { isLeader: true, term: 2 },
    point: { term: appliedTerm },
    proposeOnce: (command: unknown) => proposed.push(command),
  };
  const replicas = { control, controlRow: { departures: [{ node: node3, epoch: 5, groups }] } };
  const departures = new Departures({ self: node1, replicas } as never);
  departures.onReport({ kind: 'report-released', node: node3, groups, epoch });
  return proposed.length > 0;
}

test('a report counts only for the departure that it names', () => {
  expect(isRecorded({ epoch: 5, appliedTerm: 2 })).toBe(true);
  expect(isRecorded({ epoch: 3, appliedTerm: 2 })).toBe(false);
});

test('a report does not count while the log may have a later departure', () => {
  expect(isRecorded({ epoch: 5, appliedTerm: 1 })).toBe(false);
});
