// The sequence diagram, the bars of a violation and the topologies, without a browser.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { neighborsOf } from '../../../../src/harness/maelstrom/workloads.ts';
import { causeEvents } from '../../../../src/timeline/explain/cause.ts';
import { placeIntervals } from '../../../../src/ui/viewer/page/layout/intervals.ts';
import { placesIn } from '../../../../src/ui/viewer/page/layout/topology.ts';
import { State } from '../../../../src/ui/viewer/page/state/shown-state.ts';
import { operationAt, timelineOf, violationOf } from '../../../timeline/script.ts';

function failedRun(): State {
  const state = new State({ now: () => 0, autoplay: true });
  const events = [
    ...timelineOf(`
      10 split n2 | n1 n3
      20 c1 > n1 write {"value":8}
      20 n1 logs Storing it
      20 n1 x n2 gossip {"value":8}
      20 n1 > n3 gossip {"value":8}
      20 n1 > c1 write_ok
      30 c2 > n2 read
      31 n2 > c2 read_ok
      99 n3 > n1 ping`),
    violationOf(operationAt('n1', 'write 8', [20, 20]), operationAt('n2', 'read → 7', [30, 31])),
  ];
  state.add([...events, ...causeEvents(events)]);
  state.complete();
  return state;
}

const textsOf = ({ rows }: State) => rows.map(({ text }) => text);

describe('a failed run', () => {
  it('opens at the response that shows the violation, with only its cause', () => {
    const state = failedRun();
    expect([state.view, state.playhead.isPlaying]).toEqual(['sequence', false]);
    expect(textsOf(state)[state.rowIndex]).toBe('c2: read_ok');
    expect(textsOf(state)).not.toContain('ping');
  });

  it('steps through rows of the same moment one by one', () => {
    const state = failedRun();
    const visited = state.rows.map(() => {
      const { rowIndex } = state;
      state.step(-1);
      return rowIndex;
    });
    expect(visited).toEqual([6, 5, 4, 3, 2, 1, 0]);
  });

  it('searches the whole run for texts, lanes and losses', () => {
    const state = failedRun();
    state.search('STORING');
    expect(textsOf(state)).toEqual(['Storing it']);
    state.search('lost n2');
    expect(state.rows).toMatchObject([{ to: 'n2', isLost: true }]);
    state.search('.*');
    expect([state.rows, state.rowIndex]).toEqual([[], -1]);
  });

  it('filters by lane and by kind, and keeps the faults', () => {
    const state = failedRun();
    state.selected = 'n2';
    state.toggleKind('client');
    expect(textsOf(state)).toEqual(['split n2 | n1 n3', 'gossip {"value":8}']);
  });
});

it('two bars share a column exactly if their operations overlap, and then never a row', async () => {
  const interval = fc
    .tuple(fc.constantFrom('a', 'b'), fc.nat(8), fc.constantFrom(0, 1, 3, Number.POSITIVE_INFINITY))
    .map(([who, start, length]) => ({ who, start, end: start + length }));
  const property = fc.property(fc.array(interval, { minLength: 2, maxLength: 6 }), (intervals) => {
    const { placed, columns } = placeIntervals(intervals);
    for (const a of placed) {
      expect(a.from >= 0 && a.from < a.to && a.to <= columns).toBe(true);
      for (const b of placed.filter((each) => each !== a)) {
        const overlaps = a.start <= b.end && b.start <= a.end;
        expect(a.from < b.to && b.from < a.to).toBe(overlaps);
        if (overlaps || a.who !== b.who) expect(a.row).not.toBe(b.row);
      }
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 100 });
});

describe('topologies', () => {
  const nodes = Array.from({ length: 25 }, (_, at) => `n${at + 1}`);

  it.each(['grid', 'line'] as const)('neighbors in a %s stand next to each other', (shape) => {
    const neighbors = neighborsOf({ nodes, topology: shape });
    const places = placesIn({ shape, neighbors });
    for (const [node, { x, y }] of places)
      for (const other of neighbors[node] ?? []) {
        const next = places.get(other) ?? { x: 9, y: 9 };
        expect(Math.abs(next.x - x) + Math.abs(next.y - y)).toBeLessThan(0.34);
      }
  });

  it('in a tree, every node has a place of its own, below its parent', () => {
    const places = placesIn({
      shape: 'tree',
      neighbors: neighborsOf({ nodes, topology: 'tree4' }),
    });
    expect(new Set([...places.values()].map(({ x, y }) => `${x} ${y}`)).size).toBe(25);
    expect(['n1', 'n2', 'n6', 'n22'].map((node) => places.get(node)?.y)).toEqual([
      0,
      1 / 3,
      2 / 3,
      1,
    ]);
  });
});
