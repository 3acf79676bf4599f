// The defaults that keep quick tests independent of the speed of the machine.

import { expect, it, vi } from 'vitest';
import * as realTime from '../src/foundation/real-time.ts';

function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

it('a stall hardly advances the clock', () => {
  const startMs = realTime.monotonicMs();
  stall(100);
  expect(realTime.monotonicMs() - startMs).toBeLessThan(20);
});

it.each([
  ['global', setTimeout],
  ['dsys', realTime.setTimeout],
])('a stall does not use up a %s timeout', async (_, start) => {
  const timeout = new Promise((resolve) => start(resolve, 100, 'timeout'));
  stall(150);
  const response = new Promise((resolve) => start(resolve, 1, 'response'));
  expect(await Promise.race([timeout, response])).toBe('response');
  expect(await timeout).toBe('timeout');
});

it('polling outlasts the one second that vitest allows by default', async () => {
  let isDone = false;
  const waits = Promise.all([
    vi.waitUntil(() => isDone),
    vi.waitFor(() => expect(isDone).toBe(true), { interval: 1 }),
    expect.poll(() => isDone).toBe(true),
  ]);
  setTimeout(() => {
    isDone = true;
  }, 1200);
  await waits;
});
