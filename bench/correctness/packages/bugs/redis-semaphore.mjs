// If a rival gets the mutex while the leader holds it, the leader learns that it has lost it.

import assert from 'node:assert/strict';
import Redis from 'ioredis';
import { Mutex } from 'redis-semaphore';
import { becomesTrue, ignore, retry } from '../waiting.mjs';

const timeouts = { lockTimeout: 500, retryInterval: 100, onLockLost: ignore };

/** What has happened in this run. */
let history;

function mutexOf(redisUrl) {
  const redis = new Redis(redisUrl, { maxRetriesPerRequest: null }).on('error', ignore);
  return new Mutex(redis, 'leader', timeouts);
}

async function rival({ redisUrl, sleep }) {
  const mutex = mutexOf(redisUrl);
  while (!history.hasLeader) await sleep(100);
  await retry(() => mutex.acquire());
  history.hasRivalWon = true;
  await mutex.release();
}

export const options = {
  redis: true,
  programs: { rival },
  setup() {
    history = { hasLeader: false, hasRivalWon: false };
  },
};

export async function test({ redisUrl, sleep, heal }) {
  const mutex = mutexOf(redisUrl);
  await retry(() => mutex.acquire());
  history.hasLeader = true;
  await sleep(1200);
  await heal();
  if (!history.hasRivalWon) return;
  const hasLearned = await becomesTrue(() => !mutex.isAcquired, 5000);
  assert.ok(hasLearned, 'the leader never learns of the loss');
}
