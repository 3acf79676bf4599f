// What commands work on: a private copy of some keys, in memory, so that no command has to await anything.
// A key that was not loaded looks absent. `evaluate` then loads it and runs the commands again on a new copy,
// until they have missed nothing. Commands therefore take time and randomness from here, and leave all other
// effects to `afterCommit`.

import { setImmediate } from 'node:timers/promises';
import { limits } from '../../core/model/limits.ts';
import { bytesOf, type Pattern } from '../../foundation/wire/key-pattern.ts';
import type { Db, Transaction, TransactionValue } from '../client/api.ts';
import { Aborted, RedisError } from './resp.ts';
import {
  type Contents,
  decodeValue,
  emptyValue,
  encodeValue,
  hasEnded,
  type Type,
  typeOf,
  type Value,
} from './values.ts';

/** What the gateway needs of the client library. */
export type Store = Pick<Db, 'get' | 'put' | 'incr' | 'scan' | 'transaction'>;

/** How far the time of the cluster has jumped. A process serves only one. */
export const jumps = { aheadMs: (): number => 0 };

/** Milliseconds since 1970. Nothing else in the gateway reads the time of day. */
export function timeOfDay(): number {
  return Date.now() + jumps.aheadMs();
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The key in the store, whose keys are text. */
export function storeKeyOf(key: string): string {
  if (key === '') throw new RedisError('ERR the key is empty');
  if (key.length > limits.keyBytesMax)
    throw new RedisError(
      `ERR the key has ${key.length} bytes; at most ${limits.keyBytesMax} are allowed`,
    );
  try {
    return /[\x80-\xff]/.test(key) ? utf8.decode(Buffer.from(key, 'latin1')) : key;
  } catch {
    throw new RedisError('ERR a key must be valid UTF-8 text in dsys');
  }
}

type Stored = Pick<TransactionValue, 'value' | 'version' | 'expiresAt'>;

interface Slot {
  value: Value | null;
  expiresAt: number | null;
  /** `edited`: perhaps changed. `written`: counts as changed, even if it is the same as before. */
  state: 'read' | 'edited' | 'written';
}

export interface KeyRange {
  readonly pattern: Pattern;
  /** The `last` of the page before. */
  readonly after?: string;
  /** How many keys are looked at. */
  readonly limit?: number;
}

interface Page {
  readonly types: ReadonlyMap<string, Type>;
  /** null: no page follows. */
  readonly last: string | null;
}

/** What is the same each time that the commands run. */
export class ReadSet {
  now = timeOfDay();
  readonly seed = Math.floor(Math.random() * 2 ** 32);
  readonly keys = new Map<string, Stored>();
  readonly pages = new Map<string, Page>();
}

export class Keyspace {
  readonly now: number;
  readonly missedKeys = new Set<string>();
  readonly missedPages = new Map<string, KeyRange>();
  readonly afterCommit: (() => void)[] = [];
  readonly #inputs: ReadSet;
  readonly #slots = new Map<string, Slot>();
  #seed: number;

  constructor(inputs = new ReadSet()) {
    this.#inputs = inputs;
    this.now = inputs.now;
    this.#seed = inputs.seed;
  }

  get isComplete(): boolean {
    return this.missedKeys.size + this.missedPages.size === 0;
  }

  /** From 0 to `count` - 1. */
  random(count: number): number {
    this.#seed = (Math.imul(this.#seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.#seed / 2 ** 32) * count);
  }

  get(key: string): Value | null {
    return this.#slot(key).value;
  }

  has(key: string): boolean {
    return this.get(key) !== null;
  }

  /** The content, which must not be changed; null if the key is absent. */
  find<Of extends Type>(key: string, type: Of): Contents[Of] | null {
    const value = this.get(key);
    if (value === null) return null;
    if (value.type === type) return value.content as Contents[Of];
    throw new RedisError('WRONGTYPE Operation against a key holding the wrong kind of value');
  }

  /** Like `find`, but an absent key is empty. */
  read<Of extends Type>(key: string, type: Of): Contents[Of] {
    return this.find(key, type) ?? emptyValue(type).content;
  }

  /** Like `read`, for changes in place. An empty collection is deleted when its key is next used. */
  edit<Of extends Exclude<Type, 'string'>>(key: string, type: Of): Contents[Of] {
    const content = this.read(key, type);
    const slot = this.#slot(key);
    slot.value = { type, content };
    if (slot.state === 'read') slot.state = 'edited';
    return content;
  }

  /** Needs no read of the key. null deletes it, as does a time that has passed. */
  set(key: string, value: Value | null, expiresAt: number | null = null): void {
    const isOver = value === null || (expiresAt !== null && expiresAt <= this.now);
    this.#add(key, isOver ? deleted() : { value, expiresAt, state: 'written' });
  }

  /** Keeps the TTL. */
  replace<Of extends Type>(key: string, type: Of, content: Contents[Of]): void {
    this.set(key, { type, content }, this.expiryOf(key));
  }

  /** False if the key was absent. */
  delete(key: string): boolean {
    const existed = this.has(key);
    if (existed) this.set(key, null);
    return existed;
  }

  expiryOf(key: string): number | null {
    return this.#slot(key).expiresAt;
  }

  /** For WATCH. 0: the key is absent; NaN: its new version is not known yet. */
  versionOf(key: string): number {
    const slot = this.#slot(key);
    if (slot.value === null) return 0;
    if (this.#changeOf(key, slot) !== undefined) return Number.NaN;
    return this.#inputs.keys.get(key)?.version?.index ?? 0;
  }

  /** The keys of the store with the changes in this copy. The transaction does not cover this read. */
  page(range: KeyRange): Page {
    const name = JSON.stringify([range.pattern.source, range.after, range.limit]);
    const page = this.#inputs.pages.get(name);
    if (page === undefined) this.missedPages.set(name, range);
    const [types, last] = [new Map(page?.types), page?.last ?? null];
    for (const key of this.#slots.keys()) {
      const [value, text] = [this.get(key), storeKeyOf(key)];
      const isOnPage = text > (range.after ?? '') && (last === null || text <= last);
      if (value === null) types.delete(key);
      else if (isOnPage && range.pattern.matches(key)) types.set(key, value.type);
    }
    return { types, last };
  }

  /** Returns the keys that have changed. */
  writeTo(tx: Transaction): string[] {
    return [...this.#slots.keys()].filter((key) => {
      const slot = this.#slot(key);
      const bytes = this.#changeOf(key, slot);
      if (bytes === null) tx.del(storeKeyOf(key));
      else if (bytes !== undefined) tx.put(storeKeyOf(key), bytes, this.#ttlOf(key, slot));
      return bytes !== undefined;
    });
  }

  #ttlOf(key: string, { expiresAt }: Slot): { ttlMs?: number | 'keep' } {
    if (expiresAt === null) return {};
    if (expiresAt === this.#inputs.keys.get(key)?.expiresAt?.getTime()) return { ttlMs: 'keep' };
    return { ttlMs: Math.min(expiresAt - this.now, limits.ttlMsMax) };
  }

  /** The new bytes of the key; null: it is deleted; undefined: nothing has changed. */
  #changeOf(key: string, { value, state }: Slot): Buffer | null | undefined {
    if (state === 'read') return undefined;
    const before = this.#inputs.keys.get(key)?.value;
    if (value === null) return before === null ? undefined : null;
    const bytes = encodeValue(value);
    return state === 'edited' && before && bytes.equals(before) ? undefined : bytes;
  }

  #slot(key: string): Slot {
    const slot = this.#slots.get(key) ?? this.#load(key);
    return slot.value !== null && hasEnded(slot.value) ? this.#add(key, deleted()) : slot;
  }

  #load(key: string): Slot {
    const stored = this.#inputs.keys.get(key);
    // The cluster deletes it a moment later. Until then, a plain INCR would find it again.
    if (stored && isExpired(stored, this.now)) return this.#add(key, deleted());
    const value = stored?.value ? decodeValue(stored.value) : null;
    const expiresAt = stored?.expiresAt?.getTime() ?? null;
    const slot = this.#add(key, { value, expiresAt, state: 'read' });
    if (stored === undefined) this.missedKeys.add(key);
    return slot;
  }

  #add(key: string, slot: Slot): Slot {
    storeKeyOf(key);
    this.#slots.set(key, slot);
    if (this.#slots.size <= limits.transactionKeysMax) return slot;
    throw new LimitExceeded(
      `ERR a transaction can have ${limits.transactionKeysMax} keys in dsys: nothing was changed`,
    );
  }
}

/** The commands may succeed if they do not share a transaction. */
export class LimitExceeded extends Aborted {}

/** A job was aborted halfway, perhaps after a long time, so its transaction must begin again. */
export class BatchAborted extends Error {
  readonly job: object;
  readonly missedKeys: readonly string[];

  constructor(job: object, { missedKeys }: Keyspace, cause: unknown) {
    super('a command was aborted', { cause });
    this.job = job;
    this.missedKeys = [...missedKeys];
  }
}

function deleted(): Slot {
  return { value: null, expiresAt: null, state: 'written' };
}

export function isExpired({ expiresAt }: Pick<Stored, 'expiresAt'>, now: number): boolean {
  return expiresAt !== undefined && expiresAt.getTime() <= now;
}

interface Source {
  readonly get: (key: string) => Promise<Stored>;
  readonly scan: Store['scan'];
}

/** Runs `work` until it has missed nothing. `keys` are loaded first, which usually makes one run enough. */
export async function evaluate<Result>(
  source: Source,
  keys: Iterable<string>,
  work: (space: Keyspace) => Result,
): Promise<{ space: Keyspace; result: Result }> {
  const inputs = new ReadSet();
  const load = async (key: string) => inputs.keys.set(key, await source.get(storeKeyOf(key)));
  await Promise.all([...keys].map(load));
  // The reads may have waited for an election.
  inputs.now = timeOfDay();
  for (let run = 0; run < runsMax; run++) {
    const space = new Keyspace(inputs);
    try {
      const result = work(space);
      if (space.isComplete) return { space, result };
    } catch (cause) {
      // With the true values, it may not fail.
      if (space.isComplete || (cause instanceof BatchAborted && space.missedPages.size === 0))
        throw cause;
    }
    for (const [name, range] of space.missedPages)
      inputs.pages.set(name, await readPage(source, range));
    await Promise.all([...space.missedKeys].map(load));
  }
  throw new LimitExceeded(
    `ERR a transaction can read ${runsMax} pages of keys in dsys: nothing was changed`,
  );
}

const runsMax = 256;

/** Other clients are served at least this often. */
const sliceMs = 5;

async function readPage(source: Source, { pattern, ...range }: KeyRange): Promise<Page> {
  const types = new Map<string, Type>();
  const now = timeOfDay();
  let [count, sliceEndsAt] = [0, performance.now() + sliceMs];
  for await (const entry of source.scan({ ...range, prefix: pattern.prefix })) {
    const key = bytesOf(entry.key);
    if (pattern.matches(key) && !isExpired(entry, now)) types.set(key, typeOf(entry.value));
    if (++count === range.limit) return { types, last: entry.key };
    if (performance.now() < sliceEndsAt) continue;
    await setImmediate();
    sliceEndsAt = performance.now() + sliceMs;
  }
  return { types, last: null };
}

const cursorsMax = 10_000;

/** Where the latest incomplete scans continue. Redis clients can only store a number. */
export class Cursors {
  /** In both directions, because a command that runs again must get the same cursor. */
  readonly #keys = new Map<string, string>();
  readonly #cursors = new Map<string, string>();
  /** No cursor of an earlier gateway is among them. */
  #next = timeOfDay() * 1000;

  /** `key`: the last one that was read. */
  open(key: string): string {
    const cursor = this.#cursors.get(key) ?? String(this.#next++);
    this.#keys.set(cursor, key);
    this.#cursors.set(key, cursor);
    const [oldest] = this.#keys;
    if (this.#keys.size > cursorsMax && oldest !== undefined) {
      this.#keys.delete(oldest[0]);
      this.#cursors.delete(oldest[1]);
    }
    return cursor;
  }

  /** undefined: it is 0, or was forgotten. */
  keyOf(cursor: string): string | undefined {
    return this.#keys.get(cursor);
  }
}
