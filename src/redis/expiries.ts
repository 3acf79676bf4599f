// Finds out which keys expire. A watch of the store shows an expiry as an ordinary deletion, so this keeps
// the expiry time of every key that has one: a deletion at or after that time is an expiry. The times come
// from a scan at the start, from the commands of the gateway, and from a read after each change.

import type { Change, Changes } from '../database/client/api.ts';
import { bytesOf } from '../foundation/wire/key-pattern.ts';
import { type Store, type Stored, storeKeyOf, timeOfDay } from './keyspace.ts';
import { isOutage } from './resp.ts';
import { isInternal, scanVisible } from './storage/effect-log.ts';

export type ExpirySource = Pick<Store, 'get' | 'scan' | 'watch'>;

interface Expiry {
  readonly atMs: number;
  /** When the value was written. Deletions before this time belong to earlier values of the key. */
  readonly sinceMs: number;
  /** Set if the store has reported the time. That of a command can be a little earlier. */
  readonly isStored?: true;
}

const retryMs = 500;
const readsMax = 256;
/** How long CONFIG SET waits for the scan. */
const startMsMax = 2000;

export class Expiries {
  /** Resolves when the initial scan is complete, or after a timeout. */
  ready: Promise<unknown> = Promise.resolve();
  readonly #db: ExpirySource;
  readonly #onExpired: (key: string) => void;
  #tracker: Tracker | null = null;

  constructor(db: ExpirySource, onExpired: (key: string) => void) {
    this.#db = db;
    this.#onExpired = onExpired;
  }

  start(): void {
    if (this.#tracker !== null) return;
    const tracker = new Tracker(this.#db, this.#onExpired);
    this.#tracker = tracker;
    const scanned = new Promise<void>((resolve) => void this.#run(tracker, resolve));
    this.ready = Promise.race([scanned, pause(startMsMax)]);
  }

  stop(): void {
    this.#tracker?.stop();
    this.#tracker = null;
  }

  /**
   * Called when a command finds a key absent. If the key has expired, that event is published before the
   * command's own.
   */
  onAbsent(key: string, nowMs: number): void {
    this.#tracker?.expireIfDue(key, nowMs);
  }

  /**
   * Called when a command has written a key. Its expiry time is noted at once, because it may expire before
   * it is read back.
   */
  onWritten(key: string, atMs: number | null, nowMs: number): void {
    this.#tracker?.set(key, atMs === null ? null : { atMs, sinceMs: nowMs });
  }

  async #run(tracker: Tracker, onScanned: () => void): Promise<void> {
    while (this.#tracker === tracker) {
      await tracker.follow(onScanned);
      await pause(retryMs);
    }
  }
}

/** Tracks the expiry times from one `start` until the next `stop`. */
class Tracker {
  readonly #db: ExpirySource;
  readonly #onExpired: (key: string) => void;
  readonly #known = new Map<string, Expiry>();
  /** Keys that have changed, and must be read. */
  readonly #unread = new Set<string>();
  /**
   * The keys whose expiry time is being read. If a key changes during its read, it is removed from this set,
   * which makes `#read` ignore the outdated result.
   */
  readonly #reading = new Set<string>();
  #isReading = false;
  #isStopped = false;
  #changes: Changes | null = null;
  /** Where the watch continues after an outage. null: it begins with a scan. */
  #cursor: string | null = null;

  constructor(db: ExpirySource, onExpired: (key: string) => void) {
    this.#db = db;
    this.#onExpired = onExpired;
  }

  /** Returns when the watch fails or is stopped. */
  async follow(onScanned: () => void): Promise<void> {
    try {
      const changes = this.#db.watch(this.#cursor === null ? {} : { from: this.#cursor });
      this.#changes = changes;
      await changes.ready;
      if (this.#cursor === null) await this.#scan();
      this.#cursor = changes.cursor;
      onScanned();
      for await (const change of changes) {
        this.#cursor = change.cursor;
        if (!this.#isStopped && !isInternal(change.key)) this.#onChange(change);
      }
    } catch (cause) {
      if (isOutage(cause)) return;
      // The nodes no longer have the missed changes, so it is unknown why keys disappeared. Start over with
      // a scan.
      this.#cursor = null;
      this.#known.clear();
    } finally {
      await this.#changes?.return?.();
    }
  }

  stop(): void {
    this.#isStopped = true;
    void this.#changes?.return?.();
  }

  set(key: string, expiry: Expiry | null): void {
    this.#reading.delete(key);
    if (expiry === null) this.#known.delete(key);
    else this.#known.set(key, expiry);
  }

  expireIfDue(key: string, nowMs: number): void {
    if ((this.#known.get(key)?.atMs ?? Infinity) > nowMs) return;
    this.set(key, null);
    this.#onExpired(key);
  }

  async #scan(): Promise<void> {
    for await (const entry of scanVisible(this.#db)) {
      if (this.#isStopped) return;
      const key = bytesOf(entry.key);
      if (!this.#known.has(key)) this.set(key, expiryOf(entry));
    }
  }

  #onChange({ key: storeKey, value, version }: Change): void {
    const key = bytesOf(storeKey);
    if (value === null) {
      // Use the time of the deletion, not of its arrival, because the clock may have jumped since. etcd
      // reports no time.
      const deletedAtMs = version.hlc.wallMs || timeOfDay();
      this.expireIfDue(key, deletedAtMs);
      const known = this.#known.get(key);
      if (known === undefined || known.sinceMs <= deletedAtMs) this.set(key, null);
      if (known === undefined && !this.#isReading) return;
    }
    this.#unread.add(key);
    if (!this.#isReading) void this.#readAll();
  }

  async #readAll(): Promise<void> {
    this.#isReading = true;
    while (this.#unread.size > 0 && !this.#isStopped) {
      const reads: Promise<boolean>[] = [];
      for (const key of this.#unread) if (reads.push(this.#read(key)) === readsMax) break;
      if ((await Promise.all(reads)).includes(false)) await pause(retryMs);
    }
    this.#isReading = false;
  }

  /** Reads the expiry time of a key. Returns false if the read failed and must be repeated. */
  async #read(key: string): Promise<boolean> {
    this.#unread.delete(key);
    this.#reading.add(key);
    const stored = await this.#db.get(storeKeyOf(key)).catch(() => null);
    const isCurrent = this.#reading.delete(key);
    if (stored === null) this.#unread.add(key);
    // If the key is gone and its expiry time has passed, keep that time. It is needed to tell an expiry from
    // a deletion when the watch reports the change.
    const isDue = (this.#known.get(key)?.atMs ?? Infinity) <= timeOfDay();
    if (stored !== null && isCurrent && (stored.found || !isDue)) this.#replace(key, stored);
    return stored !== null;
  }

  /** A key can expire and be written again before the store deletes it. The watch then shows no deletion. */
  #replace(key: string, stored: Stored): void {
    const known = this.#known.get(key);
    const next = expiryOf(stored);
    if (next === null || (known?.isStored && known.atMs !== next.atMs))
      this.expireIfDue(key, stored.version?.hlc.wallMs ?? 0);
    this.set(key, next);
  }
}

function expiryOf({ expiresAt, version }: Stored): Expiry | null {
  if (expiresAt === undefined) return null;
  return { atMs: expiresAt.getTime(), sinceMs: version?.hlc.wallMs ?? 0, isStored: true };
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref());
}
