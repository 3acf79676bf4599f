// Tests which node counts as the leader of a group if the reports have different terms.

import { expect, it } from 'vitest';
import { groupViews } from '../../../src/database/status/group-views.ts';

const voters = ['node1', 'node2', 'node3'];

/** Each report has the role, the term and the leader that a voter knows. */
function viewOf(...reports: [string, number, string | null][]) {
  const answers = reports.map(([role, term, leader], at) => ({
    node: voters[at],
    groups: [{ group: 0, role, term, leader, voters }],
  }));
  return groupViews(answers as never, 1)[0];
}

it('keeps a leader whose majority has not heard of a newer term', () => {
  const view = viewOf(['leader', 1, 'node1'], ['follower', 1, 'node1'], ['candidate', 2, null]);
  expect(view).toMatchObject({ leader: 'node1', term: 1 });
});

it('has no leader once a majority is in a newer term', () => {
  const view = viewOf(['leader', 1, 'node1'], ['follower', 2, null], ['candidate', 2, null]);
  expect(view).toMatchObject({ leader: null, term: 2 });
});

it('prefers the leader of the newest term to reports from before its election', () => {
  const view = viewOf(['leader', 1, 'node1'], ['follower', 1, 'node1'], ['leader', 2, 'node3']);
  expect(view).toMatchObject({ leader: 'node3', term: 2 });
});
