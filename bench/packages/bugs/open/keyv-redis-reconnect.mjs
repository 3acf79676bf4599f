// Once the faults have ended, every write to the cache settles.

import assert from 'node:assert/strict';
import KeyvRedis from '@keyv/redis';
import Keyv from 'keyv';
import { becomesTrue, ignore } from '../../waiting.mjs';

export const options = { redis: true, faults: ['reset'] };

export async function test({ redisUrl, sleep, heal }) {
  const cache = new Keyv({ store: new KeyvRedis(redisUrl) }).on('error', ignore);
  const write = (key) => cache.set(key, 'value').catch(ignore);
  let hasSettled = false;
  void Promise.all(['a', 'b', 'c'].map(write))
    .then(() => write('d'))
    .then(() => (hasSettled = true));
  await sleep(1000);
  await heal();
  assert.ok(await becomesTrue(() => hasSettled, 60_000), 'a write never settles');
}
