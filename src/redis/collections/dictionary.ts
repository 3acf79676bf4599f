// The content of a hash, a set or a sorted set: values by name, in the order in which the names were added.
// Effects: `s NAME VALUE` sets, `d NAME` deletes.

import { SortedArray } from 'sorted-containers';
import {
  type ChangeListener,
  type Collection,
  compare,
  type Effect,
  elementBytes,
} from './collection.ts';

/** How a value is written in an effect. */
export interface ValueCodec<Value> {
  readonly encode: (value: Value) => string;
  readonly decode: (text: string) => Value;
  /** The size of a value, in addition to `elementBytes`. */
  readonly bytesOf: (value: Value) => number;
}

const texts: ValueCodec<string> = {
  encode: (text) => text,
  decode: (text) => text,
  bytesOf: ({ length }) => length,
};
export const numbers: ValueCodec<number> = { encode: String, decode: Number, bytesOf: () => 0 };

/** A read-only view of a sorted index. */
export type Sorted<Item> = Pick<
  SortedArray<Item>,
  'length' | 'at' | 'slice' | 'islice' | 'bisectLeft' | 'bisectRight'
>;

export class Dictionary<Value> implements Collection {
  onChange: ChangeListener | null = null;
  bytes = 0;
  readonly #codec: ValueCodec<Value>;
  readonly #values = new Map<string, Value>();
  /** The sorted names. Built on first use, and then kept up to date. */
  #names: SortedArray<string> | null = null;

  constructor(codec: ValueCodec<Value>, entries: Iterable<readonly [string, Value]> = []) {
    this.#codec = codec;
    for (const [name, value] of entries) this.#put(name, value);
  }

  get size(): number {
    return this.#values.size;
  }

  get count(): number {
    return this.size;
  }

  /** The names in sorted order, for scans and for picking random members. */
  get sortedNames(): Sorted<string> {
    this.#names ??= new SortedArray(this.#values.keys(), { comparator: compare });
    return this.#names;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  get(name: string): Value | undefined {
    return this.#values.get(name);
  }

  keys(): IterableIterator<string> {
    return this.#values.keys();
  }

  values(): IterableIterator<Value> {
    return this.#values.values();
  }

  [Symbol.iterator](): IterableIterator<[string, Value]> {
    return this.#values.entries();
  }

  set(name: string, value: Value): void {
    const before = this.#put(name, value);
    this.onChange?.(['s', name, this.#codec.encode(value)], () => this.#put(name, before));
  }

  /** False if the name was absent. */
  delete(name: string): boolean {
    const before = this.#put(name, undefined);
    if (before !== undefined) this.onChange?.(['d', name], () => this.#put(name, before));
    return before !== undefined;
  }

  replay([code, name = '', value = '']: readonly string[]): void {
    this.#put(name, code === 's' ? this.#codec.decode(value) : undefined);
  }

  *effects(): Iterable<Effect> {
    for (const [name, value] of this.#values) yield ['s', name, this.#codec.encode(value)];
  }

  /**
   * Called on each change, so that a subclass can keep its own index. undefined means that the name is
   * absent.
   */
  reindex?(name: string, before: Value | undefined, after: Value | undefined): void;

  /** Returns the previous value. */
  #put(name: string, value: Value | undefined): Value | undefined {
    const before = this.#values.get(name);
    if (value === undefined) this.#values.delete(name);
    else this.#values.set(name, value);
    if (before === undefined && value !== undefined) this.#names?.add(name);
    if (before !== undefined && value === undefined) this.#names?.delete(name);
    this.bytes += this.#bytesOf(name, value) - this.#bytesOf(name, before);
    this.reindex?.(name, before, value);
    return before;
  }

  #bytesOf(name: string, value: Value | undefined): number {
    return value === undefined ? 0 : name.length + this.#codec.bytesOf(value) + elementBytes;
  }
}

export class Hash extends Dictionary<string> {
  constructor(fields: Iterable<readonly [string, string]> = []) {
    super(texts, fields);
  }
}

/** A Redis set, stored as a dictionary whose values are all empty. */
export class MemberSet extends Dictionary<string> {
  constructor(members: Iterable<string> = []) {
    super(texts);
    for (const member of members) this.add(member);
  }

  add(member: string): void {
    if (!this.has(member)) this.set(member, '');
  }
}

export type Scored = readonly [member: string, score: number];

export class SortedSet extends Dictionary<number> {
  #ranked: SortedArray<Scored> | null = null;

  constructor(members: Iterable<Scored> = []) {
    super(numbers);
    for (const [member, score] of members) this.set(member, score);
  }

  /** The members sorted by score, and for equal scores by name. */
  get ranked(): Sorted<Scored> {
    this.#ranked ??= new SortedArray<Scored>(this, {
      comparator: (a, b) => compare(a[1], b[1]) || compare(a[0], b[0]),
    });
    return this.#ranked;
  }

  override reindex(member: string, before: number | undefined, after: number | undefined): void {
    if (before !== undefined) this.#ranked?.delete([member, before]);
    if (after !== undefined) this.#ranked?.add([member, after]);
  }
}
