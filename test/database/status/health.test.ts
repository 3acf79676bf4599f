// Tests the word and the reason with which `dsys status`, `dsys top` and the web UI begin.

import { expect, it } from 'vitest';
import { logIndex, nodeId } from '../../../src/core/model/ids.ts';
import {
  assessHealth,
  type GroupCheck,
  type HealthFacts,
} from '../../../src/database/status/health.ts';
import type { NodeState } from '../../../src/database/status/reachability.ts';
import type { LiveEffect } from '../../../src/foundation/faults/kinds.ts';
import { clusterStateAt, eventsOfState } from '../../../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { plain } from '../../../src/ui/terminal/text.ts';
import { TopView } from '../../../src/ui/terminal/top-view.ts';
import { group, names, nodeReport, status } from '../../cluster/status/report-facts.ts';

const four = [...names, 'node4'].map(nodeId);
const states = (...all: NodeState[]) =>
  all.map((state, at) => nodeReport(`node${at + 1}`, { state }));
const leading = (groups: number[]) => names.map((name, at) => status(name, at === 0 ? groups : []));
const raft = { partitions: 2, nodes: states('up', 'up', 'up'), answers: leading([0, 1, 2]) };
const pbft = {
  algorithm: 'pbft',
  partitions: 1,
  nodes: states('up', 'up', 'up', 'up'),
  answers: four.map((name, at) => {
    const role = at === 0 ? 'leader' : 'follower';
    return status(name, [], { groups: [0, 1].map((id) => group(id, { voters: four, role })) });
  }),
} as const;
const servers = { partitions: 0, answers: [] };

const slowDisks = four
  .slice(1, 3)
  .map((node): LiveEffect => ({ kind: 'disk-slow', node, delayMs: 9 }));
const works = { canWrite: true, canRead: true, isSlow: false, isEverywhere: true, lagging: [] };
const fails = { ...works, canWrite: false, canRead: false, isEverywhere: false };
/** The same result for every group. */
const all = (check: Partial<GroupCheck>) => ({ checks: Array(3).fill({ ...works, ...check }) });
/** node3 has 2,000 entries of partition 1, and the others this many more. */
const aheadBy = (entries: number) =>
  names.map((name, at) => {
    const index = logIndex(at === 2 ? 2000 : 2000 + entries);
    const role = at === 0 ? 'leader' : 'follower';
    const ahead = group(1, { role, lastIndex: index, commitIndex: index });
    return status(name, [], { groups: [group(0, { role }), ahead, group(2, { role })] });
  });
const losses = (key: string) => ({ kind: 'lose', key }) as LiveEffect;
const isolated: LiveEffect[] = [{ kind: 'isolate', node: nodeId('node1'), breaks: false }];

it.each<[string, Partial<HealthFacts>]>([
  ['healthy: all data is available', {}],
  ['healthy: all data is available, but 2 faults are active', { effects: slowDisks }],
  ['healthy: all data is available, but 1 fault is active', { effects: isolated }],
  ['degraded: some requests are lost, all data is available', { effects: [losses('*')] }],
  ['healthy: all data is available, but 1 fault is active', { effects: [losses('order:*')] }],
  ['degraded: requests are slow, all data is available', all({ isSlow: true })],
  [
    'degraded: node3 is paused, all data is available',
    { nodes: states('up', 'up', 'paused'), answers: raft.answers.slice(0, 2) },
  ],
  ['degraded: all nodes are running without a disk, all data is available', { lostDisks: names }],
  [
    'degraded: too few replicas of 2 of 2 partitions, all data is available',
    all({ isEverywhere: false }),
  ],
  [
    'degraded: node3 is unable to replicate, all data is available',
    all({ isEverywhere: false, lagging: ['node3'] }),
  ],
  [
    'degraded: node3 is stalled on disk writes, all data is available',
    { ...all({ isEverywhere: false, lagging: ['node3'] }), effects: slowDisks },
  ],
  ['healthy: all data is available', { answers: aheadBy(1000) }],
  ['degraded: node3 is behind, all data is available', { answers: aheadBy(1001) }],
  [
    'degraded: locks and changes of members fail, all data is available',
    { checks: [fails, works, works] },
  ],
  ['unavailable: 1 of 2 partitions; requests fail', { checks: [works, works, fails] }],
  ['unavailable: 2 of 2 partitions; node1 is cut off', { ...all(fails), effects: isolated }],
  ['unavailable: reads of 2 of 2 partitions; requests fail', all({ ...fails, canWrite: true })],
  [
    'unavailable: writes to 2 of 2 partitions; node2 and node3 are stalled on disk writes',
    { ...all({ ...fails, canRead: true }), effects: slowDisks },
  ],
  [
    'unavailable: all data; all nodes are down',
    { ...all(fails), nodes: states('stopped', 'killed', 'crashed'), answers: [] },
  ],
  [
    'unavailable: writes to all data; node1 is out of space',
    { isEtcd: true, answers: raft.answers.with(0, status('node1', [0, 1, 2], { isFull: true })) },
  ],
  ['healthy: all nodes are up', servers],
  ['degraded: node1 is cut off', { ...servers, effects: isolated }],
  ['unavailable: node1 is down', { ...servers, nodes: states('killed') }],
])('%s', (expected, facts) => {
  const { health, healthReason } = assessHealth({ ...raft, ...all({}), ...facts });
  expect(`${health}: ${healthReason}`).toBe(expected);
});

it('promises nothing if more nodes lie than the cluster tolerates', () => {
  const reasonWith = (liars: number) => {
    const effects = four
      .slice(0, liars)
      .map((node): LiveEffect => ({ kind: 'corrupt', node, how: 'wrong-value' }));
    return assessHealth({ ...pbft, effects }).healthReason;
  };
  expect(reasonWith(1)).toBe('node1 is corrupt, all data is available');
  expect(reasonWith(2)).toMatch(/clients can get wrong values.* PBFT survives 1$/);
});

it('the page and top show the health until a node changes', () => {
  const events: TimelineEvent[] = [
    { t: 0, kind: 'opening', source: 'live', cluster: 'lab', epochMs: 0, partitions: 2 },
    { t: 0, kind: 'condition', node: 'node1', condition: 'up' },
    { t: 1, kind: 'health', health: 'healthy', healthReason: 'all data is available' },
    { t: 2, kind: 'condition', node: 'node1', condition: 'killed' },
  ];
  expect(clusterStateAt(events, 1).clone().health?.health).toBe('healthy');
  expect(clusterStateAt(events, 2).health).toBeNull();
  const top = new TopView();
  top.apply(eventsOfState(clusterStateAt(events, 1)));
  const [head] = top.draw({ columns: 80, rows: 24, now: 1, palette: plain });
  expect(head).toBe('lab  1 node  healthy: all data is available');
});
