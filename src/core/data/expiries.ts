// When the values of a partition end: at a time, or with a lease.

import { type ExpiryRow, type KeyRow, RowTable } from '../model/applied-state.ts';
import type { LogIndex } from '../model/ids.ts';
import { sliceIn, sortKeys } from '../model/key-intervals.ts';
import type { KeyView } from './pins.ts';

/** When a written value ends. null means never, and undefined keeps what the key had. */
export type Expiry = Pick<ExpiryRow, 'at' | 'lease'> | null | undefined;

/** What a node knows of the leases, which the control group keeps. No log entry's effect depends on it. */
export interface LeaseView {
  /** True only if the lease has certainly ended. */
  hasEnded(lease: LogIndex): boolean;
  /** When the lease would end if its holder stopped now, in milliseconds since the epoch. */
  endMs(lease: LogIndex): number;
}

/** Outside a running cluster, nobody can renew a lease. */
const endedLeases: LeaseView = { hasEnded: () => true, endMs: () => 0 };

/** The expiry that a write asks for. A TTL of 0 means never, and null keeps what the key had. */
export function expiryAfter(ttlMs: number | null, wallMs: number, lease?: LogIndex): Expiry {
  if (lease !== undefined) return { at: Number.MAX_SAFE_INTEGER, lease };
  if (ttlMs === null) return undefined;
  return ttlMs === 0 ? null : { at: Math.min(wallMs + ttlMs, Number.MAX_SAFE_INTEGER) };
}

/** Expiry times are indexed in slots of this length. */
const slotMs = 1000;

/**
 * Tracks when values expire. The leader proposes to delete a value after its expiry time, so all replicas
 * delete it at the same position in the log. Reads never consult a clock.
 */
export class Expiries {
  readonly table = new RowTable<ExpiryRow>(({ key }) => key);
  /** The keys by the second in which their values expire. Invariant: no set is empty. */
  readonly #slots = new Map<number, Set<string>>();
  /** A lower bound for the slots in use. */
  #firstSlot = Number.POSITIVE_INFINITY;
  /** The keys of each lease. Invariant: no set is empty. */
  readonly #leased = new Map<LogIndex, Set<string>>();
  readonly #leases: LeaseView;

  constructor(leases = endedLeases) {
    this.#leases = leases;
  }

  /** The key has a new value or was deleted. */
  onWritten(key: string, version: LogIndex, expiry: Expiry): void {
    const known = this.table.get(key);
    const next = expiry === undefined ? known : expiry;
    if (known !== undefined) this.#remove(known);
    if (!next) this.table.delete(key);
    else {
      const row: ExpiryRow = { ...next, kind: 'expiry', key, version };
      this.table.set(row);
      this.#add(row);
    }
  }

  ofLease(lease: LogIndex): Pick<KeyView, 'keysIn'> {
    const keys = sortKeys([...(this.#leased.get(lease) ?? [])]);
    return { keysIn: (...selection) => sliceIn(keys, ...selection) };
  }

  /** When this value expires; undefined: never. */
  timeOf({ key, version }: Pick<KeyRow, 'key' | 'version'>): number | undefined {
    const row = this.table.count === 0 ? undefined : this.table.get(key);
    // If the version differs, a tentative write has replaced the value that had the TTL.
    if (row?.version !== version.index) return undefined;
    return row.lease === undefined ? row.at : this.#leases.endMs(row.lease);
  }

  /** Up to `countMax` values whose time or lease is over, without the keys that cannot be deleted now. */
  due(
    wallMs: number,
    { countMax, isLocked }: { countMax: number; isLocked: (key: string) => boolean },
  ): readonly ExpiryRow[] {
    const due: ExpiryRow[] = [];
    const sets = this.#slotsUntil(slotOf(wallMs)).map((slot) => this.#slots.get(slot));
    for (const [lease, keys] of this.#leased) if (this.#leases.hasEnded(lease)) sets.push(keys);
    for (const keys of sets) {
      for (const key of keys ?? []) {
        const row = this.table.get(key);
        if (row === undefined || (row.lease === undefined && row.at > wallMs) || isLocked(key))
          continue;
        if (due.push(row) >= countMax) return due;
      }
    }
    return due;
  }

  restore(rows: readonly ExpiryRow[]): void {
    this.table.restore(rows);
    this.#slots.clear();
    this.#leased.clear();
    this.#firstSlot = Number.POSITIVE_INFINITY;
    for (const row of rows) this.#add(row);
  }

  #slotsUntil(last: number): readonly number[] {
    while (this.#firstSlot <= last && !this.#slots.has(this.#firstSlot)) {
      // If there are fewer slots than seconds to visit (after a long time, or with a wrong clock), sort the
      // slots instead.
      if (last - this.#firstSlot > this.#slots.size) {
        const slots = [...this.#slots.keys()].sort((a, b) => a - b);
        this.#firstSlot = slots[0] ?? Number.POSITIVE_INFINITY;
        return slots.filter((slot) => slot <= last);
      }
      this.#firstSlot += 1;
    }
    if (this.#firstSlot > last) return [];
    const count = Math.min(last - this.#firstSlot + 1, slotsMax);
    return Array.from({ length: count }, (_, at) => this.#firstSlot + at);
  }

  #add({ key, at, lease }: ExpiryRow): void {
    const sets: Map<number, Set<string>> = lease === undefined ? this.#slots : this.#leased;
    const name = lease ?? slotOf(at);
    sets.set(name, (sets.get(name) ?? new Set<string>()).add(key));
    if (lease === undefined) this.#firstSlot = Math.min(this.#firstSlot, name);
  }

  #remove({ key, at, lease }: ExpiryRow): void {
    const sets: Map<number, Set<string>> = lease === undefined ? this.#slots : this.#leased;
    const name = lease ?? slotOf(at);
    sets.get(name)?.delete(key);
    if (sets.get(name)?.size === 0) sets.delete(name);
  }
}

/** The maximum number of slots that one call visits. Later ones follow when these are empty. */
const slotsMax = 3600;

function slotOf(at: number): number {
  return Math.floor(at / slotMs);
}
