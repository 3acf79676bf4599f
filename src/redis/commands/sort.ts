// SORT, which orders a list, a set or a sorted set, optionally by the values of other keys.

import { compare } from '../collections/collection.ts';
import { List } from '../collections/list.ts';
import { type Commands, Options, reads, writes } from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { doubleOf, integerOf } from '../numbers.ts';
import { type Reply, syntaxError, type Words } from '../resp.ts';
import { stringOrNull } from './strings.ts';

interface Sorting {
  isDescending?: boolean;
  isAlpha?: true;
  by?: string;
  target?: string;
  limit: [offset: number, count: number];
  readonly gets: string[];
}

export function sortingOf(options: Options, mayStore: boolean): Sorting {
  const sorting: Sorting = { limit: [0, -1], gets: [] };
  while (options.left > 0) {
    if (options.take('ASC')) sorting.isDescending = false;
    else if (options.take('DESC')) sorting.isDescending = true;
    else if (options.take('ALPHA')) sorting.isAlpha = true;
    else if (options.take('LIMIT', 2))
      sorting.limit = [Math.max(0, integerOf(options.word())), integerOf(options.word())];
    else if (options.take('BY')) sorting.by = options.word();
    else if (options.take('GET')) sorting.gets.push(options.word());
    else if (mayStore && options.take('STORE')) sorting.target = options.word();
    else throw syntaxError();
  }
  return sorting;
}

function elementsOf(space: Keyspace, key: string): Words {
  const type = space.get(key)?.type;
  if (type === 'zset')
    return space
      .read(key, type)
      .ranked.slice()
      .map(([member]) => member);
  return type === 'set'
    ? [...space.read(key, type).keys()].sort()
    : space.read(key, 'list').slice();
}

/** `#` is the element, `weight:*` a string, and `user:*->age` a field of a hash. */
function lookUp(space: Keyspace, pattern: string, element: string): string | null {
  if (pattern === '#') return element;
  const [, start, end, field] = /^([^*]*)\*(.*?)(?:->(.+))?$/s.exec(pattern) ?? [];
  if (start === undefined) return null;
  const key = start + element + end;
  if (field === undefined) return stringOrNull(space, key);
  return space.get(key)?.type === 'hash' ? (space.read(key, 'hash').get(field) ?? null) : null;
}

function ascending(space: Keyspace, elements: Words, { by, isAlpha }: Sorting): Words {
  if (by !== undefined && !by.includes('*')) return elements;
  const weighted = elements.map((element) => {
    const text = lookUp(space, by ?? '#', element) ?? '';
    const weight = isAlpha
      ? text
      : doubleOf(text || '0', "One or more scores can't be converted into double");
    return { element, weight };
  });
  weighted.sort((a, b) => compare(a.weight, b.weight) || compare(a.element, b.element));
  return weighted.map(({ element }) => element);
}

function sort(space: Keyspace, key: string, sorting: Sorting): Reply {
  const { isDescending, limit, gets, target } = sorting;
  const [offset, count] = limit;
  const sorted = ascending(space, elementsOf(space, key), sorting);
  const found = (isDescending ? sorted.toReversed() : sorted)
    .slice(offset, count < 0 ? Infinity : offset + count)
    .flatMap((element) =>
      gets.length === 0 ? element : gets.map((get) => lookUp(space, get, element)),
    );
  if (target === undefined) return found;
  space.set(target, { type: 'list', content: new List(found.map((each) => each ?? '')) });
  return found.length;
}

const more = { usesOtherKeys: true } as const;

export const sortCommands: Commands = {
  sort: writes(
    -2,
    (space, [key, ...words]) => sort(space, key, sortingOf(new Options(words), true)),
    more,
  ),
  sort_ro: reads(
    -2,
    (space, [key, ...words]) => sort(space, key, sortingOf(new Options(words), false)),
    more,
  ),
};
