// The types of Redis, and what a key of each type holds.

import type { Collection } from './collections/collection.ts';
import { Hash, MemberSet, SortedSet } from './collections/dictionary.ts';
import { List } from './collections/list.ts';
import { Stream } from './collections/stream.ts';

export interface Contents {
  string: string;
  list: List;
  hash: Hash;
  set: MemberSet;
  zset: SortedSet;
  stream: Stream;
}

export type Type = keyof Contents;
export type CollectionType = Exclude<Type, 'string'>;

export interface Value<Of extends Type = Type> {
  readonly type: Of;
  readonly content: Contents[Of];
}

const empty: { readonly [Of in Type]: () => Contents[Of] } = {
  string: () => '',
  list: () => new List(),
  hash: () => new Hash(),
  set: () => new MemberSet(),
  zset: () => new SortedSet(),
  stream: () => new Stream(),
};

export function emptyValue<Of extends Type>(type: Of): Value<Of> {
  return { type, content: empty[type]() };
}

export function copyOf(value: Value): Value {
  if (typeof value.content === 'string') return value;
  const copy = emptyValue(value.type);
  for (const effect of value.content.effects())
    (copy.content as Collection).replay(effect.map(String));
  return copy;
}

/** Redis deletes a collection when its last element is removed. Only strings and streams can be empty. */
export function hasEnded({ type, content }: Value): boolean {
  return typeof content !== 'string' && type !== 'stream' && content.count === 0;
}

export function pairsOf<Each>(items: readonly Each[]): [Each, Each][] {
  const pairs: [Each, Each][] = [];
  for (let at = 1; at < items.length; at += 2)
    pairs.push([items[at - 1], items[at]] as [Each, Each]);
  return pairs;
}
