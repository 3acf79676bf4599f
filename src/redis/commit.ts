// One transaction of the cluster for some commands: reads their keys, runs them, and writes their changes.
//
//   read keys and heads ─► replay logs ─► run ─► encode, undo ─► put segments ─► commit keys and heads

import { limits } from '../core/model/limits.ts';
import { sum } from '../foundation/arrays.ts';
import type { Deadline, TimeLimit } from './deadline.ts';
import { evaluate } from './evaluation.ts';
import {
  type Change,
  isExpired,
  type Keyspace,
  type Store,
  type Stored,
  type StoreTransaction,
  storeKeyOf,
} from './keyspace.ts';
import type { ListingLock } from './listing-lock.ts';
import type { LogWrite, StorageLimits } from './storage/changes.ts';
import { bulkTimeoutMs, StaleRead } from './storage/log-cache.ts';
import type { Logs } from './storage/logs.ts';

export interface Storage {
  readonly db: Store;
  readonly logs: Logs;
  readonly lock: ListingLock;
  readonly limits: StorageLimits;
}

export interface Committed<Result> {
  readonly result: Result;
  readonly changedKeys: readonly string[];
  readonly afterCommit: readonly (() => void)[];
}

/** Thrown to restart a transaction with a longer timeout, when the usual one is too short for it. */
class NeedsMoreTime extends Error {}

/** Thrown to restart a transaction that lists keys, so that it runs while no other command writes. */
class NeedsLock extends NeedsMoreTime {}

/** With this many keys or more in one command, reading and committing is expected to take long. */
const bulkKeysMin = 256;
const bulkBytesMin = 512 << 10;
/** The overhead that each key adds to the size of a transaction, besides its name and value. */
const keyBytes = 32;

export class Commit<Result> {
  readonly #storage: Storage;
  readonly #keys: readonly string[];
  readonly #work: (space: Keyspace) => Result;
  /** The logs that any attempt has created. */
  readonly #created = new Set<string>();
  /** Maps each existing log that an attempt has extended to the key of its collection. */
  readonly #extended = new Map<string, string>();
  readonly #bulkKeysMin: number;
  #isBulk = false;
  #lockMode: 'shared' | 'exclusive' = 'shared';

  /** `keys`: those that `work` is known to read. `isShared`: it consists of several commands. */
  constructor(
    storage: Storage,
    keys: readonly string[],
    work: (space: Keyspace) => Result,
    isShared = false,
  ) {
    // A long pipeline must not wait as long as bulk work if the cluster is down.
    this.#bulkKeysMin = bulkKeysMin + (isShared ? storage.limits.sharedKeysMax : 0);
    this.#storage = storage;
    this.#keys = keys;
    this.#work = work;
  }

  async run(deadline: Deadline): Promise<Committed<Result>> {
    const unused = new Set<string>();
    const inUse = new Set<string>();
    try {
      const { changes, ...committed } = await this.#untilCommitted(deadline);
      for (const { replacedLog } of changes) if (replacedLog !== null) unused.add(replacedLog);
      for (const { value } of changes) if (value?.log) inUse.add(value.log.name);
      const changedKeys = changes.map(({ key }) => key);
      // An earlier attempt may have added segments to a log that its key no longer uses. Have that log
      // deleted again: if it was already deleted before those segments arrived, no sweep would find them.
      for (const [log, key] of this.#extended)
        if (!inUse.has(log) && changedKeys.includes(key)) unused.add(log);
      return { ...committed, changedKeys };
    } finally {
      for (const log of this.#created) if (!inUse.has(log)) unused.add(log);
      this.#storage.logs.release(this.#created, unused);
    }
  }

  /**
   * Like `run`, for work that only reads. It reads all keys twice. If none has changed in between, the values
   * belong to one moment, and no transaction is needed, which would write to the log of each partition.
   */
  async read(deadline: Deadline): Promise<Committed<Result>> {
    const { db, logs } = this.#storage;
    const first = new Map<string, Stored>();
    const attempt = async (limit: TimeLimit) => {
      const get = async (key: string): Promise<Stored> => {
        const stored = await db.get(key, limit);
        first.set(key, stored);
        return stored;
      };
      const onBulk = () => this.#expectBulk(true);
      const source = { get, scan: db.scan.bind(db), cache: logs.cache, onBulk };
      const read = await evaluate(source, this.#keys, this.#work, (space, result) => {
        // An expired key must be deleted.
        if ([...first.values()].some((stored) => isExpired(stored, space.now))) return null;
        return { result, changedKeys: [], afterCommit: space.afterCommit };
      });
      const isSame = async ([key, { version }]: readonly [string, Stored]) =>
        (await db.get(key, limit)).version?.index === version?.index;
      const same = read !== null && first.size > 1 ? await Promise.all([...first].map(isSame)) : [];
      return same.includes(false) ? null : read;
    };
    const read = await deadline.limit(attempt).catch((cause) => {
      if (cause instanceof NeedsMoreTime || cause instanceof StaleRead) return null;
      throw cause;
    });
    return read ?? this.run(deadline);
  }

  async #untilCommitted(deadline: Deadline) {
    const { db, lock } = this.#storage;
    const send = () =>
      deadline.limit((limit) => {
        const timeoutMs = this.#isBulk ? bulkTimeoutMs : limit.timeoutMs;
        return db.transaction((tx) => this.#attempt(tx, timeoutMs), { timeoutMs });
      });
    for (;;) {
      try {
        return await lock[this.#lockMode](deadline, send);
      } catch (cause) {
        if (!(cause instanceof NeedsMoreTime || cause instanceof StaleRead)) throw cause;
        // Restart the timeout before trying again, because both errors show that the cluster is responding.
        deadline.renew(performance.now());
        this.#isBulk ||= cause instanceof NeedsMoreTime;
        if (cause instanceof NeedsLock) this.#lockMode = 'exclusive';
      }
    }
  }

  async #attempt(tx: StoreTransaction, timeoutMs: number) {
    const { db, logs } = this.#storage;
    const source = {
      get: (key: string) => tx.get(key),
      getAtOnce: tx.getAtOnce,
      scan: db.scan.bind(db),
      cache: logs.cache,
      onBulk: () => this.#expectBulk(true),
      onKeys: (count: number) => this.#expectBulk(count >= this.#bulkKeysMin),
      onListing: () => {
        if (this.#lockMode === 'shared') throw new NeedsLock();
      },
    };
    const attempt = await evaluate(source, this.#keys, this.#work, (space, result) => ({
      result,
      changes: this.#changesOf(space),
      afterCommit: space.afterCommit,
    }));
    const writes = new Map<string, LogWrite>();
    for (const { key, value, ttl } of attempt.changes) {
      if (value === null) tx.del(storeKeyOf(key));
      else tx.put(storeKeyOf(key), value.bytes, ttl);
      if (value?.log?.isNew) this.#created.add(value.log.name);
      else if (value?.log?.segments.length) this.#extended.set(value.log.name, key);
      if (value?.log) writes.set(storeKeyOf(key), value.log);
    }
    if (writes.size > 0) await logs.prepare(tx, writes, timeoutMs);
    return attempt;
  }

  #changesOf(space: Keyspace): Change[] {
    const onBulk = (bytes: number) => this.#expectBulk(bytes >= bulkBytesMin);
    const options = { limits: this.#storage.limits, onBulk };
    const usual = space.changes({ ...options, isCompact: false });
    const bytes = sum(
      usual.map(({ key, value }) => keyBytes + key.length + (value?.bytes.length ?? 0)),
    );
    const fits = bytes <= limits.transactionBytesMax;
    const changes = fits ? usual : space.changes({ ...options, isCompact: true });
    const segments = changes.flatMap(({ value }) => value?.log?.segments ?? []);
    this.#expectBulk(changes.length >= this.#bulkKeysMin);
    onBulk(sum(segments.map((segment) => segment.bytes.length)));
    return changes;
  }

  #expectBulk(isBulk: boolean): void {
    if (isBulk && !this.#isBulk) throw new NeedsMoreTime();
  }
}
