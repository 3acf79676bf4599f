// Reads of single keys. At `one`, a read may reach a replica that is behind. The client then asks others, so
// that it always reads its own writes and never goes back in time.

import type { Version, VersionVector } from '../../../core/model/ids.ts';
import { DsysError, ignoreFailure } from '../../../foundation/errors.ts';
import type { ReadOptions } from '../api.ts';
import { expectKind, type Requests, type ResultOf } from '../dispatch/requests.ts';

export const readMs = 1000;
/** One node may have to serve all partitions, and after a restart it must first load and sort their keys. */
export const scanAtOneMs = 10_000;

type Read = ResultOf<'read'>;

export class MonotonicReads {
  readonly seen = new SeenVersions();
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async get(key: string, options: ReadOptions): Promise<Read> {
    const first = await this.#ask(key, options);
    const isOutdated = options.consistency === 'one' && this.seen.isOutdated(key, first.version);
    const result = isOutdated ? await this.#askOthers(key, options) : first;
    this.seen.note(key, result.version);
    return result;
  }

  async #ask(key: string, options: ReadOptions): Promise<Read> {
    return expectKind(await this.#requests.run({ kind: 'get', key }, options, readMs), 'read');
  }

  /**
   * Asks the other replicas, unless the caller chose a node, and finally the leader, which has every write.
   */
  async #askOthers(key: string, options: ReadOptions): Promise<Read> {
    const replicas = options.via === undefined ? this.#requests.replicasOf(key) : [];
    for (const via of replicas) {
      const result = await this.#ask(key, { ...options, via }).catch(ignoreFailure);
      if (result !== null && !this.seen.isOutdated(key, result.version)) return result;
    }
    const latest =
      options.via === undefined
        ? await this.#ask(key, { ...options, consistency: 'quorum' }).catch(ignoreFailure)
        : null;
    if (latest !== null) return latest;
    throw new DsysError({
      code: 'unavailable',
      message: `no replica that can be reached has what this client has already seen of ${key}`,
      hint: 'read again when the nodes are connected, or read with consistency quorum',
    });
  }
}

const recentMax = 10_000;

/**
 * What this client has read and written, so that its reads at `one` never go back in time: such a read may
 * reach a replica that is behind. At least the 10,000 latest keys are remembered.
 */
export class SeenVersions {
  #recent = new Map<string, VersionVector>();
  /** The previous `#recent`. */
  #older: ReadonlyMap<string, VersionVector> = new Map();

  /** Remembers `version` as the newest that this client has seen of the key. */
  note(key: string, version: Version | null): void {
    if (version === null) return;
    // Drop a whole generation at once. Deleting the oldest key each time is slow, because a Map must skip
    // all deleted entries to find it.
    if (this.#recent.size >= recentMax) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(key, version.vector);
  }

  /** True if a replica with this version does not have everything that the client has seen. */
  isOutdated(key: string, version: Version | null): boolean {
    const seen = this.#recent.get(key) ?? this.#older.get(key) ?? {};
    const found: Readonly<Record<string, number>> = version?.vector ?? {};
    return Object.entries<number>(seen).some(([origin, count]) => (found[origin] ?? 0) < count);
  }
}
