// Commands of lists.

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

/** A function call cannot take many more arguments. */
const spreadMax = 10_000;

function push(list: string[], end: End, elements: Words): number {
  for (let at = 0; at < elements.length; at += spreadMax) {
    const some = elements.slice(at, at + spreadMax);
    if (end === 'LEFT') list.unshift(...some.reverse());
    else list.push(...some);
  }
  return list.length;
}

function take(space: Keyspace, key: string, end: End, count: number): string[] {
  const list = space.edit(key, 'list');
  return end === 'LEFT'
    ? list.splice(0, count)
    : list.splice(Math.max(0, list.length - count)).reverse();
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
  const [sourceEnd, targetEnd] = [oneOf(from, ...ends), oneOf(to, ...ends)];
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

/** From the left, or from the right if `direction` is negative. */
function positionsOf(list: Words, element: string, direction: number): number[] {
  const positions: number[] = [];
  for (let at = list.indexOf(element); at >= 0; at = list.indexOf(element, at + 1))
    positions.push(at);
  return direction < 0 ? positions.reverse() : positions;
}

function rankOf(word: string): number {
  if (word !== '0') return integerOf(word);
  throw new RedisError(
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
      'or use negative to start from the end of the list',
  );
}

const lpos = reads(-3, (space, [key, element, ...words]) => {
  let [rank, lengthMax] = [1, 0];
  let count: number | null = null;
  for (const options = new Options(words); options.left > 0; ) {
    if (options.take('RANK')) rank = rankOf(options.word());
    else if (options.take('COUNT')) count = atLeast(0, options.word(), "COUNT can't be negative");
    else if (options.take('MAXLEN'))
      lengthMax = atLeast(0, options.word(), "MAXLEN can't be negative");
    else throw syntaxError();
  }
  const list = space.read(key, 'list');
  const positions = positionsOf(list, element, rank)
    .filter((at) => (rank < 0 ? list.length - 1 - at : at) < (lengthMax || Infinity))
    .slice(Math.abs(rank) - 1);
  return count === null ? (positions[0] ?? null) : positions.slice(0, count || Infinity);
});

function range(space: Keyspace, key: string, from: string, to: string): string[] {
  const [first, last, list] = [integerOf(from), integerOf(to), space.read(key, 'list')];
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
    space.replace(key, 'list', range(space, key, from, to));
    return ok;
  }),
  lset: writes(4, (space, [key, word, element]) => {
    if (!space.has(key)) throw noSuchKey();
    const [list, index] = [space.edit(key, 'list'), integerOf(word)];
    if (list.at(index) === undefined) throw new RedisError('ERR index out of range');
    list.splice(index, 1, element);
    return ok;
  }),
  linsert: writes(5, (space, [key, side, pivot, element]) => {
    const offset = oneOf(side, 'BEFORE', 'AFTER') === 'AFTER' ? 1 : 0;
    const list = space.edit(key, 'list');
    const at = list.indexOf(pivot);
    if (at < 0) return list.length === 0 ? 0 : -1;
    list.splice(at + offset, 0, element);
    return list.length;
  }),
  lrem: writes(4, (space, [key, word, element]) => {
    const [count, list] = [integerOf(word), space.read(key, 'list')];
    const removed = new Set(
      positionsOf(list, element, count).slice(0, Math.abs(count) || Infinity),
    );
    const kept = list.filter((_, at) => !removed.has(at));
    if (removed.size > 0) space.replace(key, 'list', kept);
    return removed.size;
  }),
};
