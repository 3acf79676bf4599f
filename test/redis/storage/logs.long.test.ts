// Large collections as logs: they behave as small ones do, and survive whatever happens to a transaction.

import { describe, expect, it, vi } from 'vitest';
import { exportEntries } from '../../../src/cluster/data/user-entries.ts';
import { seededRandom } from '../../../src/core/model/random.ts';
import { withCursor } from '../../../src/database/client/scan-pages.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { Gateway } from '../../../src/redis/session.ts';
import { storageLimits } from '../../../src/redis/storage/changes.ts';
import { isInternal } from '../../../src/redis/storage/effect-log.ts';
import { collectAllLogs } from '../../../src/redis/storage/garbage.ts';
import { grammars, randomCommands } from '../../peers/redis/random-commands.ts';
import { clientOf, MemoryStore } from '../memory-store.ts';

// Otherwise commands would reach their timeouts on a busy machine.
vi.useFakeTimers({ toFake: ['performance'] });

/** Every collection of three parts has a log, with tiny segments and frequent checkpoints. */
const tiny = {
  ...storageLimits,
  wholeCountMax: 2,
  tailBytesMax: 30,
  segmentBytesMax: 20,
  slackBytes: 0,
};

const settled = () => new Promise((resolve) => setImmediate(resolve));
const numbers = (count: number) => Array.from({ length: count }, (_, at) => String(at));
const internalKeys = ({ values }: MemoryStore) => [...values.keys()].filter(isInternal);
const unknown = () =>
  new DsysError({ code: 'outcome-unknown', outcome: 'unknown', message: 'lost' });

function open(store = new MemoryStore(), limits = tiny) {
  const gateway = new Gateway(store, limits);
  return { store, send: clientOf(gateway), sweep: () => gateway.database.logs.sweep() };
}

// test/peers/redis compares the responses for small collections with those of Redis.
describe.each(Object.entries(grammars).slice(1))('random commands of %s', (name, grammar) => {
  it('get the same responses from logs, also across restarts', async () => {
    const whole = open(new MemoryStore(), storageLimits);
    let logged = open();
    let hadLogs = false;
    const commands = await randomCommands(grammar, 1200, 1);
    if (name === 'keys') commands.unshift('rpush l1 1 2 3'.split(' '));
    for (const [at, words] of commands.entries()) {
      if (at % 37 === 0) logged = open(logged.store);
      if (at % 101 === 0) await logged.sweep();
      expect([words, await logged.send(words)]).toEqual([words, await whole.send(words)]);
      hadLogs ||= internalKeys(logged.store).length > 0;
    }
    expect(hadLogs).toBe(true);
    await logged.send('flushall');
    await logged.sweep();
    await settled();
    expect([...logged.store.values.keys()]).toEqual([]);
  });
});

it.each(numbers(20))(
  'lost and late commits neither lose nor double anything, seed %s',
  async (seed) => {
    const random = seededRandom(seed);
    const store = new MemoryStore();
    const late: (() => unknown)[] = [];
    store.onWrite = async (write) => {
      if (random.chance(0.3)) late.shift()?.();
      if (random.chance(0.95)) return write();
      if (random.chance(0.5)) write();
      else if (random.chance(0.7)) late.push(write);
      throw unknown();
    };
    const move = `redis.call('rpush', 'list', ARGV[1]) redis.call('hset', 'hash', ARGV[1], 1)
    redis.call('zadd', 'sorted', ARGV[1], ARGV[1]) redis.call('xadd', 'stream', '*', 'n', ARGV[1])
    redis.call('lpush', 'list', 'temporary') redis.call('lpop', 'list') return 'done'`;
    const gateways = [open(store), open(store)];
    const outcomes = new Map<string, unknown>();
    const work = async (at: number) => {
      for (const number of numbers(25).map((each) => `${at + 1}${each}`)) {
        if (random.chance(0.1)) gateways[at] = open(store);
        if (random.chance(0.3)) void gateways[1 - at]?.sweep();
        outcomes.set(number, await gateways[at]?.send(['eval', move, '0', number]));
      }
    };
    await Promise.all([work(0), work(1)]);
    for (const write of late.splice(0)) write();
    store.onWrite = async (write) => write();
    await open(store).sweep();
    for (const { send } of [...gateways, open(store)]) {
      const list = (await send('lrange list 0 -1')) as string[];
      const withOutcome = (pattern: RegExp) =>
        [...outcomes.keys()].filter((each) => pattern.test(String(outcomes.get(each))));
      expect(withOutcome(/^done/).length).toBeGreaterThan(5);
      expect(list).toEqual(expect.arrayContaining(withOutcome(/^done/)));
      expect(withOutcome(/^(done|UNKNOWN)/)).toEqual(expect.arrayContaining(list));
      expect(((await send('hkeys hash')) as string[]).sort()).toEqual(list.toSorted());
      expect([await send('zcard sorted'), await send('xlen stream')]).toEqual([
        list.length,
        list.length,
      ]);
    }
  },
);

it('a commit that arrives after its log was collected has no effect', async () => {
  const { store, send } = open();
  let late = (): unknown => null;
  store.onWrite = async (write, keys) => {
    if (!keys.includes('queue')) return write();
    late = write;
    throw unknown();
  };
  expect(await send(['rpush', 'queue', ...numbers(50)])).toMatch(/^UNKNOWN/);
  await settled();
  expect(internalKeys(store)).toEqual([]);
  late();
  expect(await open(store).send('llen queue')).toBe(0);
});

it('a commit that arrives while its log is being deleted has no effect', async () => {
  const { store, send } = open();
  const late: (() => unknown)[] = [];
  store.onWrite = async (write, [key = '']) => {
    if (key === 'queue') {
      late.push(write);
      throw unknown();
    }
    if (key.includes('/segments/')) late.shift()?.();
    return write();
  };
  expect(await send(['rpush', 'queue', ...numbers(50)])).toMatch(/^UNKNOWN/);
  await settled();
  expect([late, await open(store).send('llen queue')]).toEqual([[], 0]);
});

it('a command begins again if its new log is collected before the commit', async () => {
  const { store, send } = open();
  store.onWrite = async (write) => {
    store.onWrite = async (next) => next();
    const result = write();
    await collectAllLogs(store);
    return result;
  };
  expect(await send(['rpush', 'queue', ...numbers(50)])).toBe(50);
  await collectAllLogs(store);
  expect(await open(store).send('lrange queue 0 -1')).toEqual(numbers(50));
});

it('segments that are added to a log after it was collected do not stay', async () => {
  const { store, send, sweep } = open();
  await send(['rpush', 'queue', ...numbers(50)]);
  store.onWrite = async (write) => {
    store.onWrite = async (next) => next();
    await store.del('queue');
    await sweep();
    return write();
  };
  expect(await send(['rpush', 'queue', 'x'.repeat(35)])).toBe(1);
  await settled();
  await sweep();
  expect(internalKeys(store)).toEqual([]);
});

it('commands that are too large only together are committed separately', async () => {
  const { store, send } = open();
  const transaction = store.transaction.bind(store);
  store.transaction = (callback) =>
    transaction(async (tx) => {
      let count = 0;
      const put: typeof tx.put = (...args) => {
        if (++count > 128) throw new DsysError({ code: 'invalid-argument', message: 'too large' });
        tx.put(...args);
      };
      return callback({ ...tx, put });
    });
  const fill = "for i = 1, ARGV[2] do redis.call('set', ARGV[1] .. i, 1) end return 'done'";
  const run = (prefix: string, count: string) => send(['eval', fill, '0', prefix, count]);
  expect(await Promise.all([run('a', '100'), run('b', '100'), run('c', '129')])).toEqual([
    'done',
    'done',
    expect.stringContaining('too large'),
  ]);
  expect(store.values.size).toBe(200);
});

it('a script that finds its keys one at a time is told to name them', async () => {
  const { store, send } = open();
  const keys = numbers(300).map((n) => `n:${n}`);
  for (const key of keys) await store.put(key, '1');
  const sum =
    "local sum = 0 for i = 0, 299 do sum = sum + redis.call('get', 'n:' .. i) end return sum";
  expect(await send(['eval', sum, '0'])).toContain('pass its keys in KEYS');
  expect(await send(['eval', sum, '300', ...keys])).toBe(300);
});

it('a segment that cannot be written fails the command without effect', async () => {
  const { store, send } = open();
  store.onWrite = async (write, [key = '']) =>
    key.includes('/segments/') ? Promise.reject(unknown()) : write();
  expect(await send(['rpush', 'queue', ...numbers(50)])).toMatch(/^CLUSTERDOWN/);
  expect(await send('exists queue')).toBe(0);
});

it('a script that runs again, for a key that it has not named, changes a log once', async () => {
  const { send } = open();
  await send('rpush queue a b c');
  await send('set other x');
  await send([
    'eval',
    "redis.call('lpop', KEYS[1]) redis.call('rpush', KEYS[1], redis.call('get', 'other') or '?')",
    '1',
    'queue',
  ]);
  expect(await send('lrange queue 0 -1')).toEqual(['b', 'c', 'x']);
});

describe.each([
  ['zadd', (n: string) => [n, `member${n}`], 'zscan', 2],
  ['hset', (n: string) => [`member${n}`, n], 'hscan', 2],
  ['sadd', (n: string) => [`member${n}`], 'sscan', 1],
])('%s', (add, wordsOf, scan, width) => {
  it('writes a few kilobytes at most, whatever the size', async () => {
    const { store, send } = open(new MemoryStore(), storageLimits);
    await send([add, 'k', ...numbers(20_000).flatMap(wordsOf)]);
    const before = store.writtenBytes;
    for (const n of numbers(100)) await send([add, 'k', ...wordsOf(`9999${n}`)]);
    expect((store.writtenBytes - before) / 100).toBeLessThan(4096);
  });

  it(`${scan} returns pages, and misses no member that stays`, async () => {
    const { send } = open(new MemoryStore(), storageLimits);
    await send([add, 'k', ...numbers(1000).flatMap(wordsOf)]);
    const found: string[] = [];
    let cursor = '0';
    let pages = 0;
    do {
      const [next, rows] = (await send([scan, 'k', cursor, 'count', '100'])) as [string, string[]];
      found.push(...rows.filter((_, at) => at % width === 0));
      await send([add, 'k', ...wordsOf(`0${pages++}`)]);
      cursor = next;
    } while (cursor !== '0');
    expect(pages).toBeGreaterThanOrEqual(10);
    expect(found).toEqual(expect.arrayContaining(numbers(1000).map((n) => `member${n}`)));
  });
});

it.each([
  ['hset', 'hscan', (n: string) => [n, 'x'.repeat(64)], ['x'.repeat(65), '1']],
  ['hset', 'hscan', (n: string) => [n.padEnd(64, 'x'), '1'], ['field', 'x'.repeat(65)]],
  ['zadd', 'zscan', (n: string) => ['1', n.padEnd(64, 'x')], ['1', 'x'.repeat(65)]],
  ['sadd', 'sscan', (n: string) => [n], ['text']],
])(
  'after %s, %s pages a small collection that is not compact',
  async (add, scan, wordsOf, last) => {
    const { send } = open(new MemoryStore(), storageLimits);
    const page = async (cursor: string) => {
      const [next, rows] = (await send([scan, 'k', cursor, 'count', '50'])) as [string, string[]];
      return { next, count: rows.length / last.length };
    };
    await send([add, 'k', ...numbers(71).flatMap(wordsOf)]);
    expect(await page('0')).toEqual({ next: '0', count: 71 });
    await send([add, 'k', ...last]);
    const first = await page('0');
    expect([first.count, await page(first.next)]).toEqual([50, { next: '0', count: 22 }]);
  },
);

it('the store stays small while elements pass through a queue', async () => {
  const { store, send } = open(new MemoryStore(), storageLimits);
  const elements = numbers(500).map((n) => n.padEnd(100, '.'));
  await send(['rpush', 'queue', ...elements]);
  for (let round = 0; round < 100; round++) {
    await send(['rpush', 'queue', ...elements]);
    await send('lpop queue 500');
  }
  await settled();
  expect([...store.values.values()].reduce((sum, { length }) => sum + length, 0)).toBeLessThan(
    600_000,
  );
});

it('one script changes thousands of collections that exceed a transaction together', async () => {
  const { send } = open(new MemoryStore(), storageLimits);
  const fill =
    "for i = 1, 1500 do redis.call('hset', 'job:' .. i, 'data', string.rep('x', 1000)) end";
  expect(await send(['eval', fill, '0'])).toBe(null);
  expect([await send('dbsize'), await send('hstrlen job:1500 data')]).toEqual([1500, 1000]);
});

it('a collection beyond the limit is refused, and stays as it was', async () => {
  const { send } = open(new MemoryStore(), {
    ...tiny,
    collectionBytesMax: 1 << 20,
    segmentBytesMax: 1000,
  });
  await send('rpush queue a b c');
  expect(await send(['rpush', 'queue', 'd', 'x'.repeat(1 << 20)])).toContain('can have 1 MiB');
  expect(await send('lrange queue 0 -1')).toEqual(['a', 'b', 'c']);
});

it('a large collection in one value, as earlier releases stored it, moves to a log at its first change', async () => {
  const { store, send } = open(new MemoryStore(), { ...storageLimits, wholeCountMax: 1e9 });
  await send(['rpush', 'queue', ...numbers(5000)]);
  expect(internalKeys(store)).toEqual([]);
  store.onWrite = async (write, keys) =>
    keys.includes('queue') ? Promise.reject(unknown()) : write();
  expect(await open(store, storageLimits).send('rpush queue lost')).toMatch(/^UNKNOWN/);
  store.onWrite = async (write) => write();
  expect(await open(store, storageLimits).send('rpush queue last')).toBe(5001);
  expect(internalKeys(store)).not.toEqual([]);
  expect(await open(store).send('lrange queue 0 -1')).toEqual([...numbers(5000), 'last']);
});

it('Redis clients neither see nor reach the keys of logs', async () => {
  const { store, send } = open();
  await send(['rpush', 'queue', ...numbers(50)]);
  await send('set ~last 1');
  expect(await send('keys *')).toEqual(['queue', '~last']);
  expect(await send('keys ~dsys-redis/*')).toEqual([]);
  expect(await send(['del', internalKeys(store)[0] ?? ''])).toContain('belong to dsys');
});

it('the log of a key that another program has deleted is collected, and others stay', async () => {
  const { store, send, sweep } = open();
  for (const key of ['gone', 'kept']) await send(['rpush', key, ...numbers(50)]);
  const before = internalKeys(store).length;
  await store.del('gone');
  await sweep();
  await collectAllLogs(store);
  expect(internalKeys(store)).toHaveLength(before / 2);
  expect([await send('llen gone'), await open(store).send('llen kept')]).toEqual([0, 50]);
});

it('a missing segment is an error, not a shorter collection', async () => {
  const { store, send } = open();
  await send(['rpush', 'queue', ...numbers(50)]);
  await store.del(internalKeys(store).find((key) => key.includes('/segments/')) ?? '');
  expect(await open(store).send('llen queue')).toContain('were deleted from the store');
  await expect(exportEntries(store).next()).rejects.toMatchObject({ code: 'storage-corrupt' });
});

it('an export is whole although a checkpoint replaces the log meanwhile', async () => {
  const { store, send } = open();
  await send(['rpush', 'queue', ...numbers(50)]);
  const scan = store.scan.bind(store);
  async function* trimming(options = {}) {
    for await (const entry of scan(options)) {
      if (entry.key === 'queue') await send('ltrim queue 0 4').then(settled);
      yield entry;
    }
  }
  const source = { scan: (options = {}) => withCursor(trimming(options), { cursor: '' }) };
  const copy = new MemoryStore();
  for await (const page of exportEntries(source))
    for (const { key, value } of page) await copy.put(key, value);
  const { send: sendToCopy, sweep } = open(copy);
  await sweep();
  expect(await sendToCopy('lrange queue 0 -1')).toEqual(numbers(5));
});
