// The rates of the hottest partitions, from the counters of the nodes to the screen of `dsys top`.

import { expect, it } from 'vitest';
import { LoadTracker } from '../../../src/cluster/status/load-tracker.ts';
import { groupId, incarnation, nodeId } from '../../../src/core/model/ids.ts';
import { clusterStateAt, eventsOfState } from '../../../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { plain } from '../../../src/ui/terminal/text.ts';
import { TopView } from '../../../src/ui/terminal/top-view.ts';

type Counts = readonly [group: number, reads: number, writes: number];

function status(node: string, uptimeMs: number, counts: readonly Counts[] | null, start = 1) {
  const requests = counts?.map(([id, reads, writes]) => ({ group: groupId(id), reads, writes }));
  return {
    node: nodeId(node),
    incarnation: incarnation(start),
    uptimeMs,
    ...(requests && { requests }),
  };
}

/** Returns the events for the last of the rounds, which are two seconds apart. */
function track(...rounds: readonly ReturnType<typeof status>[][]) {
  const tracker = new LoadTracker();
  return rounds.map((each, at) => tracker.onStatuses(each, ['a', 'b'], 2000 * at)).at(-1) ?? [];
}

const busy = () =>
  track(
    [status('a', 1000, [[1, 500, 500]]), status('b', 5000, [])],
    [
      status('a', 3000, [
        [1, 500, 700],
        [2, 200, 0],
      ]),
      status('b', 9000, [[2, 800, 0]]),
    ],
  );

it('adds the rates of all nodes, each over its own interval', () => {
  const hottest = [
    { id: 2, reads: 300, writes: 0, share: 0.75 },
    { id: 1, reads: 0, writes: 100, share: 0.25 },
  ];
  expect(busy()).toEqual([{ t: 2000, kind: 'load', total: 400, hottest, unobserved: [] }]);
});

it('lists five partitions, with their shares of all', () => {
  const counts = Array.from({ length: 10 }, (_, at) => [at + 1, 20, 0] as const);
  const [load] = track([status('a', 0, [])], [status('a', 2000, counts)]);
  expect(load?.hottest.map(({ share }) => share)).toEqual([0.1, 0.1, 0.1, 0.1, 0.1]);
});

const earlier = status('a', 1000, [[1, 50, 50]]);

it('has no hot partition while the cluster is idle', () => {
  expect(track([earlier], [{ ...earlier, uptimeMs: 3000 }])).toMatchObject([
    { total: 0, hottest: [] },
  ]);
});

it.each([
  ['has responded only once', [[earlier]]],
  ['was restarted', [[earlier], [status('a', 3000, [[1, 90, 90]], 2)]]],
  ['was replaced', [[earlier], [status('a', 3000, [[1, 10, 90]])]]],
  ['has no counters', [[status('a', 1000, null)], [status('a', 3000, null)]]],
  ['missed a status', [[earlier], [], [status('a', 5000, [[1, 90, 90]])]]],
  ['was last asked an hour ago', [[earlier], [status('a', 3_600_000, [[1, 90_000, 90]])]]],
])('has no rate for a node that %s', (_, rounds) => {
  expect(track(...rounds)).toMatchObject([{ total: null, hottest: [], unobserved: ['a', 'b'] }]);
});

const replicas = { voters: ['a'], usable: ['a'], nonVoters: [], moves: [] };
const cluster: readonly TimelineEvent[] = [
  { t: 0, kind: 'opening', source: 'live', cluster: 'lab', epochMs: 0, partitions: 2 },
  { t: 0, kind: 'condition', node: 'a', condition: 'up' },
  { t: 0, kind: 'partition', id: 2, state: 'healthy', leader: 'a', ...replicas },
];

function top(events: readonly TimelineEvent[], rows = 24): readonly string[] {
  const view = new TopView();
  view.apply([...cluster, ...events]);
  return view.draw({ columns: 80, rows, now: 2000, palette: plain });
}

it('is a table in dsys top while there are requests', () => {
  expect(top(busy()).join('\n')).toContain(
    [
      'HOT PARTITION  LEADER  READS/S  WRITES/S   SHARE',
      '2              a           300         0   75.0%  ███████████████·····',
      '1              -             0       100   25.0%  █████···············',
    ].join('\n'),
  );
  expect(top([...busy(), ...track([earlier])])).toEqual(top([]));
});

it('names the nodes that are missing, and fits a screen of any height', () => {
  const partial = track([earlier], [status('a', 3000, [[1, 51, 50]])]);
  expect(top(partial)).toContain('0.5 requests/s in all, not counting b');
  for (let rows = 2; rows < 24; rows++) {
    const lines = top(partial, rows);
    expect(lines.length).toBeLessThanOrEqual(rows);
    expect(/HOT/.test(lines.join())).toBe(/100\.0%/.test(lines.join()));
  }
});

it('is kept when old events are dropped', () => {
  const state = clusterStateAt([...cluster, ...busy()], 2000).clone();
  expect(clusterStateAt(eventsOfState(state), 2000).load).toEqual(busy()[0]);
});
