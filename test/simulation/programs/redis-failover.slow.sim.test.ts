// The fault `failover`, which makes Redis lose writes that it has acknowledged.

import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, outcomes } from './outcomes.ts';

const open = (url: string) => new Redis(url).on('error', () => undefined);

/** Two clients try to take a lock that never expires and is never released. */
const takeLock: Program = async ({ redisUrl, sleep }) => {
  const first = await open(redisUrl).set('lock', 'ann', 'NX');
  await sleep(100);
  const second = await open(redisUrl).set('lock', 'bob', 'NX');
  assert.ok(first === null || second === null, 'both hold the lock');
};

test('a lock fails under a failover, and the counterexample names the lost write', async () => {
  const { message } = await failure({ redis: true, faults: ['reset', 'failover'] }, takeLock);
  expect(message).toMatch(
    /! redis +fails over to a replica after the response to `SET lock ann NX`/,
  );
  expect(message).toMatch(/! redis +loses its latest write, to lock\n/);
  expect(message).toMatch(/both hold the lock/);
});

test('the same lock passes under the default faults, which include crashes of Redis', async () => {
  const { evidence, coverage } = await simulate({ redis: true, seeds: 100 }, takeLock);
  expect(coverage.points['redis: response to SET']?.faults).toHaveProperty('crash');
  expect(evidence.faults?.effective).not.toHaveProperty('failover');
});

test('a failover loses only the latest writes, and none of the setup', async () => {
  const setup: Program = ({ redisUrl }) => open(redisUrl).rpush('log', 'setup');
  const options = { redis: true, faults: ['failover'], setup, seeds: 80 } as const;
  const seen = await outcomes(options, async ({ redisUrl, sleep, heal }) => {
    const redis = open(redisUrl);
    await redis.rpush('log', 'old');
    await sleep(2000);
    await redis.rpush('log', 'a');
    await redis.rpush('log', 'b');
    await heal();
    return (await redis.lrange('log', 0, '-1')).join(' ');
  });
  expect(seen).toEqual(expect.arrayContaining(['setup old a', 'setup old', 'setup a b']));
  expect(seen.filter((log) => !log.startsWith('setup'))).toEqual([]);
});

test('a failover is refused if the keys are in the cluster', async () => {
  const error = await failure({ redis: true, faults: ['failover'] }, ({ connect }) => connect());
  expect(error.code).toBe('not-simulated');
  expect(error.hint).toMatch(/leave out the fault failover/);
});

test('a command that Redis lacks here is refused if it fails the run, and only then', async () => {
  const options = { redis: true, faults: ['failover'], seeds: 5 } as const;
  const wait = async (url: string) => {
    const redis = open(url);
    await redis.set('a', 1);
    await redis.wait(1, 1000);
  };
  const { code, message } = await failure(options, ({ redisUrl }) => wait(redisUrl));
  expect(code).toBe('not-simulated');
  expect(message).toMatch(/^the Redis command WAIT is not simulated/);
  const probed = await simulate(options, ({ redisUrl }) => wait(redisUrl).catch(() => undefined));
  expect(probed.undecided).toBe(0);
});
