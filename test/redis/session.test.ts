// What one client gets, from a store in memory. test/peers/redis compares the responses with Redis.

import { describe, expect, it, vi } from 'vitest';
import type { Call } from '../../src/database/client/dispatch/call.ts';
import { expired } from '../../src/database/client/dispatch/failures.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

const settled = () => new Promise((resolve) => setImmediate(resolve));

const open = () => {
  const store = new MemoryStore();
  const gateway = new Gateway(store);
  return { store, gateway, send: clientOf(gateway) };
};

type Send = (line: string) => Promise<unknown>;

const sendAll = async (send: Send, lines: string) => {
  const answers: unknown[] = [];
  for (const line of lines.split(' | ')) answers.push(await send(line));
  return answers;
};

const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_, at) => `k${at}`);

describe('commands of one client', () => {
  it('share one transaction, and PING needs no cluster', async () => {
    const { store, send } = open();
    store.gate = new Promise(() => undefined);
    for (const line of ['get a', 'set b 1', 'incr c']) void send(line);
    expect(await send('ping')).toBe('PONG');
    await settled();
    expect(store.asked).toEqual(['transaction']);
  });

  it('need no transaction if they come one by one', async () => {
    const { store, send } = open();
    await sendAll(send, 'get a | set b 1');
    expect(store.asked).toEqual(['get a', 'put b']);
  });

  it('see what the client has written before', async () => {
    const { send } = open();
    const answers = ['set a 1', 'get a', 'append a 2', 'get a', 'keys *', 'del a', 'get a'].map(
      send,
    );
    expect(await Promise.all(answers)).toEqual(['OK', '1', 2, '12', ['a'], 1, null]);
  });

  it('do not fail because another one has failed', async () => {
    const { store, send } = open();
    store.values.set('a', Buffer.from('text'));
    const answers = await Promise.all(['incr a', 'get a'].map(send));
    expect(answers).toEqual(['ERR value is not an integer or out of range', 'text']);
  });
});

it('transactions of several clients with one key take turns', async () => {
  const { store, gateway } = open();
  let running = 0;
  let runningMax = 0;
  const { transaction } = store;
  store.transaction = async (callback) => {
    runningMax = Math.max(runningMax, ++running);
    return transaction.call(store, callback).finally(() => --running) as never;
  };
  const clients = Array.from({ length: 50 }, () => clientOf(gateway));
  const lengths = await Promise.all(clients.map((send) => send('append log x')));
  expect(lengths).toEqual(Array.from({ length: 50 }, (_, at) => at + 1));
  expect(runningMax).toBe(1);
});

it('after a pause of the gateway, a command that had no effect starts again', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const { store, send } = open();
  const { get } = store;
  store.get = async () => {
    store.get = get;
    vi.advanceTimersByTime(8000);
    throw new DsysError({ code: 'timeout', message: '' });
  };
  expect(await send('get a')).toBeNull();
  store.get = async () => {
    vi.advanceTimersByTime(2000);
    throw new DsysError({ code: 'timeout', message: '' });
  };
  expect(await send('get a')).toMatch(/^CLUSTERDOWN /);
  vi.useRealTimers();
});

describe('many keys', () => {
  it('are one transaction', async () => {
    const { store, send } = open();
    const keys = keysUpTo(3000);
    expect(await send(`mset ${keys.map((key) => `${key} 1`).join(' ')}`)).toBe('OK');
    expect(await send(`exists ${keys.join(' ')} k0`)).toBe(3001);
    expect(await send(`mget ${keys.join(' ')}`)).toEqual(keys.map(() => '1'));
    expect(await send(`del ${keys.slice(1000).join(' ')} k1000`)).toBe(2000);
    expect(await send('flushall')).toBe('OK');
    expect(store.transactionKeys).toEqual([3000, 3000, 3000, 2000, 1000]);
  });

  it('are refused if they do not fit into one', async () => {
    const { store, send } = open();
    const large = keysUpTo(5).map((key) => `${key} ${'x'.repeat(400_000)}`);
    expect(await send(`mset ${large.join(' ')}`)).toMatch(/^ERR /);
    const keys = keysUpTo(16_385);
    expect(await send(`mset ${keys.join(' 1 ')} 1`)).toMatch(/^ERR .* 16384 keys/);
    expect(store.values.size).toBe(0);
    for (const key of keys) store.values.set(key, Buffer.from(''));
    expect(await send(`del ${keys.join(' ')}`)).toMatch(/^ERR .* 16384 keys/);
    expect(await send('flushall')).toMatch(/^ERR .* 16384 keys .* dsys reset --yes$/);
    expect(store.values.size).toBe(keys.length);
  });

  it('an error is found before anything is written', async () => {
    const { store, send } = open();
    const pairs = keysUpTo(200).map((key) => `${key} 1`);
    expect(await send(`mset ${pairs.join(' ')} k`)).toContain('wrong number of arguments');
    expect(store.values.size).toBe(0);
  });
});

describe('between MULTI and EXEC', () => {
  it('QUIT acts at once', async () => {
    const { send } = open();
    expect(await sendAll(send, 'multi | quit')).toEqual(['OK', 'OK']);
  });

  it('UNWATCH is queued, and the watched keys still count', async () => {
    const { store, send } = open();
    const before = await sendAll(send, 'watch w | multi | unwatch | set x 1');
    expect(before).toEqual(['OK', 'OK', 'QUEUED', 'QUEUED']);
    store.values.set('w', Buffer.from('changed'));
    expect(await sendAll(send, 'exec | get x')).toEqual([null, null]);
    expect(await sendAll(send, 'multi | unwatch | set x 1 | exec')).toEqual([
      ...['OK', 'QUEUED', 'QUEUED'],
      ['OK', 'OK'],
    ]);
  });

  it.each([
    ['one by one', (other: Send) => sendAll(other, 'set w 1 | del w')],
    ['in a pipeline', (other: Send) => Promise.all(['rpush w 1', 'lpop w'].map(other))],
    ['in MULTI', (other: Send) => sendAll(other, 'multi | set w 1 | del w | exec')],
    ['by another program', (_: Send, db: MemoryStore) => db.put('w', '1').then(() => db.del('w'))],
  ])('a watched key that is created and deleted %s prevents EXEC', async (_, change) => {
    const { store, gateway, send } = open();
    await send('watch w');
    await change(clientOf(gateway), store);
    expect((await sendAll(send, 'multi | set x 1 | exec')).at(-1)).toBeNull();
    expect((await sendAll(send, 'watch w | multi | set x 1 | exec')).at(-1)).toEqual(['OK']);
    expect(gateway.database.watchers.size).toBe(0);
  });

  it.each(['watch', 'version'])(
    'the %s alone shows that another program has created and deleted a key',
    async (source) => {
      const { store, send } = open();
      const { get, watch } = store;
      if (source === 'version') store.watch = () => watch.call(store, { key: 'silent' });
      else store.get = async (key) => ({ ...(await get.call(store, key)), version: null });
      await send('watch w');
      await store.put('w', '1');
      await store.del('w');
      expect((await sendAll(send, 'multi | exec')).at(-1)).toBeNull();
    },
  );

  it('a key whose WATCH has failed prevents EXEC until it is watched again', async () => {
    const { store, send } = open();
    const { get } = store;
    store.get = () => Promise.reject(new DsysError({ code: 'unavailable', message: '' }));
    expect(await send('watch w')).toMatch(/^CLUSTERDOWN /);
    store.get = get;
    expect((await sendAll(send, 'multi | set x 1 | exec')).at(-1)).toMatch(/^CLUSTERDOWN /);
    expect((await sendAll(send, 'watch w | multi | set x 1 | exec')).at(-1)).toEqual(['OK']);
  });
});

it('a scan survives a new start of the gateway, and returns every key', async () => {
  const { store, send } = open();
  for (const key of keysUpTo(150)) store.values.set(key, Buffer.from(''));
  const [cursor, first] = (await send('scan 0')) as [string, string[]];
  expect(first).toHaveLength(100);
  const [end, rest] = (await send(`scan ${cursor}`)) as [string, string[]];
  expect([end, [...first, ...rest].sort()]).toEqual(['0', keysUpTo(150).sort()]);
  const [, again] = (await clientOf(new Gateway(store))(`scan ${cursor}`)) as [string, string[]];
  expect(again).toEqual(first);
});

it('clients that ask for notices of maintenance get no error', async () => {
  const { send } = open();
  expect(await send('client maint_notifications on moving-endpoint-type none')).toBe('OK');
});

describe('errors', () => {
  /** The error of a read that nodes have refused until its deadline, because none of them is the leader. */
  const withoutLeader = (...reachable: string[]) => {
    const lastRefusal = { reason: 'not-leader', replicas: ['a', 'b', 'c'], reachable };
    const call = { operation: { kind: 'get' }, consistency: 'quorum', lastRefusal, attempt: null };
    return expired(call as unknown as Call, new Map());
  };

  it.each([
    [withoutLeader('a', 'b', 'c'), /^CLUSTERDOWN no leader for this key was found in time/],
    [withoutLeader('a'), /^CLUSTERDOWN only 1 of 3 nodes with this key can be reached/],
    [
      new DsysError({ code: 'timeout', message: 'put: --timeout 1s' }),
      /^CLUSTERDOWN the cluster does/,
    ],
    [
      new DsysError({ code: 'outcome-unknown', outcome: 'unknown', message: '' }),
      /^UNKNOWN no response/,
    ],
    [new DsysError({ code: 'transaction-aborted', message: '' }), /^TRYAGAIN other clients/],
    [
      new DsysError({ code: 'overloaded', message: '' }),
      /^CLUSTERDOWN the nodes have too much to do/,
    ],
    [new TypeError('a bug'), /^ERR the gateway failed/],
  ])('%s speaks to users of Redis', async (cause, text) => {
    vi.spyOn(console, 'error').mockImplementation(() => undefined);
    const { store, send } = open();
    store.get = () => Promise.reject(cause);
    expect(await send('get a')).toMatch(text);
  });

  it('a TTL of more than a year is refused', async () => {
    const { send } = open();
    const year = /^ERR invalid expire time in '.*' command: .* up to a year$/;
    expect(await send('set a 1 ex 63072000')).toMatch(year);
    await send('set a 1');
    expect(await send('expire a 63072000')).toMatch(year);
  });
});

it('one client with KEYS does not hold up the others', async () => {
  const { store, send, gateway } = open();
  for (const key of keysUpTo(2000)) store.values.set(`${key}${'a'.repeat(1000)}`, Buffer.from(''));
  let isDone = false;
  const keys = send(`keys *${'a*'.repeat(200)}b`).finally(() => {
    isDone = true;
  });
  await settled();
  expect(await clientOf(gateway)('get other')).toBeNull();
  expect(isDone).toBe(false);
  expect(await keys).toEqual([]);
});

it('commands that wait for one key share a transaction, and one that refuses spoils nothing', async () => {
  const { store, gateway } = open();
  const answers = ['rpush q a', 'hset q a b', 'rpush q b', 'lpop q'].map((line) =>
    clientOf(gateway)(line),
  );
  expect(await Promise.all(answers)).toEqual([1, expect.stringMatching(/^WRONGTYPE/), 2, 'a']);
  expect(store.transactionKeys).toEqual([1]);
});

it('a message follows the earlier writes of its publisher', async () => {
  const { store, gateway, send } = open();
  const messages: unknown[] = [];
  await clientOf(gateway, messages)('subscribe changed');
  store.gate = settled().then(() => expect(messages).toEqual([]));
  expect(await Promise.all(['set a 1', 'publish changed a'].map(send))).toEqual(['OK', 1]);
  expect(messages).toEqual([['message', 'changed', 'a']]);
});

it.each([
  ['get a', null],
  ['incr a', 1],
  ['decrby a 2', -2],
  ['append a x', 1],
  ['setnx a 1', 1],
  ['del a', 0],
])('%s finds no value whose time has passed, although the store has it', async (line, reply) => {
  const { store, send } = open();
  await store.put('a', '5', { ttlMs: -1 });
  expect(await send(line)).toBe(reply);
  expect((await store.get('a')).expiresAt).toBeUndefined();
});

describe('scripts', () => {
  it('may compute their keys, also at random, and still take effect once', async () => {
    const { store, gateway, send } = open();
    const messages: unknown[] = [];
    await clientOf(gateway, messages)('subscribe done');
    await send('mset first second second 41');
    const source = `redis.call('publish', 'done', 'x') redis.call('incr', 'r' .. math.random())
      return redis.call('incr', redis.call('get', 'first'))`;
    expect(await send(['eval', source, '0'])).toBe(42);
    expect([store.values.size, messages.length]).toEqual([3, 1]);
  });

  it('with too many keys fail alone, and change nothing', async () => {
    const { store, send } = open();
    const fill = (name: string, count: number) =>
      send([
        'eval',
        `for i = 1, ${count} do redis.pcall('incr', '${name}' .. i) end return 1`,
        '0',
      ]);
    expect(await Promise.all([fill('a', 100), fill('b', 16_385), fill('c', 100)])).toEqual([
      1,
      expect.stringContaining('16384 keys'),
      1,
    ]);
    expect(store.values.size).toBe(200);
  });

  it.each(['os', 'io', 'debug', 'package', 'require', 'dofile', 'loadfile', 'getfenv', 'print'])(
    'do not have %s',
    async (name) => {
      expect(await open().send(['eval', `return loadstring('return ${name}')()`, '0'])).toContain(
        'nonexistent global variable',
      );
    },
  );
});
