// The gateway in front of a cluster that is broken. test/peers/redis compares it with Redis.

import { randomBytes } from 'node:crypto';
import { createServer } from 'node:net';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startCluster } from '../../src/harness/testing/testing.ts';
import { Lab } from '../commands/lab.ts';

let lab: Lab;
let port: number;
let redis: Redis;

beforeAll(async () => {
  lab = await Lab.open();
  port = lab.basePort + 29;
  expect((await lab.up('--redis', String(port))).code).toBe(0);
  redis = new Redis(port);
  // One test stops the gateway.
  redis.on('error', () => undefined);
});

afterAll(async () => {
  redis.disconnect();
  await lab.close();
});

const patiently = { timeout: 120_000, interval: 50 };

test('Redis clients and dsys see the same keys', async () => {
  await redis.set('greeting', 'hello');
  expect((await lab.run(['get', 'greeting'])).stdout).toBe('hello');
  await lab.run(['put', 'greeting', 'hi', '--ttl', '1h']);
  expect(await redis.get('greeting')).toBe('hi');
  expect(await redis.ttl('greeting')).toBeGreaterThan(3500);
});

test('SET can compare with the present value', async () => {
  await redis.set('owner', 'me');
  expect(await redis.call('set', 'owner', 'you', 'IFEQ', 'them')).toBeNull();
  expect(await redis.call('set', 'owner', 'you', 'IFEQ', 'me')).toBe('OK');
  expect(await redis.call('set', 'none', 'you', 'IFEQ', '')).toBeNull();
});

test('values expire', async () => {
  await redis.set('short', 'x', 'PX', 50);
  await vi.waitFor(async () => expect(await redis.exists('short')).toBe(0), patiently);
});

test('a scan continues where it has ended', async () => {
  const keys = Array.from({ length: 250 }, (_, at) => `page:${String(at).padStart(3, '0')}`);
  await Promise.all(keys.map((key) => redis.set(key, 'x')));
  const found: string[] = [];
  let pages = 0;
  for await (const page of redis.scanStream({ match: 'page:*' })) {
    found.push(...page);
    pages += 1;
  }
  expect(found).toEqual(keys);
  expect(pages).toBe(3);
});

test('what dsys cannot store is refused, and the connection goes on', async () => {
  await expect(redis.set('big', Buffer.alloc(2 << 20))).rejects.toThrow(/^ERR .*at most 1048576/);
  await expect(redis.get(Buffer.from([0xff]))).rejects.toThrow('ERR a key must be valid UTF-8');
  expect(await redis.ping()).toBe('PONG');
});

test('an element of a collection can be larger than a value', async () => {
  const element = randomBytes(2 << 20);
  await redis.rpush('big', element);
  expect((await redis.lpopBuffer('big'))?.equals(element)).toBe(true);
});

test('fifty clients that change one key all succeed', async () => {
  const clients = Array.from({ length: 50 }, () => new Redis(port));
  await redis.set('line', '0');
  const answers = await Promise.all(
    clients.flatMap((client, at) => [
      client.append('log', 'x'),
      client.expire('line', 100),
      client.set('last', at, 'GET'),
      client.set('lock', at, 'PX', 60_000, 'NX'),
      client.multi().incr('rate').expire('rate', 1000).exec(),
    ]),
  );
  expect(answers).toHaveLength(250);
  expect(await redis.strlen('log')).toBe(50);
  expect(await redis.get('rate')).toBe('50');
  for (const client of clients) client.disconnect();
});

test('what Redis clients see can be checked, although the gateway runs already', async () => {
  await redis.set('seen', '1');
  await lab.run(['record', 'on']);
  await redis.set('seen', '2');
  expect(await redis.get('seen')).toBe('2');
  expect(await redis.mget('seen', 'unseen')).toEqual(['2', null]);
  const { json } = await lab.json(['record', 'off']);
  expect([json.at('operations'), json.at('excluded')]).toEqual([3, []]);
  expect((await lab.run(['check'])).stdout).toContain('VALID');
});

test('in tests, check() checks what Redis clients see, since the last reset', async () => {
  await using cluster = await startCluster({ nodes: 1, redis: true });
  const client = new Redis(cluster.redisUrl ?? '');
  const db = await cluster.connect();
  await client.set('a', '1');
  expect((await db.get('a')).text).toBe('1');
  expect(await cluster.check()).toMatchObject({ operations: 2, excluded: [] });
  await cluster.reset();
  await client.get('a');
  expect(await cluster.check()).toMatchObject({ operations: 1, excluded: [] });
  client.disconnect();
});

test('the gateway can be paused and killed by its name, and comes back with the cluster', async () => {
  const shown = async () => {
    const { json } = await lab.json(['status']);
    return [json.at('redis', 'address'), json.at('redis', 'state'), json.at('nodes', 'length')];
  };
  const address = `127.0.0.1:${port}`;
  expect(await shown()).toEqual([address, 'up', 3]);
  await lab.run(['pause', 'redis']);
  expect(await shown()).toEqual([address, 'paused', 3]);
  expect((await lab.run(['status'])).stdout).toContain(`REDIS  ${address}  paused`);
  await lab.run(['resume', 'redis.gateway']);
  await lab.run(['kill', 'redis.gateway']);
  expect(await shown()).toEqual([address, 'killed', 3]);
  expect((await lab.run(['logs', 'redis'])).stdout).toContain(`listening at ${address}`);
  await lab.run(['start', 'redis']);
  await lab.run(['down']);
  expect(await shown()).toEqual([address, 'stopped', 3]);
  expect((await lab.up()).code).toBe(0);
  expect(await shown()).toEqual([address, 'up', 3]);
});

test('a second gateway or a busy port is an error', async () => {
  expect((await lab.run(['redis', '--port', String(port)])).code).toBe(0);
  const other = await lab.run(['redis', '--port', String(port + 1)]);
  expect(other).toMatchObject({ code: 5, stderr: expect.stringContaining(`at port ${port}`) });
  await lab.run(['redis', '--stop']);
  // Otherwise the client would wait for a response from it.
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  const busy = await lab.run(['redis', '--port', String(port)]);
  server.close();
  expect(busy).toMatchObject({ code: 5, stderr: expect.stringContaining(`pid ${process.pid}`) });
  expect((await lab.run(['redis', '--port', String(port)])).code).toBe(0);
});

test('an unavailable cluster is an error and not a hang, until it runs again', async () => {
  await vi.waitFor(() => redis.set('before', '1'), patiently);
  await lab.run(['kill', 'all']);
  await expect(redis.get('before')).rejects.toThrow(/^CLUSTERDOWN /);
  await expect(redis.set('before', '2')).rejects.toThrow(/^(CLUSTERDOWN|UNKNOWN) /);
  expect(await redis.ping()).toBe('PONG');
  await lab.run(['start', 'all']);
  await vi.waitFor(() => redis.get('before'), patiently);
  expect((await lab.run(['down'])).stdout).toContain('stopped redis.gateway');
  const stopped = await lab.run(['redis']);
  expect(stopped).toMatchObject({ code: 3, stderr: expect.stringContaining('dsys up --name') });
});
