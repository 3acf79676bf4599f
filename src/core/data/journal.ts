// The journal of tentative writes that this node accepted for one group and the log has not merged
// yet (Bayou, Terry et al. 1995), including those of its earlier incarnations. It identifies each
// write by a dot, records what the write has seen, and lets this node read its own unmerged writes.
//
// Dots are counted per group, from 1 in every incarnation.

import { covers, dominates, emptyVector, withDot } from '../clocks/vector.ts';
import type { KeyRow } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import {
  compareIds,
  type Dot,
  type LogIndex,
  laterOf,
  logIndex,
  type Origin,
  successor,
  type Timestamp,
  term,
  type Version,
  type VersionVector,
} from '../model/ids.ts';
import { utf8Length } from '../model/limits.ts';
import type { TentativeWrite } from '../model/operation.ts';
import type { ScanRange } from '../model/scan-operation.ts';
import { ownBytes } from './hash.ts';
import { decideMerge } from './merges.ts';
import type { Partition } from './partition.ts';
import type { ScanPage } from './scan-page.ts';

export interface JournalOptions {
  /** The origin of this node's new writes, which is different for each incarnation. */
  readonly origin: Origin;
  /**
   * If this process has dropped an earlier journal of the group, the number of its last write. Numbering
   * continues from there, because the log would ignore a write with a reused number as a duplicate.
   */
  readonly lastCounter?: number;
}

export interface Acceptance {
  readonly key: string;
  /** null: delete the key. */
  readonly value: Uint8Array | null;
  readonly hlc: Timestamp;
  /** The applied index of the replica. */
  readonly appliedAt: LogIndex;
  /** What the client has seen; null: everything that this node has. */
  readonly context?: VersionVector | null;
  /** Set for an increment, whose `value` is null. */
  readonly delta?: number | undefined;
}

/** The part of the replica's state that the journal reads. */
export type MergedState = Pick<Partition, 'read' | 'merged' | 'resolver'>;

/** A tentative write has no position in the log yet. */
const noPosition = { index: logIndex(0), term: term(0) };
/**
 * Passed as `purgedUpTo` when this node applies its own pending writes for a local read. It means that no
 * purged tombstone can conflict with them.
 */
const nothingPurged = logIndex(0);

/** The pending writes of a key, applied to the replica's row. */
interface Overlay {
  /** Sorted by dot. */
  readonly writes: Set<TentativeWrite>;
  /** The row that `item` was computed from; undefined when it is not computed. */
  row: KeyRow | null | undefined;
  item: KeyRow | null;
}

interface Division {
  readonly merged: TentativeWrite[];
  readonly left: TentativeWrite[];
}

export class Journal {
  readonly #origin: Origin;
  /** Invariant: sorted by incarnation, then by counter and appliedAt. No list is empty. */
  readonly #byOrigin = new Map<Origin, TentativeWrite[]>();
  readonly #byKey = new Map<string, Overlay>();
  #lastCounter: number;
  #count = 0;
  #bytes = 0;

  constructor({ origin, lastCounter = 0 }: JournalOptions) {
    this.#origin = origin;
    this.#lastCounter = lastCounter;
  }

  /** The counter of the last write of this incarnation; 0 before the first. */
  get lastCounter(): number {
    return this.#lastCounter;
  }

  get pendingCount(): number {
    return this.#count;
  }

  /** The approximate size of keys and values. */
  get pendingBytes(): number {
    return this.#bytes;
  }

  /**
   * Creates a tentative write. It must be durable before it is acknowledged, and is offered to the
   * leader until `settle` returns it. Its timestamp is greater than those of all writes that it has
   * seen.
   */
  accept(acceptance: Acceptance, replica: MergedState): TentativeWrite {
    const { key, value, hlc, appliedAt, delta } = acceptance;
    const seen = this.read(key, replica);
    const { context, follows } = this.#contextOf(acceptance, replica);
    const write: TentativeWrite = {
      dot: { origin: this.#origin, counter: this.#lastCounter + 1 },
      key,
      value: value === null ? null : ownBytes(value),
      context,
      hlc: seen === null ? hlc : laterOf(hlc, successor(seen.version.hlc)),
      appliedAt,
      ...(delta === undefined ? {} : { delta }),
      ...(follows === undefined ? {} : { follows }),
    };
    assert(!replica.merged.has(write.dot), 'an incarnation never uses the dots of another');
    const last = this.#byOrigin.get(this.#origin)?.at(-1);
    assert(last === undefined || last.appliedAt <= appliedAt, 'the applied index never goes back');
    this.#add(write);
    this.#show(write, replica);
    return write;
  }

  /** Replaces everything by the writes found on disk, in any order. */
  restore(writes: Iterable<TentativeWrite>): void {
    this.#byOrigin.clear();
    this.#byKey.clear();
    this.#count = 0;
    this.#bytes = 0;
    for (const write of [...writes].sort(compareDots)) this.#add(write);
  }

  /** Unmerged writes in dot order, earlier incarnations first; at most `countMax`. */
  pending(countMax: number = Number.POSITIVE_INFINITY): TentativeWrite[] {
    const pending: TentativeWrite[] = [];
    for (const writes of this.#byOrigin.values()) {
      for (const write of writes) {
        if (pending.length >= countMax) return pending;
        pending.push(write);
      }
    }
    return pending;
  }

  /** The unmerged writes of one key, in dot order. */
  pendingOf(key: string): readonly TentativeWrite[] {
    return [...(this.#byKey.get(key)?.writes ?? [])];
  }

  /**
   * The key as this node sees it: the replica's row with the pending writes applied, resolved as
   * the merges will resolve them. A value that is not in the log yet has version.index 0.
   */
  read(key: string, replica: MergedState, row = replica.read(key)): KeyRow | null {
    const overlay = this.#byKey.get(key);
    if (overlay === undefined) return row;
    if (!isSameRow(overlay.row, row)) {
      overlay.row = row;
      overlay.item = row;
      for (const write of overlay.writes) overlay.item = onTop(overlay.item, write, replica);
    }
    return overlay.item;
  }

  /**
   * True if `read` returns a write that this process has accepted, which is later than any write in the
   * recovered log. Siblings and counters never qualify, because they also depend on earlier writes.
   */
  hasOverwritten(key: string, replica: MergedState): boolean {
    const isOwn = this.read(key, replica)?.dot?.origin === this.#origin;
    return isOwn && replica.resolver.policyOf(key) === 'lww';
  }

  /** One page of the replica's keys, each as `read` returns it. */
  scan(range: ScanRange, replica: Partition): ScanPage {
    const keys = [...this.#byKey.keys()];
    const read = (key: string) => {
      const row = this.read(key, replica);
      return row && replica.stored(row);
    };
    return replica.scan(range, { keys, read });
  }

  /** Removes the writes that the replica has merged, and returns their dots. */
  settle(replica: MergedState): Dot[] {
    const settled: Dot[] = [];
    for (const [origin, writes] of this.#byOrigin) {
      const { merged, left } = divide(writes, replica);
      for (const write of merged) {
        this.#forget(write);
        settled.push(write.dot);
      }
      if (left.length === 0) this.#byOrigin.delete(origin);
      else this.#byOrigin.set(origin, left);
    }
    return settled;
  }

  /** Like `settle`, for writes that the leader has merged after this node left the group. */
  settleDots(dots: readonly Dot[]): Dot[] {
    const settled: Dot[] = [];
    for (const { origin, counter } of dots) {
      const writes = this.#byOrigin.get(origin);
      const place = writes?.findIndex(({ dot }) => dot.counter === counter) ?? -1;
      const write = writes?.[place];
      if (writes === undefined || write === undefined) continue;
      writes.splice(place, 1);
      if (writes.length === 0) this.#byOrigin.delete(origin);
      this.#forget(write);
      settled.push(write.dot);
    }
    return settled;
  }

  /**
   * The lowest log index that this node had applied when it accepted any of its pending writes, or
   * `appliedIndex` if that is lower. `appliedIndex` must be durable, or the node could restart at a lower
   * index and accept a write there.
   */
  watermark(appliedIndex: LogIndex): LogIndex {
    let lowest: number = appliedIndex;
    for (const [first] of this.#byOrigin.values()) {
      if (first !== undefined) lowest = Math.min(lowest, first.appliedAt);
    }
    return logIndex(lowest);
  }

  #contextOf(
    { key, context }: Acceptance,
    replica: MergedState,
  ): Pick<TentativeWrite, 'context' | 'follows'> {
    if (context === null || context === undefined)
      return { context: this.read(key, replica)?.version.vector ?? emptyVector };
    const pending = this.pendingOf(key).map(({ dot }) => dot);
    if (replica.resolver.policyOf(key) !== 'siblings')
      return { context: pending.reduce(withDot, context) };
    const unseen = pending.filter((dot) => dot.origin === this.#origin && !covers(context, dot));
    const follows = unseen.at(-1)?.counter;
    return follows === undefined ? { context } : { context, follows };
  }

  #add(write: TentativeWrite): void {
    const { origin, counter } = write.dot;
    const writes = this.#byOrigin.get(origin);
    if (writes === undefined) this.#byOrigin.set(origin, [write]);
    else writes.push(write);
    if (origin === this.#origin) this.#lastCounter = Math.max(this.#lastCounter, counter);
    const overlay = this.#byKey.get(write.key);
    if (overlay !== undefined) overlay.writes.add(write);
    else this.#byKey.set(write.key, { writes: new Set([write]), row: undefined, item: null });
    this.#count += 1;
    this.#bytes += bytesOf(write);
  }

  /**
   * Updates a computed overlay instead of computing it again, which would be slow for keys with
   * many pending writes.
   */
  #show(write: TentativeWrite, replica: MergedState): void {
    const overlay = this.#byKey.get(write.key);
    if (overlay?.row === undefined) return;
    overlay.item = onTop(overlay.item, write, replica);
  }

  #forget(write: TentativeWrite): void {
    const overlay = this.#byKey.get(write.key);
    overlay?.writes.delete(write);
    if (overlay?.writes.size === 0) this.#byKey.delete(write.key);
    this.#count -= 1;
    this.#bytes -= bytesOf(write);
  }
}

/** The version that the client receives. The position in the log is not known yet. */
export function tentativeVersion(write: TentativeWrite): Version {
  return { ...noPosition, vector: withDot(write.context, write.dot), hlc: write.hlc };
}

/**
 * Compares rows by content, because a read can return a new object for the same row. Rows with siblings
 * never count as equal.
 */
function isSameRow(a: KeyRow | null | undefined, b: KeyRow | null): boolean {
  if (a === b) return true;
  if (!a || !b || a.siblings !== undefined || b.siblings !== undefined) return false;
  const before = a.version;
  const after = b.version;
  return (
    before.index === after.index &&
    dominates(before.vector, after.vector) &&
    dominates(after.vector, before.vector)
  );
}

function onTop(item: KeyRow | null, write: TentativeWrite, replica: MergedState): KeyRow | null {
  if (replica.merged.has(write.dot)) return item;
  const { resolver } = replica;
  const question = { current: item, write, at: noPosition, resolver, purgedUpTo: nothingPurged };
  const after = decideMerge(question).item;
  return after === null ? item : replica.merged.trimmed(after);
}

/**
 * Separates merged from pending writes. Merges usually happen in order, so that a prefix can be
 * removed without copying.
 */
function divide(writes: TentativeWrite[], { merged }: MergedState): Division {
  const origin = writes[0]?.dot.origin;
  assert(origin !== undefined, 'no origin is kept without writes');
  if (merged.hasGaps(origin)) {
    return {
      merged: writes.filter(({ dot }) => merged.has(dot)),
      left: writes.filter(({ dot }) => !merged.has(dot)),
    };
  }
  const upTo = merged.upTo(origin);
  let count = 0;
  while ((writes[count]?.dot.counter ?? Number.POSITIVE_INFINITY) <= upTo) count++;
  return { merged: writes.splice(0, count), left: writes };
}

/** By incarnation as a number, then by counter. All writes are of the same node. */
export function compareDots({ dot: a }: TentativeWrite, { dot: b }: TentativeWrite): number {
  const byIncarnation = incarnationOf(a.origin) - incarnationOf(b.origin);
  return byIncarnation || compareIds(a.origin, b.origin) || a.counter - b.counter;
}

function incarnationOf(origin: Origin): number {
  return Number(origin.slice(origin.lastIndexOf('#') + 1));
}

function bytesOf({ key, value }: TentativeWrite): number {
  return utf8Length(key) + (value?.length ?? 0);
}
