// Classic bugs of programs that use Redis. Each function returns the arguments of `simulate`.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const open = (url) => new Redis(url).on('error', () => undefined);

/** A rate limiter sets the expiry of its counter only when INCR returns 1. */
export function counterWithoutExpiry(isFixed) {
  const script = `if redis.call('incr', KEYS[1]) == 1 then redis.call('pexpire', KEYS[1], 1000) end`;
  const api = async ({ redisUrl }) => {
    const redis = open(redisUrl);
    for (const _ of [1, 2, 3])
      if (isFixed) await redis.eval(script, 1, 'requests');
      else if ((await redis.incr('requests')) === 1) await redis.pexpire('requests', 1000);
  };
  const test = async ({ redisUrl, finished, heal }) => {
    await finished();
    await heal();
    await sleep(3000);
    assert.equal(await open(redisUrl).get('requests'), null, 'the user stays blocked');
  };
  return [{ redis: true, programs: { api } }, test];
}

/** A job whose result is recorded only after it has left the list of jobs in progress. */
export function earlyAcknowledgment(isFixed) {
  const jobs = ['a', 'b', 'c'];
  const setup = ({ redisUrl }) => open(redisUrl).rpush('waiting', ...jobs);
  const worker = async ({ redisUrl }) => {
    const redis = open(redisUrl);
    for (;;) {
      const moved = await redis.lmove('waiting', 'active', 'LEFT', 'RIGHT');
      const job = moved ?? (await redis.lindex('active', 0));
      if (job === null) return;
      if (isFixed) await redis.sadd('done', job);
      await redis.lrem('active', 1, job);
      if (!isFixed) await redis.sadd('done', job);
    }
  };
  const test = async ({ redisUrl, finished, heal }) => {
    await finished();
    await heal();
    assert.deepEqual((await open(redisUrl).smembers('done')).sort(), jobs);
  };
  return [{ redis: true, setup, programs: { worker } }, test];
}
