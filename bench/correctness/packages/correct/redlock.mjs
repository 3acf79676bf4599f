// Two clients of redlock never hold a lock at the same time, as long as each one keeps to its TTL.

import assert from 'node:assert/strict';
import Redis from 'ioredis';
import Redlock from 'redlock';
import { ignore, retry } from '../waiting.mjs';

const ttlMs = 1000;

export const options = { redis: true };

/** Returns the time in which it was certain to hold the lock. A monotonic clock is safe from skew. */
async function work({ redisUrl, sleep }) {
  const redis = new Redis(redisUrl).on('error', ignore);
  const redlock = new Redlock([redis], { retryCount: 0 }).on('clientError', ignore);
  const { lock, expiry } = await retry(async () => {
    const expiry = performance.now() + ttlMs;
    return { lock: await redlock.lock('report', ttlMs), expiry };
  });
  const from = performance.now();
  await sleep(50);
  const until = Math.min(performance.now(), expiry);
  await lock.unlock().catch(ignore);
  return { from, until };
}

export async function test(world) {
  const [one, other] = await Promise.all([work(world), work(world)]);
  const overlapMs = Math.min(one.until, other.until) - Math.max(one.from, other.from);
  assert.ok(overlapMs <= 0, `both have held the lock for ${overlapMs} ms`);
}
