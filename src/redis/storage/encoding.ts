// What the store holds at the key of a Redis value. A string is stored as it is, so `dsys get` reads it.
// Every other value begins with a header:
//
//   mark (16 bytes) | type (1 letter) | `-`  all items of a small collection, packed
//                                     | `z`  the same, deflated
//                                     | `g`  the head of the log of a large collection (effect-log.ts)
//
// A string that begins with the mark is wrapped in the same way, so no string is taken for another type.
// The letter of a head is a capital. Releases without logs do not know it, so they refuse commands on the
// collection with WRONGTYPE instead of taking the fields of the head for its elements.

import { deflateSync, inflateSync } from 'node:zlib';
import type { Item } from '../collections/collection.ts';
import { Hash, MemberSet, SortedSet } from '../collections/dictionary.ts';
import { List } from '../collections/list.ts';
import { type ConsumerGroup, deliveries, pendingKey, Stream } from '../collections/stream.ts';
import { type CollectionType, type Contents, pairsOf, type Type, type Value } from '../values.ts';
import { latin1, pack, unpack } from './packing.ts';

/** The end of a log of effects. Its earlier bytes are in segments, which are keys of their own. */
export interface LogHead {
  readonly type: CollectionType;
  readonly log: string;
  /** The name of the last segment. */
  readonly segment: string;
  /** The size of all segments. */
  readonly sealedBytes: number;
  /** The effects after the last segment. */
  readonly tail: string;
}

interface Format<Content> {
  readonly letter: string;
  readonly itemsOf: (content: Content) => readonly Item[];
  readonly from: (items: string[]) => Content;
}

const formats: { readonly [Of in Type]: Format<Contents[Of]> } = {
  string: { letter: 'b', itemsOf: (text) => [text], from: ([text = '']) => text },
  list: { letter: 'l', itemsOf: (list) => list.slice(), from: (items) => new List(items) },
  hash: { letter: 'h', itemsOf: flat, from: (items) => new Hash(pairsOf(items)) },
  set: { letter: 's', itemsOf: (set) => [...set.keys()], from: (items) => new MemberSet(items) },
  zset: {
    letter: 'z',
    itemsOf: ({ ranked }) => flat(ranked.slice()),
    from: (items) =>
      new SortedSet(pairsOf(items).map(([member, score]) => [member, Number(score)])),
  },
  stream: { letter: 'x', itemsOf: itemsOfStream, from: streamFrom },
};
const types = new Map(Object.entries(formats).map(([type, { letter }]) => [letter, type as Type]));

/**
 * Marks wrapped values. No UTF-8 text begins like this, and the random bytes make an accidental match
 * unlikely.
 */
const mark = '\xffdsys\x00\x9e\x41\xc7\x1b\xe2\x58\xb3\x06\x7d\xf4';
const headerBytes = mark.length + 2;
const deflatedBytesMin = 16 << 10;
/** Earlier releases stored collections of up to this size in one value. */
const inflatedBytesMax = 8 << 20;

export function encodeValue<Of extends Type>({ type, content }: Value<Of>): Buffer {
  if (typeof content === 'string' && !content.startsWith(mark))
    return Buffer.from(content, 'latin1');
  const { letter, itemsOf } = formats[type];
  const items = pack(itemsOf(content));
  if (items.length < deflatedBytesMin) return Buffer.from(`${mark}${letter}-${items}`, 'latin1');
  const deflated = deflateSync(Buffer.from(items, 'latin1'), { level: 1 });
  return Buffer.concat([Buffer.from(`${mark}${letter}z`, 'latin1'), deflated]);
}

export function encodeHead({ type, log, segment, sealedBytes, tail }: LogHead): Buffer {
  const items = pack([log, segment, sealedBytes, tail]);
  return Buffer.from(`${mark}${formats[type].letter.toUpperCase()}g${items}`, 'latin1');
}

export function typeOf(stored: Uint8Array): Type {
  return wrappedType(stored) ?? 'string';
}

/** Decodes the head of a log. Returns null if the stored value is not a head. */
export function decodeHead(stored: Uint8Array | null): LogHead | null {
  const type = stored && wrappedType(stored);
  if (!type || type === 'string' || formOf(stored) !== 'g') return null;
  try {
    const [log = '', segment = '', sealed, tail = ''] = unpack(
      latin1(stored.subarray(headerBytes)),
    );
    return { type, log, segment, sealedBytes: Number(sealed), tail };
  } catch {
    // The value only looks like a head, but was not written by the gateway.
    return null;
  }
}

/** Decodes a value that is stored whole, and not as the head of a log. */
export function decodeValue(stored: Uint8Array): Value {
  const type = wrappedType(stored);
  if (type === undefined) return { type: 'string', content: latin1(stored) };
  const body = stored.subarray(headerBytes);
  try {
    const items =
      formOf(stored) === 'z' ? inflateSync(body, { maxOutputLength: inflatedBytesMax }) : body;
    return { type, content: formats[type].from(unpack(latin1(items))) };
  } catch {
    // The value only looks like a wrapped one, so treat it as a plain string.
    return { type: 'string', content: latin1(stored) };
  }
}

function formOf(stored: Uint8Array): string {
  return String.fromCharCode(stored[headerBytes - 1] ?? 0);
}

function wrappedType(stored: Uint8Array): Type | undefined {
  if (stored[0] !== mark.charCodeAt(0) || stored.length < headerBytes) return undefined;
  const header = latin1(stored.subarray(0, headerBytes));
  return header.startsWith(mark) ? types.get(header.charAt(mark.length).toLowerCase()) : undefined;
}

/** Many times faster than Array.flat. */
function flat(pairs: Iterable<readonly [Item, Item]>): Item[] {
  const items: Item[] = [];
  for (const [first, second] of pairs) items.push(first, second);
  return items;
}

function itemsOfStream({ counters, entries, groups }: Stream): Item[] {
  const { lastId, deletedIdMax, added } = counters;
  const packed = pack(flat(entries.slice().map(({ id, fields }) => [id, fields])));
  return [lastId, deletedIdMax, added, packed, ...[...groups.values()].map(packGroup)];
}

function packGroup({ name, lastId, read, consumers, pending }: ConsumerGroup): string {
  const delivered = [...pending.values()].map(deliveries.encode);
  return pack([name, lastId, read, pack(flat(consumers)), ...delivered]);
}

function streamFrom(items: string[]): Stream {
  const [lastId = '0', deletedIdMax = '0', added = '0', entries = '', ...groups] = items;
  const stream = new Stream();
  stream.update({
    lastId: BigInt(lastId),
    deletedIdMax: BigInt(deletedIdMax),
    added: Number(added),
  });
  for (const [id, fields] of pairsOf(unpack(entries))) stream.append({ id: BigInt(id), fields });
  for (const [name = '', last = '0', read, seen = '', ...delivered] of groups.map(unpack)) {
    const group = stream.setPosition(name, { lastId: BigInt(last), read: Number(read) });
    for (const [consumer, at] of pairsOf(unpack(seen))) group.consumers.set(consumer, Number(at));
    for (const each of delivered.map(deliveries.decode))
      group.pending.set(pendingKey(each.id), each);
  }
  return stream;
}
