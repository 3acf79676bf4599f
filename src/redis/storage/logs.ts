// The logs of one gateway: writes their segments before a commit, and deletes them when they are garbage.

import type { Store, StoreTransaction } from '../keyspace.ts';
import { isOutage, NotSent } from '../resp.ts';
import type { LogWrite } from './changes.ts';
import { encodeSegment, registrationKey, segmentKey } from './effect-log.ts';
import { collectLog, registeredLogs } from './garbage.ts';
import { LogCache, StaleRead } from './log-cache.ts';

/**
 * Limits on concurrent writes: high enough to share disk writes, and low enough not to fill the nodes'
 * queues.
 */
const writeBytesMax = 2 << 20;
const writesMax = 256;
const collectionsMax = 16;

export class Logs {
  readonly cache: LogCache;
  readonly #db: Store;
  /** New logs whose transaction has not ended. */
  readonly #unborn = new Set<string>();
  readonly #suspects = new Set<string>();
  #collecting: Promise<void> | null = null;
  /** False while the store is known to have no logs, which lets an idle gateway skip its sweeps. */
  #mayHaveLogs = true;

  constructor(db: Store) {
    this.#db = db;
    this.cache = new LogCache(db);
  }

  /** Stores what the heads of `tx` will refer to. `release` must follow for each new log. */
  async prepare(
    tx: StoreTransaction,
    writes: ReadonlyMap<string, LogWrite>,
    timeoutMs: number,
  ): Promise<void> {
    const created = [...writes].filter(([, { isNew }]) => isNew);
    for (const [, { name }] of created) this.#unborn.add(name);
    this.#mayHaveLogs ||= created.length > 0;
    // Write the registrations first, so that a sweep finds the segments after a crash.
    await this.#putAll(
      created.map(([key, { name }]) => [registrationKey(name), Buffer.from(key)]),
      timeoutMs,
    );
    const segments = [...writes.values()].flatMap(({ name, segments }) =>
      segments.map((segment) => {
        this.cache.remember(segment);
        return [segmentKey(name, segment.name), encodeSegment(segment)] as const;
      }),
    );
    const [registrations] = await Promise.all([
      Promise.all(created.map(([, { name }]) => tx.get(registrationKey(name)))),
      this.#putAll(segments, timeoutMs),
    ]);
    if (registrations.some(({ text }) => !text)) throw new StaleRead();
  }

  /**
   * Called when a transaction has ended. Deletes the logs in `unused`, which it has replaced or may have
   * created without committing, after checking that no key refers to them.
   */
  release(created: Iterable<string>, unused: Iterable<string>): void {
    for (const log of created) this.#unborn.delete(log);
    for (const log of unused) this.#suspects.add(log);
    void this.#collect();
  }

  /**
   * Checks all logs, and deletes those that no key refers to. This catches keys that have expired, or were
   * overwritten without being read. Never rejects.
   */
  async sweep(): Promise<void> {
    const cached = this.cache.logs;
    if (!this.#mayHaveLogs && cached.length === 0) return;
    this.#mayHaveLogs = this.#unborn.size > 0;
    const registered = await registeredLogs(this.#db).catch(() => null);
    this.#mayHaveLogs ||= registered?.length !== 0;
    if (registered === null) return;
    const known = new Set(registered);
    for (const log of cached) if (!known.has(log)) this.cache.forget(log);
    for (const log of registered) if (!this.#unborn.has(log)) this.#suspects.add(log);
    await this.#collect();
  }

  #collect(): Promise<void> | null {
    if (this.#suspects.size > 0) this.#collecting ??= this.#collectSuspects();
    return this.#collecting;
  }

  async #collectSuspects(): Promise<void> {
    while (this.#suspects.size > 0) {
      const logs = [...this.#suspects].slice(0, collectionsMax);
      for (const log of logs) this.#suspects.delete(log);
      // Failures are ignored, because the next sweep tries again.
      const collected = await Promise.all(
        logs.map((log) => collectLog(this.#db, log).catch(() => false)),
      );
      for (const [at, log] of logs.entries()) if (collected[at]) this.cache.forget(log);
    }
    this.#collecting = null;
  }

  async #putAll(entries: readonly (readonly [string, Buffer])[], timeoutMs: number): Promise<void> {
    let puts: Promise<unknown>[] = [];
    let bytes = 0;
    for (const [at, [key, value]] of entries.entries()) {
      puts.push(this.#db.put(key, value, { timeoutMs }));
      bytes += value.length;
      if (puts.length < writesMax && bytes < writeBytesMax && at < entries.length - 1) continue;
      await Promise.all(puts).catch(notSent);
      [puts, bytes] = [[], 0];
    }
  }
}

/**
 * Rethrows an outage as `NotSent`. The command has had no effect even if a segment was stored, because no key
 * refers to that segment yet.
 */
function notSent(cause: unknown): never {
  throw isOutage(cause) ? new NotSent() : cause;
}
