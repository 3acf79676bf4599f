// Lists of items as one string of bytes: each item follows its length. A length has seven bits per byte,
// lowest first, and the eighth bit says that more follow.

import type { Item } from '../collections/collection.ts';
import { RedisError } from '../resp.ts';

export function pack(items: readonly Item[]): string {
  let packed = '';
  for (const item of items) {
    const text = String(item);
    let { length } = text;
    for (; length >= 128; length >>= 7) packed += String.fromCharCode(128 | (length & 127));
    packed += String.fromCharCode(length) + text;
  }
  return packed;
}

export function unpack(packed: string): string[] {
  const { items, rest } = unpackComplete(packed);
  if (rest !== '') throw new RedisError('ERR the stored value is damaged');
  return items;
}

/** Unpacks the complete items. `rest` is the start of an incomplete last item. */
export function unpackComplete(packed: string): { items: string[]; rest: string } {
  const items: string[] = [];
  let start = 0;
  while (start < packed.length) {
    let at = start;
    let length = 0;
    for (let weight = 1, byte = 128; byte >= 128; weight *= 128) {
      if (at === packed.length) return { items, rest: packed.slice(start) };
      byte = packed.charCodeAt(at++);
      length += (byte & 127) * weight;
    }
    if (!(at + length <= packed.length)) break;
    start = at + length;
    items.push(packed.slice(at, start));
  }
  return { items, rest: packed.slice(start) };
}

export function latin1({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1');
}
