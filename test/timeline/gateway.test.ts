// The Redis gateway in timelines: shown by itself, not as a node, and gone when it was stopped.

import { expect, it } from 'vitest';
import { ClusterState, eventsOfState } from '../../src/timeline/cluster-state.ts';
import type { GatewayEvent, TimelineEvent } from '../../src/timeline/event.ts';
import { sentenceOf } from '../../src/timeline/format-event.ts';
import { paletteFor } from '../../src/ui/terminal/text.ts';
import { TopView } from '../../src/ui/terminal/top-view.ts';

const address = '127.0.0.1:6379';
const gateway = (condition: GatewayEvent['condition']): GatewayEvent => {
  return { t: 1, kind: 'gateway', address, condition };
};
const cluster: readonly TimelineEvent[] = [
  { t: 0, kind: 'opening', source: 'live', cluster: 'lab', epochMs: 0, partitions: 1 },
  { t: 0, kind: 'condition', node: 'node1', condition: 'up' },
];

const pictureOf = (...events: readonly TimelineEvent[]): ClusterState => {
  const clusterState = new ClusterState();
  for (const event of events) clusterState.apply(event);
  return clusterState;
};

it('is part of the cluster state until it is stopped', () => {
  const paused = pictureOf(...cluster, gateway('up'), gateway('paused'));
  expect(paused.gateway).toEqual({ address, condition: 'paused' });
  expect(paused.sortedNodes.map(({ name }) => name)).toEqual(['node1']);
  expect(pictureOf(...eventsOfState(paused)).gateway).toEqual(paused.gateway);
  paused.apply(gateway('stopped'));
  expect(paused.gateway).toBeNull();
  expect(paused.shows(gateway('stopped'))).toBe(true);
});

it('is told in sentences', () => {
  const before = pictureOf(...cluster);
  expect(
    (['up', 'paused', 'killed'] as const).map((each) => sentenceOf(gateway(each), before)),
  ).toEqual([
    `Redis clients can use ${address}`,
    'The Redis gateway was paused',
    'The Redis gateway was killed',
  ]);
});

it('has a line of its own in dsys top', () => {
  const view = new TopView();
  const screen = { columns: 80, rows: 24, now: 2, palette: paletteFor({}) };
  view.apply([...cluster, gateway('up')]);
  const lines = view.draw(screen);
  expect(lines[0]).toMatch(/ 1 node\b/);
  expect(lines).toContain(`REDIS  ${address}  up`);
  view.apply([gateway('stopped')]);
  expect(view.draw(screen).filter((line) => line.startsWith('REDIS'))).toEqual([]);
});
