// The ticks of the timeline.

import { expect, it } from 'vitest';
import type { TimelineHeader } from '../../../../../src/timeline/event.ts';
import { roundMax, timeTicks } from '../../../../../src/ui/viewer/page/layout/ticks.ts';

const epochMs = new Date(2030, 0, 1, 12, 0, 0, 300).getTime();
const opening = (t: number): TimelineHeader => ({
  t,
  kind: 'opening',
  source: 'recorded',
  cluster: 'lab',
  epochMs,
  partitions: 0,
});
const textsOf = (start: number, end: number) =>
  timeTicks({ start, end }, opening(start)).map(({ text }) => text);

it('a run has round seconds since its start', () => {
  expect(textsOf(0, 17_000)).toEqual(['0 s', '5 s', '10 s', '15 s']);
  expect(textsOf(0, 231)).toEqual(['0.00 s', '0.05 s', '0.10 s', '0.15 s', '0.20 s']);
  expect(textsOf(0, 0)).toEqual([]);
});

it('a cluster has round times of day', () => {
  expect(textsOf(1000, 21_000)).toEqual(['12:00:05', '12:00:10', '12:00:15', '12:00:20']);
});

it('a scale ends a little above the highest value', () => {
  expect([0, 0.4, 7, 210, 1000].map(roundMax)).toEqual([1, 1, 8, 300, 1000]);
});
