// Commands of sorted sets.

import { firstWhere } from '../../core/model/binary-search.ts';
import { compare } from '../collections/collection.ts';
import { type Scored, SortedSet } from '../collections/dictionary.ts';
import {
  type Command,
  type Commands,
  countedKeys,
  Options,
  oneOf,
  reads,
  twoKeys,
  writes,
} from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import {
  countOf,
  doubleOf,
  doubleReply,
  formatDouble,
  integerOf,
  parseDouble,
  sliceOf,
} from '../numbers.ts';
import { type Pair, pairList, RedisError, type Reply, syntaxError, type Words } from '../resp.ts';
import { pairsOf } from '../values.ts';
import { blockingPop, limitOf, multiplePops, randomPairs, sample, scanOf } from './collections.ts';
import { type Combination, combinations } from './sets.ts';

function withScores(members: readonly Scored[]): Pair[] {
  return members.map(([member, score]) => [member, doubleReply(score)]);
}

interface Selection {
  readonly members: readonly Scored[];
  readonly hasScores: boolean;
}

function show({ members, hasScores }: Selection): Reply {
  return hasScores ? pairList(withScores(members)) : members.map(([member]) => member);
}

function store(space: Keyspace, key: string, { members }: Selection): number {
  space.set(key, { type: 'zset', content: new SortedSet(members) });
  return members.length;
}

const addFlags = ['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'] as const;
type AddFlags = { [Flag in (typeof addFlags)[number]]?: true };

function takeAddFlags(options: Options): AddFlags {
  const flags: AddFlags = {};
  for (let flag = options.takeAny(...addFlags); flag; flag = options.takeAny(...addFlags))
    flags[flag] = true;
  if (options.left === 0 || options.left % 2 !== 0) throw syntaxError();
  if (flags.NX && flags.XX)
    throw new RedisError('ERR XX and NX options at the same time are not compatible');
  if ([flags.NX, flags.GT, flags.LT].filter(Boolean).length > 1)
    throw new RedisError('ERR GT, LT, and/or NX options at the same time are not compatible');
  if (flags.INCR && options.left > 2)
    throw new RedisError('ERR INCR option supports a single increment-element pair');
  return flags;
}

/** The score of a member after ZADD, or undefined if the flags forbid the change. */
function scoreAfter(
  before: number | undefined,
  given: number,
  flags: AddFlags,
): number | undefined {
  if (before === undefined) return flags.XX ? undefined : given;
  if (flags.NX) return undefined;
  const score = flags.INCR ? before + given : given;
  if (Number.isNaN(score)) throw new RedisError('ERR resulting score is not a number (NaN)');
  return (flags.GT && score <= before) || (flags.LT && score >= before) ? undefined : score;
}

function add(space: Keyspace, key: string, words: Words): Reply {
  const options = new Options(words);
  const flags = takeAddFlags(options);
  const members = pairsOf(options.rest()).map(
    ([score, member]): Scored => [member, doubleOf(score)],
  );
  const set = space.edit(key, 'zset');
  let count = 0;
  for (const [member, given] of members) {
    const before = set.get(member);
    const score = scoreAfter(before, given, flags);
    if (score !== undefined && score !== before) {
      set.set(member, score);
      if (flags.CH || before === undefined) count += 1;
    }
    if (flags.INCR) return doubleReply(score);
  }
  return count;
}

type Measure = 'BYRANK' | 'BYSCORE' | 'BYLEX';

interface Bound {
  /** Negative for a member before the bound, positive for one after it. */
  readonly sideOf: (member: Scored) => number;
  readonly isOpen: boolean;
}

function boundOf(word: string, by: Measure): Bound {
  const isOpen = word.startsWith('(');
  const rest = word.slice(1);
  if (by === 'BYSCORE') {
    const bound = parseDouble((isOpen ? rest : word).trimStart() || '0');
    if (Number.isNaN(bound)) throw new RedisError('ERR min or max is not a float');
    return { isOpen, sideOf: ([, score]) => compare(score, bound) };
  }
  if (word === '-' || word === '+') return { isOpen, sideOf: () => (word === '-' ? 1 : -1) };
  if (isOpen || word.startsWith('['))
    return { isOpen, sideOf: ([member]) => compare(member, rest) };
  throw new RedisError('ERR min or max not valid string range item');
}

/** The first rank, and the one after the last. */
type Ranks = readonly [start: number, end: number];

/** Validates the bounds, and returns a function that finds the ranks between them. */
function rangeOf(
  by: Measure,
  from: string,
  to: string,
  isReversed = false,
): (set: SortedSet) => Ranks {
  if (by === 'BYRANK') {
    const first = integerOf(from);
    const last = integerOf(to);
    return ({ size }) => {
      const [start = 0, end = 0] = sliceOf(first, last, size).map((rank) => Math.min(rank, size));
      return isReversed ? [size - end, size - start] : [start, end];
    };
  }
  const min = boundOf(isReversed ? to : from, by);
  const max = boundOf(isReversed ? from : to, by);
  return ({ ranked }) => {
    const start = firstWhere(ranked, (each) => min.sideOf(each) >= (min.isOpen ? 1 : 0));
    const end = firstWhere(ranked, (each) => max.sideOf(each) >= (max.isOpen ? 0 : 1));
    return [start, Math.max(start, end)];
  };
}

function membersIn(
  { ranked }: SortedSet,
  [start, end]: Ranks,
  { isReversed = false, offset = 0, count = Infinity } = {},
): Scored[] {
  const length = Math.min(count, end - start - offset);
  if (length <= 0) return [];
  const first = isReversed ? end - offset - length : start + offset;
  const members = ranked.slice(first, first + length);
  return isReversed ? members.reverse() : members;
}

/** The options that the name of a range command implies. The others can be given as arguments. */
interface RangeForm {
  readonly by?: Measure;
  readonly isReversed?: boolean;
  readonly isStored?: true;
}

function select(
  space: Keyspace,
  [key = '', from = '', to = '', ...words]: Words,
  form: RangeForm,
): Selection {
  let { by, isReversed } = form;
  let hasScores = false;
  let offset = 0;
  let count = -1;
  for (const options = new Options(words); options.left > 0;) {
    if (!form.isStored && options.take('WITHSCORES')) hasScores = true;
    else if (options.take('LIMIT', 2))
      [offset, count] = [integerOf(options.word()), integerOf(options.word())];
    else if (isReversed === undefined && options.take('REV')) isReversed = true;
    else if (by === undefined) by = oneOf(options.word(), 'BYSCORE', 'BYLEX');
    else throw syntaxError();
  }
  by ??= 'BYRANK';
  if (count !== -1 && by === 'BYRANK')
    throw new RedisError(
      'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
    );
  if (hasScores && by === 'BYLEX')
    throw new RedisError('ERR syntax error, WITHSCORES not supported in combination with BYLEX');
  const range = rangeOf(by, from, to, isReversed);
  const set = space.read(key, 'zset');
  const page =
    by === 'BYRANK' ? {} : { offset, count: offset < 0 ? 0 : count < 0 ? Infinity : count };
  return {
    members: membersIn(set, range(set), { isReversed: isReversed ?? false, ...page }),
    hasScores,
  };
}

function ranger(form: RangeForm): Command {
  return reads(-4, (space, args) => show(select(space, args, form)));
}

function counter(by: Measure): Command {
  return reads(4, (space, [key, from, to]) => {
    const [start, end] = rangeOf(by, from, to)(space.read(key, 'zset'));
    return end - start;
  });
}

function remover(by: Measure): Command {
  return writes(4, (space, [key, from, to]) => {
    const range = rangeOf(by, from, to);
    const set = space.edit(key, 'zset');
    return membersIn(set, range(set)).filter(([member]) => set.delete(member)).length;
  });
}

const ends = ['MIN', 'MAX'] as const;
type End = (typeof ends)[number];

function ranker(from: End): Command {
  return reads(3, (space, [key, member]) => {
    const set = space.read(key, 'zset');
    const score = set.get(member);
    if (score === undefined) return null;
    const rank = set.ranked.bisectLeft([member, score]);
    return from === 'MIN' ? rank : set.size - 1 - rank;
  });
}

function take(space: Keyspace, key: string, end: End, count: number): Pair[] {
  const set = space.edit(key, 'zset');
  const members = membersIn(set, [0, set.size], { isReversed: end === 'MAX', count });
  for (const [member] of members) set.delete(member);
  return withScores(members);
}

function popper(end: End): Command {
  return writes(-2, (space, [key, count, extra]) => {
    if (extra !== undefined) throw syntaxError();
    const pairs = take(space, key, end, countOf(count ?? '1'));
    return count === undefined ? pairs.flat() : pairList(pairs);
  });
}

/**
 * Parses a key count and that many sets, and returns the remaining options. Members of a plain set have the
 * score 1.
 */
function operandsOf(space: Keyspace, [word = '', ...words]: Words, command: string) {
  const count = integerOf(word);
  if (count < 1)
    throw new RedisError(`ERR at least 1 input key is needed for '${command}' command`);
  if (count > words.length) throw syntaxError();
  const sets = words
    .slice(0, count)
    .map((key) =>
      space.get(key)?.type === 'set'
        ? new SortedSet([...space.read(key, 'set').keys()].map((member) => [member, 1]))
        : space.read(key, 'zset'),
    );
  return { sets, options: new Options(words.slice(count)) };
}

const aggregates = {
  SUM: (a: number, b: number) => zeroForNaN(a + b),
  MIN: Math.min,
  MAX: Math.max,
};

function zeroForNaN(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}

function combine(space: Keyspace, args: Words, how: Combination, isStored: boolean): Selection {
  const { sets, options } = operandsOf(space, args, `z${how}${isStored ? 'store' : ''}`);
  const operands = sets.map((set) => ({ set, weight: 1 }));
  let aggregate = aggregates.SUM;
  let hasScores = false;
  while (options.left > 0) {
    if (!isStored && options.take('WITHSCORES')) hasScores = true;
    else if (how === 'diff') throw syntaxError();
    else if (options.take('AGGREGATE'))
      aggregate = aggregates[oneOf(options.word(), 'SUM', 'MIN', 'MAX')];
    else if (options.take('WEIGHTS', sets.length))
      for (const operand of operands)
        operand.weight = doubleOf(options.word(), 'weight value is not a float');
    else throw syntaxError();
  }
  const members = new Set(combinations[how](sets));
  const result = new SortedSet();
  // Start with the smallest set, as Redis does, because the order affects how floating-point sums round.
  for (const { set, weight } of operands.sort((a, b) => a.set.size - b.set.size))
    for (const [member, score] of set) {
      if (!members.has(member)) continue;
      const before = result.get(member);
      const weighted = zeroForNaN(score * weight);
      result.set(member, before === undefined ? weighted : aggregate(before, weighted));
    }
  return { members: result.ranked.slice(), hasScores };
}

function combined(how: Combination): Command {
  return reads(-3, (space, args) => show(combine(space, args, how, false)), {
    keys: countedKeys(0),
  });
}

function stored(how: Combination): Command {
  return writes(-4, (space, [key, ...args]) => store(space, key, combine(space, args, how, true)), {
    keys: (args) => [...args.slice(0, 1), ...countedKeys(1)(args)],
  });
}

const [zmpop, bzmpop] = multiplePops('zset', ends, take);

export const sortedSetCommands: Commands = {
  zadd: writes(-4, (space, [key, ...words]) => add(space, key, words)),
  zincrby: writes(4, (space, [key, ...words]) => add(space, key, ['INCR', ...words])),
  zrem: writes(-3, (space, [key, ...members]) => {
    const set = space.edit(key, 'zset');
    return members.filter((member) => set.delete(member)).length;
  }),
  zcard: reads(2, (space, [key]) => space.read(key, 'zset').size),
  zscore: reads(3, (space, [key, member]) => doubleReply(space.read(key, 'zset').get(member))),
  zmscore: reads(-3, (space, [key, ...members]) => {
    const set = space.read(key, 'zset');
    return members.map((member) => doubleReply(set.get(member)));
  }),
  zrank: ranker('MIN'),
  zrevrank: ranker('MAX'),
  zrange: ranger({}),
  zrevrange: ranger({ by: 'BYRANK', isReversed: true }),
  zrangebyscore: ranger({ by: 'BYSCORE', isReversed: false }),
  zrevrangebyscore: ranger({ by: 'BYSCORE', isReversed: true }),
  zrangebylex: ranger({ by: 'BYLEX', isReversed: false }),
  zrevrangebylex: ranger({ by: 'BYLEX', isReversed: true }),
  zrangestore: writes(
    -5,
    (space, [key, ...args]) => store(space, key, select(space, args, { isStored: true })),
    { keys: twoKeys },
  ),
  zcount: counter('BYSCORE'),
  zlexcount: counter('BYLEX'),
  zremrangebyrank: remover('BYRANK'),
  zremrangebyscore: remover('BYSCORE'),
  zremrangebylex: remover('BYLEX'),
  zpopmin: popper('MIN'),
  zpopmax: popper('MAX'),
  bzpopmin: blockingPop('zset', (space, key) => [key, ...take(space, key, 'MIN', 1).flat()]),
  bzpopmax: blockingPop('zset', (space, key) => [key, ...take(space, key, 'MAX', 1).flat()]),
  zmpop,
  bzmpop,
  zunion: combined('union'),
  zinter: combined('inter'),
  zdiff: combined('diff'),
  zunionstore: stored('union'),
  zinterstore: stored('inter'),
  zdiffstore: stored('diff'),
  zintercard: reads(
    -3,
    (space, args) => {
      const { sets, options } = operandsOf(space, args, 'zintercard');
      return Math.min(limitOf(options), combinations.inter(sets).length);
    },
    { keys: countedKeys(0) },
  ),
  zrandmember: randomPairs('WITHSCORES', (space, key, count) =>
    withScores(sample(space, space.read(key, 'zset').ranked, count)),
  ),
  zscan: scanOf(
    'zset',
    (set, member) => [member, formatDouble(set.get(member) ?? 0)],
    ({ ranked }) => ranked.slice().map(([member]) => member),
  ),
};
