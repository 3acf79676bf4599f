// Large collections that release d06040a stored as one value each. The archive has its cluster and a snapshot
// of it. Each collection holds the numbers 0 to 2999, and the stream has a consumer group that has read 200
// entries and acknowledged the first.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Db } from '../../src/database/client/api.ts';
import { connect } from '../../src/database/client/connect.ts';
import type { Store } from '../../src/redis/keyspace.ts';
import { Gateway } from '../../src/redis/session.ts';
import { decodeHead } from '../../src/redis/storage/encoding.ts';
import { registeredLogs } from '../../src/redis/storage/garbage.ts';
import { Lab } from '../commands/lab.ts';
import {
  collectionKeys,
  connectOnce,
  contents,
  internalKeys,
  numbers,
  patiently,
} from './large-collections.ts';
import { clientOf } from './memory-store.ts';

const archive = new URL('../released/d06040a-collections.tar.gz', import.meta.url).pathname;
const stored = 3000;
const timeoutMs = patiently.timeout;
const addToAll = `local n = ARGV[1] redis.call('hset', 'hash', n, n) redis.call('rpush', 'list', n)
  redis.call('sadd', 'set', n) redis.call('zadd', 'sorted', n, n) redis.call('xadd', 'stream', '*', 'n', n)`;

async function unpack(name: string) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  execFileSync('tar', ['-xzf', archive, '-C', lab.home]);
  const dsys = async (line: string): Promise<void> => {
    const { code, stderr } = await lab.run([...line.split(' '), '--name', name]);
    expect(code, stderr).toBe(0);
  };
  const openDb = async (): Promise<Db> => {
    const db = await connect({ cluster: name, home: lab.home });
    onTestFinished(() => db.close());
    return db;
  };
  const port = lab.basePort + 29;
  const startGateway = async () => {
    await dsys(`redis --port ${port}`);
    return connectOnce(`127.0.0.1:${port}`);
  };
  return { lab, dsys, openDb, startGateway };
}

async function expectWhole(redis: Redis, count: number): Promise<void> {
  const found = await vi.waitFor(() => contents(redis), patiently);
  expect(found).toEqual(collectionKeys.map(() => numbers(count)));
  const pending = await vi.waitFor(() => redis.xpending('stream', 'group'), patiently);
  expect(pending).toEqual([199, '1-1', '1-199', [['reader', '199']]]);
}

/** A migration can time out on a busy machine, and may still commit, so the repetition has a condition. */
async function addOnce(redis: Redis, element: number): Promise<void> {
  const script = `if redis.call('hexists', 'hash', ARGV[1]) == 0 then ${addToAll} end`;
  await vi.waitFor(() => redis.eval(script, 0, element), patiently);
}

/** The logs to which the collections refer. */
async function logsInUse(db: Db): Promise<string[]> {
  const values = await Promise.all(collectionKeys.map((key) => db.get(key, { timeoutMs })));
  return values.flatMap(({ value }) => decodeHead(value)?.log ?? []).sort();
}

type CrashPoint = 'after the first segment' | 'before the commit' | 'after the commit';

/** Adds to all collections through a gateway that stops using the cluster at this point. */
function migrateUntil(point: CrashPoint, db: Db): Promise<void> {
  return new Promise((resolve, reject) => {
    const never = new Promise<never>(() => undefined);
    let hasCrashed = false;
    let segments = 0;
    const crashAt = async (here: CrashPoint): Promise<void> => {
      hasCrashed ||= here === point;
      if (!hasCrashed) return;
      resolve();
      await never;
    };
    const store: Store = {
      get: db.get.bind(db),
      del: db.del.bind(db),
      scan: db.scan.bind(db),
      watch: db.watch.bind(db),
      async put(key, value) {
        const isSegment = key.includes('/segments/');
        if (isSegment && segments++ > 0 && point === 'after the first segment') await never;
        const result = await db.put(key, value, { timeoutMs });
        if (isSegment) await crashAt('after the first segment');
        return result;
      },
      async transaction(callback) {
        if (hasCrashed) await never;
        const result = await db.transaction(
          async (tx) => {
            const prepared = await callback(tx);
            await crashAt('before the commit');
            return prepared;
          },
          { timeoutMs },
        );
        await crashAt('after the commit');
        return result;
      },
    };
    clientOf(new Gateway(store))(['eval', addToAll, '0', String(stored)]).then(
      (reply) => reject(new Error(`the script ended before the crash: ${reply}`)),
      reject,
    );
  });
}

test('the snapshot is whole, also after its collections have moved to logs', async () => {
  const { lab, dsys, openDb, startGateway } = await unpack('restored');
  await dsys(`snapshot restore ${join(lab.home, 'snapshot.jsonl')} --timeout 200s`);
  using redis = await startGateway();
  const db = await openDb();
  await expectWhole(redis, stored);
  expect(await internalKeys(db)).toEqual([]);
  await addOnce(redis, stored);
  expect(await logsInUse(db)).toHaveLength(collectionKeys.length);
  await dsys('kill redis');
  await dsys('start redis');
  await expectWhole(redis, stored + 1);
});

test.each([
  ['after the first segment', stored, 0],
  ['before the commit', stored, 0],
  ['after the commit', stored + 1, collectionKeys.length],
] as const)(
  'the cluster is whole after a power cut %s of a migration',
  async (point, count, logs) => {
    const { lab, dsys, openDb, startGateway } = await unpack('kept');
    expect(await lab.up('--name', 'kept')).toMatchObject({ code: 0 });
    const db = await openDb();
    const dbOfGateway = await openDb();
    await migrateUntil(point, dbOfGateway);
    await dsys('kill all --lose-unsynced');
    await dbOfGateway.close();
    expect(await lab.up('--name', 'kept')).toMatchObject({ code: 0 });
    expect(await registeredLogs(db)).toHaveLength(collectionKeys.length);
    expect(await logsInUse(db)).toHaveLength(logs);

    using redis = await startGateway();
    await expectWhole(redis, count);
    await addOnce(redis, count);
    const inUse = await logsInUse(db);
    expect(inUse).toHaveLength(collectionKeys.length);
    await vi.waitFor(async () => expect(await registeredLogs(db)).toEqual(inUse), patiently);
    await expectWhole(redis, count + 1);
  },
);
