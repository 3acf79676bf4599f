// Scripts that want more time or memory than they get.

import { afterEach, expect, test, vi } from 'vitest';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

afterEach(() => vi.restoreAllMocks());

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

test.each([
  'while true do end',
  "while true do redis.call('incr', 'n') end",
  "string.find(string.rep('a', 99), string.rep('a*', 30) .. 'b')",
  'local t = {} for i = 1, 60 do t = {t, t} end return t',
  'local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)',
  'local t = {} for i = 1, 60 do t[i] = t end return cmsgpack.pack(t)',
  "local s = string.rep('a', 1e6) while true do local copy = s .. 'b' end",
])('%s is stopped while the clock stands still, as in a simulation', async (source) => {
  vi.spyOn(performance, 'now').mockReturnValue(0);
  const send = clientOf(new Gateway(new MemoryStore()));
  expect(await send(['eval', source, '1', 'n'])).toMatch(
    /needed more than 200 million instructions/,
  );
});

test.each([
  ['is stopped if its commands are slow', 1000, /ran for more than 1000 ms/],
  ['continues if it has only waited for the processor', 1, /^done$/],
])('after a second, a script %s', async (_, cpuMicrosPerMs, reply) => {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs++);
  vi.spyOn(process, 'cpuUsage').mockImplementation(() => ({
    user: nowMs * cpuMicrosPerMs,
    system: 0,
  }));
  const send = clientOf(new Gateway(new MemoryStore()));
  const source = "for i = 1, 1e5 do redis.call('incr', KEYS[1]) end return 'done'";
  expect(await send(['eval', source, '1', 'n'])).toMatch(reply);
});

test('each script gets the whole budget', async () => {
  vi.spyOn(performance, 'now').mockReturnValue(0);
  const send = clientOf(new Gateway(new MemoryStore()));
  const source = 'for i = 1, 15e7 do end return 1';
  expect([await send(['eval', source, '0']), await send(['eval', source, '0'])]).toEqual([1, 1]);
});

test('a loop that ends only with the value of an undeclared key ends', async () => {
  const send = clientOf(new Gateway(new MemoryStore()));
  await send('rpush words a b end c');
  const source =
    "while redis.call('lpop', 'words') ~= 'end' do end return redis.call('llen', 'words')";
  expect(await send(['eval', source, '0'])).toBe(1);
});
