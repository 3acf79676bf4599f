// What the page concludes from events, without a browser.

import { beforeAll, describe, expect, it } from 'vitest';
import { groupOfKey } from '../../../../../src/foundation/wire/key-hash.ts';
import { ClusterState } from '../../../../../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../../../src/timeline/event.ts';
import { summaryOf } from '../../../../../src/ui/viewer/page/descriptions.ts';
import { EventStore } from '../../../../../src/ui/viewer/page/state/event-store.ts';
import { partitionOfKey } from '../../../../../src/ui/viewer/page/state/key-partition.ts';
import { Rates } from '../../../../../src/ui/viewer/page/state/rates.ts';
import { State } from '../../../../../src/ui/viewer/page/state/shown-state.ts';
import { simulatedStory } from '../../../../browser/timelines.ts';

let story: readonly TimelineEvent[] = [];

beforeAll(async () => {
  story = await simulatedStory();
});

const stateOf = (events: readonly TimelineEvent[]): State => {
  const state = new State({ now: () => 0, autoplay: false });
  state.add(events);
  return state;
};

describe('EventStore', () => {
  const fill = (limits: ConstructorParameters<typeof EventStore>[0]): EventStore => {
    const eventStore = new EventStore(limits);
    for (const event of story) eventStore.add(event);
    return eventStore;
  };

  it('shows any moment as if all events until then had been applied', () => {
    const eventStore = fill({ segmentEvents: 100 });
    for (const t of [0, 5500, 13_300, 29_000]) {
      const expected = new ClusterState();
      for (const event of story) if (event.t <= t) expected.apply(event);
      expect(eventStore.clusterStateAt(t)).toEqual(expected);
    }
  });

  it('thins out old events, but still knows who was the leader', () => {
    const eventStore = fill({ segmentEvents: 100, eventsMax: 1500 });
    expect(eventStore.thinUntil).toBeGreaterThan(10_000);
    expect([...eventStore.between(0, 40_000)].length).toBeLessThan(1700);
    expect(eventStore.clusterStateAt(4000).leaderOf(0)).toEqual({ node: 'node1', term: 1 });
  });

  it('drops the oldest segments in the end', () => {
    const eventStore = fill({ segmentEvents: 100, segmentsMax: 10 });
    expect(eventStore.start).toBeGreaterThan(10_000);
    expect([...eventStore.before(40_000)].length).toBeLessThanOrEqual(1000);
  });

  it('goes through events in both directions', () => {
    const eventStore = fill({ segmentEvents: 100 });
    const forward = [...eventStore.between(5000, 6000)];
    const back = [...eventStore.before(6000)].filter(({ t }) => t > 5000);
    expect(forward).toEqual(story.filter(({ t }) => t > 5000 && t <= 6000));
    expect(back.reverse()).toEqual(forward);
  });
});

describe('State', () => {
  it('begins a finished run when it has a leader', () => {
    const { clusterState, playhead } = stateOf(story);
    expect(clusterState.leaderOf(0)?.node).toBe('node1');
    expect(playhead.isPlaying).toBe(false);
  });

  it('steps from one sentence to the next', () => {
    const state = stateOf(story);
    const { t } = state.playhead;
    state.step(1);
    expect(state.lines.map((line) => line.t)).toContain(state.playhead.t);
    state.step(-1);
    expect(state.playhead.t).toBe(t);
  });

  it('follows a live cluster, also while nothing happens', () => {
    let now = 60_000;
    const state = new State({ now: () => now, autoplay: false });
    const [opening, ...others] = story;
    if (opening?.kind !== 'opening') throw new Error('the timeline has no opening');
    state.add([{ ...opening, source: 'live', epochMs: 0 }, ...others.slice(0, 100)]);
    state.connection = 'open';
    for (let frame = 0; frame < 100; frame++) state.playhead.advance(16, state.range);
    expect(state.playhead.t).toBeGreaterThan(59_000);
    now += 1000;
    expect(state.range.end).toBe(61_000);
  });
});

describe('Rates', () => {
  it('keeps the number of intervals small, and the rates correct', () => {
    const rates = new Rates();
    for (let t = 100; t < 3_600_000; t += 200)
      rates.add({ t, kind: 'rate', node: 'node1', ms: 200, done: 20, failed: 0, p50: 2, p99: 9 });
    const { t, done, p50, p99 } = rates.series();
    expect(t.length).toBeLessThan(2500);
    expect(done[10]).toBeCloseTo(100);
    expect([p50[10], p99[10]]).toEqual([2, 9]);
  });
});

it('counts an operation of a PBFT cluster once, although every node answers it', () => {
  const names = ['node1', 'node2', 'node3', 'node4'];
  const opening = { cluster: 'lab', source: 'live', epochMs: 0, partitions: 1 } as const;
  const rate = { ms: 200, done: 20, failed: 0, p50: 1, p99: 2 };
  const state = stateOf([
    { t: 0, kind: 'opening', ...opening, consensus: 'pbft' },
    ...names.map((node) => ({ t: 0, kind: 'condition', node, condition: 'up' }) as const),
    ...names.map((node) => ({ t: 200, kind: 'rate', node, ...rate }) as const),
  ]);
  expect(state.rates.series().done).toEqual([100]);
});

describe('summaryOf', () => {
  const nodes = ['node1', 'node2', 'node3'];
  const opening = { cluster: 'lab', source: 'live', epochMs: 0, partitions: 1 } as const;
  const start: readonly TimelineEvent[] = [
    { t: 0, kind: 'opening', ...opening, consensus: 'raft' },
    ...nodes.map((node) => ({ t: 0, kind: 'condition', node, condition: 'up' }) as const),
    { t: 1, kind: 'role', node: 'node2', group: 0, role: 'leader', term: 3, leader: 'node2' },
  ];
  const summary = (...events: readonly TimelineEvent[]): string =>
    summaryOf(stateOf([...start, ...events]).eventStore.latest);
  const leads = 'node2 leads in term 3.';

  it('counts a node that is cut off as running, and names it', () => {
    const cuts = ['node2', 'node3'].flatMap((other) => [
      ['node1', other] as const,
      [other, 'node1'] as const,
    ]);
    const fault = { id: 'f1', text: 'split node1', nodes: [], cuts, disturbed: [] } as const;
    const cut = { t: 2, kind: 'fault', phase: 'start', ...fault } as const;
    const suspect = { t: 3, kind: 'condition', node: 'node1', condition: 'suspect' } as const;
    const expected = `All 3 nodes are up. ${leads} node1 is cut off from it.`;
    expect(summary(cut)).toBe(expected);
    expect(summary(cut, suspect)).toBe(expected);
  });

  it('does not say that a killed node is cut off', () => {
    const killed = { t: 2, kind: 'condition', node: 'node1', condition: 'killed' } as const;
    const lost = { t: 3, kind: 'link', node: 'node2', peer: 'node1', isConnected: false } as const;
    expect(summary(killed, lost)).toBe(`2 of 3 nodes are up. ${leads}`);
  });
});

it('the page finds the same partition of a key as the client library', () => {
  for (const key of ['', 'user:1001', 'größe', '😀'])
    expect(partitionOfKey(key, 64)).toBe(groupOfKey(key, 64));
});
