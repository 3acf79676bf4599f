// The history stays small, whatever browsers do.

import { describe, expect, it } from 'vitest';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { unpackEvents } from '../../../src/timeline/packed-events.ts';
import { History } from '../../../src/ui/viewer/history.ts';

const opening: TimelineEvent = {
  t: 0,
  kind: 'opening',
  source: 'live',
  cluster: 'lab',
  epochMs: 0,
  partitions: 4,
};

const leads = (t: number): TimelineEvent => ({
  t,
  kind: 'role',
  node: 'node1',
  group: 0,
  role: 'leader',
  term: t,
  leader: 'node1',
});

describe('History', () => {
  it('drops old events, and keeps the state that they led to', () => {
    const history = new History(1000);
    history.add([opening]);
    for (let t = 1; t <= 100; t++) history.add([leads(t)]);
    const { isRestart, chunks, last } = history.readAfter(3);
    const [start = [], ...kept] = chunks.map(unpackEvents);
    const term = 100 - kept.length;
    expect([isRestart, last]).toEqual([true, 101]);
    expect(start.at(-1)).toMatchObject({ role: 'leader', term });
    expect(kept[0]).toEqual([leads(term + 1)]);
    expect(history.readAfter(last).chunks).toEqual([]);
  });

  it('sends a long timeline in parts, of which only the last is complete', () => {
    const history = new History();
    const text = 'x'.repeat(600_000);
    for (const t of [1, 2, 3]) history.add([{ t, kind: 'note', node: null, text }]);
    history.complete();
    expect(history.readAfter(0)).toMatchObject({ last: 2, isComplete: false });
    expect(history.readAfter(2)).toMatchObject({ last: 3, isComplete: true });
  });
});
