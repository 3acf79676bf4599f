// What hashes, lists, sets and sorted sets have in common: scans, random members, and popping from the first
// of several keys.

import { patternOf } from '../../foundation/wire/key-pattern.ts';
import { Blocked } from '../blocking.ts';
import { compare, type Indexed } from '../collections/collection.ts';
import type { Hash, MemberSet } from '../collections/dictionary.ts';
import { type Command, countedKeys, Options, oneOf, reads, writes } from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { atLeast, doubleOf, integerOf, longMax, parseLong, signedCountOf } from '../numbers.ts';
import {
  nullArray,
  type Pair,
  pairList,
  RedisError,
  type Reply,
  syntaxError,
  Unsupported,
  type Words,
} from '../resp.ts';
import type { Contents, Type } from '../values.ts';

export function scanOptionsOf(cursor: string, words: Words, hasTypes = false) {
  if (!/^[+-]?\d{0,20}$/.test(cursor)) throw new RedisError('ERR invalid cursor');
  const options = new Options(words);
  let count = 10;
  let pattern = '*';
  let type: string | null = null;
  while (options.left > 0) {
    if (options.take('COUNT')) count = integerOf(options.word());
    else if (options.take('MATCH')) pattern = options.word();
    else if (hasTypes && options.take('TYPE')) type = options.word().toLowerCase();
    else throw syntaxError();
    if (count < 1) throw syntaxError();
  }
  return { count, pattern: patternOf(pattern), type };
}

/**
 * As in Redis, a scan returns a collection as one page if it has at most this many elements, all of them
 * compact (see `isCompact`).
 */
const onePageMax = 128;

/** Redis stores only integers compactly in a set, and only short strings in the other types. */
function isCompact(type: Type, word: string): boolean {
  return type === 'set' ? parseLong(word) !== null : word.length <= 64;
}

/**
 * Creates HSCAN, SSCAN or ZSCAN. `rowOf` returns a member with its value, and `namesOf` all members in
 * their usual order.
 */
export function scanOf<Of extends 'hash' | 'set' | 'zset'>(
  type: Of,
  rowOf: (content: Contents[Of], name: string) => readonly string[],
  namesOf: (content: Contents[Of]) => Words,
): Command {
  return reads(-3, (space, [key, cursor, ...words], { shared: { cursors } }) => {
    const { pattern, count } = scanOptionsOf(cursor, space.get(key)?.type === type ? words : []);
    const content = space.read(key, type);
    const rowsOf = (names: Words) =>
      names.filter(pattern.matches).flatMap((name) => rowOf(content, name));
    const hasCompactRow = (name: string) =>
      rowOf(content, name).every((word) => isCompact(type, word));
    if (content.size <= onePageMax && [...content.keys()].every(hasCompactRow))
      return ['0', rowsOf(namesOf(content))];
    // A scan with a forgotten cursor starts over. As in Redis, members may repeat, but none is missed.
    const after = cursors.keyOf(cursor);
    const { sortedNames } = content;
    const start = after === undefined ? 0 : sortedNames.bisectRight(after);
    const names = sortedNames.slice(start, start + count);
    const isLast = start + count >= sortedNames.length;
    return [isLast ? '0' : cursors.open(names.at(-1) ?? ''), rowsOf(names)];
  });
}

const drawsMax = 1 << 20;

/** Picks `count` distinct random items, in their original order. With a negative count, items may repeat. */
export function sample<Item>(space: Keyspace, items: Indexed<Item>, count: number): Item[] {
  const { length } = items;
  const itemAt = (index: number) => items.at(index) as Item;
  if (count >= 0 || length === 0) {
    // Floyd's algorithm, whose time depends only on the number of chosen items.
    const chosen = new Set<number>();
    for (let last = Math.max(0, length - Math.abs(count)); last < length; last++) {
      const index = space.random(last + 1);
      chosen.add(chosen.has(index) ? last : index);
    }
    return [...chosen].sort(compare).map(itemAt);
  }
  if (-count > drawsMax)
    throw new Unsupported(`ERR value is out of range: the limit is ${drawsMax} random members`);
  return Array.from({ length: -count }, () => itemAt(space.random(length)));
}

/** Creates HRANDFIELD or ZRANDMEMBER. `option` is the word that asks for the values or scores too. */
export function randomPairs(
  option: string,
  pairsAt: (space: Keyspace, key: string, count: number) => readonly Pair[],
): Command {
  return reads(-2, (space, [key, word, ...words]) => {
    if (word === undefined) return pairsAt(space, key, -1)[0]?.[0] ?? null;
    const count = signedCountOf(word);
    const options = new Options(words);
    const wantsBoth = options.take(option);
    options.end();
    if (wantsBoth && Math.abs(count) > longMax / 2n)
      throw new RedisError('ERR value is out of range');
    const pairs = pairsAt(space, key, count);
    return wantsBoth ? pairList(pairs) : pairs.map(([name]) => name);
  });
}

/**
 * The names to sample from. A small collection uses its usual order; a large one uses its sorted index, to
 * avoid a copy.
 */
export function namesToSample(
  content: Hash | MemberSet,
  usual: () => Words,
  sizeMax = onePageMax,
): Indexed<string> {
  return content.size <= sizeMax ? usual() : content.sortedNames;
}

/** Parses the LIMIT option of SINTERCARD and ZINTERCARD. */
export function limitOf(options: Options): number {
  let limit = 0;
  while (options.take('LIMIT')) limit = atLeast(0, options.word(), "LIMIT can't be negative");
  options.end();
  return limit || Infinity;
}

export function keyCountOf(word: string): number {
  return atLeast(1, word, 'numkeys should be greater than 0');
}

export const blocking = {
  timeoutMsOf: (args: Words): number => timeoutMsOf(args.at(-1) ?? ''),
  isNotForScripts: true,
} as const;

export function timeoutMsOf(seconds: string): number {
  const ms = Math.ceil(doubleOf(seconds, 'timeout is not a float or out of range') * 1000);
  if (ms < 0 || ms > longMax) throw new RedisError('ERR timeout is negative');
  return ms;
}

interface Pop {
  readonly type: Type;
  readonly keys: Words;
  /** Pops from a key that is known not to be empty. */
  readonly pop: (space: Keyspace, key: string) => Reply;
  /** The reply if all keys are empty, and the command may not wait. */
  readonly nothing?: Reply;
}

/**
 * Pops from the first key that is not empty, or blocks. `timeoutMs` is null for a command that does not
 * block.
 */
export function popFirst(
  space: Keyspace,
  { type, keys, pop, nothing = nullArray }: Pop,
  timeoutMs: number | null,
): Reply | Blocked {
  const first = keys.find((key) => space.find(key, type) !== null);
  if (first !== undefined) return pop(space, first);
  const retry = (later: Keyspace): Reply | undefined => {
    // Once the command is blocked, a key of another type is skipped instead of causing an error.
    const ready = keys.find((key) => later.get(key)?.type === type);
    return ready === undefined ? undefined : pop(later, ready);
  };
  return timeoutMs === null ? nothing : new Blocked(timeoutMs, retry, nothing);
}

/** Creates BLPOP or a similar command, whose arguments are keys followed by a timeout. */
export function blockingPop(type: Type, pop: Pop['pop']): Command {
  return writes(
    -3,
    (space, args) =>
      popFirst(space, { type, keys: args.slice(0, -1), pop }, timeoutMsOf(args.at(-1) ?? '')),
    { ...blocking, keys: [1, -2, 1] },
  );
}

/** LMPOP or ZMPOP, and its blocking form. */
export function multiplePops<End extends string>(
  type: Type,
  ends: readonly End[],
  take: (space: Keyspace, key: string, end: End, count: number) => Reply,
): [Command, Command] {
  const popOf = (keyCount: string, words: Words): Pop => {
    const keys = words.slice(0, keyCountOf(keyCount));
    const options = new Options(words.slice(keys.length));
    const end = oneOf(options.word(), ...ends);
    const count = options.take('COUNT')
      ? atLeast(1, options.word(), 'count should be greater than 0')
      : 1;
    options.end();
    return { type, keys, pop: (space, key) => [key, take(space, key, end, count)] };
  };
  return [
    writes(-4, (space, [count, ...words]) => popFirst(space, popOf(count, words), null), {
      keys: countedKeys(0),
    }),
    writes(
      -5,
      (space, [timeout, count, ...words]) =>
        popFirst(space, popOf(count, words), timeoutMsOf(timeout)),
      { timeoutMsOf: ([timeout = '']) => timeoutMsOf(timeout), keys: countedKeys(1) },
    ),
  ];
}
