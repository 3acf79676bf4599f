// What large collections cost in the memory of the gateway.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, vi } from 'vitest';
import { Gateway } from '../../../src/redis/session.ts';
import { clientOf, MemoryStore } from '../memory-store.ts';

// Otherwise commands would reach their timeouts on a busy machine.
vi.useFakeTimers({ toFake: ['performance'] });
setFlagsFromString('--expose-gc');

function heapBytes(): number {
  runInNewContext('gc()');
  return process.memoryUsage().heapUsed;
}

it('an element that is added alone does not keep the tail of its log in memory', async () => {
  const store = new MemoryStore();
  const send = clientOf(new Gateway(store));
  const count = 10_000;
  const before = heapBytes();
  for (let at = 0; at < count; at++)
    await send(`zadd sorted ${at} a-member-of-ordinary-size-${at}`);
  store.asked.length = 0;
  expect((heapBytes() - before) / count).toBeLessThan(800);
  expect(await send('zcard sorted')).toBe(count);
});
