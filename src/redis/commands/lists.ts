// Commands of lists.

import type { List } from '../collections/list.ts';
import { type Command, type Commands, Options, oneOf, reads, twoKeys, writes } from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { atLeast, countOf, integerOf, sliceOf } from '../numbers.ts';
import {
  noSuchKey,
  nullArray,
  ok,
  RedisError,
  syntaxError,
  type Words,
  wrongArity,
} from '../resp.ts';
import { blocking, blockingPop, multiplePops, popFirst, timeoutMsOf } from './collections.ts';

const ends = ['LEFT', 'RIGHT'] as const;
type End = (typeof ends)[number];

function push(list: List, end: End, elements: Words): number {
  for (const element of elements) list.insert(end === 'LEFT' ? 0 : list.length, element);
  return list.length;
}

function take(space: Keyspace, key: string, end: End, count: number): string[] {
  const list = space.edit(key, 'list');
  return end === 'LEFT'
    ? list.remove(0, count)
    : list.remove(Math.max(0, list.length - count), count).reverse();
}

function pusher(end: End, { mustExist = false } = {}): Command {
  return writes(-3, (space, [key, ...elements]) =>
    mustExist && !space.has(key) ? 0 : push(space.edit(key, 'list'), end, elements),
  );
}

function popper(name: string, end: End): Command {
  return writes(-2, (space, [key, word, extra]) => {
    if (extra !== undefined) throw wrongArity(name);
    if (word === undefined) return take(space, key, end, 1)[0] ?? null;
    const count = countOf(word);
    return space.has(key) ? take(space, key, end, count) : nullArray;
  });
}

/** LMOVE, or BLMOVE if there is a timeout. */
function move(space: Keyspace, [source = '', target = '', from = '', to = '', timeout]: Words) {
  const sourceEnd = oneOf(from, ...ends);
  const targetEnd = oneOf(to, ...ends);
  const pop = (present: Keyspace) => {
    const list = present.edit(target, 'list');
    const elements = take(present, source, sourceEnd, 1);
    push(list, targetEnd, elements);
    return elements[0] ?? null;
  };
  const timeoutMs = timeout === undefined ? null : timeoutMsOf(timeout);
  return popFirst(space, { type: 'list', keys: [source], pop, nothing: null }, timeoutMs);
}

function rotate(space: Keyspace, args: Words) {
  return move(space, args.toSpliced(2, 0, 'RIGHT', 'LEFT'));
}

/**
 * Finds up to `count` positions of an element, looking at no more than `lengthMax` elements. A negative
 * `count` searches from the right.
 */
function positionsOf(list: List, element: string, count: number, lengthMax = Infinity): number[] {
  const positions: number[] = [];
  const steps = Math.min(list.length, lengthMax);
  const wanted = Math.abs(count);
  for (let step = 0; step < steps && positions.length < wanted; step++) {
    const at = count < 0 ? list.length - 1 - step : step;
    if (list.at(at) === element) positions.push(at);
  }
  return positions;
}

/**
 * The most elements that are removed one by one, which moves all later elements each time. For more, it is
 * cheaper to cut off the end of the list and append the elements that stay.
 */
const singleRemovalsMax = 64;

function removeAt(list: List, positions: readonly number[]): void {
  const descending = positions.toSorted((a, b) => b - a);
  if (positions.length <= singleRemovalsMax) {
    for (const at of descending) list.remove(at, 1);
    return;
  }
  const first = descending.at(-1) ?? 0;
  const removed = new Set(positions);
  const kept = list.remove(first, list.length).filter((_, at) => !removed.has(first + at));
  push(list, 'RIGHT', kept);
}

function rankOf(word: string): number {
  if (word !== '0') return integerOf(word);
  throw new RedisError(
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
      'or use negative to start from the end of the list',
  );
}

const lpos = reads(-3, (space, [key, element, ...words]) => {
  let rank = 1;
  let lengthMax = 0;
  let count: number | null = null;
  for (const options = new Options(words); options.left > 0;) {
    if (options.take('RANK')) rank = rankOf(options.word());
    else if (options.take('COUNT')) count = atLeast(0, options.word(), "COUNT can't be negative");
    else if (options.take('MAXLEN'))
      lengthMax = atLeast(0, options.word(), "MAXLEN can't be negative");
    else throw syntaxError();
  }
  const list = space.read(key, 'list');
  const skipped = Math.abs(rank) - 1;
  const wanted = Math.sign(rank) * (skipped + (count === null ? 1 : count || Infinity));
  const positions = positionsOf(list, element, wanted, lengthMax || Infinity).slice(skipped);
  return count === null ? (positions[0] ?? null) : positions;
});

function range(space: Keyspace, key: string, from: string, to: string): string[] {
  const first = integerOf(from);
  const last = integerOf(to);
  const list = space.read(key, 'list');
  return list.slice(...sliceOf(first, last, list.length));
}

const [lmpop, blmpop] = multiplePops('list', ends, take);

export const listCommands: Commands = {
  lpush: pusher('LEFT'),
  rpush: pusher('RIGHT'),
  lpushx: pusher('LEFT', { mustExist: true }),
  rpushx: pusher('RIGHT', { mustExist: true }),
  lpop: popper('lpop', 'LEFT'),
  rpop: popper('rpop', 'RIGHT'),
  blpop: blockingPop('list', (space, key) => [key, ...take(space, key, 'LEFT', 1)]),
  brpop: blockingPop('list', (space, key) => [key, ...take(space, key, 'RIGHT', 1)]),
  lmpop,
  blmpop,
  lmove: writes(5, move, { keys: twoKeys }),
  blmove: writes(6, move, { ...blocking, keys: twoKeys }),
  rpoplpush: writes(3, rotate, { keys: twoKeys }),
  brpoplpush: writes(4, rotate, { ...blocking, keys: twoKeys }),
  llen: reads(2, (space, [key]) => space.read(key, 'list').length),
  lindex: reads(3, (space, [key, index]) => space.find(key, 'list')?.at(integerOf(index)) ?? null),
  lrange: reads(4, (space, [key, from, to]) => range(space, key, from, to)),
  lpos,
  ltrim: writes(4, (space, [key, from, to]) => {
    const first = integerOf(from);
    const last = integerOf(to);
    const list = space.edit(key, 'list');
    const [start, end] = sliceOf(first, last, list.length);
    list.remove(Math.min(end, list.length), list.length);
    list.remove(0, start);
    return ok;
  }),
  lset: writes(4, (space, [key, word, element]) => {
    if (!space.has(key)) throw noSuchKey();
    const list = space.edit(key, 'list');
    const index = integerOf(word);
    if (list.at(index) === undefined) throw new RedisError('ERR index out of range');
    list.replace(index < 0 ? index + list.length : index, element);
    return ok;
  }),
  linsert: writes(5, (space, [key, side, pivot, element]) => {
    const offset = oneOf(side, 'BEFORE', 'AFTER') === 'AFTER' ? 1 : 0;
    const list = space.edit(key, 'list');
    const [at] = positionsOf(list, pivot, 1);
    if (at === undefined) return list.length === 0 ? 0 : -1;
    list.insert(at + offset, element);
    return list.length;
  }),
  lrem: writes(4, (space, [key, word, element]) => {
    const count = integerOf(word);
    const list = space.edit(key, 'list');
    const positions = positionsOf(list, element, count || Infinity);
    removeAt(list, positions);
    return positions.length;
  }),
};
