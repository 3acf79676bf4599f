// Gives one start of the Redis gateway the interface of a cluster, on keys in memory. So the same code runs
// the commands on both. Every call ends within the event that has made it, and takes no simulated time.

import { EventEmitter, on } from 'node:events';
import { precedes, sortKeys } from '../../../../core/model/key-intervals.ts';
import type {
  Change,
  Changes,
  Entries,
  Entry,
  PutOptions,
  ReadResult,
  ScanOptions,
  WatchOptions,
  WriteResult,
} from '../../../../database/client/api.ts';
import { textOf } from '../../../../database/client/dispatch/requests.ts';
import { encodeValue, parseValue } from '../../../../database/client/json-values.ts';
import { withCursor } from '../../../../database/client/scan-pages.ts';
import type { Store, StoreTransaction } from '../../../../redis/keyspace.ts';
import type { Guest } from '../../../guest/guest.ts';
import type { Item, RedisData, Write } from './redis-data.ts';

const via = 'redis';

export class RedisStore implements Store {
  readonly #data: RedisData;
  readonly #guest: Guest;
  readonly #changes = new EventEmitter();
  /** The next search for expired keys, at a time of the guest's `ageMs`. */
  #sweep: { readonly atMs: number; readonly cancel: () => void } | null = null;

  constructor(data: RedisData, guest: Guest) {
    this.#data = data;
    this.#guest = guest;
    data.onChange = (key, item, version) => {
      if (!this.#isWatched) return;
      const change = { key, value: item?.value ?? null, version, partition: 0, cursor: '' };
      this.#changes.emit('change', { ...change, text: item ? textOf(item.value) : null });
      if (item !== undefined) this.#sweepAfter(item.expiresAtMs - version.hlc.wallMs);
    };
  }

  async get(key: string): Promise<ReadResult> {
    return new Read(key, this.#data.get(key));
  }

  async put(key: string, value: string | Uint8Array, options?: PutOptions): Promise<WriteResult> {
    return this.#write({ ...options, key, value: Buffer.from(value) });
  }

  async del(key: string): Promise<WriteResult> {
    return this.#write({ key, value: null });
  }

  scan(options: ScanOptions = {}): Entries {
    return withCursor(this.#scan(options), { cursor: '' });
  }

  async *#scan({ prefix = '', after = '', limit }: ScanOptions): AsyncGenerator<Entry> {
    const keys = sortKeys(
      this.#data.keys.filter((key) => key.startsWith(prefix) && precedes(after, key)),
    );
    const entries = keys.flatMap((key) => {
      const item = this.#data.get(key);
      return item === undefined ? [] : [{ key, item }];
    });
    for (const { key, item } of entries.slice(0, limit))
      yield Object.assign(new Read(key, item), { key, value: item.value, version: item.version });
  }

  /** Runs the callback again if another transaction has changed a key that it has read. */
  async transaction<Result>(
    callback: (tx: StoreTransaction) => Promise<Result> | Result,
  ): Promise<Result> {
    for (;;) {
      const reads = new Map<string, Item | undefined>();
      const writes = new Map<string, Write>();
      const getAtOnce = (key: string): ReadResult => {
        if (!reads.has(key)) reads.set(key, this.#data.get(key));
        return new Read(key, reads.get(key));
      };
      const result = await callback({
        getAtOnce,
        get: async (key) => getAtOnce(key),
        put: (key, value, ttl) =>
          writes.set(key, { ...ttl, key, value: Buffer.from(encodeValue(value)) }),
        del: (key) => writes.set(key, { key, value: null }),
      });
      if ([...reads].some(([key, item]) => this.#data.get(key) !== item)) continue;
      this.#data.commit([...writes.values()]);
      return result;
    }
  }

  /**
   * Reports the changes of all keys from now on. It never fails, so it needs no cursor. A watch of one key
   * reports nothing: it is meant for the writes of other programs, and only the gateway writes here.
   */
  watch({ key }: WatchOptions = {}): Changes {
    const events = on(this.#changes, key === undefined ? 'change' : 'change by another program');
    const changes: Changes = {
      ready: Promise.resolve(),
      cursor: '',
      async next() {
        const { done, value } = await events.next();
        return done ? { done, value } : { value: value[0] as Change };
      },
      async return() {
        await events.return?.();
        return { done: true, value: undefined };
      },
      [Symbol.asyncIterator]: () => changes,
    };
    if (key === undefined) this.#sweepAfter(0);
    return changes;
  }

  /** Called when the time of day has jumped, so that keys may have expired. */
  onAdvance(): void {
    if (this.#isWatched) this.#sweepAfter(0);
  }

  get #isWatched(): boolean {
    return this.#changes.listenerCount('change') > 0;
  }

  #write(write: Write): WriteResult {
    return { version: this.#data.commit([write]), acks: [via], via };
  }

  /** A watcher must learn of an expiry when it happens. Without one, it is enough to find it at a read. */
  #sweepAfter(ms: number): void {
    const atMs = this.#guest.ageMs + ms;
    if (atMs >= (this.#sweep?.atMs ?? Number.POSITIVE_INFINITY)) return;
    this.#sweep?.cancel();
    const cancel = this.#guest.after(ms, () => {
      this.#sweep = null;
      if (this.#isWatched) this.#sweepAfter(this.#data.deleteExpired());
    });
    this.#sweep = { atMs, cancel };
  }
}

class Read implements ReadResult {
  readonly found: boolean;
  readonly value: ReadResult['value'];
  readonly version: ReadResult['version'];
  readonly expiresAt?: Date;
  readonly via = via;
  readonly #key: string;

  constructor(key: string, item: Item | undefined) {
    this.#key = key;
    this.found = item !== undefined;
    this.value = item?.value ?? null;
    this.version = item?.version ?? null;
    if (item !== undefined && Number.isFinite(item.expiresAtMs))
      this.expiresAt = new Date(item.expiresAtMs);
  }

  /** The gateway rarely needs the text, so it is decoded only on demand. */
  get text(): string | null {
    return this.value && textOf(this.value);
  }

  json<Parsed>(): Parsed | null {
    return parseValue(this.#key, this);
  }
}
