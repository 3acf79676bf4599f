// Once the faults have ended, a pipeline can call a script from `defineCommand`. Earlier pipelines are not
// checked: both versions can forget an unanswered EVALSHA, or resend it to a server without scripts.

import assert from 'node:assert/strict';
import Redis from 'ioredis';
import { ignore, retry } from '../waiting.mjs';

export const options = { redis: true };

export async function test({ redisUrl, sleep, heal }) {
  const redis = new Redis(redisUrl).on('error', ignore);
  redis.defineCommand('count', { numberOfKeys: 1, lua: 'return redis.call("incr", KEYS[1])' });
  const visit = () => redis.pipeline().count('visits').exec();
  for (let visits = 0; visits < 2; visits++)
    await Promise.race([visit().catch(ignore), sleep(500)]);
  await heal();
  await retry(() => redis.ping());
  const [[error]] = await visit();
  assert.ok(error === null, error?.message);
}
