// Commands of sets.

import { compare } from '../collections/collection.ts';
import { MemberSet } from '../collections/dictionary.ts';
import {
  allKeys,
  type Command,
  type Commands,
  countedKeys,
  Options,
  reads,
  twoKeys,
  writes,
} from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { countOf, parseLong, signedCountOf } from '../numbers.ts';
import { RedisError, syntaxError, type Words } from '../resp.ts';
import { keyCountOf, limitOf, namesToSample, sample, scanOf } from './collections.ts';

const sortedMax = 512;

/** Redis promises no order, but it sorts small sets of integers, and programs come to rely on that. */
function membersOf(set: Iterable<string>): string[] {
  const members = [...set];
  const isSorted = members.length <= sortedMax && members.every((each) => parseLong(each) !== null);
  return isSorted ? members.map(BigInt).sort(compare).map(String) : members;
}

function randomMembers(space: Keyspace, set: MemberSet, count: number): string[] {
  return sample(
    space,
    namesToSample(set, () => membersOf(set.keys()), sortedMax),
    count,
  );
}

type Members = Pick<MemberSet, 'has' | 'keys'>;

/** The set operations, which sorted sets use too. */
export const combinations = {
  union: (sets) => [...new Set([...new Set(sets)].flatMap((set) => [...set.keys()]))],
  inter: ([first, ...others]) =>
    [...(first?.keys() ?? [])].filter((each) => others.every((set) => set.has(each))),
  diff: ([first, ...others]) =>
    [...(first?.keys() ?? [])].filter((each) => !others.some((set) => set.has(each))),
} satisfies Record<string, (sets: readonly Members[]) => string[]>;
export type Combination = keyof typeof combinations;

function combine(space: Keyspace, how: Combination, keys: Words): string[] {
  return combinations[how](keys.map((key) => space.read(key, 'set')));
}

function combined(how: Combination): Command {
  return reads(-2, (space, keys) => ({ set: membersOf(combine(space, how, keys)) }), {
    keys: allKeys,
  });
}

function stored(how: Combination): Command {
  return writes(
    -3,
    (space, [target, ...keys]) => {
      const content = new MemberSet(combine(space, how, keys));
      space.set(target, { type: 'set', content });
      return content.size;
    },
    { keys: allKeys },
  );
}

export const setCommands: Commands = {
  sadd: writes(-3, (space, [key, ...members]) => {
    const set = space.edit(key, 'set');
    const { size } = set;
    for (const member of members) set.add(member);
    return set.size - size;
  }),
  srem: writes(-3, (space, [key, ...members]) => {
    const set = space.edit(key, 'set');
    return members.filter((member) => set.delete(member)).length;
  }),
  smove: writes(
    4,
    (space, [source, target, member]) => {
      if (!space.has(source)) return 0;
      const from = space.edit(source, 'set');
      const to = space.edit(target, 'set');
      if (!from.has(member)) return 0;
      if (from !== to) from.delete(member);
      to.add(member);
      return 1;
    },
    { keys: twoKeys },
  ),
  spop: writes(-2, (space, [key, word, extra]) => {
    if (extra !== undefined) throw syntaxError();
    const count = countOf(word ?? '1');
    const set = space.edit(key, 'set');
    const members = randomMembers(space, set, count);
    for (const member of members) set.delete(member);
    return word === undefined ? (members[0] ?? null) : { set: members };
  }),
  srandmember: reads(-2, (space, [key, word, extra]) => {
    if (extra !== undefined) throw syntaxError();
    const count = signedCountOf(word ?? '-1');
    const members = randomMembers(space, space.read(key, 'set'), count);
    return word === undefined ? (members[0] ?? null) : members;
  }),
  scard: reads(2, (space, [key]) => space.read(key, 'set').size),
  smembers: reads(2, (space, [key]) => ({ set: membersOf(space.read(key, 'set').keys()) })),
  sismember: reads(3, (space, [key, member]) => Number(space.read(key, 'set').has(member))),
  smismember: reads(-3, (space, [key, ...members]) => {
    const set = space.read(key, 'set');
    return members.map((member) => Number(set.has(member)));
  }),
  sunion: combined('union'),
  sinter: combined('inter'),
  sdiff: combined('diff'),
  sunionstore: stored('union'),
  sinterstore: stored('inter'),
  sdiffstore: stored('diff'),
  sintercard: reads(
    -3,
    (space, [word, ...words]) => {
      const count = keyCountOf(word);
      if (count > words.length)
        throw new RedisError("ERR Number of keys can't be greater than number of args");
      const limit = limitOf(new Options(words.slice(count)));
      return Math.min(limit, combine(space, 'inter', words.slice(0, count)).length);
    },
    { keys: countedKeys(0) },
  ),
  sscan: scanOf(
    'set',
    (_, member) => [member],
    (set) => membersOf(set.keys()),
  ),
};
