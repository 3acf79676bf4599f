// One transaction of the cluster for some commands: reads their keys, runs them, and writes their changes.
//
//   read keys and heads ─► replay logs ─► run ─► encode, undo ─► put segments ─► commit keys and heads

import { limits } from '../core/model/limits.ts';
import { sum } from '../foundation/arrays.ts';
import { bulkKeysMin, evaluate } from './evaluation.ts';
import type { Deadline } from './key-order.ts';
import {
  type Change,
  type Keyspace,
  type Store,
  type StoreTransaction,
  storeKeyOf,
} from './keyspace.ts';
import type { LogWrite, StorageLimits } from './storage/changes.ts';
import { bulkTimeoutMs, StaleRead } from './storage/log-cache.ts';
import type { Logs } from './storage/logs.ts';

export interface Storage {
  readonly db: Store;
  readonly logs: Logs;
  readonly limits: StorageLimits;
}

export interface Committed<Result> {
  readonly result: Result;
  readonly changedKeys: readonly string[];
  readonly afterCommit: readonly (() => void)[];
}

/** Thrown to restart a transaction with a longer timeout, when the usual one is too short for it. */
class NeedsMoreTime extends Error {}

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
  #isBulk = false;

  /** `keys`: those that `work` is known to read. */
  constructor(storage: Storage, keys: readonly string[], work: (space: Keyspace) => Result) {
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

  async #untilCommitted(deadline: Deadline) {
    const { db } = this.#storage;
    for (;;) {
      try {
        return await deadline.limit((limit) => {
          const timeoutMs = this.#isBulk ? bulkTimeoutMs : limit.timeoutMs;
          return db.transaction((tx) => this.#attempt(tx, timeoutMs), { timeoutMs });
        });
      } catch (cause) {
        if (!(cause instanceof NeedsMoreTime || cause instanceof StaleRead)) throw cause;
        // Restart the timeout before trying again, because both errors show that the cluster is responding.
        deadline.renew(performance.now());
        this.#isBulk ||= cause instanceof NeedsMoreTime;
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
    this.#expectBulk(changes.length >= bulkKeysMin);
    onBulk(sum(segments.map((segment) => segment.bytes.length)));
    return changes;
  }

  #expectBulk(isBulk: boolean): void {
    if (isBulk && !this.#isBulk) throw new NeedsMoreTime();
  }
}
