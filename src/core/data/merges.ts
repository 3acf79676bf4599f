// Concurrent writes: what a tentative write does to a key when the log merges it, which of two writes wins,
// and what is remembered of the other one.

import { add, context, type DottedSet, values } from '../clocks/dotted-version-vectors.ts';
import { covers, emptyVector, merge, onlyOrigins, originCount, withDot } from '../clocks/vector.ts';
import type { ConflictRow, ItemRow, KeyRow, MachineRow, Sibling } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import {
  type ConflictPolicy,
  type ConflictRules,
  policyOf,
  type Settings,
} from '../model/control-row.ts';
import {
  compareIds,
  compareTimestamps,
  type Dot,
  type GroupId,
  type LogIndex,
  laterOf,
  logOrigin,
  mayWriteIn,
  type Origin,
  type Term,
  type Timestamp,
  type VersionVector,
} from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Conflict, TentativeWrite } from '../model/operation.ts';
import { sameBytes } from './hash.ts';
import type { ChangedRows } from './rows.ts';

export function decideMerge(question: MergeQuestion): MergeDecision {
  const { current, write, resolver } = question;
  // Handle increments before the duplicate check below. If a later increment was merged first, the key's
  // vector already covers this one, which would then be skipped without ever being counted.
  if (write.delta !== undefined) return mergeIncrement(question, write.delta);
  if (current !== null && covers(current.version.vector, write.dot)) {
    return { outcome: 'known', item: null, conflict: null };
  }
  const isSibling = current !== null && resolver.policyOf(write.key) === 'siblings';
  return isSibling ? mergeSibling(question) : mergeLatest(question);
}

export interface Position {
  readonly index: LogIndex;
  readonly term: Term;
}

/** A conflict without its number, which the partition assigns. */
export type NewConflict = Omit<ConflictRow, 'kind' | 'number'>;

export type MergeOutcome = 'replaced' | 'known' | 'won' | 'lost';

interface MergeDecision {
  readonly outcome: MergeOutcome;
  /** The new row of the key; null when nothing changes. */
  readonly item: KeyRow | null;
  /** null when there is no conflict, or both writes have the same value. */
  readonly conflict: NewConflict | null;
  /** True if the value of the new row expires when that of the old one would have. */
  readonly keepsTtl?: boolean;
}

interface MergeQuestion {
  readonly current: KeyRow | null;
  readonly write: TentativeWrite;
  readonly at: Position;
  readonly resolver: Resolver;
  /** The log index up to which tombstones were purged; 0 if no purge can affect this write. */
  readonly purgedUpTo: LogIndex;
  /** True if the value of `current` expires. */
  readonly hasTtl?: boolean;
}

/**
 * Decides by version vectors:
 *
 *   the key's vector covers the write's dot         known      a later write had seen it: skip
 *   the write's context covers the value's dot      replaced   the writer had seen the present value
 *   neither                                         conflict   the resolver decides
 *
 *   no value, but a tombstone that the writer had not seen may have been purged      lost
 *
 * It is enough that the context covers the dot of the value (dotted version vectors): a writer that
 * has seen the value has seen everything that it replaced.
 */
function mergeLatest(question: MergeQuestion): MergeDecision {
  const { current, write } = question;
  if (current === null) {
    return write.appliedAt < question.purgedUpTo
      ? loseToPurgedDelete(question)
      : replace(question, emptyVector);
  }
  if (covers(write.context, dotOf(current))) return replace(question, current.version.vector);
  return resolve({ ...question, current });
}

/**
 * Discards a write because the key may have been deleted concurrently, and the tombstone purged since. The
 * delete is taken to be the winner, and the write is recorded as the loser of a conflict.
 */
function loseToPurgedDelete({ write, at }: MergeQuestion): MergeDecision {
  const loser = { hlc: write.hlc, dot: write.dot, value: write.value };
  const winner = { dot: null, hlc: write.hlc, isDelete: true };
  const conflict = { key: write.key, loser, winner, index: at.index };
  return { outcome: 'lost', item: null, conflict: write.value === null ? null : conflict };
}

function replace(question: MergeQuestion, seen: VersionVector): MergeDecision {
  return { outcome: 'replaced', item: writtenItem(question, seen), conflict: null };
}

function resolve(question: MergeQuestion & { readonly current: ItemRow }): MergeDecision {
  const { current, write, at, resolver } = question;
  const incoming = { hlc: write.hlc, dot: write.dot, value: write.value };
  const standing = { ...contenderOf(current), value: current.value };
  const won = resolver.incomingWins({ current: standing, incoming });
  const [winner, loser] = won ? [incoming, standing] : [standing, incoming];
  const { dot, hlc, value } = winner;
  const conflict = { key: write.key, loser, winner: { dot, hlc, isDelete: value === null } };
  return {
    outcome: won ? 'won' : 'lost',
    item: won
      ? writtenItem(question, current.version.vector)
      : withVector(current, unionWith(current.version.vector, write)),
    conflict: sameBytes(current.value, write.value) ? null : { ...conflict, index: at.index },
  };
}

function writtenItem({ write, at }: MergeQuestion, seen: VersionVector): ItemRow {
  const vector = unionWith(seen, write);
  const version = { index: at.index, term: at.term, vector, hlc: write.hlc };
  return { kind: 'item', key: write.key, value: write.value, version, dot: write.dot };
}

function unionWith(seen: VersionVector, write: TentativeWrite): VersionVector {
  return withDot(merge(seen, write.context), write.dot);
}

/** The same value with a larger version vector. Its index does not change. */
function withVector<Row extends ItemRow>(item: Row, vector: VersionVector): Row {
  return { ...item, version: { ...item.version, vector } };
}

/** What a resolver knows about each of two conflicting writes. */
interface Contender {
  readonly hlc: Timestamp;
  readonly dot: Dot;
}

export interface Resolver {
  readonly name: Settings['resolver'];
  readonly policyOf: (key: string) => ConflictPolicy;
  /** The number of concurrent values that the policy `siblings` keeps. */
  readonly siblingsMax: number;
  /** True when `incoming` replaces `current`. */
  incomingWins(conflict: { readonly current: Contender; readonly incoming: Contender }): boolean;
  /** A comparator that sorts the latest write first. */
  readonly latestFirst: (a: Contender, b: Contender) => number;
}

/** The write with the greater (hlc, origin, counter) wins. */
export const lastWriteWins: Resolver = {
  name: 'lww',
  policyOf: () => 'lww',
  siblingsMax: limits.siblingsMax,
  incomingWins: ({ current, incoming }) => latestFirst(incoming, current) < 0,
  latestFirst,
};

/**
 * Creates the resolver that decides which of two concurrent writes of a key wins. `rules` select other
 * policies for some keys. The decision may depend only on the two writes, because every replica makes it
 * independently.
 */
export function resolverWith(
  rules: ConflictRules,
  siblingsMax: number = limits.siblingsMax,
): Resolver {
  return { ...lastWriteWins, siblingsMax, policyOf: (key) => policyOf(rules, key) };
}

function latestFirst(a: Contender, b: Contender): number {
  return (
    compareTimestamps(b.hlc, a.hlc) ||
    compareIds(b.dot.origin, a.dot.origin) ||
    b.dot.counter - a.dot.counter
  );
}

/** The write that the item's value comes from. */
export function dotOf(item: ItemRow): Dot {
  return item.dot ?? { origin: logOrigin, counter: item.version.index };
}

export function contenderOf(item: ItemRow): Contender {
  return { hlc: item.version.hlc, dot: dotOf(item) };
}

type Version = Omit<Sibling, 'value'> & { readonly value: Uint8Array | null };

/**
 * Merges a tentative write into a key with the policy `siblings`. All values that the writer has not seen
 * are kept, the latest first. Only a value with a TTL stays in front, because the key's TTL is that of its
 * first value.
 */
function mergeSibling(question: MergeQuestion): MergeDecision {
  const { current, write, at } = question;
  const { dot: own, hlc: writtenAt, value: written } = write;
  const incoming = { dot: own, value: { dot: own, hlc: writtenAt, value: written } };
  const set = current === null ? undefined : setOf(current);
  const merged = add(set, write.context, incoming);
  const live = values(merged).filter(isLive).sort(question.resolver.latestFirst);
  const expiring = question.hasTtl ? live.findIndex(({ dot }) => dot.origin === logOrigin) : -1;
  if (expiring > 0) live.unshift(...live.splice(expiring, 1));
  const [first, ...others] = live.slice(0, question.resolver.siblingsMax);
  const dropped = live[question.resolver.siblingsMax];
  const { dot, hlc, value } = first ?? incoming.value;
  const version = { index: at.index, term: at.term, vector: context(merged), hlc };
  const item: KeyRow = { kind: 'item', key: write.key, value, version, dot };
  return {
    outcome: others.length > 0 ? 'won' : 'replaced',
    item: others.length > 0 ? { ...item, siblings: others } : item,
    conflict: dropped === undefined ? null : conflictWith(item, dropped),
    keepsTtl: expiring >= 0,
  };
}

/** The size of the row's values that would stay as siblings of a write with this context. */
export function countUnseenBytes(row: KeyRow, seen: VersionVector): number {
  const unseen = values(setOf(row)).filter(({ dot }) => !covers(seen, dot));
  return unseen.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

function conflictWith({ key, version, dot, value }: KeyRow, loser: Sibling): NewConflict {
  const winner = { dot, hlc: version.hlc, isDelete: value === null };
  return { key, loser, winner, index: version.index };
}

function setOf(row: KeyRow): DottedSet<Version> {
  const { value, version, siblings = [] } = row;
  const own = { dot: dotOf(row), hlc: version.hlc, value };
  const versions = [own, ...siblings].map((each) => ({ dot: each.dot, value: each }));
  return { context: version.vector, versions };
}

function isLive(version: Version): version is Sibling {
  return version.value !== null;
}

/** Merges an increment by adding it to the current value, because the order of increments does not matter. */
function mergeIncrement(question: MergeQuestion, delta: number): MergeDecision {
  const { current, write, at } = question;
  const before = current === null || current.value === null ? 0 : parseDecimal(current.value);
  const number = before === null ? Number.NaN : before + delta;
  const seen = current === null ? write.context : merge(current.version.vector, write.context);
  const vector = withDot(seen, write.dot);
  if (current !== null && !Number.isSafeInteger(number))
    return rejectIncrement(question, delta, vector);
  const hlc = current === null ? write.hlc : laterOf(current.version.hlc, write.hlc);
  const version = { index: at.index, term: at.term, vector, hlc };
  const value = formatDecimal(number);
  const item: KeyRow = { kind: 'item', key: write.key, value, version, dot: write.dot };
  return { outcome: 'replaced', item, conflict: null, keepsTtl: question.hasTtl === true };
}

/**
 * Records an increment as a lost conflict if it cannot be counted, for example because the value is not a
 * number.
 */
function rejectIncrement(
  { current, write, at }: MergeQuestion,
  delta: number,
  vector: VersionVector,
): MergeDecision {
  if (current === null) return { outcome: 'lost', item: null, conflict: null };
  const loser = { hlc: write.hlc, dot: write.dot, value: formatDecimal(delta) };
  const winner = { dot: dotOf(current), hlc: current.version.hlc, isDelete: false };
  return {
    outcome: 'lost',
    item: { ...current, version: { ...current.version, vector } },
    conflict: { key: write.key, loser, winner, index: at.index },
  };
}

interface Progress {
  /** All counters from 1 to this one are merged. */
  upTo: number;
  /** Invariant: all counters are greater than upTo + 1. */
  readonly above: Set<number>;
}

/**
 * The tentative writes that the log has merged: for each origin a counter up to which all are
 * merged, and the few above it that arrived out of order. This set is kept when tombstones are
 * purged, so a late duplicate of a merge never has an effect.
 */
export class MergedDots {
  readonly #byOrigin = new Map<Origin, Progress>();
  readonly #vectorOriginsMax: number;

  constructor(vectorOriginsMax: number) {
    this.#vectorOriginsMax = vectorOriginsMax;
  }

  has(dot: Dot): boolean {
    const progress = this.#byOrigin.get(dot.origin);
    if (progress === undefined) return false;
    return dot.counter <= progress.upTo || progress.above.has(dot.counter);
  }

  /** All counters of `origin` up to this one are merged; 0 when the first is not. */
  upTo(origin: Origin): number {
    return this.#byOrigin.get(origin)?.upTo ?? 0;
  }

  /** True when counters above `upTo` are merged too. */
  hasGaps(origin: Origin): boolean {
    return (this.#byOrigin.get(origin)?.above.size ?? 0) > 0;
  }

  /** Returns false when the write was merged before. */
  add(dot: Dot): boolean {
    assert(dot.origin !== logOrigin && dot.counter >= 1, () => `not tentative: ${dot.origin}`);
    if (this.has(dot)) return false;
    const progress = this.#progressOf(dot.origin);
    progress.above.add(dot.counter);
    while (progress.above.delete(progress.upTo + 1)) progress.upTo += 1;
    return true;
  }

  /**
   * Shrinks the item's version vector if it has too many origins (writers). It keeps the origin of the item's
   * own value, and origins whose writes may not all be merged yet, up to a hard limit. If that limit drops a
   * needed origin, one of its writes may later be reported as a conflict, but is not lost.
   */
  trimmed<Row extends ItemRow>(item: Row): Row {
    const { vector } = item.version;
    if (originCount(vector) <= this.#vectorOriginsMax) return item;
    const own = dotOf(item).origin;
    let room = limits.vectorOriginsCut - 1;
    const isKept = (origin: Origin, counter: number) =>
      origin === own || (origin !== logOrigin && counter > this.upTo(origin) && room-- > 0);
    return withVector(item, onlyOrigins(vector, isKept));
  }

  toRows(): MachineRow['merged'] {
    return [...this.#byOrigin]
      .sort(([a], [b]) => compareIds(a, b))
      .map(([origin, { upTo, above }]) => ({
        origin,
        upTo,
        above: [...above].sort((a, b) => a - b),
      }));
  }

  restore(rows: MachineRow['merged']): void {
    this.#byOrigin.clear();
    for (const { origin, upTo, above } of rows) {
      this.#byOrigin.set(origin, { upTo, above: new Set(above) });
    }
  }

  #progressOf(origin: Origin): Progress {
    const known = this.#byOrigin.get(origin);
    if (known !== undefined) return known;
    const fresh: Progress = { upTo: 0, above: new Set() };
    this.#byOrigin.set(origin, fresh);
    return fresh;
  }
}

export interface ConflictBounds {
  readonly conflictsMax: number;
  readonly conflictBytesMax: number;
}

/**
 * Writes that lost a conflict, for `dsys conflicts`. The latest ones are kept, limited by number
 * and bytes.
 */
export class Conflicts {
  readonly #bounds: ConflictBounds;
  /** Sorted by number. */
  readonly #rows = new Map<number, ConflictRow>();
  readonly #changed = new Set<number>();
  #bytes = 0;
  #next = 1;

  constructor(bounds: ConflictBounds) {
    this.#bounds = bounds;
  }

  /** The number of the next conflict. The total number of conflicts is one less. */
  get next(): number {
    return this.#next;
  }

  get count(): number {
    return this.#rows.size;
  }

  get changed(): number {
    return this.#changed.size;
  }

  add(conflict: NewConflict): void {
    const row: ConflictRow = { kind: 'conflict', number: this.#next, ...conflict };
    this.#next += 1;
    this.#set(row);
    this.#changed.add(row.number);
    this.#dropOldest();
  }

  rows(): ConflictRow[] {
    return [...this.#rows.values()];
  }

  restore(options: { readonly rows: readonly ConflictRow[]; readonly next: number }): void {
    this.#rows.clear();
    this.#changed.clear();
    this.#bytes = 0;
    for (const row of [...options.rows].sort((a, b) => a.number - b.number)) this.#set(row);
    this.#next = options.next;
  }

  takeChanges(into: ChangedRows): void {
    for (const number of this.#changed) {
      const row = this.#rows.get(number);
      if (row === undefined) into.removed.push({ kind: 'conflict', number });
      else into.rows.push(row);
    }
    this.#changed.clear();
  }

  #set(row: ConflictRow): void {
    this.#rows.set(row.number, row);
    this.#bytes += row.loser.value?.length ?? 0;
  }

  #dropOldest(): void {
    for (const row of this.#rows.values()) {
      const isOver =
        this.#rows.size > this.#bounds.conflictsMax || this.#bytes > this.#bounds.conflictBytesMax;
      if (!isOver || this.#rows.size === 1) return;
      this.#rows.delete(row.number);
      this.#bytes -= row.loser.value?.length ?? 0;
      this.#changed.add(row.number);
    }
  }
}

export interface ConflictPage {
  readonly conflicts: readonly Conflict[];
  readonly next: number | null;
}

/** Returns the page of conflicts after `number`. It has at least one conflict if there is any. */
export function conflictPage(
  rows: readonly ConflictRow[],
  number: number,
  { bytesMax, itemOf }: { readonly bytesMax: number; itemOf(key: string): ItemRow | null },
): ConflictPage {
  const conflicts: Conflict[] = [];
  let bytes = 0;
  let last = number;
  for (const row of rows) {
    if (row.number <= number) continue;
    const conflict = conflictOf(row, itemOf(row.key));
    bytes += (conflict.loser.value?.length ?? 0) + (conflict.winner.value?.length ?? 0);
    if (conflicts.length > 0 && bytes > bytesMax) return { conflicts, next: last };
    conflicts.push(conflict);
    last = row.number;
  }
  return { conflicts, next: null };
}

/**
 * Converts a stored row to a conflict. The row lacks the winner's value, so the key's present value is
 * used, unless the key has been overwritten since.
 */
function conflictOf({ key, loser, winner }: ConflictRow, item: ItemRow | null): Conflict {
  const { dot, hlc, isDelete } = winner;
  const value = item?.value ?? null;
  const present = item === null ? null : dotOf(item);
  const isPresent = present?.origin === dot?.origin && present?.counter === dot?.counter;
  // If the winner was a delete, a missing tombstone proves nothing, because it may have been purged. So the
  // delete counts as overwritten only if the key has a value now.
  const isOverwritten = isDelete ? value !== null : !isPresent;
  return { key, loser, winner: { value: isOverwritten ? null : value, dot, hlc }, isOverwritten };
}

/**
 * Cleans the version vector that a client sent with its write. It removes what the client cannot have seen in
 * this group: log positions from `at` on, and writes of other groups. Such entries appear if the client read
 * the vector from a different key or cluster.
 */
export function knownAt(context: VersionVector, group: GroupId, at: Position): VersionVector {
  return onlyOrigins(context, (origin, counter) =>
    origin === logOrigin ? counter < at.index : mayWriteIn(group, origin),
  );
}

const minus = 0x2d;

const zero = 0x30;

/** The length of the longest safe integer, "-9007199254740991". */
const bytesMax = 17;

/**
 * Parses a safe integer in the form that `formatDecimal` writes. Returns null for anything else, including
 * "007", "1.0", "5\n" and "-0".
 */
export function parseDecimal(bytes: Uint8Array): number | null {
  const negative = bytes[0] === minus;
  const first = negative ? 1 : 0;
  if (bytes.length === first || bytes.length > bytesMax) return null;
  if (bytes[first] === zero && bytes.length > 1) return null;
  let number = 0;
  for (let at = first; at < bytes.length; at++) {
    const digit = (bytes[at] ?? 0) - zero;
    if (digit < 0 || digit > 9) return null;
    number = number * 10 + digit;
  }
  if (!Number.isSafeInteger(number)) return null;
  return negative ? -number : number;
}

export function formatDecimal(number: number): Uint8Array {
  const text = String(number === 0 ? 0 : number);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
