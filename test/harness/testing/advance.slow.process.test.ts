// Jumps of time on a live cluster.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, expect, test } from 'vitest';
import { exactDuration } from '../../../src/foundation/units.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../commands/lab.ts';

const hour = 3_600_000;
const timeoutMs = 60_000;
const lab = await Lab.open();
const cluster = await startCluster({ redis: true });
const db = await cluster.connect();
const dsys = (...words: string[]) => lab.jsonIn(cluster.home, words);
const has = async (key: string) => (await db.get(key, { timeoutMs })).found;

afterAll(() => Promise.all([cluster.stop(), lab.close()]));

test('values and locks expire, and the gateway has the same time', async () => {
  const redis = new Redis(cluster.redisUrl ?? '');
  await db.put('short', 'x', { ttlMs: hour, timeoutMs });
  await db.put('long', 'x', { ttlMs: 3 * hour, timeoutMs });
  const held = await db.lock('job', { ttlMs: 30_000 });
  const { now, settled } = await cluster.advance('1h');
  expect([settled, await has('short'), await has('long'), held.lost.aborted]).toEqual([
    true,
    false,
    true,
    true,
  ]);
  await (await db.lock('job')).release();
  expect(Math.round((await redis.pttl('long')) / hour)).toBe(2);
  expect(Number((await redis.time())[0]) + 1).toBeGreaterThan(now.getTime() / 1000);
  redis.disconnect();
});

test.each([
  ['pause', 'leader', true],
  ['kill', 'leader', true],
  ['pause', 'all', false],
  ['kill', 'all', false],
] as const)(
  'after %s %s, the nodes come back with the new time',
  async (action, target, settled) => {
    await db.put('old', 'x', { ttlMs: hour, timeoutMs });
    await cluster[action](target);
    const advanced = await cluster.advance('40d');
    expect(advanced.settled).toBe(settled);
    await cluster.start();
    await cluster.waitFor('leader');
    await db.put('new', 'x', { ttlMs: hour, timeoutMs });
    await eventually(async () => !(await has('old')));
    expect(Number((await db.get('new', { timeoutMs })).expiresAt)).toBeGreaterThan(
      Number(advanced.now),
    );
    await cluster.waitFor('converged');
  },
);

test('the jumps of two tools add up, and survive heal', async () => {
  const before = Number((await dsys('status')).json.at('aheadMs'));
  await Promise.all([dsys('advance', '2h'), cluster.advance(hour)]);
  await cluster.heal();
  expect((await dsys('status')).json.at('aheadMs')).toBe(before + 3 * hour);
});

test('the sum of the jumps is shown exactly', () => {
  expect(exactDuration(26.5 * hour + 7)).toBe('1d 2h 30m 7ms');
});

test('a snapshot has the time that a value has left', async () => {
  const file = join(lab.home, 'saved.jsonl');
  await db.put('saved', 'x', { ttlMs: 5 * hour, timeoutMs });
  await dsys('snapshot', 'save', file);
  const [, expiresAt = ''] = /"saved".*"expiresAt":"(.*?)"/.exec(readFileSync(file, 'utf8')) ?? [];
  expect(Math.round((Date.parse(expiresAt) - Date.now()) / hour)).toBe(5);
});

test.each(['-1h', '0s', 'soon', '40000d', -5, Number.NaN])(
  'a jump by %s is refused',
  async (time) => {
    await expect(cluster.advance(time)).rejects.toMatchObject({ code: 'invalid-argument' });
  },
);

test('a damaged file is reported, and does not turn the time back', async () => {
  const { now } = await cluster.advance('1h');
  writeFileSync(join(cluster.home, 'test', 'clock.json'), '{');
  expect((await dsys('advance', '1h')).json.at('error', 'code')).toBe('config-invalid');
  await db.put('new', 'x', { ttlMs: hour, timeoutMs });
  expect(Number((await db.get('new', { timeoutMs })).expiresAt)).toBeGreaterThan(Number(now));
});
