// node-redis reads what it has written.

import { createClient } from 'redis';
import { expectEchoes } from '../echoes.mjs';
import { ignore } from '../waiting.mjs';

export const options = { redis: true };

export async function test({ redisUrl }) {
  const redis = await createClient({ url: redisUrl }).on('error', ignore).connect();
  await expectEchoes(async (order) => {
    await redis.set(order.item, JSON.stringify(order));
    return JSON.parse(await redis.get(order.item));
  });
}
