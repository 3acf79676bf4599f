// Commands of hashes. Fields keep the order in which they were added.

import { type Commands, reads, writes } from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { floatSumOf, longDoubleOf, longOf, sumOf } from '../numbers.ts';
import { ok, RedisError, type Words, wrongArity } from '../resp.ts';
import { pairsOf } from '../values.ts';
import { namesToSample, randomPairs, sample, scanOf } from './collections.ts';

/** Returns the number of new fields. */
function setFields(space: Keyspace, key: string, words: Words, command: string): number {
  if (words.length % 2 !== 0) throw wrongArity(command);
  const hash = space.edit(key, 'hash');
  const { size } = hash;
  for (const [field, value] of pairsOf(words)) hash.set(field, value);
  return hash.size - size;
}

export const hashCommands: Commands = {
  hset: writes(-4, (space, [key, ...words]) => setFields(space, key, words, 'hset')),
  hmset: writes(-4, (space, [key, ...words]) => {
    setFields(space, key, words, 'hmset');
    return ok;
  }),
  hsetnx: writes(4, (space, [key, field, value]) =>
    space.read(key, 'hash').has(field) ? 0 : setFields(space, key, [field, value], 'hsetnx'),
  ),
  hdel: writes(-3, (space, [key, ...fields]) => {
    const hash = space.edit(key, 'hash');
    return fields.filter((field) => hash.delete(field)).length;
  }),
  hincrby: writes(4, (space, [key, field, word]) => {
    const delta = longOf(word);
    const hash = space.edit(key, 'hash');
    const sum = sumOf(longOf(hash.get(field) ?? '0', 'hash value is not an integer'), delta);
    hash.set(field, String(sum));
    return sum;
  }),
  hincrbyfloat: writes(4, (space, [key, field, word]) => {
    const delta = longDoubleOf(word);
    if (delta === 'infinite') throw new RedisError('ERR value is NaN or Infinity');
    const hash = space.edit(key, 'hash');
    const sum = floatSumOf(
      longDoubleOf(hash.get(field) ?? '0', 'hash value is not a float'),
      delta,
    );
    hash.set(field, sum);
    return sum;
  }),
  hget: reads(3, (space, [key, field]) => space.read(key, 'hash').get(field) ?? null),
  hmget: reads(-3, (space, [key, ...fields]) => {
    const hash = space.read(key, 'hash');
    return fields.map((field) => hash.get(field) ?? null);
  }),
  hgetall: reads(2, (space, [key]) => ({ pairs: [...space.read(key, 'hash')] })),
  hkeys: reads(2, (space, [key]) => [...space.read(key, 'hash').keys()]),
  hvals: reads(2, (space, [key]) => [...space.read(key, 'hash').values()]),
  hlen: reads(2, (space, [key]) => space.read(key, 'hash').size),
  hexists: reads(3, (space, [key, field]) => Number(space.read(key, 'hash').has(field))),
  hstrlen: reads(3, (space, [key, field]) => space.read(key, 'hash').get(field)?.length ?? 0),
  hrandfield: randomPairs('WITHVALUES', (space, key, count) => {
    const hash = space.read(key, 'hash');
    const fields = sample(
      space,
      namesToSample(hash, () => [...hash.keys()]),
      count,
    );
    return fields.map((field) => [field, hash.get(field) ?? '']);
  }),
  hscan: scanOf(
    'hash',
    (hash, field) => [field, hash.get(field) ?? ''],
    (hash) => [...hash.keys()],
  ),
};
