// Numbers beyond 32 bits in scripts. The expected texts are those of Redis 7.0 on x86-64, with which
// test/peers/redis/lua-numbers.test.ts compares many more.

import { expect, test } from 'vitest';
import { Gateway } from '../../../src/redis/session.ts';
import { clientOf, MemoryStore } from '../memory-store.ts';

const send = clientOf(new Gateway(new MemoryStore()));

test.each([
  ["string.format('%d', ARGV[1] + 500)", '1750000000500'],
  ["('%x %X %o'):format(2^33, -1, 2^32)", '200000000 FFFFFFFFFFFFFFFF 40000000000'],
  ["string.format('%+015d|%-5i|%%d|%#.3x', ARGV[1], -7.9, 10)", '+01750000000000|-7   |%d|0x00a'],
  ["string.format('%d', 2^63)", '-9223372036854775808'],
  ["tonumber('1977420dc00', 16)", '1750000000000'],
  ["tonumber('0x')", 'nil'],
  ["pcall(function() return '0x' + 1 end)", 'false'],
  ["string.sub('abc', 2, 2^40)", 'bc'],
  ["string.rep('a', 2^32 + 2)", 'aa'],
  ["select(2^32 + 2, 'a', 'b')", 'b'],
  ['math.randomseed(7) or math.random(1000000)', '266445'],
  ["struct.unpack('>I8', struct.pack('>i8', -1))", '1.844674407371e+19'],
  ['bit.tobit(2^53)', '0'],
  ['cjson.encode({[1750000000000] = 1})', '{"1750000000000":1}'],
  ["cjson.decode('0x10')", '16'],
])('%s is %s', async (expression, expected) => {
  expect(await send(['eval', `return tostring(${expression})`, '0', '1750000000000'])).toBe(
    expected,
  );
});

test('an error in a corrected function names the line of the script', async () => {
  expect(await send(['eval', "\nreturn string.format('%d %d', 2^40, {})", '0'])).toMatch(
    "ERR user_script:2: bad argument #3 to 'format' (number expected, got table)",
  );
});
