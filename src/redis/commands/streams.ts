// Commands that add, read and remove the entries of streams. Reading with a position or in a group is in
// stream-readers.ts.

import { firstWhere } from '../../core/model/binary-search.ts';
import type { EntryId, Stream, StreamEntry } from '../collections/stream.ts';
import { type Command, type Commands, Options, reads, writes } from '../command.ts';
import { integerOf } from '../numbers.ts';
import {
  noSuchKey,
  nullArray,
  ok,
  RedisError,
  type Reply,
  syntaxError,
  wrongArity,
} from '../resp.ts';
import { pack, unpack } from '../storage/packing.ts';
import { blockEntries, inWholeBlocks } from './stream-blocks.ts';

const partMax = 2n ** 64n - 1n;
export const idMax = 2n ** 128n - 1n;

export function idText(id: EntryId): string {
  return `${id >> 64n}-${id & partMax}`;
}

/** Parses an entry id. `sequence` is the default if the id has only milliseconds. */
export function parseId(word: string, sequence = 0n): EntryId | null {
  const [, ms, second = sequence] = /^(\d{1,20})(?:-(\d{1,20}))?$/.exec(word) ?? [];
  if (ms === undefined || BigInt(ms) > partMax || BigInt(second) > partMax) return null;
  return (BigInt(ms) << 64n) | BigInt(second);
}

export function idOf(word: string, sequence = 0n): EntryId {
  const id = parseId(word, sequence);
  if (id === null)
    throw new RedisError('ERR Invalid stream ID specified as stream command argument');
  return id;
}

/** The first or last id of a range. `(` excludes the id after it. */
export function boundOf(word: string, side: 'start' | 'end'): EntryId {
  if (word === '-' || word === '+') return word === '-' ? 0n : idMax;
  const [sequence, step] = side === 'start' ? [0n, 1n] : [partMax, -1n];
  const id = word.startsWith('(') ? idOf(word.slice(1), sequence) + step : idOf(word, sequence);
  if (id < 0n || id > idMax) throw new RedisError(`ERR invalid ${side} ID for the interval`);
  return id;
}

/** Up to `count` entries; with a negative count the last ones, in reverse. */
export function entriesIn(
  { entries }: Stream,
  first: EntryId,
  last: EntryId,
  count = Infinity,
): StreamEntry[] {
  const start = firstWhere(entries, ({ id }) => id >= first);
  const end = firstWhere(entries, ({ id }) => id > last);
  if (count < 0) return entries.slice(Math.max(start, end + count), end).reverse();
  return entries.slice(start, Math.min(end, start + count));
}

export function entryReply({ id, fields }: StreamEntry): Reply {
  return [idText(id), unpack(fields)];
}

interface Trimming {
  lengthMax?: number;
  idMin?: EntryId;
  isRough?: boolean;
  limit?: number;
  /** Only for XADD. */
  mustExist?: true;
}

function sizeOf(word: string, option: string): number {
  if (integerOf(word) < 0) throw new RedisError(`ERR The ${option} argument must be >= 0.`);
  return Number(word);
}

/** Parses the trimming options, up to the first word that is not an option. */
function takeTrimming(options: Options, isAdding: boolean): Trimming {
  const trimming: Trimming = {};
  for (;;) {
    const rule = options.left > 1 ? options.takeAny('MAXLEN', 'MINID') : undefined;
    if (rule !== undefined) {
      if (trimming.isRough !== undefined)
        throw new RedisError(
          'ERR syntax error, MAXLEN and MINID options at the same time are not compatible',
        );
      trimming.isRough = options.left > 1 && options.takeAny('~', '=') === '~';
      if (rule === 'MINID') trimming.idMin = idOf(options.word());
      else trimming.lengthMax = sizeOf(options.word(), rule);
    } else if (options.take('LIMIT', 1)) trimming.limit = sizeOf(options.word(), 'LIMIT');
    else if (isAdding && options.take('NOMKSTREAM')) trimming.mustExist = true;
    else return trimming;
  }
}

function assertLimit({ limit, isRough }: Trimming): void {
  if (limit === undefined || isRough) return;
  const missing =
    isRough === undefined && limit > 0 ? 'specifying a trimming strategy' : 'the special ~ option';
  throw new RedisError(`ERR syntax error, LIMIT cannot be used without ${missing}`);
}

function trim(stream: Stream, trimming: Trimming): number {
  const { entries } = stream;
  const { lengthMax = Infinity, idMin = 0n, isRough, limit = 100 * blockEntries } = trimming;
  let count = Math.max(
    entries.length - lengthMax,
    firstWhere(entries, ({ id }) => id >= idMin),
  );
  if (isRough && count > 0) count = inWholeBlocks(stream, Math.min(count, limit || Infinity));
  return stream.remove(0, count);
}

/** The smallest and the largest id that `*`, `5-*` or `5-1` allows. */
function wantedIds(word: string, now: number): [EntryId, EntryId] {
  if (word === '*') return [BigInt(now) << 64n, idMax];
  const ms = /^(\d+)-\*$/.exec(word)?.[1];
  return ms === undefined ? [idOf(word), idOf(word)] : [idOf(ms), idOf(ms, partMax)];
}

const xadd = writes(-5, (space, [key, ...words]) => {
  const options = new Options(words);
  const trimming = takeTrimming(options, true);
  const [first, last] = wantedIds(options.left > 0 ? options.word() : '*', space.now);
  assertLimit(trimming);
  if (options.left === 0 || options.left % 2 !== 0) throw wrongArity('xadd');
  if (last === 0n) throw new RedisError('ERR The ID specified in XADD must be greater than 0-0');
  if (trimming.mustExist && !space.has(key)) return null;
  const stream = space.edit(key, 'stream');
  const { lastId, added } = stream.counters;
  if (lastId === idMax)
    throw new RedisError(
      'ERR The stream has exhausted the last possible ID, unable to add more items',
    );
  if (last <= lastId)
    throw new RedisError(
      'ERR The ID specified in XADD is equal or smaller than the target stream top item',
    );
  const id = first > lastId ? first : lastId + 1n;
  stream.append({ id, fields: pack(options.rest()) });
  stream.update({ lastId: id, added: added + 1 });
  trim(stream, trimming);
  return idText(id);
});

function ranger({ isReversed }: { isReversed: boolean }): Command {
  return reads(-4, (space, [key, from, to, ...words]) => {
    const first = boundOf(isReversed ? to : from, 'start');
    const last = boundOf(isReversed ? from : to, 'end');
    const options = new Options(words);
    let count = Infinity;
    while (options.take('COUNT')) count = integerOf(options.word());
    options.end();
    const stream = space.read(key, 'stream');
    if (count <= 0 && space.has(key)) return nullArray;
    return entriesIn(stream, first, last, isReversed ? -count : count).map(entryReply);
  });
}

const xsetid = writes(-3, (space, [key, word, ...words]) => {
  const lastId = idOf(word);
  const tooSmall = (what: string, than: string) =>
    new RedisError(`ERR The ${what} specified in XSETID is smaller than the ${than}`);
  let added: number | undefined;
  let deletedIdMax = 0n;
  for (const options = new Options(words); options.left > 0;) {
    if (options.take('ENTRIESADDED')) added = integerOf(options.word());
    else if (options.take('MAXDELETEDID')) deletedIdMax = idOf(options.word());
    else throw syntaxError();
    if ((added ?? 0) < 0) throw new RedisError('ERR entries_added must be positive');
    if (lastId < deletedIdMax) throw tooSmall('ID', 'provided max_deleted_entry_id');
  }
  if (!space.has(key)) throw noSuchKey();
  const stream = space.edit(key, 'stream');
  if (lastId < (stream.entries.at(-1)?.id ?? 0n)) throw tooSmall('ID', 'target stream top item');
  if ((added ?? Infinity) < stream.entries.length)
    throw tooSmall('entries_added', 'target stream length');
  stream.update({
    lastId,
    ...(added !== undefined && { added }),
    ...(deletedIdMax > 0n && { deletedIdMax }),
  });
  return ok;
});

export const streamCommands: Commands = {
  xadd,
  xlen: reads(2, (space, [key]) => space.read(key, 'stream').entries.length),
  xrange: ranger({ isReversed: false }),
  xrevrange: ranger({ isReversed: true }),
  xtrim: writes(-4, (space, [key, ...words]) => {
    const options = new Options(words);
    const trimming = takeTrimming(options, false);
    options.end();
    assertLimit(trimming);
    return space.has(key) ? trim(space.edit(key, 'stream'), trimming) : 0;
  }),
  xdel: writes(-3, (space, [key, ...words]) => {
    if (!space.has(key)) return 0;
    const stream = space.edit(key, 'stream');
    const remove = (id: EntryId): boolean => {
      const index = firstWhere(stream.entries, (entry) => entry.id >= id);
      if (stream.entries.at(index)?.id !== id) return false;
      if (id > stream.counters.deletedIdMax) stream.update({ deletedIdMax: id });
      return stream.remove(index, 1) > 0;
    };
    return words.map((word) => idOf(word)).filter(remove).length;
  }),
  xsetid,
};
