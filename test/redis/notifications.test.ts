// Keyspace notifications, from a store in memory. test/peers/redis compares the events with Redis.

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { DsysError } from '../../src/foundation/errors.ts';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

async function open(flags: string, store = new MemoryStore()) {
  const gateway = new Gateway(store);
  const messages: string[][] = [];
  const send = clientOf(gateway);
  await clientOf(gateway, messages)('psubscribe *');
  await send(['config', 'set', 'notify-keyspace-events', flags]);
  const sendAll = async (lines: string) => {
    for (const line of lines.split(' | ')) await send(line);
  };
  /** Those since the last call, such as `set a`. */
  const events = async () => {
    await vi.advanceTimersByTimeAsync(0);
    return messages
      .splice(0)
      .map(([, , channel, message]) => `${channel?.replace('__keyevent@0__:', '')} ${message}`);
  };
  const advance = async (ms: number) => {
    await vi.advanceTimersByTimeAsync(ms);
    store.expire();
  };
  return { store, gateway, send, sendAll, events, advance };
}

describe('commands', () => {
  it('publish on both channels', async () => {
    const { sendAll, events } = await open('KEA');
    await sendAll('set a 1 | get a');
    expect(await events()).toEqual(['__keyspace@0__:a set', 'set a']);
  });

  it('publish del when a collection becomes empty, and nothing without a change', async () => {
    const { sendAll, events } = await open('EA');
    await sendAll('sadd s a | sadd s a | incr s | srem s a | del s | incr n');
    expect(await events()).toEqual(['sadd s', 'srem s', 'del s', 'incrby n']);
  });

  it('publish once if their transaction is repeated, and not if it fails', async () => {
    const { store, send, events } = await open('EA');
    const { onWrite } = store;
    store.onWrite = async (write) => {
      store.onWrite = onWrite;
      await store.put('a', '1');
      return write();
    };
    await send(['eval', "redis.call('incr', 'a') redis.call('rpush', 'l', 1)", '0']);
    store.onWrite = () => Promise.reject(new DsysError({ code: 'unavailable', message: '' }));
    await send('set b 1');
    expect(await events()).toEqual(['incrby a', 'rpush l']);
  });

  it('publish when they stop blocking', async () => {
    const { gateway, send, events } = await open('EA');
    const reply = clientOf(gateway)('blmove a b left right 0');
    expect(await events()).toEqual([]);
    await Promise.all([send('lpush a x'), reply]);
    expect(await events()).toEqual(['lpush a', 'rpush b', 'lpop a', 'del a']);
  });

  it('use the fast paths and no watch while notifications are off', async () => {
    const { store, sendAll, events } = await open('');
    await sendAll('set a 1 | get a');
    expect([store.asked, await events()]).toEqual([['put a', 'get a'], []]);
  });
});

describe('expired', () => {
  it('is published once, whoever wrote the key and when', async () => {
    const store = new MemoryStore();
    await store.put('earlier', '1', { ttlMs: 1000 });
    const { sendAll, events, advance } = await open('Ex', store);
    await sendAll('set own 1 ex 1 | set lasting 1');
    for (const key of ['foreign', '~dsys-redis/x']) await store.put(key, '1', { ttlMs: 1000 });
    await advance(1000);
    await sendAll('get own | del foreign');
    expect((await events()).sort()).toEqual(['expired earlier', 'expired foreign', 'expired own']);
  });

  it('is not published for a key that is deleted or loses its TTL', async () => {
    const { store, sendAll, events, advance } = await open('Ex');
    await sendAll('set f 1 ex 1 | flushall | set a 1 ex 1 | set b 1 ex 1 | set c 1 ex 1');
    await sendAll('set d 1 ex 1 | del a | persist b');
    await Promise.all([store.del('c'), store.put('d', '2')]);
    await advance(1000);
    await Promise.all([store.del('b'), store.del('d')]);
    await sendAll('del a b c d f');
    expect(await events()).toEqual([]);
  });

  it('is published if another program writes the key before the store has deleted it', async () => {
    const { store, send, events } = await open('Ex');
    await send('set a 1 ex 1');
    await vi.advanceTimersByTimeAsync(1000);
    await store.put('a', '2');
    expect(await events()).toEqual(['expired a']);
  });

  it('comes before the events of a command that finds the key expired', async () => {
    const { send, events } = await open('E$x');
    await send('set a 1 ex 1');
    await vi.advanceTimersByTimeAsync(1000);
    await send('incr a');
    expect(await events()).toEqual(['set a', 'expired a', 'incrby a']);
  });

  it('is published if it was turned on while the cluster was down', async () => {
    const { store, send, events, advance } = await open('');
    await send('set a 1 ex 60');
    store.gate = Promise.reject(new DsysError({ code: 'unavailable', message: '' }));
    const reply = send('config set notify-keyspace-events Ex');
    await advance(5000);
    expect(await reply).toBe('OK');
    store.gate = Promise.resolve();
    await advance(60_000);
    expect(await events()).toEqual(['expired a']);
  });

  it('needs no reads after it is turned off', async () => {
    const { store, send, advance } = await open('Ex');
    await send(['config', 'set', 'notify-keyspace-events', '']);
    store.asked.length = 0;
    await store.put('a', '1', { ttlMs: 1000 });
    await advance(5000);
    expect(store.asked).toEqual(['put a']);
  });
});
