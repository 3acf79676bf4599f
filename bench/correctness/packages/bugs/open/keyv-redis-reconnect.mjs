// Once the faults have ended, every write to the cache settles.

import assert from 'node:assert/strict';
import KeyvRedis from '@keyv/redis';
import Keyv from 'keyv';
import { becomesTrue, ignore } from '../../waiting.mjs';

export const options = { redis: true, faults: ['reset'] };

export async function test({ redisUrl, sleep, heal }) {
  const cache = new Keyv({ store: new KeyvRedis(redisUrl) }).on('error', ignore);
  const write = (key) => cache.set(key, 'value').catch(ignore);
  let unsettled = 0;
  await write('first');
  for (let key = 0; key < 10; key++) {
    unsettled += 1;
    void write(`${key}`).then(() => unsettled--);
    await sleep(1);
  }
  await heal();
  assert.ok(await becomesTrue(() => unsettled === 0, 60_000), 'a write never settles');
}
