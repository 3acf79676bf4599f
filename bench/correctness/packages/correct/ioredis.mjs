// ioredis reads what it has written.

import Redis from 'ioredis';
import { expectEchoes } from '../echoes.mjs';
import { ignore } from '../waiting.mjs';

export const options = { redis: true };

export function test({ redisUrl }) {
  const redis = new Redis(redisUrl, { commandTimeout: 1000 }).on('error', ignore);
  return expectEchoes(async (order) => {
    await redis.set(order.item, JSON.stringify(order));
    return JSON.parse(await redis.get(order.item));
  });
}
