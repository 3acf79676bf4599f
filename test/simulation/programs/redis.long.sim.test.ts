// Clients of Redis run unchanged against the gateway in a simulation.

import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure } from './outcomes.ts';

const open = (url: string) => new Redis(url).on('error', () => undefined);
const pushOnce = `if redis.call('set', KEYS[2], 1, 'nx') then redis.call('rpush', KEYS[1], 'a') end`;

function producer(isIdempotent: boolean): Program {
  return async ({ redisUrl, heal }) => {
    const redis = open(redisUrl);
    if (isIdempotent) await redis.eval(pushOnce, 2, 'jobs', 'pushed');
    else await redis.rpush('jobs', 'a');
    await heal();
    assert.ok((await redis.llen('jobs')) === 1, 'pushed twice');
  };
}

test('a command that ioredis sends again is found, with the line that has called it', async () => {
  const { message } = await failure({ redis: true, faults: ['reset'] }, producer(false));
  expect(message).toMatch(/! test +RPUSH jobs a → response lost.*redis.long.sim.test.ts:17:/);
  expect(message).not.toMatch(/CLIENT|HELLO/);
});

test('a script that makes it idempotent passes', async () => {
  const { undecided, evidence } = await simulate({ redis: true, seeds: 30 }, producer(true));
  expect(undecided).toBeLessThan(10);
  expect(evidence.faults?.effective).toMatchObject({
    crash: expect.any(Number),
    reset: expect.any(Number),
  });
});

test('strings are shared with the cluster and expire, and a crash loses only scripts', async () => {
  await simulate(
    { redis: true, seeds: 1, faults: [] },
    async ({ redisUrl, connect, crash, heal, sleep }) => {
      const redis = await createClient({ url: redisUrl })
        .on('error', () => undefined)
        .connect();
      const hash = await redis.scriptLoad('return 1');
      await redis.set('a', 'x', { PX: 60_000 });
      await crash('redis');
      await heal();
      await sleep(1000);
      assert.deepEqual(
        [await redis.scriptExists(hash), (await (await connect()).get('a')).text],
        [[0], 'x'],
      );
      await sleep(60_000);
      assert.equal(await redis.get('a'), null);
    },
  );
});

test('a blocked command and a subscriber are served', async () => {
  await simulate({ redis: true, seeds: 2, faults: [] }, async ({ redisUrl }) => {
    const blocked = open(redisUrl);
    const subscriber = open(redisUrl);
    const writer = open(redisUrl);
    const popped = blocked.blpop('q', 0);
    const heard = new Promise((resolve) => subscriber.on('message', (_, text) => resolve(text)));
    await subscriber.subscribe('news');
    await writer.multi().rpush('q', 'a').publish('news', 'b').exec();
    assert.deepEqual([await popped, await heard], [['q', 'a'], 'b']);
  });
});

test('without the option, there is no such host', async () => {
  const { message } = await failure({}, async ({ redisUrl }) => new Redis(redisUrl).get('a'));
  expect(message).toMatch(/the option redis/);
});

test('a client that only connects has tested nothing', async () => {
  const { message } = await failure(
    { redis: true, seeds: 2, faults: [] },
    ({ redisUrl }) => new Promise((resolve) => open(redisUrl).on('ready', resolve)),
  );
  expect(message).toMatch(/^nothing was tested/);
});
