// How the recording of a run begins.

import { expect, it } from 'vitest';
import { fromMoment } from '../../../../src/harness/runs/stored/record-timeline.ts';
import type { TimelineEvent } from '../../../../src/timeline/event.ts';
import { State } from '../../../../src/ui/viewer/page/state/shown-state.ts';

const elected = (t: number, node: string, term: number): TimelineEvent => ({
  t,
  kind: 'role',
  node,
  group: 0,
  role: 'leader',
  term,
  leader: node,
});

it('the past becomes the initial state, and only what follows is listed as events', () => {
  const events = fromMoment(100, [
    { t: 1, kind: 'opening', source: 'recorded', cluster: 'lab', epochMs: null, partitions: 1 },
    { t: 1, kind: 'condition', node: 'node1', condition: 'up' },
    { t: 2, kind: 'condition', node: 'node2', condition: 'up' },
    elected(3, 'node1', 1),
    elected(50, 'node1', 2),
    { t: 130, kind: 'condition', node: 'node2', condition: 'killed' },
  ]);
  const state = new State({ now: () => 0, autoplay: false });
  state.add(events);
  expect(state.lines).toMatchObject([{ t: 130, text: 'node2 was killed' }]);
  const start = state.eventStore.clusterStateAt(100);
  expect(start.leaderOf(0)).toEqual({ node: 'node1', term: 2 });
  expect(start.sortedNodes.map(({ condition }) => condition)).toEqual(['up', 'up']);
});
