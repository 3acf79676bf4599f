// Every GET of a pipeline returns the value of its own key, or an error. It need not return at all: both
// versions forget their unanswered commands if the next connection breaks before it is ready.

import assert from 'node:assert/strict';
import Redis from 'ioredis';
import { ignore } from '../waiting.mjs';

const colors = { apple: 'red', banana: 'yellow', cherry: 'black' };
const keys = Object.keys(colors);

export const options = {
  redis: true,
  async setup({ redisUrl }) {
    const redis = new Redis(redisUrl);
    await redis.mset(colors);
    await redis.quit();
  },
};

function check(replies) {
  for (const [at, [error, value]] of replies.entries())
    assert.ok(error || value === colors[keys[at]], `GET ${keys[at]} has returned ${value}`);
}

export async function test({ redisUrl, sleep }) {
  const redis = new Redis(redisUrl).on('error', ignore);
  const results = [];
  for (let request = 0; request < 3; request++) {
    redis.pipeline(keys.map((key) => ['get', key])).exec((_, replies) => results.push(replies));
    await sleep(200);
  }
  results.forEach(check);
}
