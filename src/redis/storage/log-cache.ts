// Caches the large collections in the gateway's memory. Each is updated by replaying its log from the
// store, even after the gateway's own writes. So the cache holds only committed effects, whatever the
// outcome of a transaction, and a restart uses the same code.

import type { Db } from '../../database/client/api.ts';
import { Aborted } from '../resp.ts';
import { type CollectionType, emptyValue, type Value } from '../values.ts';
import {
  chainOf,
  decodeSegment,
  type Segment,
  scanSegments,
  segmentKey,
  sizeOfLog,
} from './effect-log.ts';
import type { LogHead } from './encoding.ts';
import { unpack, unpackComplete } from './packing.ts';

/** A head as it was read. */
export interface StoredHead {
  readonly key: string;
  readonly head: LogHead;
  readonly version: number;
}

/** The key has changed since it was read, so the transaction must begin again. */
export class StaleRead extends Error {}

/** How long reading or writing a whole log may take. */
export const bulkTimeoutMs = 30_000;

/**
 * Up to this many bytes, segments are read one by one. More are read with a scan, which queries every
 * partition.
 */
const singleReadBytesMax = 32 << 10;
const recentBytesMax = 8 << 20;

interface Cached {
  readonly value: Value<CollectionType>;
  /** How many bytes of the log have been replayed. */
  bytes: number;
  version: number;
}

export class LogCache {
  readonly #db: Pick<Db, 'get' | 'scan'>;
  readonly #logs = new Map<string, Cached>();
  readonly #loading = new Map<string, Promise<unknown>>();
  /** Segments that this gateway has written, by name. */
  readonly #recent = new Map<string, Segment>();
  #recentBytes = 0;

  constructor(db: Pick<Db, 'get' | 'scan'>) {
    this.#db = db;
  }

  get logs(): readonly string[] {
    return [...this.#logs.keys()];
  }

  /** The cached collection, or null unless it matches this head exactly. */
  valueAt(head: LogHead): Value<CollectionType> | null {
    const cached = this.#logs.get(head.log);
    return cached?.bytes === sizeOfLog(head) ? cached.value : null;
  }

  /** True if `load` may take long. */
  isFarBehind(head: LogHead): boolean {
    return head.sealedBytes - (this.#logs.get(head.log)?.bytes ?? 0) > singleReadBytesMax;
  }

  /** Brings the cached collection up to this head. Rejects with StaleRead if the cache is already newer. */
  async load(stored: StoredHead): Promise<void> {
    const { head, version } = stored;
    while (this.#loading.has(head.log)) await this.#loading.get(head.log);
    const known = this.#logs.get(head.log);
    if (known !== undefined && known.bytes > sizeOfLog(head)) {
      if (known.version > version) throw new StaleRead();
      // The stored log is shorter than the cached one, although this read is not older. So another program
      // has restored an earlier value of the key, and the cached collection is wrong.
      this.forget(head.log);
    }
    const cached = this.#logs.get(head.log) ?? { value: emptyValue(head.type), bytes: 0, version };
    if (cached.bytes >= head.sealedBytes) return this.#replay(stored, cached, [], head.sealedBytes);
    const loaded = this.#read(stored, cached.bytes).then(({ segments, start }) => {
      // If the collection was dropped from the cache during the read, do not use it: it may hold the
      // changes of an aborted script.
      const isUsable = cached.bytes === 0 || this.#logs.get(head.log) === cached;
      if (isUsable) this.#replay(stored, cached, segments, start);
      return isUsable;
    });
    const release = () => this.#loading.delete(head.log);
    this.#loading.set(head.log, loaded.then(release, release));
    if (!(await loaded)) return this.load(stored);
  }

  /** Caches a segment that was just written, so that it need not be read back. Segments never change. */
  remember(segment: Segment): void {
    this.#recent.set(segment.name, segment);
    this.#recentBytes += segment.bytes.length;
    for (const { name } of this.#recent.values()) {
      if (this.#recentBytes <= recentBytesMax) break;
      this.#drop(name);
    }
  }

  forget(log: string): void {
    this.#logs.delete(log);
  }

  #drop(name: string): void {
    this.#recentBytes -= this.#recent.get(name)?.bytes.length ?? 0;
    this.#recent.delete(name);
  }

  async #read({ key, head, version }: StoredHead, from: number) {
    const isFar = this.isFarBehind(head);
    let scanned: Map<string, Segment> | undefined;
    const fetch = async (name: string): Promise<Segment | undefined> => {
      if (isFar) {
        scanned ??= await scanSegments(this.#db, head.log, bulkTimeoutMs);
        return scanned.get(name);
      }
      const { value } = await this.#db.get(segmentKey(head.log, name));
      return value === null ? undefined : decodeSegment(name, value);
    };
    const chain = await chainOf(head, from, (name) => this.#recent.get(name) ?? fetch(name));
    if (chain !== null) return chain;
    // The log may have been replaced and deleted meanwhile.
    const now = await this.#db.get(key);
    if (!now.found || now.version?.index !== version) throw new StaleRead();
    throw new Aborted(
      'ERR parts of this collection were deleted from the store: remove it with dsys del',
    );
  }

  /** `start`: where in the log the first segment, or else the tail, begins. */
  #replay(
    { head, version }: StoredHead,
    cached: Cached,
    segments: readonly Segment[],
    start: number,
  ): void {
    // Remove the collection during the replay, so that a damaged effect does not leave it half updated.
    this.#logs.delete(head.log);
    let skipped = cached.bytes - start;
    let rest = '';
    for (const piece of [...segments.map(({ bytes }) => bytes), head.tail]) {
      const complete = unpackComplete(rest + (skipped > 0 ? copyFrom(piece, skipped) : piece));
      for (const effect of complete.items) cached.value.content.replay(unpack(effect));
      [skipped, rest] = [0, complete.rest];
    }
    for (const { name } of segments) this.#drop(name);
    this.#logs.set(head.log, Object.assign(cached, { bytes: sizeOfLog(head), version }));
  }
}

/**
 * Returns a real copy of a string from `start` on. V8 keeps the whole original in memory for a slice, so each
 * cached element would otherwise retain all the bytes that it was read with.
 */
function copyFrom(bytes: string, start: number): string {
  return Buffer.from(bytes.slice(start), 'latin1').toString('latin1');
}
