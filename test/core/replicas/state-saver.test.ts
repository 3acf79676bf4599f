// When a node saves its applied state.

import { expect, test } from 'vitest';
import { limits } from '../../../src/core/model/limits.ts';
import { Durability, StateSaver } from '../../../src/core/replicas/durability.ts';
import type { Replicas } from '../../../src/core/replicas/replica.ts';

/** A saver with one replica. `run` applies entries in every tick, and returns the ticks of the saves. */
function createSaver() {
  let isChanged = false;
  const replica = {
    installing: 0,
    takeChanges: () => (isChanged ? { rows: [] } : null),
    raft: { view: () => ({ logBytes: 0, lastIndex: 0, start: { index: 0 } }) },
  };
  const replicas = { all: [replica] } as unknown as Replicas;
  const saver = new StateSaver({ replicas, durability: new Durability(), bounds: limits });
  let now = 0;
  const run = (ticks: number, entriesAt: (tick: number) => number): number[] => {
    const saves: number[] = [];
    for (const end = now + ticks; now < end;) {
      now += 1;
      saver.tick(1);
      if (entriesAt(now) > 0) {
        saver.onApplied(entriesAt(now));
        isChanged = true;
      }
      const batch = saver.take();
      if (batch === null) continue;
      isChanged = false;
      saver.onSaved(batch.number, batch.sync);
      saves.push(now);
    }
    return saves;
  };
  return { saver, run };
}

test('a node with few writes saves every 200 ms', () => {
  expect(createSaver().run(80, (tick) => tick % 2)).toEqual([20, 40, 60, 80]);
});

test('a busy node saves every 600 ms', () => {
  expect(createSaver().run(150, () => 4)).toEqual([60, 120]);
});

test('a busy node saves as soon as a batch is full', () => {
  expect(createSaver().run(100, () => limits.stateRowsMax / 32)).toEqual([32, 64, 96]);
});

test('a node saves soon after the writes have ended', () => {
  expect(createSaver().run(100, (tick) => (tick <= 10 ? 100 : 0))).toEqual([40]);
});

test('a busy node does not put off a sync that was requested', () => {
  const { saver, run } = createSaver();
  expect(run(30, () => 4)).toEqual([]);
  saver.requestSync();
  expect(run(50, () => 4)).toEqual([40]);
});
