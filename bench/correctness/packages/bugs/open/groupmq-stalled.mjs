// If a job never reaches its worker, it is given out again, and the other jobs of the group follow.

import assert from 'node:assert/strict';
import { Queue, Worker } from 'groupmq';
import Redis from 'ioredis';
import { becomesTrue, ignore } from '../../waiting.mjs';

/** The ids of the jobs that have not been handled in this run. */
let missing;

function openQueue(redisUrl) {
  const redis = new Redis(redisUrl, { maxRetriesPerRequest: null }).on('error', ignore);
  return new Queue({ redis, namespace: 'orders', jobTimeoutMs: 1000, maxAttempts: 100 });
}

function worker({ redisUrl }) {
  const handler = async ({ id }) => void missing.delete(id);
  const retries = { stalledInterval: 3000, maxStalledCount: 100, maxAttempts: 100 };
  new Worker({ queue: openQueue(redisUrl), handler, ...retries }).run();
}

// A crash of Redis would show another bug first: groupmq does not load its scripts again.
export const options = {
  redis: true,
  programs: { worker },
  faults: ['reset'],
  setup() {
    missing = new Set(['1', '2']);
  },
};

export async function test({ redisUrl, sleep, heal }) {
  const queue = openQueue(redisUrl);
  for (const jobId of [...missing]) await queue.add({ groupId: 'ann', jobId, data: {} });
  await sleep(1000);
  await heal();
  // The wait is short, because the worker of a blocked group polls without a pause.
  const hasAll = await becomesTrue(() => missing.size === 0, 10_000);
  assert.ok(hasAll, `the group is blocked, and job ${[...missing][0]} never runs`);
}
