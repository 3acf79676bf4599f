// Tests commands on a key with concurrent values. The gateway reads the first, and must not drop the others.

import { expect, it } from 'vitest';
import { withJson } from '../../src/database/client/json-values.ts';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

/** Runs the command, and then gives the key `k` the concurrent value 7. */
async function withSibling(command: string, fields: { expiresAt?: Date } = {}) {
  const store = new MemoryStore();
  const send = clientOf(new Gateway(store));
  await send(command);
  const get = store.get.bind(store);
  const first = await get('k');
  const siblings = [first, withJson('k', { value: Buffer.from('7'), text: '7' })];
  store.get = async (key) => {
    const read = await get(key);
    const isSame = key === 'k' && read.version?.index === first.version?.index;
    return isSame ? Object.assign(read, { siblings }, fields) : read;
  };
  const isUnchanged = async () => (await store.get('k')).siblings !== undefined;
  return { send, isUnchanged };
}

it.each([
  ...['persist k', 'expire k 60', 'getex k persist', 'rename k to', 'renamenx k to', 'copy k to'],
  ...['append k 1', 'incr k', 'incrbyfloat k 1', 'setrange k 0 2', 'set k 2 ifeq 1'],
])('refuses %s', async (command) => {
  const { send, isUnchanged } = await withSibling('set k 1 ex 600');
  expect(await send(command)).toMatch(/^ERR k has concurrent values/);
  expect([await isUnchanged(), await send('exists to')]).toEqual([true, 0]);
});

it('refuses to change a collection, and undoes the rest of the command', async () => {
  const { send, isUnchanged } = await withSibling('rpush k a');
  await send('rpush from b');
  for (const command of ['rpush k b', 'lpop k', 'blpop k 0', 'rpoplpush from k'])
    expect(await send(command)).toMatch(/^ERR k has concurrent values/);
  expect([await isUnchanged(), await send('llen from')]).toEqual([true, 1]);
});

it('reads the first value, and replaces all with SET', async () => {
  const { send } = await withSibling('set k 1');
  expect(await Promise.all(['get k', 'set k 2', 'incr k'].map(send))).toEqual(['1', 'OK', 3]);
});

it('does not delete the other value when the first has expired', async () => {
  const { send, isUnchanged } = await withSibling('set k 1', { expiresAt: new Date(0) });
  expect([await send('get k'), await send('ttl k'), await isUnchanged()]).toEqual(['7', -1, true]);
});
