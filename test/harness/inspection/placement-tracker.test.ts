// The events about partitions, for sequences of reports that a real cluster gives only by chance.

import { expect, it } from 'vitest';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { PlacementTracker } from '../../../src/harness/inspection/placement-tracker.ts';
import { clusterStateAt, eventsOfState } from '../../../src/timeline/cluster-state.ts';
import { describeMoves } from '../../../src/timeline/placement.ts';
import {
  cluster,
  controlRow,
  group,
  nodeReport,
  status,
} from '../../cluster/status/report-facts.ts';

const nodesIn = (digits: string) => [...digits].map((digit) => nodeId(`node${digit}`));
const members = nodesIn('1234');

/** `123 124` means that partition 1 is on the nodes 1, 2 and 3, and partition 2 on 1, 2 and 4. */
function reportOf(
  epoch: number,
  desired: string,
  { voters = desired, down = '', replaced = '' } = {},
) {
  const rowsOf = (text: string) => ['123', ...text.split(' ')].map(nodesIn);
  const running = members.filter((name) => !nodesIn(down).includes(name));
  const answers = running.map((name) => {
    const groups = rowsOf(voters).flatMap((row, id) =>
      row.includes(name)
        ? group(id, { voters: row, role: row[0] === name ? 'leader' : 'follower' })
        : [],
    );
    return status(name, [], { groups });
  });
  const nodes = members.map((name) =>
    nodeReport(name, {
      state: running.includes(name) ? 'up' : 'killed',
      joinedAt: name === replaced ? '2027' : '2026',
    }),
  );
  const row = { ...controlRow({ members, placement: rowsOf(desired) }), epoch };
  return clusterReport({ cluster, nodes, answers, control: running.length > 0 ? row : null });
}

function track(...reports: ReturnType<typeof reportOf>[]) {
  const tracker = new PlacementTracker();
  const events = reports.flatMap((report, t) => tracker.onReport(report, t));
  const state = clusterStateAt(events, reports.length);
  const partitions = [...state.partitions.values()];
  const notes = events.flatMap((event) => (event.kind === 'note' ? event.text : []));
  return { state, partitions, notes, moves: describeMoves(partitions) };
}

const start = reportOf(1, '123 123');
const moving = reportOf(2, '123 124', { voters: '123 123' });
const moved = reportOf(2, '123 124');

it('shows a planned replica as moving, and reports no share before it votes', () => {
  expect(track(start, moving)).toMatchObject({
    partitions: [
      { state: 'healthy' },
      { state: 'moving', voters: nodesIn('123'), nonVoters: ['node4'] },
    ],
    notes: [],
    moves: '0 of 1 move done',
  });
});

it('does not remember replicas on a node that has left just before all others stopped', () => {
  const stopped = reportOf(2, '123 124', { down: '1234' });
  const nodes = stopped.nodes.filter(({ name }) => name !== 'node3');
  const { partitions } = track(start, reportOf(2, '124 124', { voters: '123 123' }), {
    ...stopped,
    nodes,
  });
  expect(partitions.flatMap(({ voters, nonVoters }) => [...voters, ...nonVoters])).not.toContain(
    'node3',
  );
});

it('reports the share once, whether or not it saw the moves in progress', () => {
  const notes = ['1 of 6 replicas (17%) moved, all to node4; 5 stayed in place'];
  expect(track(start, moving, moved, moved).notes).toEqual(notes);
  expect(track(start, moved).notes).toEqual(notes);
});

it('reports no share of a change whose beginning it has missed', () => {
  expect(track(moving, moved)).toMatchObject({ notes: [], moves: null });
});

it('counts changes that overlap as one, and later ones separately', () => {
  const next = reportOf(3, '134 124');
  expect(track(start, moving, next).moves).toMatch(/^2 of 6 /);
  expect(track(start, moved, next).moves).toMatch(/^1 of 6 /);
});

it('counts the replicas of a replaced node, although the placement is the same', () => {
  expect(track(start, reportOf(3, '123 123', { replaced: 'node2' })).moves).toBe(
    '2 of 6 replicas (33%) were copied, all to node2; 4 stayed in place',
  );
});

it('counts both steps of a replacement', () => {
  const steps = [reportOf(2, '134 134'), reportOf(3, '124 123', { replaced: 'node2' })];
  expect(track(start, ...steps).moves).toBe('3 of 6 replicas (50%) moved; 3 stayed in place');
});

it('does not count dropped replicas as moved', () => {
  expect(track(start, reportOf(2, '12 13')).moves).toBe('2 of 6 replicas were dropped; none moved');
});

it('ignores an earlier placement from a node that is behind', () => {
  const { partitions } = track(moved, reportOf(1, '123 123', { voters: '123 124' }));
  expect(partitions[1]).toMatchObject({ state: 'healthy', nonVoters: [] });
});

it('knows where a partition is while none of its replicas responds', () => {
  const lost = { state: 'unavailable', voters: nodesIn('123'), usable: [] };
  expect(track(reportOf(1, '123 123', { down: '123' })).partitions[1]).toMatchObject(lost);
  expect(track(moving, reportOf(2, '123 124', { down: '1234' })).partitions[1]).toMatchObject(lost);
});

it('keeps the partitions when old events are dropped, and recognizes those that say nothing new', () => {
  const { state, partitions } = track(start, moved);
  state.apply({ t: 5, kind: 'opening', source: 'live', cluster: 'lab', epochMs: 0, partitions: 2 });
  const restored = clusterStateAt(eventsOfState(state.clone()), 5);
  expect(partitions.map((event) => restored.shows(event))).toEqual([true, true]);
  expect(track(start).partitions.map((event) => restored.shows(event))).toEqual([true, false]);
});
