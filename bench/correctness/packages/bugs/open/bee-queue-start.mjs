// Once the faults have ended, a worker takes a new job.

import assert from 'node:assert/strict';
import Queue from 'bee-queue';
import { becomesTrue, ignore } from '../../waiting.mjs';

function openQueue(isWorker) {
  return new Queue('thumbnails', { redis: { host: 'redis' }, isWorker, getEvents: false });
}

/** Whether the queue of the worker has become ready in this run. */
let isReady;

async function worker() {
  const queue = openQueue(true).on('error', ignore);
  // If this fails, the worker crashes and starts again.
  await queue.ready();
  isReady = true;
  queue.process(async () => 'resized');
}

// A crash of Redis would show another bug first: bee-queue does not load its scripts again.
export const options = {
  redis: true,
  programs: { worker },
  faults: ['reset'],
  setup() {
    isReady = false;
  },
};

export async function test({ sleep, heal }) {
  await sleep(1000);
  await heal();
  if (!(await becomesTrue(() => isReady, 60_000))) return;
  const queue = openQueue(false);
  await queue.createJob({ image: 'cat.png' }).save();
  const isTaken = async () => (await queue.checkHealth()).waiting === 0;
  assert.ok(await becomesTrue(isTaken, 60_000), 'the worker takes no job');
}
