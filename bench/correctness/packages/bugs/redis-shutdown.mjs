// A client that is closed at a random moment stays closed, and begins no further attempt to connect. An
// attempt that is already in progress is not checked, because both versions complete it.

import assert from 'node:assert/strict';
import { createClient } from 'redis';
import { ignore } from '../waiting.mjs';

export const options = { redis: true };

export async function test({ redisUrl, sleep, heal }) {
  const client = createClient({ url: redisUrl }).on('error', ignore);
  await client.connect();
  const heartbeat = setInterval(() => client.ping().catch(ignore), 100);
  await sleep(Math.random() * 500);
  clearInterval(heartbeat);
  await client.disconnect();
  let attempts = 0;
  client.on('reconnecting', () => attempts++);
  await heal();
  await sleep(600);
  assert.ok(attempts === 0 && !client.isOpen, 'the closed client connects again');
}
