// What a quorum write does to a key. It is ordered after everything that the log contains, so it
// always takes effect and gets a greater timestamp: dropping an acknowledged write in favor of an
// older one would not be linearizable. The context only decides whether the replaced value is
// recorded as a conflict or, with the policy `siblings`, whether the write is refused.

import { covers, emptyVector, isOnlyLog, merge, withDot } from '../clocks/vector.ts';
import type { ItemRow, KeyRow, SessionResult } from '../model/applied-state.ts';
import {
  type GroupId,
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
