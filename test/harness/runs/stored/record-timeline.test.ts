// How the recording of a run begins and ends.

import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import type { Cluster } from '../../../../src/cluster/cluster.ts';
import { followTimeline, timelineMs } from '../../../../src/harness/inspection/timelines.ts';
import { fromMoment, recordTimeline } from '../../../../src/harness/runs/stored/record-timeline.ts';
import type { Run } from '../../../../src/harness/runs/stored/runs.ts';
import type { TimelineEvent } from '../../../../src/timeline/event.ts';
import { State } from '../../../../src/ui/viewer/page/state/shown-state.ts';

vi.mock('../../../../src/harness/inspection/timelines.ts', { spy: true });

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

it('has what happened during a first round that outlasted the run', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'dsys-timeline-'));
  const over = new AbortController();
  vi.mocked(followTimeline).mockImplementation(async function* () {
    over.abort();
    for (const term of [1, 2, 3]) yield [elected(timelineMs(), 'node1', term)];
  });
  await recordTimeline({ file: {} } as Cluster, { directory: directory.path } as Run, over.signal);
  const text = readFileSync(join(directory.path, 'timeline.jsonl'), 'utf8');
  expect(text.match(/"term":\d/g)).toEqual(['"term":1', '"term":2']);
});
