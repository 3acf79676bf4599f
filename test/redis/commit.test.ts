// The time that a transaction gets, when the gateway itself needs much of it.

import { afterEach, expect, it, vi } from 'vitest';
import { Commit } from '../../src/redis/commit.ts';
import { Deadline } from '../../src/redis/deadline.ts';
import { Database } from '../../src/redis/execution.ts';
import type { Keyspace, Store } from '../../src/redis/keyspace.ts';
import { storageLimits } from '../../src/redis/storage/changes.ts';
import { MemoryStore } from './memory-store.ts';

afterEach(() => vi.restoreAllMocks());

it.each([
  { runMs: 100, keys: ['a'], timeouts: [2000] },
  { runMs: 2500, keys: [], timeouts: [2000, 30_000] },
  { runMs: 300, keys: ['a'], timeouts: [2000, 30_000] },
])('runs of $runMs ms that discover $keys get $timeouts ms', async ({ runMs, keys, timeouts }) => {
  let now = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  const db: Store = new MemoryStore();
  const transaction = vi.spyOn(db, 'transaction');
  const work = (space: Keyspace) => {
    now += runMs;
    for (const key of keys) space.has(key);
  };
  await new Commit(new Database(db, storageLimits), [], work).run(new Deadline());
  expect(transaction.mock.calls.map(([, options]) => options?.timeoutMs)).toEqual(timeouts);
});
