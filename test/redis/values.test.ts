// How values are stored. Later versions must read these bytes.

import { expect, it } from 'vitest';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

const mark = '\xffdsys\x00\x9e\x41\xc7\x1b\xe2\x58\xb3\x06\x7d\xf4';
const store = new MemoryStore();
const send = clientOf(new Gateway(store));
const stored = (key: string): string => Buffer.from(store.values.get(key) ?? []).toString('latin1');

it.each([
  ['set k \xff\x00', '\xff\x00'],
  ['rpush k a bc', `${mark}l-\x01a\x02bc`],
  [`hset k f ${'v'.repeat(130)}`, `${mark}h-\x01f\x82\x01${'v'.repeat(130)}`],
  ['sadd k a', `${mark}s-\x01a`],
  ['zadd k inf b 1.5 a', `${mark}z-\x01a\x031.5\x01b\x08Infinity`],
  ['xadd k 0-7 f v', `${mark}x-\x017\x010\x011\x07\x017\x04\x01f\x01v`],
])(
  'value %# has fixed bytes, and a string with the same bytes stays a string',
  async (line, bytes) => {
    await send('del k');
    await send(line);
    expect(stored('k')).toBe(bytes);
    await send(['set', 'copy', bytes]);
    expect([await send('type copy'), await send('get copy')]).toEqual(['string', bytes]);
  },
);

it.each(['', '\xff', mark, `${mark}l-\x05a`, `${mark}hzgarbage`])(
  'what another program has stored is a string: %j',
  async (bytes) => {
    store.values.set('old', Buffer.from(bytes, 'latin1'));
    expect(await send('get old')).toBe(bytes);
  },
);

it('a collection of long elements is compressed', async () => {
  await send(['rpush', 'long', 'x'.repeat(100_000)]);
  expect(stored('long').length).toBeLessThan(10_000);
  expect(await send(['lpos', 'long', 'x'.repeat(100_000)])).toBe(0);
});

it('the head of a log has a type letter that releases without logs do not know', async () => {
  await send(['rpush', 'large', ...Array.from({ length: 200 }, (_, at) => String(at))]);
  expect(stored('large').slice(0, mark.length + 2)).toBe(`${mark}Lg`);
});

it('a log has fixed bytes', async () => {
  const head = `${mark}Lg\x01L\x01S\x017\x07\x06\x01i\x010\x01a`;
  store.values.set('queue', Buffer.from(head, 'latin1'));
  store.values.set(
    '~dsys-redis/segments/L/S',
    Buffer.from('\x00\x07\x06\x01i\x010\x01b', 'latin1'),
  );
  expect(await send('lrange queue 0 -1')).toEqual(['a', 'b']);
});
