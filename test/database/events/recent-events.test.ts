// What a node remembers of its events.

import { describe, expect, it } from 'vitest';
import type { NodeRecord } from '../../../src/database/events/node-events.ts';
import { RecentEvents } from '../../../src/database/events/recorder.ts';
import { parseEvents } from '../../../src/timeline/event.ts';

const node = 'node1';
const applied = (t: number): NodeRecord => ({ t, kind: 'applied', node, group: 1, index: t });
const link = (t: number): NodeRecord => ({
  t,
  kind: 'link',
  node,
  peer: 'node2',
  isConnected: true,
});

describe('the memory of a node', () => {
  it('returns the events of a time span, without its end', () => {
    const recent = new RecentEvents();
    for (let t = 0; t < 10; t++) recent.add(applied(t));
    const { until, text } = recent.read(3, 6);
    expect(until).toBe(6);
    expect(parseEvents(text).map(({ t }) => t)).toEqual([3, 4, 5]);
  });

  it('keeps rare events when there are many frequent ones', () => {
    const recent = new RecentEvents();
    recent.add(link(1));
    for (let t = 2; t < 100_000; t++) recent.add(applied(t));
    const events = parseEvents(recent.read(0, 1e6).text);
    expect(events[0]).toEqual(link(1));
    expect(events.length).toBeLessThan(5000);
    expect(events.at(-1)?.t).toBe(99_999);
  });
});
