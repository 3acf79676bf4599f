// Every function of Lua that takes or returns a number, with generated arguments, on the gateway and on
// Redis 7.0 for x86-64. FAST_CHECK_SEED=N generates other arguments.

import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import { Losses } from '../../../src/foundation/faults/losses.ts';
import { GatewayFaults } from '../../../src/redis/faults.ts';
import { RedisServer } from '../../../src/redis/server.ts';
import { Gateway } from '../../../src/redis/session.ts';
import { MemoryStore } from '../../redis/memory-store.ts';
import { RawClient } from '../../redis/raw-client.ts';
import { useRedis } from './servers.ts';

const seed = Number(process.env.FAST_CHECK_SEED ?? 1);
const ports = { dsys: 0, redis: 0 };

useRedis(ports);
beforeAll(async () => {
  const faults = new GatewayFaults('', new Losses(() => () => false));
  const server = new RedisServer(new Gateway(new MemoryStore()), faults);
  ports.dsys = await server.start(0);
  return () => void server.listener.close();
});

function toLiteral(number: number): string {
  if (Number.isNaN(number)) return '(0/0)';
  if (Object.is(number, -0)) return 'tonumber("-0")';
  return `(${String(number).replace('Infinity', '1/0')})`;
}

const words = (list: string) => fc.constantFrom(...list.split(' '));
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((all) => all.join(''));
const digits = (alphabet: string, maxLength: number) =>
  fc.string({ unit: fc.constantFrom(...alphabet), minLength: 1, maxLength, size: 'max' });

const small = fc.integer({ min: -3, max: 12 });
const limit = fc.constantFrom(7, 8, 15, 16, 24, 31, 32, 33, 52, 53, 62, 63, 64, 65);
const nearLimit = fc
  .tuple(fc.constantFrom(1, -1), limit, fc.constantFrom(-2048, -2, -1, -0.5, 0, 0.5, 1, 2, 4096))
  .map(([sign, power, offset]) => sign * 2 ** power + offset);
const realNumber = fc.oneof(
  small,
  nearLimit,
  fc.maxSafeInteger(),
  fc.integer({ min: -9999, max: 9999 }).map((eighths) => eighths / 8),
  fc.integer({ min: 0, max: 1e9 }).map((ms) => 1_750_000_000_000 + ms),
  fc.double({ noNaN: true }),
  fc.constantFrom(0, -0, 0.1, 1e14, 1e15, 1e100, Infinity, -Infinity),
);
const numeral = joined(
  fc.constantFrom('', '', '', '-', '+', ' '),
  fc.oneof(
    digits('0123456789', 22),
    joined(digits('0123456789', 4), words('. .5 e3 E-2 .25e+10 e e400')),
    joined(words('0x 0X'), digits('0123456789abcDEF', 18), fc.constantFrom('', '', '.8', 'p3')),
    words('inf Infinity INF .5 1e-400 1x 0x 0X 0xg 0x. 0x.p1 0x1p 0x0x 00x'),
  ),
  fc.constantFrom('', '', '', ' '),
).map((text) => `'${text}'`);
const count = fc
  .tuple(small, fc.constantFrom(0, 0, 0, 0.5, 2 ** 32, -(2 ** 32), 2 ** 40, 2 ** 63, Infinity))
  .map(([low, high]) => toLiteral(low + high));
const flags = fc.subarray([...'-+ #0']).map((chosen) => chosen.join(''));
const sizes = joined(
  flags,
  fc.constantFrom('', '1', '8', '25'),
  fc.constantFrom('', '', '.', '.3', '.20'),
);

/** What `$NAME` stands for in the calls below. */
const generators: Readonly<Record<string, fc.Arbitrary<string>>> = {
  any: fc.oneof(
    { weight: 12, arbitrary: realNumber.map(toLiteral) },
    { weight: 3, arbitrary: numeral },
    { weight: 1, arbitrary: words('(0/0) nil true') },
  ),
  // The bytes and the sign of NaN depend on the processor.
  real: realNumber.map(toLiteral),
  // As a key or a score, -0 is the same as 0, and may lose its sign.
  key: realNumber.map((number) => toLiteral(number + 0)),
  // Its lower 32 bits are small, because some functions repeat their work that often.
  count,
  level: words('0 1 2^32 2^32+1 2^63'),
  numeral,
  digits: joined(
    fc.constantFrom('', '', '-', ' ', '0x'),
    fc.oneof(
      digits('01', 70),
      digits('01234567', 24),
      digits('0123456789abcdeF', 18),
      digits('09az', 14),
    ),
  ),
  base: fc.oneof(words('2 8 10 16 36 2^32+16 37'), count),
  integerFormat: joined(sizes, words('d i o u x X')),
  floatFormat: joined(sizes, words('e E f g G')),
  field: joined(words('< >'), words('b B h H i I l L T i1 i3 I5 i7 i8 I8 i9 I16 f d')),
  bytes: fc
    .array(fc.oneof(fc.constantFrom(0, 1, 126, 128, 254), fc.nat(254)), {
      minLength: 16,
      maxLength: 16,
    })
    .map((bytes) => bytes.map((byte) => `\\${byte}`).join('')),
  tag: fc.integer({ min: 0xca, max: 0xd3 }).map((tag) => `\\${tag}`),
};

const exactMath = 'abs ceil floor frexp modf sqrt deg rad'.split(' ');
const roundedMath = 'acos asin atan cos cosh exp log log10 sin sinh tan tanh'.split(' ');

/** The C libraries may round the last bit of these differently. */
const roundedCalls = [
  ...roundedMath.map((name) => `math.${name}($any)`),
  ...['math.atan2($real, $any)', 'math.pow($any, $real)', '$real ^ $real'],
];

const calls = [
  ...exactMath.map((name) => `math.${name}($any)`),
  ...['fmod', 'mod', 'max', 'min', 'ldexp'].map((name) => `math.${name}($real, $any)`),
  ...['tobit', 'bnot', 'bswap', 'tohex'].map((name) => `bit.${name}($any)`),
  ...'band bor bxor lshift rshift arshift rol ror'
    .split(' ')
    .map((name) => `bit.${name}($any, $any)`),
  ...['+', '-', '*', '/', '%', '..', '<'].map((operator) => `$real ${operator} $real`),
  ...`
    $numeral + 0
    tonumber($any), tonumber($numeral), tostring($any)
    tonumber('$digits', $base), tonumber('0x')
    tonumber($real, $base)
    select($count, 'a', 'b', 'c')
    select('#', unpack(list, $count, $count)), unpack(list, $count, $count)
    error('text', $level)
    pcall(error, $real)
    rawget(list, $any), list[$real], #list, math.pi, math.huge
    string.format('%d', $any)
    string.format('%$integerFormat|%%d|%s|%$integerFormat', $any, $real, $any)
    string.format('%$floatFormat', $real)
    string.format('%q %5s %c', $real, $real, $any)
    ('%d %123d'):format($real, 1)
    text:sub($any, $any)
    text:sub($count)
    string.byte(text, $any, $any)
    string.char($count, $count)
    string.rep('ab', $count)
    string.find(text, 'c', $any)
    string.find($real, $count, 1, true)
    string.match(text, '()(.)', $any)
    string.gsub(text, '.', $real, $any)
    string.len($real), string.upper($real), string.lower($real), string.reverse($real)
    string.gmatch($real, '()%d+')()
    table.concat({$real, $real, 3, 4, 5}, $real, $count, $count)
    table.insert(list, $count, 'new'), unpack(list, -4, 13)
    table.insert(list, $real), table.getn(list), unpack(list)
    table.remove(list, $count), unpack(list)
    table.maxn({[$real] = 1}), table.foreachi(list, math.max)
    (function(all) table.sort(all) return unpack(all) end)({$real, $real, $real})
    math.randomseed($any), math.random(), math.random(100), math.random(-5, 5)
    math.randomseed(1), math.random($any)
    math.randomseed(2), math.random($any, $any)
    bit.tohex($any, $count)
    struct.pack('$field', $real)
    struct.unpack('$field', '$bytes')
    struct.unpack('B', text, $any)
    struct.unpack('bc0', string.char(bit.band($count, 255)) .. text)
    struct.size('$field$field')
    cmsgpack.pack($real, {[$key] = 1})
    cmsgpack.unpack_one('$tag$bytes')
    cmsgpack.unpack_one(text, $any)
    cmsgpack.unpack_limit(text, $any, $count)
    cjson.encode({$any})
    cjson.encode({[$key] = 1})
    cjson.encode({[$key] = 1, [$key] = 2})
    cjson.decode($numeral)
    cjson.encode_number_precision($count), cjson.encode($real), cjson.encode_number_precision(14)
    cjson.encode_max_depth($any), cjson.encode_max_depth(1000)
    cjson.decode_max_depth($any), cjson.decode_max_depth(1000)
    redis.call('echo', $real), redis.sha1hex($real)
    redis.call('set', 'n', $real).ok, redis.call('incrby', 'n', $real)
    redis.setresp(3), redis.call('zadd', 'z', $key, 'a'), redis.call('zscore', 'z', 'a').double
    redis.setresp($any)
    redis.log($any, '')`
    .trim()
    .split(/\n\s*/),
];

/** Describes what an expression returns or raises, on one line. A reply would drop fractions. */
const prelude = `
  local text, lines, list = 'abcdefgh', {}
  local function show(...)
    local shown = {}
    for at = 1, select('#', ...) do
      local value = select(at, ...)
      if type(value) == 'number' then value = string.format('number %.17g', value) end
      shown[at] = cjson.encode(value)
    end
    return table.concat(shown, ' ')
  end
  local function try(work)
    list = {10, 20, 30, 40, 50}
    lines[#lines + 1] = show(pcall(work))
  end`;

async function generate(template: string): Promise<string[]> {
  const parts = template
    .split(/\$([a-zA-Z]+)/)
    .map((part, at) =>
      at % 2 === 0 ? fc.constant(part) : (generators[part] as fc.Arbitrary<string>),
    );
  return [...new Set(await fc.sample(joined(...parts), { seed, numRuns: 200 }))];
}

async function evaluate(port: number, source: string, protocol = 2): Promise<string> {
  using client = new RawClient(port);
  await client.call(`hello ${protocol}`);
  return await client.call(['eval', source, '0']);
}

async function findDifferences(template: string, isSame: (a: string, b: string) => boolean) {
  const expressions = await generate(template);
  // Without the call of `select`, this would be a tail call, and errors would have no line.
  const tries = expressions.map((each) => `try(function() return select(1, ${each}) end)`);
  const source = [prelude, ...tries, "return table.concat(lines, '\\n')"].join('\n');
  const readLines = async (port: number) => {
    const reply = await evaluate(port, source);
    expect(reply).toMatch(/^\$/);
    return reply.replaceAll('-nan', 'nan').split('\n').slice(1);
  };
  const expected = await readLines(ports.redis);
  const actual = await readLines(ports.dsys);
  return expressions
    .map((expression, at) => ({ expression, redis: expected[at] ?? '', dsys: actual[at] ?? '' }))
    .filter(({ redis, dsys }) => !isSame(redis, dsys))
    .slice(0, 3);
}

function isClose(a: string, b: string): boolean {
  const parse = (reply: string) => Number(/number ([^"]+)/.exec(reply)?.[1]);
  return a === b || Math.abs(parse(a) / parse(b) - 1) <= 4 * Number.EPSILON;
}

test.each(calls.map((call) => [call]))('%s', async (call) => {
  expect(await findDifferences(call, Object.is)).toEqual([]);
});

test.each(roundedCalls.map((call) => [call]))('%s, except for the last bits', async (call) => {
  expect(await findDifferences(call, isClose)).toEqual([]);
});

test.each([2, 3])('numbers in replies of RESP%i', async (protocol) => {
  const numbers = await generate('$real, {double = $real}');
  const source = `return {${numbers.join(', ')}, 0/0}`;
  const expected = await evaluate(ports.redis, source, protocol);
  expect(await evaluate(ports.dsys, source, protocol)).toBe(expected);
});
