// Every job that bullmq has accepted is completed with its own result.

import assert from 'node:assert/strict';
import { Queue, Worker } from 'bullmq';
import { ignore, retry } from '../waiting.mjs';

const connection = { host: 'redis' };
// A job of a crashed worker returns soon, however often that happens.
const recovery = { lockDuration: 2000, stalledInterval: 2000, maxStalledCount: 100 };

function worker() {
  const double = async ({ data }) => 2 * data;
  new Worker('numbers', double, { connection, ...recovery }).on('error', ignore);
}

export const options = { redis: true, programs: { worker } };

export async function test({ sleep, heal }) {
  const queue = new Queue('numbers', { connection }).on('error', ignore);
  for (const number of [1, 2])
    await retry(() => queue.add('double', number, { jobId: `job-${number}` }));
  await sleep(300);
  await heal();
  while ((await retry(() => queue.getCompletedCount())) < 2) await sleep(1000);
  const results = (await queue.getCompleted()).map(({ returnvalue }) => returnvalue);
  assert.deepEqual(results.sort(), [2, 4]);
}
