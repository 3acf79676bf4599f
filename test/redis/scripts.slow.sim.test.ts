// Scripts that want more time or memory than they get.

import { expect, test } from 'vitest';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

test.each([
  'while true do pcall(function() while true do end end) end',
  "while true do redis.call('hincrby', 'h', 'n', 1) end",
  "string.find(string.rep('a', 99), string.rep('a*', 30) .. 'b')",
  "local s = 'x' while true do s = s .. s end",
  'local t = {} for i = 1, 60 do t = {t, t} end return t',
  'local t = {} for i = 1, 1e5 do t = {t} end return t',
])('%s is stopped, and only the commands around it take effect', async (source) => {
  const send = clientOf(new Gateway(new MemoryStore()));
  const push = (element: string, rest = '') =>
    send(['eval', `redis.call('rpush', KEYS[1], '${element}') ${rest}`, '1', 'log']);
  const answers = await Promise.all([
    push('a'),
    push('b', source),
    push('c'),
    send('lrange log 0 -1'),
  ]);
  expect(answers).toEqual([
    null,
    expect.stringMatching(/^ERR the script was stopped/),
    null,
    ['a', 'c'],
  ]);
});

test('a loop that ends only with the value of an undeclared key ends', async () => {
  const send = clientOf(new Gateway(new MemoryStore()));
  await send('rpush words a b end c');
  const source =
    "while redis.call('lpop', 'words') ~= 'end' do end return redis.call('llen', 'words')";
  expect(await send(['eval', source, '0'])).toBe(1);
});
