// What a quorum write does to a key. It is ordered after everything that the log contains, so it
// always takes effect and gets a greater timestamp: dropping an acknowledged write in favor of an
// older one would not be linearizable. The context only decides whether the replaced value is
// recorded as a conflict or, with the policy `siblings`, whether the write is refused.

import { covers, emptyVector, isOnlyLog, merge, withDot } from '../clocks/vector.ts';
import {
  type ExpiryRow,
  type ItemRow,
  type KeyRow,
  RowTable,
  type SessionResult,
} from '../model/applied-state.ts';
import {
  type GroupId,
  type LogIndex,
  logOrigin,
  type Timestamp,
  type Version,
  type VersionVector,
} from '../model/ids.ts';
import type { WriteOperation } from '../model/operation.ts';
import { ownBytes, sameBytes } from './hash.ts';
import {
  contenderOf,
  formatDecimal,
  knownAt,
  type NewConflict,
  type Position,
  parseDecimal,
} from './merges.ts';

interface WriteQuestion {
  readonly group: GroupId;
  readonly current: KeyRow | null;
  readonly operation: WriteOperation;
  readonly at: Position;
  /** Greater than the timestamp of `current`. */
  readonly hlc: Timestamp;
  /** See `WriteCommand`. */
  readonly keepsUnseen?: boolean | undefined;
  /** The version of a key that only the log has written. All keys of an entry share it, to save memory. */
  readonly logVersion?: Version | undefined;
}

interface WriteDecision {
  readonly result: SessionResult;
  /** The new row of the key; null when the write was refused. */
  readonly item: ItemRow | null;
  readonly conflict: NewConflict | null;
}

type PutOrDelete = Exclude<WriteOperation, { kind: 'increment' }>;

export function decideWrite(question: WriteQuestion): WriteDecision {
  const { operation } = question;
  if (operation.kind === 'increment') return decideIncrement(question, operation.delta);
  return decidePutOrDelete(question, operation);
}

/**
 * A delete leaves a tombstone even if there was no value: an older tentative write may still arrive
 * and must lose against it.
 */
function decidePutOrDelete(question: WriteQuestion, operation: PutOrDelete): WriteDecision {
  const { current, group, at } = question;
  const found = liveVersion(current);
  const isConditional = operation.ifVersion !== null;
  if (isConditional && operation.ifVersion !== (found?.index ?? 0)) {
    return refused('condition-failed', found);
  }
  // Ignore the context of a conditional write. Its condition names the current version, which proves that the
  // writer has seen the current value.
  const context =
    isConditional || operation.context === null ? null : knownAt(operation.context, group, at);
  const value = operation.kind === 'put' ? ownBytes(operation.value) : null;
  // If the writer sent a context, find a value that it has not seen, which is recorded as a conflict.
  const unseen = context === null ? undefined : versionsOf(current).find(isUnseenBy(context));
  if (question.keepsUnseen && unseen !== undefined && unseen.value !== null)
    return refused('condition-failed', found);
  const { result, item } = written({
    question,
    value,
    context: context ?? emptyVector,
    number: null,
  });
  return {
    result,
    item,
    conflict: unseen === undefined ? null : overwritten(question, unseen, value),
  };
}

function decideIncrement(question: WriteQuestion, delta: number): WriteDecision {
  const { current } = question;
  const before = current === null || current.value === null ? 0 : parseDecimal(current.value);
  const number = before === null ? Number.NaN : before + delta;
  const dropsValues =
    question.keepsUnseen && current?.siblings?.some(({ value }) => value !== null);
  if (dropsValues || !Number.isSafeInteger(delta) || !Number.isSafeInteger(number)) {
    return refused('not-a-number', liveVersion(current));
  }
  return written({ question, value: formatDecimal(number), context: emptyVector, number });
}

function written(options: {
  readonly question: WriteQuestion;
  readonly value: Uint8Array | null;
  readonly context: VersionVector;
  readonly number: number | null;
}): WriteDecision {
  const { question, value, number } = options;
  const { current, operation, at, hlc } = question;
  const seen = merge(current?.version.vector ?? emptyVector, options.context);
  const vector = withDot(seen, { origin: logOrigin, counter: at.index });
  const version: Version =
    question.logVersion !== undefined && isOnlyLog(vector)
      ? question.logVersion
      : { index: at.index, term: at.term, vector, hlc };
  return {
    result: { kind: 'written', version, number },
    item: { kind: 'item', key: operation.key, value, version, dot: null },
    conflict: null,
  };
}

function refused(
  reason: 'condition-failed' | 'not-a-number',
  version: Version | null,
): WriteDecision {
  return { result: { kind: 'refused', reason, version }, item: null, conflict: null };
}

function overwritten(
  { operation, at, hlc }: WriteQuestion,
  loser: NewConflict['loser'],
  value: Uint8Array | null,
): NewConflict | null {
  if (sameBytes(loser.value, value)) return null;
  return {
    key: operation.key,
    loser,
    winner: { dot: { origin: logOrigin, counter: at.index }, hlc, isDelete: value === null },
    index: at.index,
  };
}

/** The value and its siblings. */
function versionsOf(row: KeyRow | null): readonly NewConflict['loser'][] {
  if (row === null) return [];
  return [{ ...contenderOf(row), value: row.value }, ...(row.siblings ?? [])];
}

function isUnseenBy(context: VersionVector): (version: NewConflict['loser']) => boolean {
  return ({ dot }) => dot !== null && !covers(context, dot);
}

/** null when the key has no value. */
function liveVersion(current: ItemRow | null): Version | null {
  return current === null || current.value === null ? null : current.version;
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

  /** The key has a new value or was deleted. `at`: when it expires; null: never; undefined: as before. */
  onWritten(key: string, version: LogIndex, at: number | null | undefined): void {
    const known = this.table.get(key);
    const next = at === undefined ? (known?.at ?? null) : at;
    if (known !== undefined) this.#removeFromSlot(known);
    if (next === null) this.table.delete(key);
    else {
      const row: ExpiryRow = { kind: 'expiry', key, version, at: next };
      this.table.set(row);
      this.#addToSlot(row);
    }
  }

  /** When this value expires; undefined: never. */
  timeOf({ key, version }: Pick<KeyRow, 'key' | 'version'>): number | undefined {
    const row = this.table.count === 0 ? undefined : this.table.get(key);
    // If the version differs, a tentative write has replaced the value that had the TTL.
    return row?.version === version.index ? row.at : undefined;
  }

  /** Up to `countMax` values whose time has passed, without the keys that cannot be deleted now. */
  due(
    wallMs: number,
    { countMax, isLocked }: { countMax: number; isLocked: (key: string) => boolean },
  ): readonly ExpiryRow[] {
    const due: ExpiryRow[] = [];
    for (const slot of this.#slotsUntil(slotOf(wallMs))) {
      for (const key of this.#slots.get(slot) ?? []) {
        const row = this.table.get(key);
        if (row === undefined || row.at > wallMs || isLocked(key)) continue;
        if (due.push(row) >= countMax) return due;
      }
    }
    return due;
  }

  restore(rows: readonly ExpiryRow[]): void {
    this.table.restore(rows);
    this.#slots.clear();
    this.#firstSlot = Number.POSITIVE_INFINITY;
    for (const row of rows) this.#addToSlot(row);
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

  #addToSlot({ key, at }: ExpiryRow): void {
    const slot = slotOf(at);
    const keys = this.#slots.get(slot);
    if (keys === undefined) this.#slots.set(slot, new Set([key]));
    else keys.add(key);
    this.#firstSlot = Math.min(this.#firstSlot, slot);
  }

  #removeFromSlot({ key, at }: ExpiryRow): void {
    const slot = slotOf(at);
    const keys = this.#slots.get(slot);
    keys?.delete(key);
    if (keys?.size === 0) this.#slots.delete(slot);
  }
}

/** The maximum number of slots that one call visits. Later ones follow when these are empty. */
const slotsMax = 3600;

function slotOf(at: number): number {
  return Math.floor(at / slotMs);
}
