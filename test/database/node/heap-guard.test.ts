// Tests when a node considers its heap full.

import { beforeEach, expect, test } from 'vitest';
import { HeapGuard } from '../../../src/database/node/heap-guard.ts';

const heap = { live: 0, garbage: 0, collections: 0, nowMs: 0 };
let guard: HeapGuard;

beforeEach(() => {
  Object.assign(heap, { live: 0, garbage: 0, collections: 0, nowMs: 0 });
  const collectGarbage = async () => {
    await null;
    heap.garbage = 0;
    heap.collections += 1;
  };
  const usedBytes = () => heap.live + heap.garbage;
  guard = new HeapGuard({ limitBytes: 100, usedBytes, collectGarbage }, () => heap.nowMs);
});

async function isFullAfterCollection(): Promise<boolean> {
  guard.pressure();
  await new Promise(setImmediate);
  return guard.pressure() === 'full';
}

test.each([
  [30, 0, false, 0],
  [30, 40, false, 1],
  [58, 0, false, 0],
  [58, 10, true, 1],
])('%i live and %i garbage of 100: full is %s', async (live, garbage, isFull, collections) => {
  Object.assign(heap, { live, garbage });
  expect([await isFullAfterCollection(), heap.collections]).toEqual([isFull, collections]);
});

test('a heap that is about to overflow stops all writes before it is measured', () => {
  heap.live = 90;
  expect(guard.pressure()).toBe('critical');
});

test('deleted keys make room, although nothing else would collect them', async () => {
  heap.live = 70;
  expect(await isFullAfterCollection()).toBe(true);
  Object.assign(heap, { live: 40, garbage: 20, nowMs: 1000 });
  expect(await isFullAfterCollection()).toBe(false);
});
