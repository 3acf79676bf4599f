// Commands that follow streams: XREAD, and consumer groups, which remember what was delivered to whom.

import { countEach } from '../../foundation/arrays.ts';
import { Blocked } from '../blocking.ts';
import { compare } from '../collections/collection.ts';
import {
  type ConsumerGroup,
  type Delivery,
  type EntryId,
  pendingKey,
  type Stream,
} from '../collections/stream.ts';
import { allWith, type Commands, Options, reads, writes } from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { atLeast, integerOf } from '../numbers.ts';
import {
  mapOf,
  noSuchKey,
  nullArray,
  ok,
  type Pair,
  RedisError,
  type Reply,
  replyOf,
  syntaxError,
  Unsupported,
  type Words,
} from '../resp.ts';
import { blockEntries } from './stream-blocks.ts';
import { boundOf, entriesIn, entryReply, idMax, idOf, idText, parseId } from './streams.ts';

const unknown = -1;

interface ReadPosition {
  readonly stream: Stream;
  readonly group: ConsumerGroup;
}

function placeOf(space: Keyspace, key: string, name: string, where = ''): ReadPosition {
  const group = space.read(key, 'stream').groups.get(name);
  if (group !== undefined) return { stream: space.edit(key, 'stream'), group };
  throw new RedisError(`NOGROUP No such key '${key}' or consumer group '${name}'${where}`);
}

interface PendingQuery {
  readonly first?: EntryId;
  readonly last?: EntryId;
  readonly count?: number;
  readonly matches?: (delivery: Delivery) => boolean;
}

/** The pending deliveries of a group that match the query, sorted by id. */
function pendingOf({ pending }: ConsumerGroup, query: PendingQuery): Delivery[] {
  const { first = 0n, last = idMax, count = Infinity, matches = () => true } = query;
  const { sortedNames } = pending;
  const found: Delivery[] = [];
  if (first > idMax) return found;
  for (const name of sortedNames.islice(sortedNames.bisectLeft(pendingKey(first)))) {
    const delivery = pending.get(name);
    if (delivery === undefined || delivery.id > last || found.length >= count) break;
    if (matches(delivery)) found.push(delivery);
  }
  return found;
}

function byName<Item>(items: Iterable<[string, Item]>): [string, Item][] {
  return [...items].sort(([a], [b]) => compare(a, b));
}

function pendingCounts({ pending }: ConsumerGroup): Map<string, number> {
  return countEach(Array.from(pending.values(), ({ consumer }) => consumer));
}

/**
 * True if XDEL has deleted an entry at or after this id. The number of entries from there on can then not be
 * computed from the stream's counters.
 */
function hasGapFrom({ entries, counters: { deletedIdMax } }: Stream, id: EntryId): boolean {
  const first = entries.at(0);
  return first !== undefined && deletedIdMax >= first.id && deletedIdMax >= id;
}

/**
 * The number of entries that were ever added up to this id. It can be computed only for ids at either end of
 * the stream, and is otherwise `unknown`.
 */
function positionOf(stream: Stream, id: EntryId): number {
  const {
    counters: { added, lastId },
    entries,
  } = stream;
  const first = entries.at(0);
  if (added === 0 || id === lastId || (first === undefined && id < lastId)) return added;
  if (first === undefined || id > first.id || hasGapFrom(stream, 0n)) return unknown;
  return added - entries.length + Number(id === first.id);
}

interface Reading {
  count: number;
  timeoutMs?: number;
  member?: Member;
  isAcknowledged?: true;
  keys: Words;
  positions: Words;
}

interface Member {
  readonly group: string;
  readonly consumer: string;
}

export function readingOf(args: Words, isInGroup: boolean): Reading {
  const reading: Reading = { count: Infinity, keys: [], positions: [] };
  const options = new Options(args);
  const takeForGroup = (name: string, following: number): boolean => {
    if (!options.take(name, following)) return false;
    if (isInGroup) return true;
    throw new RedisError(
      `ERR The ${name} option is only supported by XREADGROUP. You called XREAD instead.`,
    );
  };
  while (!options.take('STREAMS', 1)) {
    if (options.take('COUNT')) reading.count = Math.max(0, integerOf(options.word())) || Infinity;
    else if (options.take('BLOCK'))
      reading.timeoutMs = integerOf(options.word(), 'timeout is not an integer or out of range');
    else if (takeForGroup('GROUP', 2))
      reading.member = { group: options.word(), consumer: options.word() };
    else if (takeForGroup('NOACK', 0)) reading.isAcknowledged = true;
    else throw syntaxError();
    if ((reading.timeoutMs ?? 0) < 0) throw new RedisError('ERR timeout is negative');
  }
  const words = options.rest();
  const half = options.left / 2;
  if (!Number.isInteger(half))
    throw new RedisError(
      "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.",
    );
  if (isInGroup && reading.member === undefined)
    throw new RedisError('ERR Missing GROUP option for XREADGROUP');
  return { ...reading, keys: words.slice(0, half), positions: words.slice(half) };
}

/** Reads one stream. null: it has nothing new. */
type Reader = (space: Keyspace) => Reply[] | null;

function plainReader(space: Keyspace, key: string, position: string, { count }: Reading): Reader {
  const { lastId } = space.read(key, 'stream').counters;
  if (position === '>')
    throw new RedisError(
      'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
    );
  const after = position === '$' ? lastId : idOf(position);
  return (present) => {
    if (present.get(key)?.type !== 'stream') return null;
    const entries = entriesIn(present.read(key, 'stream'), after + 1n, idMax, count);
    return entries.length === 0 ? null : entries.map(entryReply);
  };
}

function groupReader(
  space: Keyspace,
  key: string,
  position: string,
  reading: Reading & Member,
): Reader {
  placeOf(space, key, reading.group, ' in XREADGROUP with GROUP option');
  if (position === '$')
    throw new RedisError(
      'ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of ' +
        'this consumer by specifying a proper ID, or use the > ID to get new messages. ' +
        'The $ ID would just return an empty result set.',
    );
  const after = position === '>' ? null : idOf(position);
  return (present) => {
    if (present.get(key)?.type !== 'stream')
      throw new RedisError('UNBLOCKED the stream key no longer exists');
    if (!present.read(key, 'stream').groups.has(reading.group))
      throw new RedisError(
        'NOGROUP the consumer group this client was blocked on no longer exists',
      );
    const place = placeOf(present, key, reading.group);
    const { now } = present;
    const entries =
      after === null ? deliver(place, reading, now) : deliverAgain(place, reading, after, now);
    if (entries !== null) place.group.consumers.set(reading.consumer, now);
    return entries;
  };
}

function deliver(
  { stream, group }: ReadPosition,
  { consumer, count, isAcknowledged }: Reading & Member,
  at: number,
): Reply[] | null {
  const entries = entriesIn(stream, group.lastId + 1n, idMax, count);
  for (const { id } of entries) {
    const read =
      group.read === unknown || hasGapFrom(stream, id) ? positionOf(stream, id) : group.read + 1;
    stream.setPosition(group.name, { lastId: id, read });
    if (!isAcknowledged) group.pending.set(pendingKey(id), { id, consumer, at, count: 1 });
  }
  return entries.length === 0 ? null : entries.map(entryReply);
}

function deliverAgain(
  { stream, group }: ReadPosition,
  reading: Reading & Member,
  after: EntryId,
  at: number,
): Reply[] {
  const deliveries = pendingOf(group, {
    first: after + 1n,
    count: reading.count,
    matches: ({ consumer }) => consumer === reading.consumer,
  });
  return deliveries.map(({ id, consumer, count }) => {
    const [entry] = entriesIn(stream, id, id);
    if (entry === undefined) return [idText(id), nullArray];
    group.pending.set(pendingKey(id), { id, consumer, at, count: count + 1 });
    return entryReply(entry);
  });
}

function read(space: Keyspace, reading: Reading): Reply | Blocked {
  const { keys, positions, member, timeoutMs } = reading;
  const readers = keys.map((key, at): [string, Reader] => {
    const position = positions[at] ?? '';
    return [
      key,
      member
        ? groupReader(space, key, position, { ...reading, ...member })
        : plainReader(space, key, position, reading),
    ];
  });
  const attempt = (present: Keyspace): Reply | undefined => {
    const pairs = readers
      .map(([key, reader]): Pair => [key, reader(present)])
      .filter(([, entries]) => entries !== null);
    return pairs.length === 0 ? undefined : { resp2: pairs, resp3: { pairs } };
  };
  return attempt(space) ?? (timeoutMs === undefined ? nullArray : new Blocked(timeoutMs, attempt));
}

/**
 * Returns a function that finds the keys of XREAD or XREADGROUP. A command with invalid options has no
 * keys.
 */
function streamKeys(isInGroup: boolean): (args: Words) => Words {
  return (args) => {
    const reading = replyOf(() => readingOf(args, isInGroup));
    return 'error' in reading ? [] : reading.keys;
  };
}

function summaryOf(group: ConsumerGroup): Reply {
  const ids = pendingOf(group, {}).map(({ id }) => idText(id));
  const counts = byName(pendingCounts(group)).map(([name, count]) => [name, String(count)]);
  return [ids.length, ids[0] ?? null, ids.at(-1) ?? null, ids.length === 0 ? nullArray : counts];
}

const xpending = reads(-3, (space, [key, name, ...words]) => {
  if (words.length === 0) return summaryOf(placeOf(space, key, name).group);
  if (words.length < 3 || words.length > 6) throw syntaxError();
  const options = new Options(words);
  const idleMsMin = options.take('IDLE') ? integerOf(options.word()) : 0;
  const from = options.word();
  const to = options.word();
  const limit = integerOf(options.word());
  const first = boundOf(from, 'start');
  const last = boundOf(to, 'end');
  const [owner] = options.rest();
  const matches = ({ consumer, at }: Delivery) =>
    (owner ?? consumer) === consumer && idleMs(space, at) >= idleMsMin;
  return pendingOf(placeOf(space, key, name).group, { first, last, count: limit, matches }).map(
    ({ id, consumer, at, count }) => [idText(id), consumer, idleMs(space, at), count],
  );
});

function idleMs({ now }: Keyspace, since: number): number {
  return Math.max(0, now - since);
}

interface Claim {
  readonly consumer: string;
  readonly idleMsMin: number;
  at: number;
  count?: number;
  isForced?: true;
  isIdOnly?: true;
  lastId?: EntryId;
}

/**
 * Assigns a pending entry to another consumer. Returns a list of zero or one replies, or null if the entry
 * was deleted.
 */
function claim(
  space: Keyspace,
  { stream, group }: ReadPosition,
  id: EntryId,
  wanted: Claim,
): Reply[] | null {
  const [entry] = entriesIn(stream, id, id);
  const before = group.pending.get(pendingKey(id));
  if (entry === undefined) {
    group.pending.delete(pendingKey(id));
    return null;
  }
  if (before ? idleMs(space, before.at) < wanted.idleMsMin : !wanted.isForced) return [];
  const { consumer, at, isIdOnly, count: given = -1 } = wanted;
  const count = given >= 0 ? given : (before?.count ?? 1) + (isIdOnly ? 0 : 1);
  group.pending.set(pendingKey(id), { id, consumer, at, count });
  group.consumers.set(consumer, space.now);
  return [isIdOnly ? idText(id) : entryReply(entry)];
}

const xclaim = writes(-6, (space, [key, name, consumer, idle, ...words]) => {
  const place = placeOf(space, key, name);
  const numberOf = (word: string, what: string) =>
    integerOf(word, `Invalid ${what} argument for XCLAIM`);
  const wanted: Claim = { consumer, idleMsMin: numberOf(idle, 'min-idle-time'), at: space.now };
  const firstOption = words.findIndex((word) => parseId(word) === null);
  const ids = firstOption < 0 ? words : words.slice(0, firstOption);
  for (const options = new Options(words.slice(ids.length)); options.left > 0;) {
    if (options.take('FORCE')) wanted.isForced = true;
    else if (options.take('JUSTID')) wanted.isIdOnly = true;
    else if (options.take('IDLE', 1))
      wanted.at = space.now - numberOf(options.word(), 'IDLE option');
    else if (options.take('TIME', 1)) wanted.at = numberOf(options.word(), 'TIME option');
    else if (options.take('RETRYCOUNT', 1))
      wanted.count = numberOf(options.word(), 'RETRYCOUNT option');
    else if (options.take('LASTID', 1)) wanted.lastId = idOf(options.word());
    else throw new RedisError(`ERR Unrecognized XCLAIM option '${options.word()}'`);
  }
  if (wanted.at < 0 || wanted.at > space.now) wanted.at = space.now;
  if (wanted.lastId && wanted.lastId > place.group.lastId)
    place.stream.setPosition(name, { lastId: wanted.lastId, read: place.group.read });
  return ids.flatMap((id) => claim(space, place, idOf(id), wanted) ?? []);
});

const looksPerClaim = 10;

const xautoclaim = writes(-6, (space, [key, name, consumer, idle, from, ...words]) => {
  const idleMsMin = integerOf(idle, 'Invalid min-idle-time argument for XAUTOCLAIM');
  const wanted: Claim = { consumer, idleMsMin, at: space.now };
  const first = boundOf(from, 'start');
  let count = 100;
  for (const options = new Options(words); options.left > 0;) {
    if (options.take('COUNT')) count = atLeast(1, options.word(), 'COUNT must be > 0');
    else if (options.take('JUSTID')) wanted.isIdOnly = true;
    else throw syntaxError();
    if (count > 2 ** 59) throw new RedisError('ERR COUNT must be > 0');
  }
  const place = placeOf(space, key, name);
  const claimed: Reply[] = [];
  const deleted: Reply[] = [];
  const deliveries = pendingOf(place.group, { first, count: count * looksPerClaim + 1 });
  for (const [looks, { id }] of deliveries.entries()) {
    if (claimed.length + deleted.length === count || looks === count * looksPerClaim)
      return [idText(id), claimed, deleted];
    const found = claim(space, place, id, wanted);
    if (found === null) deleted.push(idText(id));
    else claimed.push(...found);
  }
  return ['0-0', claimed, deleted];
});

function unknownOption(command: string, subcommand: string): RedisError {
  return new RedisError(
    `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try ${command} HELP.`,
  );
}

function groupOptionsOf(subcommand: string, words: Words) {
  let mayCreate = false;
  let read = unknown;
  for (const options = new Options(words); options.left > 0;) {
    if (subcommand.toLowerCase() === 'create' && options.take('MKSTREAM')) mayCreate = true;
    else if (options.take('ENTRIESREAD', 1)) read = integerOf(options.word());
    else throw unknownOption('XGROUP', subcommand);
    if (read < unknown) throw new RedisError('ERR value for ENTRIESREAD must be positive or -1');
  }
  return { mayCreate, read };
}

/** Returns the stream for an XGROUP command, which requires it to exist. */
function streamToChange(space: Keyspace, key: string): Stream {
  if (space.has(key)) return space.edit(key, 'stream');
  throw new RedisError(
    'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use ' +
      'the MKSTREAM option to create an empty stream automatically.',
  );
}

/** Returns the stream for an XINFO command, which requires it to exist. */
function streamToShow(space: Keyspace, key: string): Stream {
  if (!space.has(key)) throw noSuchKey();
  return space.read(key, 'stream');
}

function groupIn({ groups }: Stream, key: string, name: string): ConsumerGroup {
  const group = groups.get(name);
  if (group === undefined)
    throw new RedisError(`NOGROUP No such consumer group '${name}' for key name '${key}'`);
  return group;
}

function groupFacts(stream: Stream, name: string, group: ConsumerGroup): Reply {
  const { read, lastId } = group;
  const isCounted = stream.counters.added > 0 && read !== unknown && !hasGapFrom(stream, lastId);
  const position = isCounted ? read : positionOf(stream, lastId);
  return mapOf({
    name,
    consumers: group.consumers.size,
    pending: group.pending.size,
    'last-delivered-id': idText(lastId),
    'entries-read': read === unknown ? null : read,
    lag: position === unknown ? null : stream.counters.added - position,
  });
}

function streamFacts({ entries, counters, groups }: Stream): Reply {
  const { lastId, deletedIdMax, added } = counters;
  const first = entries.at(0);
  const last = entries.at(-1);
  const blocks = Math.ceil(entries.length / blockEntries);
  return mapOf({
    length: entries.length,
    // The gateway has no radix tree, but clients find fields by position, so these two must be present.
    // They count the blocks that Redis would have.
    'radix-tree-keys': blocks,
    'radix-tree-nodes': blocks + 1,
    'last-generated-id': idText(lastId),
    'max-deleted-entry-id': idText(deletedIdMax),
    'entries-added': added,
    'recorded-first-entry-id': idText(first?.id ?? 0n),
    groups: groups.size,
    'first-entry': first ? entryReply(first) : null,
    'last-entry': last ? entryReply(last) : null,
  });
}

const subcommands: Commands = {
  'xgroup|create': writes(-5, (space, [subcommand, key, name, position, ...words]) => {
    const { mayCreate, read } = groupOptionsOf(subcommand, words);
    const stream = mayCreate ? space.read(key, 'stream') : streamToChange(space, key);
    const lastId = position === '$' ? stream.counters.lastId : idOf(position);
    if (stream.groups.has(name))
      throw new RedisError('BUSYGROUP Consumer Group name already exists');
    space.edit(key, 'stream').setPosition(name, { lastId, read });
    return ok;
  }),
  'xgroup|setid': writes(-5, (space, [subcommand, key, name, position, ...words]) => {
    const { read } = groupOptionsOf(subcommand, words);
    const stream = streamToChange(space, key);
    groupIn(stream, key, name);
    const lastId = position === '$' ? stream.counters.lastId : boundOf(position, 'start');
    stream.setPosition(name, { lastId, read });
    return ok;
  }),
  'xgroup|destroy': writes(4, (space, [, key, name]) =>
    Number(streamToChange(space, key).destroyGroup(name)),
  ),
  'xgroup|createconsumer': writes(5, (space, [, key, name, consumer]) => {
    const { consumers } = groupIn(streamToChange(space, key), key, name);
    if (consumers.has(consumer)) return 0;
    consumers.set(consumer, space.now);
    return 1;
  }),
  'xgroup|delconsumer': writes(5, (space, [, key, name, consumer]) => {
    const group = groupIn(streamToChange(space, key), key, name);
    group.consumers.delete(consumer);
    return pendingOf(group, { matches: (each) => each.consumer === consumer }).filter(({ id }) =>
      group.pending.delete(pendingKey(id)),
    ).length;
  }),
  'xinfo|stream': reads(-3, (space, [subcommand, key, option]) => {
    const stream = streamToShow(space, key);
    if (option === undefined) return streamFacts(stream);
    const error = unknownOption('XINFO', subcommand);
    throw option.toUpperCase() === 'FULL' ? new Unsupported(error.message) : error;
  }),
  'xinfo|groups': reads(3, (space, [, key]) => {
    const stream = streamToShow(space, key);
    return byName(stream.groups).map(([name, group]) => groupFacts(stream, name, group));
  }),
  'xinfo|consumers': reads(4, (space, [, key, groupName]) => {
    const group = groupIn(streamToShow(space, key), key, groupName);
    const counts = pendingCounts(group);
    return byName(group.consumers).map(([name, at]) =>
      mapOf({ name, pending: counts.get(name) ?? 0, idle: idleMs(space, at) }),
    );
  }),
};

export const streamReaderCommands: Commands = {
  xread: reads(-4, (space, args) => read(space, readingOf(args, false)), {
    timeoutMsOf: (args) => readingOf(args, false).timeoutMs,
    keys: streamKeys(false),
  }),
  xreadgroup: writes(-7, (space, args) => read(space, readingOf(args, true)), {
    timeoutMsOf: (args) => readingOf(args, true).timeoutMs,
    keys: streamKeys(true),
  }),
  xack: writes(-4, (space, [key, name, ...words]) => {
    if (!space.read(key, 'stream').groups.has(name)) return 0;
    const { pending } = placeOf(space, key, name).group;
    return words.map((word) => idOf(word)).filter((id) => pending.delete(pendingKey(id))).length;
  }),
  xpending,
  xclaim,
  xautoclaim,
  ...allWith({ keys: [2, 2, 1] }, subcommands),
};
