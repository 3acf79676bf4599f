// Commands about keys of any type: which exist, their names and their TTLs.

import { limits } from '../../core/model/limits.ts';
import { patternOf } from '../../foundation/wire/key-pattern.ts';
import {
  allKeys,
  type Command,
  type Commands,
  keyless,
  Options,
  reads,
  twoKeys,
  writes,
} from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { integerOf, isLong, longOf } from '../numbers.ts';
import { noSuchKey, ok, RedisError, syntaxError, Unsupported, type Words } from '../resp.ts';
import { copyOf } from '../values.ts';
import { scanOptionsOf } from './collections.ts';

const counting = { keys: allKeys };
const del = writes(-2, (space, keys) => keys.filter((key) => space.delete(key)).length, counting);
const exists = reads(-2, (space, keys) => keys.filter((key) => space.has(key)).length, counting);

function rename(space: Keyspace, from: string, to: string, mayReplace: boolean): boolean {
  const value = space.get(from);
  if (value === null) throw noSuchKey();
  if (from === to || (!mayReplace && space.has(to))) return false;
  space.set(to, space.getToRewrite(from), space.expiryOf(from));
  return space.delete(from);
}

/** How many databases Redis has by default. */
const redisDatabases = 16;

export function assertDatabase(word: string): void {
  const index = integerOf(word);
  const message = 'ERR DB index is out of range';
  if (index < 0 || index >= redisDatabases) throw new RedisError(message);
  if (index !== 0) throw new Unsupported(message);
}

function copy(space: Keyspace, from: string, to: string, options: Options): number {
  let mayReplace = false;
  while (options.left > 0) {
    if (options.take('REPLACE')) mayReplace = true;
    else if (options.take('DB')) assertDatabase(options.word());
    else throw syntaxError();
  }
  if (from === to) throw new RedisError('ERR source and destination objects are the same');
  const value = space.get(from);
  if (value === null || (!mayReplace && space.has(to))) return 0;
  space.getToRewrite(from);
  space.set(to, copyOf(value), space.expiryOf(from));
  return 1;
}

const listing = { kind: 'listing', usesOtherKeys: true } as const;

function keysLike(space: Keyspace, pattern: string): string[] {
  return [...space.page({ pattern: patternOf(pattern) }).types.keys()];
}

/** Each page queries all partitions, so small pages would be slow. Redis also treats COUNT only as a hint. */
const pageKeysMin = 100;
const pageKeysMax = 10_000;

const scan = keyless(
  -2,
  (space, [cursor, ...words], { shared: { cursors } }) => {
    const { count, pattern, type } = scanOptionsOf(cursor, words, true);
    // A scan with a forgotten cursor starts over. As in Redis, keys may repeat, but none is missed.
    const after = cursors.keyOf(cursor);
    const limit = Math.min(Math.max(count, pageKeysMin), pageKeysMax);
    const { types, last } = space.page({ pattern, limit, ...(after !== undefined && { after }) });
    const keys = [...types.keys()].filter((key) => type === null || types.get(key) === type);
    return [last === null ? '0' : cursors.open(last), keys];
  },
  listing,
);

/**
 * True if the words are valid options of FLUSHALL or a similar command. SYNC and ASYNC behave the same
 * here.
 */
export function isFlushOption(words: Words): boolean {
  return words.length === 0 || /^a?sync$/i.test(words.join(' '));
}

const flush = keyless(
  -1,
  (space, words) => {
    if (!isFlushOption(words)) throw syntaxError();
    const keys = keysLike(space, '*');
    if (keys.length > limits.transactionKeysMax)
      throw new Unsupported(
        `ERR dsys can delete ${limits.transactionKeysMax} keys at once, not ${keys.length}: nothing was ` +
          'changed; to delete them in several steps, run dsys reset --yes',
      );
    for (const key of keys) space.set(key, null);
    return ok;
  },
  { kind: 'flush', usesOtherKeys: true },
);

/** Clients count in seconds or milliseconds, from now or since 1970. */
const units = {
  EX: { ms: 1000, isFromNow: true },
  PX: { ms: 1, isFromNow: true },
  EXAT: { ms: 1000, isFromNow: false },
  PXAT: { ms: 1, isFromNow: false },
} as const;
export type TimeUnit = keyof typeof units;

export function invalidExpireTime(command: string): RedisError {
  return new RedisError(`ERR invalid expire time in '${command}' command`);
}

export type Times = Pick<Keyspace, 'now'> & Partial<Pick<Keyspace, 'exactTimes'>>;

/** Milliseconds since 1970. */
export function timeOf(word: string, unit: TimeUnit, times: Times, command: string): number {
  const ms = longOf(word) * BigInt(units[unit].ms);
  const at = units[unit].isFromNow ? ms + BigInt(times.now) : ms;
  if (!isLong(ms) || !isLong(at)) throw invalidExpireTime(command);
  if (!units[unit].isFromNow) times.exactTimes?.add(Number(at));
  return Number(at);
}

/** Rejects a TTL above the limit of dsys, although Redis itself would accept it. */
export function assertTtl(ttlMs: number, command: string): void {
  if (ttlMs > limits.ttlMsMax)
    throw new Unsupported(
      `${invalidExpireTime(command).message}: values with a TTL are kept for up to a year`,
    );
}

function expire(name: string, unit: TimeUnit): Command {
  return writes(-3, (space, [key, time, ...options]) => {
    const mayChange = conditionOf(options);
    const at = timeOf(time, unit, space, name);
    if (!space.has(key) || !mayChange(space.expiryOf(key) ?? Infinity, at)) return 0;
    assertTtl(at - space.now, name);
    space.set(key, space.getToRewrite(key), at);
    return 1;
  });
}

type Condition = (present: number, wanted: number) => boolean;

const conditions: Readonly<Record<string, Condition>> = {
  NX: (present) => present === Infinity,
  XX: (present) => present !== Infinity,
  GT: (present, wanted) => wanted > present,
  LT: (present, wanted) => wanted < present,
};

function conditionOf(words: Words): Condition {
  const names = words.map((word) => word.toUpperCase());
  const unknown = names.findIndex((name) => !(name in conditions));
  if (unknown >= 0) throw new RedisError(`ERR Unsupported option ${words[unknown]}`);
  if (names.includes('NX') && names.some((name) => name !== 'NX'))
    throw new RedisError('ERR NX and XX, GT or LT options at the same time are not compatible');
  if (names.includes('GT') && names.includes('LT'))
    throw new RedisError('ERR GT and LT options at the same time are not compatible');
  return (present, wanted) => names.every((name) => conditions[name]?.(present, wanted));
}

function expiryIn(unit: TimeUnit): Command {
  const { ms, isFromNow } = units[unit];
  return reads(2, (space, [key]) => {
    const at = space.expiryOf(key);
    if (at === null) return space.has(key) ? -1 : -2;
    return Math.round((isFromNow ? at - space.now : at) / ms);
  });
}

export const keyCommands: Commands = {
  del,
  unlink: del,
  exists,
  touch: exists,
  type: reads(2, (space, [key]) => ({ status: space.get(key)?.type ?? 'none' })),
  rename: writes(
    3,
    (space, [from, to]) => {
      rename(space, from, to, true);
      return ok;
    },
    { keys: twoKeys },
  ),
  renamenx: writes(3, (space, [from, to]) => Number(rename(space, from, to, false)), {
    keys: twoKeys,
  }),
  copy: writes(-3, (space, [from, to, ...words]) => copy(space, from, to, new Options(words)), {
    keys: twoKeys,
  }),
  keys: keyless(2, (space, [pattern]) => keysLike(space, pattern), listing),
  dbsize: keyless(1, (space) => keysLike(space, '*').length, listing),
  randomkey: keyless(
    1,
    (space) => {
      const keys = keysLike(space, '*');
      return keys[space.random(keys.length)] ?? null;
    },
    listing,
  ),
  scan,
  'memory|usage': reads(
    -3,
    (space, [, key]) => {
      const value = space.get(key);
      return (
        value &&
        key.length +
          (typeof value.content === 'string' ? value.content.length : value.content.bytes)
      );
    },
    { keys: [2, 2, 1] },
  ),
  flushall: flush,
  flushdb: flush,
  expire: expire('expire', 'EX'),
  pexpire: expire('pexpire', 'PX'),
  expireat: expire('expireat', 'EXAT'),
  pexpireat: expire('pexpireat', 'PXAT'),
  ttl: expiryIn('EX'),
  pttl: expiryIn('PX'),
  expiretime: expiryIn('EXAT'),
  pexpiretime: expiryIn('PXAT'),
  persist: writes(2, (space, [key]) => {
    if (space.expiryOf(key) === null) return 0;
    space.set(key, space.getToRewrite(key));
    return 1;
  }),
};
