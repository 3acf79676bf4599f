// Once the faults have ended, a worker that has been idle takes a new job.

import assert from 'node:assert/strict';
import { Queue, Worker } from 'bullmq';
import { becomesTrue, ignore } from '../waiting.mjs';

const connection = { host: 'redis' };

function worker() {
  new Worker('mail', async () => 'sent', { connection, drainDelay: 1 }).on('error', ignore);
}

export const options = { redis: true, programs: { worker } };

export async function test({ sleep, heal }) {
  await sleep(4000);
  await heal();
  const queue = new Queue('mail', { connection });
  await queue.add('welcome', {});
  const isTaken = async () => (await queue.getWaitingCount()) === 0;
  assert.ok(await becomesTrue(isTaken, 30_000), 'the worker takes no job');
}
