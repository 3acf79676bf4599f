// When a health check gives up on a connection with `disconnect(true)`, the client reconnects.

import assert from 'node:assert/strict';
import Redis from 'ioredis';
import { becomesTrue, ignore } from '../waiting.mjs';

export const options = { redis: true };

export async function test({ redisUrl, sleep }) {
  const redis = new Redis(redisUrl).on('error', ignore);
  let reconnects = 0;
  redis.on('reconnecting', () => reconnects++);
  for (let check = 0; check < 3; check++) {
    await sleep(100);
    const reply = await Promise.race([redis.ping().catch(ignore), sleep(1000)]);
    if (reply === 'PONG' || redis.status !== 'ready') continue;
    const before = reconnects;
    redis.disconnect(true);
    assert.ok(await becomesTrue(() => reconnects > before, 3000), 'the client does not reconnect');
  }
}
