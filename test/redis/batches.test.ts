// Which commands share a transaction, which wait for each other, and for how long.

import { afterEach, describe, expect, it, vi } from 'vitest';
import { withCursor } from '../../src/database/client/scan-pages.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import type { Store } from '../../src/redis/keyspace.ts';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

afterEach(() => void vi.useRealTimers());

const settled = () => new Promise((resolve) => setImmediate(resolve));

function open() {
  const store = new MemoryStore();
  const gateway = new Gateway(store);
  /** The keys of each write that has reached the store. */
  const writes: string[] = [];
  store.onWrite = async (write, keys) => {
    writes.push(keys.join(' '));
    return write();
  };
  return { store, gateway, writes, send: clientOf(gateway), other: clientOf(gateway) };
}

describe('a pipeline', () => {
  it('commits together', async () => {
    const { writes, send } = open();
    await Promise.all(['hset data a b', 'expire data 600', 'set ready 1', 'incr n'].map(send));
    expect(writes).toEqual(['data ready n']);
  });

  it('does not overtake an earlier command of its connection', async () => {
    const { store, send, other } = open();
    store.onWrite = (write, keys) =>
      keys.includes('data') ? new Promise(() => undefined) : Promise.resolve(write());
    void send('set data 1');
    await settled();
    void send('set ready 1');
    await settled();
    expect([...store.values.keys()]).toEqual([]);
    expect(await other('set unrelated 1')).toBe('OK');
  });

  it('reads one moment, and needs no transaction if nothing changes', async () => {
    const { store, send } = open();
    await send('mset data 1 ready 1');
    const read = () => Promise.all(['get ready', 'get data'].map(send));
    expect(await read()).toEqual(['1', '1']);
    expect(store.transactionKeys).toEqual([2]);
    // The read of `data` arrives first, and then another program writes both keys.
    const { get } = store;
    store.get = async (key) => {
      if (key === 'ready') {
        await settled();
        store.get = get;
        for (const each of ['data', 'ready']) await store.put(each, '2');
      }
      return get.call(store, key);
    };
    expect(await read()).toEqual(['2', '2']);
  });

  it('shares a transaction with those of other clients, until one has failed', async () => {
    const { store, writes, send, other } = open();
    const both = () =>
      Promise.all([...['set a 1', 'set b 1'].map(send), ...['set c 1', 'incr d'].map(other)]);
    await both();
    expect(writes.splice(0)).toEqual(['a b c d']);
    const { onWrite } = store;
    store.onWrite = (write, keys) =>
      keys.includes('a')
        ? Promise.reject(new DsysError({ code: 'unavailable', message: '' }))
        : onWrite(write, keys);
    await both();
    expect((await both()).slice(2)).toEqual(['OK', 2]);
  });

  it('cannot take the element that it pushes for a blocked client', async () => {
    const { send, other } = open();
    const blocked = other('blpop q 0');
    await settled();
    const replies = await Promise.all(['rpush q a', 'lpop q', 'rpush q b', 'lpop q'].map(send));
    expect(replies).toEqual([1, null, 1, 'b']);
    expect(await blocked).toEqual(['q', 'a']);
  });
});

it('a lone counter uses the increment of the store, unless that refuses the value', async () => {
  const { store } = open();
  const incr = vi.fn().mockResolvedValueOnce({ value: 7 });
  incr.mockRejectedValueOnce(new DsysError({ code: 'not-a-number', message: '' }));
  const send = clientOf(new Gateway(Object.assign(store, { incr })));
  expect(await send('decrby n 3')).toBe(7);
  expect(incr).toHaveBeenCalledWith('n', -3, expect.anything());
  expect(store.asked).toEqual([]);
  expect(await send('incr n')).toBe(1);
});

describe('a refusal that Redis would not give', () => {
  const refused = [
    ['a long string', ['set', 'archive', 'x'.repeat(1_100_000)], /maximum allowed size/],
    ['a long key', ['set', 'k'.repeat(5000), 'x'], /5000 bytes/],
    ['an empty key', ['set', '', 'x'], /empty/],
    ['a binary key', ['rpush', '\xff', 'x'], /UTF-8/],
    ['a key of dsys', ['set', '~dsys-redis/a', 'x'], /belong to dsys/],
    ['a long TTL', ['set', 'archive', 'x', 'ex', '63072000'], /up to a year/],
    ['another database', ['copy', 'draft', 'archive', 'db', '1'], /DB index/],
    ['a missing command', ['pfadd', 'archive', 'x'], /EXECABORT|has no PFADD/],
  ] as const;
  const script = `redis.call('del', 'old')
    pcall(redis.pcall, unpack(ARGV))
    return redis.call('del', 'draft')`;

  describe.each(refused)('for %s', (_, words, error) => {
    it.each([
      ['MULTI', ['multi', 'del old', words, 'del draft', 'exec']],
      ['script', [['eval', script, '0', ...words]]],
    ])('undoes its %s, and nothing else in the batch', async (_, lines) => {
      const { store, send, other } = open();
      await send('mset draft precious old 1');
      const before = other(['eval', "return redis.call('incr', 'n')", '2', 'old', 'draft']);
      const replies = Promise.all(lines.map(send));
      const after = other('incr n');
      expect((await replies).at(-1)).toMatch(error);
      expect([await before, await after]).toEqual([1, 2]);
      expect([...store.values.keys()].sort()).toEqual(['draft', 'n', 'old']);
    });
  });

  it('undoes a single command, and what a MULTI has published', async () => {
    const { gateway, send } = open();
    const messages: unknown[] = [];
    await clientOf(gateway, messages)('subscribe news');
    await send('set draft precious');
    expect(await send(['del', 'draft', ''])).toMatch(/empty/);
    await Promise.all(['multi', 'publish news saved', ['set', '', 'x'], 'exec'].map(send));
    expect(await send('get draft')).toBe('precious');
    expect(messages.flat()).not.toContain('saved');
  });

  it('fails the EXEC after a WATCH', async () => {
    const { send } = open();
    expect(await send(['watch', 'draft', ''])).toMatch(/empty/);
    await send('multi');
    await send('set draft 1');
    expect(await send('exec')).toMatch(/empty/);
    expect(await send('get draft')).toBeNull();
  });

  it('differs from an error of Redis, after which the other commands take effect', async () => {
    const { send } = open();
    const lines = ['multi', 'set a 1', 'lpop a', 'setrange a 536870912 x', 'incr a', 'exec'];
    const errors = [/^WRONGTYPE/, /maximum allowed size/].map((each) =>
      expect.stringMatching(each),
    );
    expect((await Promise.all(lines.map(send))).at(-1)).toEqual(['OK', ...errors, 2]);
  });
});

it.each([['keys *'], ['eval', "return redis.call('keys', '*')", '0']])(
  'no write takes effect while %s lists keys',
  async (...words) => {
    const { store, send, other } = open();
    await send('mset a 1 z 1');
    const { scan } = store;
    let renamed: Promise<unknown> | undefined;
    async function* slowly(options = {}) {
      for await (const entry of scan.call(store, options)) {
        yield entry;
        renamed ??= other('rename z b');
        await settled();
      }
    }
    store.scan = (options) => withCursor(slowly(options), { cursor: '' });
    expect(await send(words.length === 1 ? words.join('') : words)).toEqual(['a', 'z']);
    expect(await renamed).toBe('OK');
  },
);

describe('the timeout', () => {
  /** Sends a command while another one is running. Returns the timeouts that they get. */
  async function timeoutsIf(end: () => Promise<unknown>): Promise<unknown[]> {
    vi.useFakeTimers({ toFake: ['performance'] });
    const { store, send } = open();
    const put = vi.spyOn(store, 'put');
    store.onWrite = async (write) => {
      await settled();
      await settled();
      vi.advanceTimersByTime(1100);
      return end().then(write);
    };
    const first = send('set a 1');
    await settled();
    await Promise.all([first, send('set a 2')]);
    return put.mock.calls.map(([, , options]) => options);
  }

  it('starts again when the command before has its response', async () => {
    expect(await timeoutsIf(async () => null)).toEqual([{ timeoutMs: 2000 }, { timeoutMs: 2000 }]);
  });

  it('grows with a pipeline, and holds for listings too', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    const { store, send } = open();
    const transaction = vi.spyOn(store as Store, 'transaction');
    const scan = vi.spyOn(store as Store, 'scan');
    await Promise.all(Array.from({ length: 1001 }, (_, at) => send(`set k${at} 1`)));
    await send('scan 0');
    expect(transaction.mock.calls.map(([, options]) => options?.timeoutMs)).toEqual([6000]);
    expect(scan.mock.calls.map(([options]) => options?.timeoutMs)).toEqual([2000]);
  });

  it('does not start again when the cluster is silent', async () => {
    const silence = () => Promise.reject(new DsysError({ code: 'timeout', message: '' }));
    expect(await timeoutsIf(silence)).toEqual([{ timeoutMs: 2000 }, { timeoutMs: 900 }]);
  });
});
