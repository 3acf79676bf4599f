// The ticks of the timeline, and the places of the labels in the picture of the cluster.

import { expect, it } from 'vitest';
import type { TimelineHeader } from '../../../../../src/timeline/event.ts';
import { labelBox, pictureOf } from '../../../../../src/ui/viewer/page/layout/labels.ts';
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

const sizes = [
  { width: 372, height: 480 },
  { width: 372, height: 320 },
  { width: 870, height: 264 },
  { width: 870, height: 480 },
];
const cases = sizes.flatMap((size) =>
  [3, 5, 6].flatMap((count) => [0, 1, 2].map((cut) => ({ ...size, count, cut }))),
);

it.each(cases)('nothing overlaps in $width × $height, $cut of $count nodes cut off', (each) => {
  const { count, cut, ...size } = each;
  const nodes = Array.from({ length: count }, (_, at) => `node${at + 1}`);
  const cuts = nodes
    .slice(0, cut)
    .flatMap((a) => nodes.slice(cut).flatMap((b) => [[a, b] as const, [b, a] as const]));
  const { layout, labels } = pictureOf({ nodes, cuts, topology: null, size, labelWidth: 130 });
  const boxes = [...layout.places].flatMap(([node, { x, y }]) =>
    [labelBox(labels.get(node) ?? 'below', 130), { x: -32, y: -32, width: 64, height: 64 }].map(
      (box) => ({ ...box, x: x + box.x, y: y + box.y }),
    ),
  );
  const overlapping = boxes.filter((a) =>
    boxes.some(
      (b) =>
        a !== b &&
        Math.max(a.x, b.x) < Math.min(a.x + a.width, b.x + b.width) &&
        Math.max(a.y, b.y) < Math.min(a.y + a.height, b.y + b.height),
    ),
  );
  expect([boxes.length, overlapping]).toEqual([2 * count, []]);
});
