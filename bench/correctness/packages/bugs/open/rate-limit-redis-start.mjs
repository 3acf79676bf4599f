// Once the faults have ended, a request that is within the limit is served.

import assert from 'node:assert/strict';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { RedisStore } from 'rate-limit-redis';
import { createClient } from 'redis';
import { becomesTrue, ignore } from '../../waiting.mjs';

async function api({ redisUrl: url }) {
  const client = await createClient({ url }).on('error', ignore).connect();
  const store = new RedisStore({ sendCommand: (...args) => client.sendCommand(args) });
  express()
    .use(rateLimit({ limit: 100, store }))
    .get('/', (_request, response) => response.end())
    .listen(80);
}

export const options = { redis: true, programs: { api }, faults: ['reset'] };

export async function test({ sleep, heal, finished }) {
  await sleep(1000);
  await heal();
  await finished();
  let status;
  const isServed = async () => {
    ({ status } = await fetch('http://api/'));
    return status === 200;
  };
  assert.ok(await becomesTrue(isServed, 60_000), `every request gets ${status}`);
}
