// Large collections while nodes and the gateway fail: nothing that was acknowledged is lost or doubled.

import { execa } from 'execa';
import type { Redis } from 'ioredis';
import { expect, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../../src/harness/testing/testing.ts';
import { connectOnce, numbers, patiently } from './large-collections.ts';

const entry = new URL('../../bin/dsys.js', import.meta.url).pathname;
const accounts = 500;
const balance = 100;
/** Makes segments and checkpoints frequent. */
const padding = '.'.repeat(1500);
const transfer = `redis.call('hincrby', KEYS[1], ARGV[2], -1) redis.call('hincrby', KEYS[2], ARGV[2], 1)
  return redis.call('rpush', KEYS[3], ARGV[1])`;

const accountOf = (id: string) => String(Number(id) % accounts);

/** What the clients were told about the commands of one kind. */
class Ledger {
  readonly acknowledged = new Set<string>();
  readonly unknown = new Set<string>();

  async record(id: string, reply: Promise<unknown>): Promise<void> {
    try {
      await reply;
      this.acknowledged.add(id);
    } catch (cause) {
      if (!String(cause).includes('nothing was changed')) this.unknown.add(id);
    }
  }

  expectStored(ids: readonly string[]): void {
    const stored = new Set(ids);
    expect(ids).toHaveLength(stored.size);
    expect([...this.acknowledged].filter((id) => !stored.has(id))).toEqual([]);
    expect(ids.filter((id) => !this.acknowledged.has(id) && !this.unknown.has(id))).toEqual([]);
  }
}

function faultsOf(cluster: TestCluster): (() => Promise<unknown>)[] {
  const env = { DSYS_HOME: cluster.home, DSYS_CLUSTER: undefined };
  const dsys = (...args: string[]) => execa(process.execPath, [entry, ...args], { env });
  const restartGateway = () => dsys('kill', 'redis').then(() => dsys('start', 'redis'));
  return [
    () => cluster.kill('leader'),
    () => cluster.start(),
    restartGateway,
    () => cluster.split('leader'),
    () => cluster.heal(),
    () => cluster.kill('all', { loseUnsynced: true }).then(() => cluster.start()),
    () => cluster.split('one').then(restartGateway),
    () => cluster.heal(),
    async () => {
      await Promise.all([cluster.kill('all', { loseUnsynced: true }), dsys('kill', 'redis')]);
      await cluster.start();
      await dsys('start', 'redis');
    },
  ];
}

test('queues, hashes and transfers survive kills, splits and power cuts', async () => {
  await using cluster = await startCluster({ redis: true });
  using redis = connectOnce(cluster.redisUrl);
  const jobs = new Ledger();
  const fields = new Ledger();
  const transfers = new Ledger();
  const first = numbers(accounts);
  await redis.rpush('waiting', ...first.map((id) => id + padding));
  await redis.hset('fields', ...first.flatMap((id) => [id, 1]));
  for (const key of ['from', 'to']) await redis.hset(key, ...first.flatMap((id) => [id, balance]));
  for (const id of first) for (const ledger of [jobs, fields]) ledger.acknowledged.add(id);

  const taken: string[] = [];
  const idOf = (job: string) => job.replace(padding, '');
  const take =
    "local job = redis.call('lpop', KEYS[1]) if job then job = job:match('%d+') redis.call('rpush', KEYS[2], job) end return job";
  const steps: ((client: Redis, id: string) => Promise<unknown>)[] = [
    (client, id) => jobs.record(id, client.rpush('waiting', id + padding)),
    (client) =>
      client.eval(take, 2, 'waiting', 'done').then(
        (id) => id !== null && taken.push(String(id)),
        () => null,
      ),
    (client, id) => fields.record(id, client.hincrby('fields', id, 1)),
    (client, id) =>
      transfers.record(id, client.eval(transfer, 3, 'from', 'to', 'journal', id, accountOf(id))),
  ];
  let isRunning = true;
  let nextId = accounts;
  const workers = [...steps, ...steps, ...steps].map(async (step) => {
    using client = connectOnce(cluster.redisUrl);
    while (isRunning) await step(client, String(nextId++));
  });
  const counts = () => [jobs, fields, transfers].map(({ acknowledged }) => acknowledged.size);
  const progress = async () => {
    const before = counts();
    const least = () => Math.min(...counts().map((count, at) => count - (before[at] ?? 0)));
    await vi.waitFor(() => expect(least()).toBeGreaterThan(100), patiently);
  };
  try {
    for (const fault of faultsOf(cluster)) await progress().then(fault);
    await progress();
  } finally {
    isRunning = false;
    await Promise.all(workers);
  }

  // One script, because a command with an unknown outcome may still take effect.
  const readAll = `local function list(key) return redis.call('lrange', key, 0, -1) end
    local function hash(key) return redis.call('hmget', key, unpack(ARGV)) end
    return { list('waiting'), list('done'), list('journal'), redis.call('hkeys', 'fields'),
      redis.call('hvals', 'fields'), hash('from'), hash('to') }`;
  const read = () => redis.eval(readAll, 0, ...first) as Promise<string[][]>;
  const [waiting = [], done = [], journal = [], names = [], values, from, to] = await vi.waitFor(
    read,
    patiently,
  );
  jobs.expectStored([...done, ...waiting.map(idOf)]);
  expect(new Set(taken).size).toBe(taken.length);
  expect(taken.filter((id) => !done.includes(id))).toEqual([]);
  expect(taken.length).toBeGreaterThan(accounts);
  fields.expectStored(names);
  expect(new Set(values)).toEqual(new Set(['1']));
  transfers.expectStored(journal);
  const moved = first.map((account) => journal.filter((id) => accountOf(id) === account).length);
  expect(from).toEqual(moved.map((count) => String(balance - count)));
  expect(to).toEqual(moved.map((count) => String(balance + count)));
});
