// The content of a stream. Effects:
//
//   a ID FIELDS       appends an entry            r INDEX COUNT         removes entries
//   u LAST MAX ADDED  sets the counters           g GROUP LAST READ     creates or moves a group
//   x GROUP           destroys a group            c|p GROUP EFFECT…     changes its consumers or deliveries

import { pack, unpack } from '../storage/packing.ts';
import { type ChangeListener, type Collection, type Effect, elementBytes } from './collection.ts';
import { Deque } from './deque.ts';
import { Dictionary, numbers, type ValueCodec } from './dictionary.ts';

/** Milliseconds in the upper 64 bits, and a sequence number in the lower ones. */
export type EntryId = bigint;

export interface StreamEntry {
  readonly id: EntryId;
  /** The field names and values, kept packed because most commands do not read them. */
  readonly fields: string;
}

export interface Counters {
  readonly lastId: EntryId;
  readonly deletedIdMax: EntryId;
  /** How many entries were ever added. */
  readonly added: number;
}

export interface Position {
  readonly lastId: EntryId;
  /** The number of entries up to and including `lastId`, or -1 if it is not known. */
  readonly read: number;
}

export interface ConsumerGroup extends Position {
  readonly name: string;
  /** When each consumer was last seen. */
  readonly consumers: Dictionary<number>;
  /** Delivered, but not acknowledged; by `pendingKey`. */
  readonly pending: Dictionary<Delivery>;
}

export interface Delivery {
  readonly id: EntryId;
  readonly consumer: string;
  readonly at: number;
  readonly count: number;
}

/** Formats an id so that the strings sort in the same order as the ids. */
export function pendingKey(id: EntryId): string {
  return id.toString(16).padStart(32, '0');
}

/** An upper bound for the stored size of an id, which has up to 39 digits. */
const idBytes = 40;

export const deliveries: ValueCodec<Delivery> = {
  encode: ({ id, consumer, at, count }) => pack([id, consumer, at, count]),
  decode(text) {
    const [id = '', consumer = '', at, count] = unpack(text);
    return { id: BigInt(id), consumer, at: Number(at), count: Number(count) };
  },
  bytesOf: ({ consumer }) => consumer.length + 2 * idBytes,
};

type Writable<Type> = { -readonly [Key in keyof Type]: Type[Key] };

export class Stream implements Collection {
  onChange: ChangeListener | null = null;
  counters: Counters = { lastId: 0n, deletedIdMax: 0n, added: 0 };
  readonly #entries = new Deque<StreamEntry>();
  readonly #groups = new Map<string, Writable<ConsumerGroup>>();
  #entryBytes = 0;

  /** Invariant: sorted by id. */
  get entries(): Pick<Deque<StreamEntry>, 'length' | 'at' | 'slice'> {
    return this.#entries;
  }

  get groups(): ReadonlyMap<string, ConsumerGroup> {
    return this.#groups;
  }

  get count(): number {
    let count = this.#entries.length;
    for (const { consumers, pending } of this.#groups.values())
      count += 1 + consumers.size + pending.size;
    return count;
  }

  get bytes(): number {
    let bytes = this.#entryBytes + 3 * idBytes;
    for (const { name, consumers, pending } of this.#groups.values()) {
      const effects = 1 + consumers.size + pending.size;
      bytes += effects * (name.length + 8) + 2 * idBytes + consumers.bytes + pending.bytes;
    }
    return bytes;
  }

  /** Appends an entry, whose id must be larger than all others. */
  append(entry: StreamEntry): void {
    const index = this.#entries.length;
    this.#entries.insert(index, entry);
    this.#entryBytes += bytesOf([entry]);
    this.onChange?.(['a', entry.id, entry.fields], () => {
      this.#entryBytes -= bytesOf(this.#entries.remove(index, 1));
    });
  }

  /** Returns how many were removed. */
  remove(index: number, count: number): number {
    if (count <= 0) return 0;
    const removed = this.#entries.remove(index, count);
    this.#entryBytes -= bytesOf(removed);
    this.onChange?.(['r', index, count], () => {
      this.#entries.restore(index, removed);
      this.#entryBytes += bytesOf(removed);
    });
    return removed.length;
  }

  update(changes: Partial<Counters>): void {
    const before = this.counters;
    this.counters = { ...before, ...changes };
    this.onChange?.(this.#countersEffect(), () => {
      this.counters = before;
    });
  }

  /** Creates the group if it does not exist. */
  setPosition(name: string, { lastId, read }: Position): ConsumerGroup {
    const known = this.#groups.get(name);
    const before = known && { lastId: known.lastId, read: known.read };
    const group = Object.assign(known ?? this.#newGroup(name), { lastId, read });
    this.#groups.set(name, group);
    this.onChange?.(['g', name, lastId, read], () =>
      before === undefined ? this.#groups.delete(name) : Object.assign(group, before),
    );
    return group;
  }

  /** False if it was absent. */
  destroyGroup(name: string): boolean {
    const group = this.#groups.get(name);
    if (group === undefined) return false;
    this.#groups.delete(name);
    this.onChange?.(['x', name], () => this.#groups.set(name, group));
    return true;
  }

  replay([code, first = '', ...rest]: readonly string[]): void {
    const [second = '', third] = rest;
    if (code === 'a') this.append({ id: BigInt(first), fields: second });
    else if (code === 'r') this.remove(Number(first), Number(second));
    else if (code === 'u')
      this.update({ lastId: BigInt(first), deletedIdMax: BigInt(second), added: Number(third) });
    else if (code === 'g') this.setPosition(first, { lastId: BigInt(second), read: Number(third) });
    else if (code === 'x') this.destroyGroup(first);
    else this.#groups.get(first)?.[code === 'c' ? 'consumers' : 'pending'].replay(rest);
  }

  *effects(): Iterable<Effect> {
    yield this.#countersEffect();
    for (const { id, fields } of this.#entries.slice()) yield ['a', id, fields];
    for (const { name, lastId, read, consumers, pending } of this.#groups.values()) {
      yield ['g', name, lastId, read];
      for (const effect of consumers.effects()) yield ['c', name, ...effect];
      for (const effect of pending.effects()) yield ['p', name, ...effect];
    }
  }

  #countersEffect(): Effect {
    const { lastId, deletedIdMax, added } = this.counters;
    return ['u', lastId, deletedIdMax, added];
  }

  #newGroup(name: string): Writable<ConsumerGroup> {
    const consumers = new Dictionary(numbers);
    const pending = new Dictionary(deliveries);
    consumers.onChange = (effect, undo) => this.onChange?.(['c', name, ...effect], undo);
    pending.onChange = (effect, undo) => this.onChange?.(['p', name, ...effect], undo);
    return { name, lastId: 0n, read: 0, consumers, pending };
  }
}

function bytesOf(entries: readonly StreamEntry[]): number {
  return entries.reduce((sum, { fields }) => sum + fields.length + idBytes + elementBytes, 0);
}
