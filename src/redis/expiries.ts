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
  /** When it was written. Earlier deletions concern earlier values of the key. */
  readonly sinceMs: number;
}

const retryMs = 500;
const readsMax = 256;
/** How long CONFIG SET waits for the scan. */
const startMsMax = 2000;

export class Expiries {
  /** Resolves when the keys that existed at the start are known, or that takes long. */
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

  /** A command has found no such key. If it has expired, that is published before the command's events. */
  onAbsent(key: string, nowMs: number): void {
    this.#tracker?.expireIfDue(key, nowMs);
  }

  /** A command has written the key. It may expire before a read could find its time. */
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

/** The state between one `start` and its `stop`. */
class Tracker {
  readonly #db: ExpirySource;
  readonly #onExpired: (key: string) => void;
  readonly #known = new Map<string, Expiry>();
  /** Keys that have changed, and must be read. */
  readonly #unread = new Set<string>();
  /** Keys that are being read. Newer information removes a key, so that the result is ignored. */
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
      // The nodes no longer have the changes, so nothing tells why a key has gone in the meantime.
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
      // The time of the deletion, not of its arrival: the clock may have jumped since. etcd has none.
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

  /** False if it must be repeated. */
  async #read(key: string): Promise<boolean> {
    this.#unread.delete(key);
    this.#reading.add(key);
    const stored = await this.#db.get(storeKeyOf(key)).catch(() => null);
    const isCurrent = this.#reading.delete(key);
    if (stored === null) this.#unread.add(key);
    // If a key has gone when its time is over, the watch has yet to tell why.
    const isDue = (this.#known.get(key)?.atMs ?? Infinity) <= timeOfDay();
    if (stored !== null && isCurrent && (stored.found || !isDue)) this.set(key, expiryOf(stored));
    return stored !== null;
  }
}

function expiryOf({ expiresAt, version }: Stored): Expiry | null {
  return expiresAt ? { atMs: expiresAt.getTime(), sinceMs: version?.hlc.wallMs ?? 0 } : null;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref());
}
