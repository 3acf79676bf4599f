// The keys of the simulated Redis in a run without a cluster. They outlive the crashes of the gateway, which
// reaches them through redis-store.ts. Only a failover loses some of them.

import { emptyVector } from '../../../../core/clocks/vector.ts';
import { logIndex, term, type Version } from '../../../../core/model/ids.ts';
import type { TransactionPutOptions } from '../../../../database/client/api.ts';
import { isInternal } from '../../../../redis/storage/effect-log.ts';
import type { LostWrites } from '../../../../verification/trace/steps.ts';
import type { ServiceRun } from './service.ts';

/** A stored value. It never changes, so a key is unchanged for as long as it has the same item. */
export interface Item {
  readonly value: Uint8Array;
  readonly version: Version;
  /** The time of day at which the key expires; infinite if it has no TTL. */
  readonly expiresAtMs: number;
}

export interface Write extends TransactionPutOptions {
  readonly key: string;
  /** Null deletes the key. */
  readonly value: Uint8Array | null;
}

/** Writes that have taken effect together, and that a replica may not have yet. */
interface RecentCommit {
  /** The time of the scheduler, which `advance` does not move. */
  readonly atMs: number;
  readonly previous: readonly (readonly [key: string, item: Item | undefined])[];
}

interface Run extends Pick<ServiceRun, 'wallMs' | 'isSetUp'> {
  readonly scheduler: { readonly nowMs: number };
}

/** The most by which the replica is behind at a failover. */
export const lagMsMax = 1000;

export class RedisData {
  /** Called for each key that is written, deleted or has expired. */
  onChange: ((key: string, item: Item | undefined, version: Version) => void) | null = null;
  readonly #run: Run;
  readonly #items = new Map<string, Item>();
  /** The oldest first. */
  readonly #recent: RecentCommit[] = [];
  #commits = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  /** May include keys that have expired. */
  get keys(): readonly string[] {
    return [...this.#items.keys()];
  }

  /** True if a failover would lose something now, however small the lag is. */
  get hasJustWritten(): boolean {
    return this.#recent.at(-1)?.atMs === this.#run.scheduler.nowMs;
  }

  /** Deletes the key first if it has expired. */
  get(key: string): Item | undefined {
    const item = this.#items.get(key);
    if (item === undefined || item.expiresAtMs > this.#run.wallMs()) return item;
    this.#set(key, undefined, this.#nextVersion());
    return undefined;
  }

  /** Applies the writes at once, and returns their version. */
  commit(writes: readonly Write[]): Version {
    const previous = writes.map(({ key }) => [key, this.get(key)] as const);
    const version = this.#nextVersion();
    for (const { key, value, ttlMs = Number.POSITIVE_INFINITY } of writes) {
      const expiresAtMs =
        ttlMs === 'keep'
          ? (this.#items.get(key)?.expiresAtMs ?? Number.POSITIVE_INFINITY)
          : version.hlc.wallMs + ttlMs;
      this.#set(key, value === null ? undefined : { value, version, expiresAtMs }, version);
    }
    // What `setup` has written stands for old data, which every replica has.
    if (this.#run.isSetUp && writes.length > 0) this.#remember(previous);
    return version;
  }

  /** Deletes the keys that have expired, and returns the time until the next one does. */
  deleteExpired(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const key of this.keys) nextMs = Math.min(nextMs, this.get(key)?.expiresAtMs ?? nextMs);
    return nextMs - this.#run.wallMs();
  }

  /** Returns to the state of a replica that lacks the commits of the last `lagMs`, and all that follow. */
  failOver(lagMs: number): LostWrites {
    const { nowMs } = this.#run.scheduler;
    // The replica has the older commits, so no later failover can lose them.
    const lost = this.#recent.splice(0).filter(({ atMs }) => atMs >= nowMs - lagMs);
    const previous = lost.flatMap((commit) => commit.previous);
    for (const [key, item] of previous.toReversed()) {
      if (item === undefined) this.#items.delete(key);
      else this.#items.set(key, item);
    }
    const keys = new Set(previous.map(([key]) => key).filter((key) => !isInternal(key)));
    return { keys: [...keys], sinceMs: nowMs - (lost[0]?.atMs ?? nowMs) };
  }

  #remember(previous: RecentCommit['previous']): void {
    const atMs = this.#run.scheduler.nowMs;
    this.#recent.push({ atMs, previous });
    while ((this.#recent[0]?.atMs ?? atMs) < atMs - lagMsMax) this.#recent.shift();
  }

  #set(key: string, item: Item | undefined, version: Version): void {
    if (item === undefined) this.#items.delete(key);
    else this.#items.set(key, item);
    this.onChange?.(key, item, version);
  }

  #nextVersion(): Version {
    this.#commits += 1;
    const hlc = { wallMs: Math.floor(this.#run.wallMs()), logical: 0 };
    return { index: logIndex(this.#commits), term: term(1), vector: emptyVector, hlc };
  }
}
