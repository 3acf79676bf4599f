// Large collections of every type, and clients that report what happened to each command.

import { Redis } from 'ioredis';
import type { Db } from '../../src/database/client/api.ts';
import { internalPrefix } from '../../src/database/client/validation/reserved-keys.ts';

export const patiently = { timeout: 200_000, interval: 100 };

export const numbers = (count: number) => Array.from({ length: count }, (_, at) => String(at));

/** It reconnects, but never sends a command twice. */
export function connectOnce(address: string | null): Redis & Disposable {
  const redis = new Redis(address ?? '', {
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    retryStrategy: () => 50,
  });
  // The commands report it.
  redis.on('error', () => undefined);
  return Object.assign(redis, { [Symbol.dispose]: () => redis.disconnect() });
}

export const collectionKeys = ['hash', 'list', 'set', 'sorted', 'stream'];

/** Adds the elements to one collection of each type. */
export async function fill(redis: Redis, elements: readonly string[]): Promise<void> {
  const pairs = elements.flatMap((each) => [each, each]);
  await redis.hset('hash', ...pairs);
  await redis.rpush('list', ...elements);
  await redis.sadd('set', ...elements);
  await redis.zadd('sorted', ...pairs);
  const append = "for _, n in ipairs(ARGV) do redis.call('xadd', KEYS[1], '*', 'n', n) end";
  // A script may use only a second of processor time.
  for (let from = 0; from < elements.length; from += 1000)
    await redis.eval(append, 1, 'stream', ...elements.slice(from, from + 1000));
}

/** The elements of each collection, in the order of `collectionKeys`. */
export async function contents(redis: Redis): Promise<string[][]> {
  const sorted = (elements: string[]) => elements.sort((a, b) => Number(a) - Number(b));
  return [
    sorted(await redis.hvals('hash')),
    await redis.lrange('list', 0, -1),
    sorted(await redis.smembers('set')),
    await redis.zrangebyscore('sorted', '-inf', '+inf'),
    (await redis.xrange('stream', '-', '+')).map(([, [, n = '']]) => n),
  ];
}

export async function internalKeys(db: Db): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of db.scan({ prefix: internalPrefix })) keys.push(key);
  return keys;
}
