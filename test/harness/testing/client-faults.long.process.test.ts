// What clients of the library and of Redis experience when their connections have faults.

import { execa } from 'execa';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../../../src/harness/testing/testing.ts';
import { RawClient } from '../../redis/raw-client.ts';

let cluster: TestCluster;
let port: number;

beforeAll(async () => {
  cluster = await startCluster({ redis: true });
  port = Number(new URL(cluster.redisUrl ?? '').port);
});
afterEach(() => cluster.heal());
afterAll(() => cluster.stop());

const patiently = { timeout: 120_000, interval: 10 };
const unknown = { outcome: 'unknown' };
const broken = /closed|ECONNRESET/;

const dsys = (line: string) =>
  execa('node', ['bin/dsys.js', ...line.split(' ')], {
    env: { DSYS_HOME: cluster.home },
    reject: false,
  });

describe('a rule', () => {
  test('loses only the response that it means, although the library asks again', async () => {
    const db = await cluster.connect();
    const lost = await cluster.loseResponse({ operation: 'put', key: 'order:*' });
    await db.incr('order:count');
    await expect(db.put('order:1', 'x', { ifVersion: 99 })).rejects.toMatchObject({
      outcome: 'failed',
    });
    await Promise.all([
      expect(db.put('order:1', 'book')).rejects.toMatchObject(unknown),
      db.put('other', '1'),
    ]);
    expect((await db.get('order:1')).text).toBe('book');
    await db.put('order:2', 'pen');
    expect(lost.count).toBe(1);
  });

  test('counts across all nodes', async () => {
    const db = await cluster.connect();
    await cluster.loseResponse({ key: 'n:*', times: 2 });
    const results = await Promise.allSettled(
      [...cluster.nodes, ...cluster.nodes].map((via) => db.incr('n:1', 1, { via })),
    );
    expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(2);
    expect((await db.get('n:1')).text).toBe('6');
  });

  test('can lose the request, also of a transaction', async () => {
    const db = await cluster.connect();
    using redis = new RawClient(port);
    await cluster.loseResponse({ key: 'never', before: true, times: 2 });
    await expect(
      db.batch([{ put: 'never', value: '1' }], { timeoutMs: 2000 }),
    ).rejects.toMatchObject(unknown);
    await expect(redis.call('set never 1')).rejects.toThrow(broken);
    expect((await db.get('never')).found).toBe(false);
  });

  test('makes ioredis push twice', async () => {
    const redis = new Redis(port);
    onTestFinished(() => redis.disconnect());
    await cluster.loseResponse({ key: 'orders' });
    await redis.rpush('orders', 'book');
    expect(await redis.lrange('orders', 0, -1)).toEqual(['book', 'book']);
  });

  test('hits the EXEC of a matching command', async () => {
    using redis = new RawClient(port);
    await cluster.loseResponse({ operation: 'HSET' });
    await redis.call('multi');
    expect(await redis.call('hset user name Ann')).toBe('+QUEUED\r\n');
    await expect(redis.call('exec')).rejects.toThrow(broken);
    using other = new RawClient(port);
    expect(await other.call('hlen user')).toBe(':1\r\n');
  });

  test('is counted by dsys faults, and reported by dsys heal if it never matches', async () => {
    await dsys('clients lose --key cli:*');
    await dsys('clients lose --key typo:*');
    expect((await dsys('put cli:1 x')).exitCode).toBe(2);
    expect(JSON.parse((await dsys('faults --json')).stdout).faults).toMatchObject([
      { lost: 1 },
      { lost: 0 },
    ]);
    expect((await dsys('events')).stdout).toContain('typo:*');
    expect((await dsys('heal')).stderr).toBe(
      'warning: no operation has matched f2 clients lose 1 response (write typo:*)',
    );
  });

  test('that never matches fails the test at its end', async () => {
    const small = await startCluster({ nodes: 1 });
    await expect(small.loseResponse({ operation: 'putt' })).rejects.toThrow('no operation "putt"');
    await small.loseResponse({ key: 'typo:*' });
    await expect(small.stop()).rejects.toThrow(/no operation has matched .*typo/);
  });
});

describe('the Redis gateway', () => {
  const valueOfKey = async (key: string) => (await (await cluster.connect()).get(key)).text;

  test('refuses connections until the fault ends', async () => {
    using before = new RawClient(port);
    await before.call('ping');
    expect((await dsys('clients refuse redis')).exitCode).toBe(0);
    await expect(before.read()).rejects.toThrow(broken);
    await expect(new RawClient(port).call('ping')).rejects.toThrow('ECONNREFUSED');
    await cluster.heal();
    using after = new RawClient(port);
    expect(await after.call('ping')).toBe('+PONG\r\n');
  });

  test.each([
    [false, 1],
    [true, 2],
  ])('resets a connection (after the command: %s)', async (after, count) => {
    await cluster.clients('reset', 'redis', { times: 1, after });
    using first = new RawClient(port);
    expect(await first.call('ping')).toBe('+PONG\r\n');
    await expect(first.call(`incr ${after}`)).rejects.toThrow(broken);
    using second = new RawClient(port);
    expect(await second.call(`incr ${after}`)).toBe(`:${count}\r\n`);
  });

  test('ignores a command, and closes its connection when the fault ends', async () => {
    await cluster.clients('ignore', 'redis', { times: 1 });
    using client = new RawClient(port);
    client.socket.write('PING\r\nINCR ignored\r\nPING\r\n');
    await client.read();
    await cluster.heal();
    await expect(client.read()).rejects.toThrow(broken);
    expect(await valueOfKey('ignored')).toBeNull();
  });

  test('holds a response back, but not beyond the fault', async () => {
    await cluster.clients('slow', 'redis', { delayMs: 3_600_000 });
    using client = new RawClient(port);
    const answer = client.call('incr slow');
    await vi.waitFor(async () => expect(await valueOfKey('slow')).toBe('1'), patiently);
    expect(client.socket.bytesRead).toBe(0);
    await cluster.heal();
    expect(await answer).toBe(':1\r\n');
  });

  test('answers READONLY on connections from before a failover', async () => {
    using old = new RawClient(port);
    await old.call('set role 1');
    await cluster.clients('readonly', 'redis');
    expect(await old.call('incr role')).toMatch(/^-READONLY /);
    expect(await old.call(['eval', "redis.call('del', 'role')", '0'])).toMatch(/^-READONLY /);
    using fresh = new RawClient(port);
    expect(await fresh.call('incr role')).toBe(':2\r\n');
    expect(await old.call('get role')).toBe('$1\r\n2\r\n');
  });
});

test.each([
  'refuse',
  'readonly node1',
  'slow redis --after',
  'reset node1 --key a',
  'lose --times 0',
])('dsys clients %s is a usage error', async (words) => {
  expect((await dsys(`clients ${words}`)).exitCode).toBe(64);
});
