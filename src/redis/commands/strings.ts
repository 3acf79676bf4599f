// Commands of strings, counters and bits.

import { limits } from '../../core/model/limits.ts';
import { DsysError } from '../../foundation/errors.ts';
import {
  allKeys,
  type Command,
  type Commands,
  type FastPath,
  Options,
  oneOf,
  reads,
  writes,
} from '../command.ts';
import { type Keyspace, storeKeyOf, timeOfDay } from '../keyspace.ts';
import {
  atLeast,
  floatSumOf,
  integerOf,
  isLong,
  longDoubleOf,
  longOf,
  sliceOf,
  sumOf,
} from '../numbers.ts';
import {
  ok,
  RedisError,
  type Reply,
  syntaxError,
  Unsupported,
  type Words,
  wrongArity,
} from '../resp.ts';
import { encodeValue } from '../storage/encoding.ts';
import { pairsOf, type Value } from '../values.ts';
import { assertTtl, invalidExpireTime, type Times, type TimeUnit, timeOf } from './keys.ts';
import { lcs } from './subsequence.ts';

/** Redis itself refuses longer strings. */
const redisBytesMax = 512 << 20;

function assertLength(bytes: number): void {
  if (bytes <= limits.valueBytesMax) return;
  const message =
    `ERR string exceeds maximum allowed size: it has ${bytes} bytes; ` +
    `at most ${limits.valueBytesMax} are allowed`;
  throw bytes > redisBytesMax ? new RedisError(message) : new Unsupported(message);
}

function stringValue(content: string): Value {
  assertLength(content.length);
  return { type: 'string', content };
}

/** An option such as `EX 10`. Its number is parsed later, because Redis reports other errors first. */
type Expiry =
  | { readonly name: TimeUnit; readonly time: string }
  | { readonly name: 'KEEPTTL' | 'PERSIST' }
  | null;

/**
 * Parses an expiry option. The same option may be repeated, and the last one wins; different ones are a
 * syntax error.
 */
function takeExpiry(options: Options, before: Expiry, other: 'KEEPTTL' | 'PERSIST'): Expiry {
  const expiry = options.take(other)
    ? { name: other }
    : { name: oneOf(options.word(), 'EX', 'PX', 'EXAT', 'PXAT'), time: options.word() };
  if (before !== null && before.name !== expiry.name) throw syntaxError();
  return expiry;
}

function expiresAtOf(expiry: Expiry, times: Times, command: string): number | null {
  if (expiry === null || !('time' in expiry)) return null;
  if (longOf(expiry.time) <= 0n) throw invalidExpireTime(command);
  const at = timeOf(expiry.time, expiry.name, times, command);
  assertTtl(at - times.now, command);
  return at;
}

/** What SET and its relatives are asked to do. */
interface Assignment {
  readonly text: string;
  expiry: Expiry;
  /** Set if the command replies with the previous value. */
  isGet?: true;
  condition?: 'NX' | 'XX' | 'IFEQ';
  expected?: string;
}

export function assignmentOf([, text = '', ...words]: Words): Assignment {
  const wanted: Assignment = { text, expiry: null };
  for (const options = new Options(words); options.left > 0;) {
    const condition = options.takeAny('NX', 'XX', 'IFEQ');
    if (condition !== undefined) {
      wanted.condition ??= condition;
      if (wanted.condition !== condition) throw syntaxError();
      if (condition === 'IFEQ') wanted.expected = options.word();
    } else if (options.take('GET')) wanted.isGet = true;
    else wanted.expiry = takeExpiry(options, wanted.expiry, 'KEEPTTL');
  }
  return wanted;
}

function assign(space: Keyspace, key: string, wanted: Assignment, command: string): Reply {
  const { text, expiry, isGet, condition, expected } = wanted;
  const at = expiry?.name === 'KEEPTTL' ? space.expiryOf(key) : expiresAtOf(expiry, space, command);
  const before = isGet || condition === 'IFEQ' ? space.find(key, 'string') : null;
  const holds =
    condition === undefined ||
    (condition === 'IFEQ' ? before === expected : space.has(key) === (condition === 'XX'));
  if (holds && condition === 'IFEQ') space.getToRewrite(key);
  if (holds) space.set(key, stringValue(text), at);
  if (isGet) return before;
  return holds ? ok : null;
}

function putOf({ text, expiry, isGet, condition }: Assignment, command: string): FastPath | null {
  if (isGet || condition !== undefined || expiry?.name === 'KEEPTTL') return null;
  // Only a transaction can store an exact expiry time.
  if (expiry?.name === 'EXAT' || expiry?.name === 'PXAT') return null;
  return async (db, key, limit) => {
    const now = timeOfDay();
    const at = expiresAtOf(expiry, { now }, command);
    if (at !== null && at <= now) return undefined;
    await db.put(
      key,
      encodeValue(stringValue(text)),
      at === null ? limit : { ...limit, ttlMs: at - now },
    );
    return ok;
  };
}

function setter(name: string, arity: number, parse: (args: Words) => Assignment): Command {
  return writes(-3, (space, args) => assign(space, args[0], parse(args), name), {
    arity,
    fastPath: (args) => putOf(parse(args), name),
  });
}

const getex = writes(-2, (space, [key, ...words]) => {
  let expiry: Expiry = null;
  for (const options = new Options(words); options.left > 0;)
    expiry = takeExpiry(options, expiry, 'PERSIST');
  const text = space.find(key, 'string');
  if (text === null || expiry === null) return text;
  const at = expiresAtOf(expiry, space, 'getex');
  if (at !== space.expiryOf(key)) space.set(key, space.getToRewrite(key), at);
  return text;
});

function increment(arity: 2 | 3, sign: bigint): Command {
  const deltaOf = ([, word]: Words): bigint => {
    const delta = word === undefined ? sign : sign * longOf(word);
    if (!isLong(delta)) throw new RedisError('ERR decrement would overflow');
    return delta;
  };
  return writes(
    -2,
    (space, args) => {
      const sum = sumOf(deltaOf(args), longOf(space.find(args[0], 'string') ?? '0'));
      space.replace(args[0], 'string', String(sum));
      return sum;
    },
    { arity, isCounter: true, fastPath: (args) => incrementOf(Number(deltaOf(args))) },
  );
}

/**
 * Uses the store's own increment. That handles only 53 bits and plain strings, so other cases fall back to
 * a transaction.
 */
function incrementOf(delta: number): FastPath | null {
  if (!Number.isSafeInteger(delta)) return null;
  return async (db, key, limit) => {
    try {
      return (await db.incr?.(key, delta, limit))?.value;
    } catch (cause) {
      if (cause instanceof DsysError && cause.code === 'not-a-number') return undefined;
      throw cause;
    }
  };
}

function valuesOf(args: Words, command: string): [string, Value][] {
  if (args.length % 2 !== 0) throw wrongArity(command);
  return pairsOf(args).map(([key, text]) => {
    storeKeyOf(key);
    return [key, stringValue(text)];
  });
}

const mset = writes(
  -3,
  (space, args) => {
    for (const [key, value] of valuesOf(args, 'mset')) space.set(key, value);
    return ok;
  },
  {
    keys: [1, -1, 2],
    isBlind: true,
    fastPath: (args) => (args.length === 2 ? putOf(assignmentOf(args), 'mset') : null),
  },
);

const msetnx = writes(
  -3,
  (space, args) => {
    const values = valuesOf(args, 'msetnx');
    if (values.some(([key]) => space.has(key))) return 0;
    for (const [key, value] of values) space.set(key, value);
    return 1;
  },
  { keys: [1, -1, 2] },
);

export function stringOrNull(space: Keyspace, key: string): string | null {
  const content = space.get(key)?.content;
  return typeof content === 'string' ? content : null;
}

/**
 * Converts an inclusive range of a string to `slice` arguments. If a negative `last` points before the start
 * of the string, it means the first byte. In a list, such a range would be empty.
 */
function rangeOf(first: number, last: number, length: number): [number, number] {
  if (first < 0 && first > last) return [0, 0];
  return sliceOf(first, Math.min(Math.max(last, -length), length - 1), length);
}

const getrange = reads(4, (space, [key, from, to]) => {
  const first = integerOf(from);
  const last = integerOf(to);
  const text = space.read(key, 'string');
  return text.slice(...rangeOf(first, last, text.length));
});

/** Returns the new length. */
function overwrite(space: Keyspace, key: string, offset: number, part: string): number {
  const before = space.read(key, 'string');
  assertLength(offset + part.length);
  const text =
    before.slice(0, offset).padEnd(offset, '\0') + part + before.slice(offset + part.length);
  space.replace(key, 'string', text);
  return text.length;
}

function bitOffsetOf(word: string): number {
  const complaint = 'bit offset is not an integer or out of range';
  if (atLeast(0, word, complaint) >= 2 ** 32) throw new RedisError(`ERR ${complaint}`);
  return Number(word);
}

function bitAt(offset: number, text: string): number {
  return (text.charCodeAt(offset >>> 3) >> (7 - (offset & 7))) & 1;
}

const setbit = writes(4, (space, [key, word, bit]) => {
  const offset = bitOffsetOf(word);
  if (bit !== '0' && bit !== '1') throw new RedisError('ERR bit is not an integer or out of range');
  const text = space.read(key, 'string');
  const byte = text.charCodeAt(offset >>> 3);
  const mask = 128 >> (offset & 7);
  overwrite(
    space,
    key,
    offset >>> 3,
    String.fromCharCode(bit === '1' ? byte | mask : byte & ~mask),
  );
  return bitAt(offset, text);
});

const bitcount = reads(-2, (space, [key, ...words]) => {
  const text = space.find(key, 'string');
  if (text === null) return 0;
  if (words.length === 1 || words.length > 3) throw syntaxError();
  const [from = '0', to = '-1', unit = 'BYTE'] = words;
  const first = integerOf(from);
  const last = integerOf(to);
  const bits = oneOf(unit, 'BIT', 'BYTE') === 'BIT' ? 1 : 8;
  const [start, end] = rangeOf(first, last, (text.length * 8) / bits);
  let count = 0;
  for (let offset = start * bits; offset < end * bits; offset++) count += bitAt(offset, text);
  return count;
});

export const stringCommands: Commands = {
  get: reads(2, (space, [key]) => space.find(key, 'string')),
  set: setter('set', -3, assignmentOf),
  setex: setter('setex', 4, ([, time = '', text = '']) => ({ text, expiry: { name: 'EX', time } })),
  psetex: setter('psetex', 4, ([, time = '', text = '']) => ({
    text,
    expiry: { name: 'PX', time },
  })),
  getset: setter('getset', 3, ([, text = '']) => ({ text, expiry: null, isGet: true })),
  setnx: { ...msetnx, arity: 3, keys: [1, 1, 1] },
  getdel: writes(2, (space, [key]) => {
    const text = space.find(key, 'string');
    space.delete(key);
    return text;
  }),
  getex,
  mget: reads(-2, (space, keys) => keys.map((key) => stringOrNull(space, key)), {
    keys: allKeys,
  }),
  mset,
  msetnx,
  strlen: reads(2, (space, [key]) => space.read(key, 'string').length),
  append: writes(3, (space, [key, part]) =>
    overwrite(space, key, space.read(key, 'string').length, part),
  ),
  getrange,
  lcs,
  substr: getrange,
  setrange: writes(4, (space, [key, word, part]) => {
    const offset = integerOf(word);
    if (offset < 0) throw new RedisError('ERR offset is out of range');
    return part === '' ? space.read(key, 'string').length : overwrite(space, key, offset, part);
  }),
  incr: increment(2, 1n),
  decr: increment(2, -1n),
  incrby: increment(3, 1n),
  decrby: increment(3, -1n),
  incrbyfloat: writes(3, (space, [key, delta]) => {
    const sum = floatSumOf(longDoubleOf(space.find(key, 'string') ?? '0'), longDoubleOf(delta));
    space.replace(key, 'string', sum);
    return sum;
  }),
  getbit: reads(3, (space, [key, offset]) => bitAt(bitOffsetOf(offset), space.read(key, 'string'))),
  setbit,
  bitcount,
};
