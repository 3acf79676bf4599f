// The types of Redis, and how they are stored. A string is stored as it is, so `dsys get` reads it. Every
// other value is one value of the store:
//
//   mark (16 bytes) | type (1 letter) | `-` or `z` (deflated) | items, each after its length
//
// A string that begins with the mark is wrapped in the same way, so no string is taken for another type.

import { deflateSync, inflateSync } from 'node:zlib';
import { Aborted, RedisError } from './resp.ts';

export type Scored = readonly [member: string, score: number];

/** Scores by member. It sorts them when somebody asks for their order. */
export class SortedSet extends Map<string, number> {
  #ranked: readonly Scored[] | null = null;

  static of(members: Iterable<Scored>): SortedSet {
    const set = new SortedSet();
    for (const [member, score] of members) set.set(member, score);
    return set;
  }

  get ranked(): readonly Scored[] {
    this.#ranked ??= [...this].sort((a, b) => a[1] - b[1] || compare(a[0], b[0]));
    return this.#ranked;
  }

  override set(member: string, score: number): this {
    this.#ranked = null;
    return super.set(member, score);
  }

  override delete(member: string): boolean {
    this.#ranked = null;
    return super.delete(member);
  }
}

export function compare<Item extends string | number | bigint>(a: Item, b: Item): number {
  return Number(a > b) - Number(a < b);
}

/** Milliseconds in the upper 64 bits, and a sequence number in the lower ones. */
export type EntryId = bigint;

export interface StreamEntry {
  readonly id: EntryId;
  /** Names and values, packed: most commands do not look at them. */
  readonly fields: string;
}

export interface Stream {
  /** Invariant: sorted by id. */
  entries: StreamEntry[];
  lastId: EntryId;
  deletedIdMax: EntryId;
  /** How many entries were ever added. */
  added: number;
  readonly groups: Map<string, ConsumerGroup>;
}

export interface ConsumerGroup {
  lastId: EntryId;
  /** How many entries of the stream lie before and at `lastId`; -1: not known. */
  read: number;
  /** When each consumer was last seen. */
  readonly consumers: Map<string, number>;
  /**
   * Delivered, but not acknowledged. By the id as text, because a Map hashes only the low bits of a
   * bigint.
   */
  readonly pending: Map<string, Delivery>;
}

export interface Delivery {
  readonly id: EntryId;
  readonly consumer: string;
  readonly at: number;
  readonly count: number;
}

export interface Contents {
  string: string;
  list: string[];
  hash: Map<string, string>;
  set: Set<string>;
  zset: SortedSet;
  stream: Stream;
}

export type Type = keyof Contents;

export interface Value<Of extends Type = Type> {
  readonly type: Of;
  readonly content: Contents[Of];
}

interface Format<Content> {
  readonly letter: string;
  readonly itemsOf: (content: Content) => readonly Item[];
  /** Without items, the content is empty. */
  readonly from: (items: string[]) => Content;
}

type Item = string | number | bigint;

const formats: { readonly [Of in Type]: Format<Contents[Of]> } = {
  string: { letter: 'b', itemsOf: (text) => [text], from: ([text = '']) => text },
  list: { letter: 'l', itemsOf: (list) => list, from: (items) => items },
  hash: { letter: 'h', itemsOf: flat, from: (items) => new Map(pairsOf(items)) },
  set: { letter: 's', itemsOf: (set) => [...set], from: (items) => new Set(items) },
  zset: {
    letter: 'z',
    itemsOf: ({ ranked }) => flat(ranked),
    from: (items) => SortedSet.of(pairsOf(items).map(([member, score]) => [member, Number(score)])),
  },
  stream: { letter: 'x', itemsOf: itemsOfStream, from: streamFrom },
};
const types = new Map(Object.entries(formats).map(([type, { letter }]) => [letter, type as Type]));

export function emptyValue<Of extends Type>(type: Of): Value<Of> {
  return { type, content: formats[type].from([]) };
}

export function copyOf<Of extends Type>({ type, content }: Value<Of>): Value<Of> {
  const { from, itemsOf } = formats[type];
  return { type, content: from(itemsOf(content).map(String)) };
}

/** A key ends with its last element. Strings and streams can be empty. */
export function hasEnded({ content }: Value): boolean {
  if (typeof content === 'string') return false;
  return Array.isArray(content) ? content.length === 0 : 'size' in content && content.size === 0;
}

/** No UTF-8 text begins like this, and the random end keeps other data from doing so by chance. */
const mark = '\xffdsys\x00\x9e\x41\xc7\x1b\xe2\x58\xb3\x06\x7d\xf4';
const headerBytes = mark.length + 2;
const deflatedBytesMin = 16 << 10;
const itemBytesMax = 8 << 20;

export function encodeValue<Of extends Type>({ type, content }: Value<Of>): Buffer {
  if (typeof content === 'string' && !content.startsWith(mark))
    return Buffer.from(content, 'latin1');
  const { letter, itemsOf } = formats[type];
  const items = pack(itemsOf(content));
  if (items.length < deflatedBytesMin) return Buffer.from(`${mark}${letter}-${items}`, 'latin1');
  const deflated = deflateSync(Buffer.from(items, 'latin1'), { level: 1 });
  return Buffer.concat([Buffer.from(`${mark}${letter}z`, 'latin1'), deflated]);
}

export function typeOf(stored: Uint8Array): Type {
  return wrappedType(stored) ?? 'string';
}

export function decodeValue(stored: Uint8Array): Value {
  const type = wrappedType(stored);
  if (type === undefined) return { type: 'string', content: latin1(stored) };
  const body = stored.subarray(headerBytes);
  const isDeflated = latin1(stored.subarray(0, headerBytes)).endsWith('z');
  try {
    const items = isDeflated ? inflateSync(body, { maxOutputLength: itemBytesMax }) : body;
    return { type, content: formats[type].from(unpack(latin1(items))) };
  } catch {
    // The gateway has not written this.
    return { type: 'string', content: latin1(stored) };
  }
}

function wrappedType(stored: Uint8Array): Type | undefined {
  if (stored[0] !== mark.charCodeAt(0) || stored.length < headerBytes) return undefined;
  const header = latin1(stored.subarray(0, headerBytes));
  return header.startsWith(mark) ? types.get(header.charAt(mark.length)) : undefined;
}

function latin1({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1');
}

/** A length has seven bits per byte, lowest first. The eighth bit says that more follow. */
export function pack(items: readonly Item[]): string {
  let packed = '';
  for (const item of items) {
    const text = String(item);
    let { length } = text;
    for (; length >= 128; length >>= 7) packed += String.fromCharCode(128 | (length & 127));
    packed += String.fromCharCode(length) + text;
    if (packed.length > itemBytesMax)
      throw new Aborted(`ERR the elements of a key can have ${itemBytesMax >> 20} MiB in dsys`);
  }
  return packed;
}

export function unpack(packed: string): string[] {
  const items: string[] = [];
  for (let at = 0; at < packed.length; ) {
    let length = 0;
    for (let weight = 1, byte = 128; byte >= 128; weight *= 128) {
      byte = packed.charCodeAt(at++);
      length += (byte & 127) * weight;
    }
    if (!(at + length <= packed.length)) throw new RedisError('ERR the stored value is damaged');
    items.push(packed.slice(at, at + length));
    at += length;
  }
  return items;
}

export function pairsOf<Each>(items: readonly Each[]): [Each, Each][] {
  const pairs: [Each, Each][] = [];
  for (let at = 1; at < items.length; at += 2)
    pairs.push([items[at - 1], items[at]] as [Each, Each]);
  return pairs;
}

/** Many times faster than Array.flat. */
function flat(pairs: Iterable<readonly [Item, Item]>): Item[] {
  const items: Item[] = [];
  for (const [first, second] of pairs) items.push(first, second);
  return items;
}

function itemsOfStream({ lastId, deletedIdMax, added, entries, groups }: Stream): Item[] {
  const packed = pack(flat(entries.map(({ id, fields }) => [id, fields])));
  return [lastId, deletedIdMax, added, packed, ...[...groups].map(packGroup)];
}

function streamFrom(items: string[]): Stream {
  const [lastId = 0, deletedIdMax = 0, added = 0, entries = '', ...groups] = items;
  return {
    lastId: BigInt(lastId),
    deletedIdMax: BigInt(deletedIdMax),
    added: Number(added),
    entries: pairsOf(unpack(entries)).map(([id, fields]) => ({ id: BigInt(id), fields })),
    groups: new Map(groups.map(unpackGroup)),
  };
}

function packGroup([name, { lastId, read, consumers, pending }]: [string, ConsumerGroup]): string {
  const deliveries = [...pending.values()].map(({ id, consumer, at, count }) =>
    pack([id, consumer, at, count]),
  );
  return pack([name, lastId, read, pack(flat(consumers)), ...deliveries]);
}

function unpackGroup(packed: string): [string, ConsumerGroup] {
  const [name = '', lastId = 0, read, seen = '', ...deliveries] = unpack(packed);
  const consumers = new Map(pairsOf(unpack(seen)).map(([each, at]) => [each, Number(at)]));
  const pending = new Map<string, Delivery>();
  for (const [id = '', consumer = '', at, count] of deliveries.map(unpack))
    pending.set(id, { id: BigInt(id), consumer, at: Number(at), count: Number(count) });
  return [name, { lastId: BigInt(lastId), read: Number(read), consumers, pending }];
}
