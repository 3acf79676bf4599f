// The in-memory copy of keys that commands work on, so that no command has to await anything. A key that
// was not loaded looks absent. `evaluate` (evaluation.ts) then loads it, undoes the commands and runs them
// again, until they have missed nothing. Commands therefore take time and randomness from here, and leave
// all other effects to `afterCommit`.

import { limits } from '../core/model/limits.ts';
import { type ExactExpiry, exactExpiry } from '../core/model/transaction.ts';
import type {
  Db,
  Transaction,
  TransactionOptions,
  TransactionValue,
} from '../database/client/api.ts';
import { internalPrefix } from '../database/client/validation/reserved-keys.ts';
import { succeeds } from '../foundation/if-possible.ts';
import type { Pattern } from '../foundation/wire/key-pattern.ts';
import type { Collection, Effect } from './collections/collection.ts';
import { Aborted, RedisError, Unsupported } from './resp.ts';
import { type EncodedValue, type EncodingOptions, encodeChange } from './storage/changes.ts';
import { isInternal } from './storage/effect-log.ts';
import { decodeHead, decodeValue, type LogHead } from './storage/encoding.ts';
import type { LogCache } from './storage/log-cache.ts';
import {
  type CollectionType,
  type Contents,
  emptyValue,
  hasEnded,
  type Type,
  type Value,
} from './values.ts';

/** What the gateway needs of the client library. */
export interface Store extends Pick<Db, 'get' | 'put' | 'del' | 'scan' | 'watch'> {
  /** Present only if it treats a value that has expired as missing. */
  readonly incr?: Db['incr'];
  transaction<Result>(
    callback: (tx: StoreTransaction) => Promise<Result> | Result,
    options?: TransactionOptions,
  ): Promise<Result>;
}

export interface StoreTransaction extends Pick<Transaction, 'get' | 'put' | 'del'> {
  /** A store in memory can read without waiting, so a script need not run again for each new key. */
  readonly getAtOnce?: ((key: string) => Stored) | undefined;
}

/**
 * How far `dsys advance` has moved the cluster's clock. It is global because a process serves only one
 * cluster.
 */
export const jumps = { aheadMs: (): number => 0 };

/** Milliseconds since 1970. Nothing else in the gateway reads the time of day. */
export function timeOfDay(): number {
  return Date.now() + jumps.aheadMs();
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Converts a Redis key, which is bytes, to a key of the store, which is text. Throws if the key is not
 * valid.
 */
export function storeKeyOf(key: string): string {
  if (key === '') throw new Unsupported('ERR the key is empty');
  if (key.length > limits.keyBytesMax)
    throw new Unsupported(
      `ERR the key has ${key.length} bytes; at most ${limits.keyBytesMax} are allowed`,
    );
  if (isInternal(key))
    throw new Unsupported(`ERR keys that begin with ${internalPrefix} belong to dsys`);
  try {
    return /[\x80-\xff]/.test(key) ? utf8.decode(Buffer.from(key, 'latin1')) : key;
  } catch {
    throw new Unsupported('ERR a key must be valid UTF-8 text in dsys');
  }
}

export function isStorable(key: string): boolean {
  return succeeds(() => storeKeyOf(key));
}

export type Stored = Pick<TransactionValue, 'value' | 'version' | 'expiresAt' | 'siblings'>;

interface Slot {
  value: Value | null;
  expiresAt: number | null;
  /** True if the key was written, even with the same value as before. */
  isChanged: boolean;
  /** True if the key has concurrent values, of which `value` is the first. */
  readonly hasSiblings?: boolean;
}

/** A large collection as it was read, and the effects that were applied to it since. */
interface Origin {
  readonly head: LogHead;
  readonly content: Collection;
  readonly effects: Effect[];
}

/** What a transaction must write to a key. */
export interface Change {
  readonly key: string;
  /** null: it is deleted. */
  readonly value: EncodedValue | null;
  readonly ttl: { readonly ttlMs?: number | 'keep' } & ExactExpiry;
  /** The log that the key no longer needs. */
  readonly replacedLog: string | null;
}

export interface KeyRange {
  readonly pattern: Pattern;
  /** Continues after this key, which is `last` of the previous page. */
  readonly after?: string;
  /** How many keys are looked at. */
  readonly limit?: number;
}

export interface Page {
  readonly types: ReadonlyMap<string, Type>;
  /** null: no page follows. */
  readonly last: string | null;
}

/**
 * The inputs that stay the same each time that the commands run again: time, random seed, and loaded keys.
 */
export class ReadSet {
  now = timeOfDay();
  readonly seed = Math.floor(Math.random() * 2 ** 32);
  readonly keys = new Map<string, Stored>();
  readonly pages = new Map<string, Page>();
  /** The cache of large collections. May be absent if no key has a log. */
  readonly cache: LogCache | undefined;

  readonly #getAtOnce: StoreTransaction['getAtOnce'];

  constructor(cache?: LogCache, getAtOnce?: StoreTransaction['getAtOnce']) {
    this.cache = cache;
    this.#getAtOnce = getAtOnce;
  }

  /** Returns undefined if the key has to be loaded first. */
  find(key: string): Stored | undefined {
    const stored = this.keys.get(key) ?? this.#getAtOnce?.(storeKeyOf(key));
    if (stored !== undefined) this.keys.set(key, stored);
    return stored;
  }
}

export class Keyspace {
  readonly now: number;
  readonly missedKeys = new Set<string>();
  readonly missedPages = new Map<string, KeyRange>();
  readonly afterCommit: (() => void)[] = [];
  /** The keys that a command has given a value, even if a later one has deleted them. */
  readonly writtenKeys = new Set<string>();
  /**
   * The expiry times that were read from the store or given as a date. Others are stored as durations, which
   * stay right if the clocks of the nodes differ from that of the gateway.
   */
  readonly exactTimes = new Set<number>();
  /** Called when a command changes or deletes a key. */
  onChange: ((key: string) => void) | null = null;
  readonly #inputs: ReadSet;
  readonly #slots = new Map<string, Slot>();
  readonly #origins = new Map<string, Origin>();
  /** Undoes the changes to cached collections, which other transactions share. */
  readonly #undos: (() => void)[] = [];
  #seed: number;

  constructor(inputs = new ReadSet()) {
    this.#inputs = inputs;
    this.now = inputs.now;
    this.#seed = inputs.seed;
  }

  get isComplete(): boolean {
    return this.missedKeys.size + this.missedPages.size === 0;
  }

  /** A random integer from 0 to `count` - 1, which is the same each time that the commands run again. */
  random(count: number): number {
    this.#seed = (Math.imul(this.#seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.#seed / 2 ** 32) * count);
  }

  get(key: string): Value | null {
    return this.#slot(key).value;
  }

  /** Like `get`, for a command that writes the value again, which would drop the key's other values. */
  getToRewrite(key: string): Value | null {
    const { value, hasSiblings } = this.#slot(key);
    if (!hasSiblings) return value;
    throw new Unsupported(
      `ERR ${key} has concurrent values, which this command would drop: ` +
        'read them with dsys get KEY, and replace them with SET or DEL',
    );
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

  /**
   * Like `read`, but the content may be changed in place. If it ends up empty, the key is deleted when it
   * is next used.
   */
  edit<Of extends CollectionType>(key: string, type: Of): Contents[Of] {
    const content = this.read(key, type);
    this.getToRewrite(key);
    const slot = this.#slot(key);
    if (slot.value === null) this.#watch(key, slot, content);
    slot.value = { type, content };
    return content;
  }

  /** Sets a key without reading it. A null value or an expiry time in the past deletes the key. */
  set(key: string, value: Value | null, expiresAt: number | null = null): void {
    const isOver = value === null || (expiresAt !== null && expiresAt <= this.now);
    this.#add(key, isOver ? deleted() : { value, expiresAt, isChanged: true });
    if (value !== null) this.writtenKeys.add(key);
    this.onChange?.(key);
  }

  /** Replaces the value of a key and keeps its TTL. */
  replace(key: string, type: 'string', content: string): void {
    this.getToRewrite(key);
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

  /**
   * The key's version, for WATCH. It is 0 if the key is absent, and NaN if this transaction has changed it.
   */
  versionOf(key: string): number {
    const slot = this.#slot(key);
    if (this.writtenKeys.has(key)) return Number.NaN;
    if (slot.value === null) return 0;
    return this.#inputs.keys.get(key)?.version?.index ?? 0;
  }

  /**
   * Lists a page of the store's keys, including the changes in this keyspace. The transaction does not
   * validate this read.
   */
  page(range: KeyRange): Page {
    const name = JSON.stringify([range.pattern.source, range.after, range.limit]);
    const page = this.#inputs.pages.get(name);
    if (page === undefined) this.missedPages.set(name, range);
    const types = new Map(page?.types);
    const last = page?.last ?? null;
    for (const key of this.#slots.keys()) {
      const value = this.get(key);
      const text = storeKeyOf(key);
      const isOnPage = text > (range.after ?? '') && (last === null || text <= last);
      if (value === null) types.delete(key);
      else if (isOnPage && range.pattern.matches(key)) types.set(key, value.type);
    }
    return { types, last };
  }

  /** Returns the writes that the transaction must make. Must be called before `undo`. */
  changes(options: EncodingOptions): Change[] {
    return [...this.#slots.keys()].flatMap((key): Change[] => {
      const slot = this.#slot(key);
      const before = this.#inputs.keys.get(key)?.value;
      if (!slot.isChanged || (slot.value === null && before === null)) return [];
      const origin = this.#origins.get(key);
      const from = origin !== undefined && origin.content === slot.value?.content ? origin : null;
      const value = slot.value && encodeChange(slot.value, from, options);
      const log = decodeHead(before ?? null)?.log ?? null;
      const replacedLog = log === value?.log?.name ? null : log;
      return [{ key, value, ttl: this.#ttlOf(key, slot), replacedLog }];
    });
  }

  /**
   * Undoes the commands' changes to cached collections. Other transactions share these, so call this before
   * awaiting anything, or they would see uncommitted changes.
   */
  undo(): void {
    for (const { content } of this.#origins.values()) content.onChange = null;
    for (const undo of this.#undos.splice(0).reverse()) undo();
  }

  /**
   * Drops the shared collections from the cache. Used instead of `undo` after a script was stopped,
   * possibly in the middle of a change.
   */
  discard(): void {
    for (const { head } of this.#origins.values()) this.#inputs.cache?.forget(head.log);
    this.#undos.length = 0;
  }

  #ttlOf(key: string, { expiresAt }: Slot): Change['ttl'] {
    if (expiresAt === null) return {};
    if (expiresAt === this.#inputs.keys.get(key)?.expiresAt?.getTime()) return { ttlMs: 'keep' };
    const ttlMs = Math.min(expiresAt - this.now, limits.ttlMsMax);
    return this.exactTimes.has(expiresAt) ? { ttlMs, [exactExpiry]: expiresAt } : { ttlMs };
  }

  #slot(key: string): Slot {
    const slot = this.#slots.get(key) ?? this.#load(key);
    return slot.value !== null && hasEnded(slot.value) ? this.#add(key, deleted()) : slot;
  }

  #load(key: string): Slot {
    const found = this.#inputs.find(key);
    const stored = found && withoutExpiredSibling(found, this.now);
    // Delete an expired key in this transaction. The cluster deletes it only a moment later, and until then
    // `dsys get` would still see the old value.
    if (stored && isExpired(stored, this.now)) return this.#add(key, deleted());
    const head = decodeHead(stored?.value ?? null);
    const whole = head === null && stored?.value ? decodeValue(stored.value) : null;
    const value = head === null ? whole : (this.#inputs.cache?.valueAt(head) ?? null);
    const expiresAt = stored?.expiresAt?.getTime() ?? null;
    if (expiresAt !== null) this.exactTimes.add(expiresAt);
    const slot = this.#add(key, {
      value,
      expiresAt,
      isChanged: false,
      hasSiblings: Boolean(stored?.siblings),
    });
    if (stored === undefined || (head !== null && value === null)) this.missedKeys.add(key);
    if (value === null || typeof value.content === 'string') return slot;
    const origin = head && { head, content: value.content, effects: [] };
    if (origin !== null) this.#origins.set(key, origin);
    this.#watch(key, slot, value.content, origin);
    return slot;
  }

  #watch(key: string, slot: Slot, content: Collection, origin: Origin | null = null): void {
    content.onChange = (effect, undo) => {
      slot.isChanged = true;
      this.writtenKeys.add(key);
      this.onChange?.(key);
      if (origin === null) return;
      origin.effects.push(effect);
      this.#undos.push(undo);
    };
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

/** The transaction is too large. Its commands may succeed in separate transactions. */
export class LimitExceeded extends Aborted {}

/** Thrown when one job of a batch was aborted halfway. The whole transaction must then begin again. */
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
  return { value: null, expiresAt: null, isChanged: true };
}

/** A TTL is that of the first value. When it has passed, the concurrent values stay. */
function withoutExpiredSibling(stored: Stored, now: number): Stored {
  if (stored.siblings === undefined || !isExpired(stored, now)) return stored;
  const siblings = stored.siblings.slice(1);
  const value = siblings[0]?.value ?? null;
  return { value, version: stored.version, ...(siblings.length > 1 && { siblings }) };
}

export function isExpired({ expiresAt }: Pick<Stored, 'expiresAt'>, now: number): boolean {
  return expiresAt !== undefined && expiresAt.getTime() <= now;
}
