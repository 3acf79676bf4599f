// Tests the limit of concurrent work, and what happens after a failure.

import { expect, test } from 'vitest';
import { yieldToEventLoop } from '../../src/cluster/wait-until.ts';
import { forEachConcurrently } from '../../src/foundation/concurrency.ts';

test('as many items run at once as the limit allows', async () => {
  const running = new Set<number>();
  const sizes: number[] = [];
  await forEachConcurrently([1, 2, 3, 4, 5], 3, async (item) => {
    sizes.push(running.add(item).size);
    await yieldToEventLoop();
    running.delete(item);
  });
  expect([sizes.length, Math.max(...sizes), running.size]).toEqual([5, 3, 0]);
});

test('after a failure, running work ends and no more begins', async () => {
  const ended: number[] = [];
  const all = forEachConcurrently([1, 2, 3], 2, async (item) => {
    await yieldToEventLoop();
    if (item === 1) throw new Error('first');
    await yieldToEventLoop();
    ended.push(item);
  });
  await expect(all).rejects.toThrow('first');
  expect(ended).toEqual([2]);
});
