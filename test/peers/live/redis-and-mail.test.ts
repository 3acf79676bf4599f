// The copies of Redis, and the server of the recipe `mail`.

import { execa } from 'execa';
import { Redis as Client } from 'ioredis';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { Redis } from '../../../src/harness/requests/redis.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { loginOf } from '../applications.ts';

const cluster = await startCluster({ recipe: ['redis', 'mail'] });
const url = String(cluster.url);
const redis = await Redis.connect(loginOf(cluster));
afterAll(() => {
  redis.close();
  return cluster.stop();
});

function connect(db: number): Client {
  const client = new Client(url, { db });
  onTestFinished(() => client.disconnect());
  return client;
}

it('restores all databases of Redis, with binary keys and expiry, while a worker waits', async () => {
  const client = connect(9);
  const worker = connect(9);
  const key = Buffer.from([0, 255]);
  await client.multi().set(key, key, 'EX', 9000).rpush('old', 1).exec();
  const saved = await redis.save();
  const job = worker.brpop('jobs', 0);
  await client.multi().del(key).set('new', 1).exec();
  await redis.restore(saved);
  await redis.markQueues();
  expect(await client.mgetBuffer(key, 'new')).toEqual([key, null]);
  expect(await client.ttl(key)).toBeGreaterThan(0);
  await client
    .multi()
    .lpush('jobs', 'a')
    .zadd('retry:7', 1, 'b')
    .lpush('rate', 1)
    .expire('rate', 9000)
    .exec();
  expect(await job).toEqual(['jobs', 'a']);
  expect(await redis.listGrown()).toEqual([{ name: 'retry:*', type: 'zset' }]);
});

it('refuses a Redis with too many keys', async () => {
  await connect(0).eval(`for key = 0, 100000 do redis.call('SET', key, 1) end`, 0);
  await expect(redis.save()).rejects.toThrow('more than 100000 keys');
});

it('lists the decoded mails of one recipient, and waits for them', async () => {
  const node = (await cluster.status()).nodes.find(({ name }) => name === 'mail1');
  const read = (query: string) => fetch(`http://${Object(node).addresses.http}?${query}`);
  const waiting = read('to=Ann+x@a.test&wait=1');
  const input = [
    'Subject: =?utf-8?Q?Gr=C3=BC=C3=9Fe?=',
    'Content-Type: text/html',
    'Content-Transfer-Encoding: quoted-printable',
    '',
    '<a href=3D"http://a.test/?a=3D1&amp;=',
    'b=3D2">join</a>',
  ].join('\r\n');
  for (const to of ['bob@a.test', 'ann+x@a.test'])
    await execa({
      input,
    })`curl -fsS ${String(cluster.urls.mail1)} -u any:thing --mail-rcpt ${to} -T -`;
  expect(await (await waiting).json()).toMatchObject([
    { to: ['ann+x@a.test'], subject: 'Grüße', links: ['http://a.test/?a=1&b=2'] },
  ]);
  expect((await read('wait=soon')).status).toBe(400);
});
