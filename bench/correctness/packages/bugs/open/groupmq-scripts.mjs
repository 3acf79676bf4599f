// Once the faults have ended, a queue accepts a job.

import assert from 'node:assert/strict';
import { Queue } from 'groupmq';
import Redis from 'ioredis';
import { becomesTrue, ignore } from '../../waiting.mjs';

export const options = { redis: true, faults: ['crash'] };

export async function test({ redisUrl, heal }) {
  const redis = new Redis(redisUrl, { maxRetriesPerRequest: null }).on('error', ignore);
  const queue = new Queue({ redis, namespace: 'orders' });
  let failure;
  const note = (error) => {
    failure = error;
  };
  const adds = () => queue.add({ groupId: 'ann', data: {} }).catch(note);
  await adds();
  await heal();
  assert.ok(await becomesTrue(adds, 60_000), `the queue accepts no job: ${failure}`);
}
