// Turns the calls that clients have recorded into the operations of a history, for the model `register`.
// Whatever cannot be checked is counted, with its reason.

import type { KeyAccess, RecordedCall } from '../../database/client/recording-client.ts';
import { listSome } from '../../foundation/phrases.ts';
import {
  mergeOmissions,
  type Omission,
  omissionReasons,
  type RunContext,
} from '../checkers/evidence.ts';
import type { Expiry } from '../checkers/history/history.ts';
import { type Json, show } from '../checkers/history/json.ts';
import type { WrittenOperation } from '../checkers/history/write-history.ts';
import { type ClockFacts, expiryWindows } from './expiry-windows.ts';
import { withMissingKeys } from './missing-keys.ts';

export interface RecordedOperations {
  readonly operations: readonly WrittenOperation[];
  /** Describes the calls that were left out of the operations. */
  readonly context: RunContext;
  /** Keys of which nothing can be checked, sorted. */
  readonly excluded: readonly string[];
}

/** Keeps only the last recorded line of each call, in call order, and adds the keys that scans missed. */
export function latestCalls(lines: readonly RecordedCall[]): readonly RecordedCall[] {
  const calls = new Map(lines.map((line) => [`${line.client} ${line.id}`, line]));
  return withMissingKeys([...calls.values()].sort((a, b) => a.call - b.call));
}

/**
 * Returns the calls for a history that starts at `startMicros`. Earlier reads are dropped. An earlier write
 * is kept with an unknown outcome, because it may have taken effect either before or after the start.
 */
export function callsSince(
  calls: readonly RecordedCall[],
  startMicros: number,
): readonly RecordedCall[] {
  return calls.flatMap((each) => {
    if (each.call >= startMicros || each.accesses.some(({ excluded }) => excluded)) return [each];
    return mayHaveWritten(each) ? [{ ...each, outcome: 'unknown', return: null }] : [];
  });
}

export function mayHaveWritten({ outcome, accesses }: RecordedCall): boolean {
  return (outcome === 'ok' || outcome === 'unknown') && accesses.some(isChange);
}

/**
 * Returns the keys whose last write no read has followed, so that its loss would go unnoticed. A read at
 * level `one` does not count, because it may be stale. `calls` must be in call order.
 */
export function unreadKeys(calls: readonly RecordedCall[]): readonly string[] {
  const writtenAt = new Map<string, number>();
  for (const each of calls)
    for (const access of each.accesses) {
      const last = writtenAt.get(access.key) ?? 0;
      const isRead = 'read' in access && each.outcome === 'ok' && each.consistency !== 'one';
      if (isRead && each.call >= last) writtenAt.delete(access.key);
      if (isChange(access) && mayHaveWritten(each))
        writtenAt.set(access.key, Math.max(last, each.return ?? each.call));
    }
  return [...writtenAt.keys()];
}

/**
 * Returns the doubt that remains if reading back these keys has failed. There is none if no acknowledged
 * write depends on them, because the other writes may be lost anyway.
 */
export function describeFailedReadBack(
  calls: readonly RecordedCall[],
  failed: readonly string[],
): string | null {
  const unread = new Set(unreadKeys(calls.filter((each) => outcomeOf(each) === 'ok')));
  const keys = failed.filter((key) => unread.has(key)).map(show);
  if (keys.length === 0) return null;
  return (
    `${listSome(keys, 3)} could not be read back, so a lost write would go unnoticed; ` +
    'run again, and start the nodes and heal the faults before the end'
  );
}

/** Converts the result of `latestCalls` to operations, with times in microseconds since `startMicros`. */
export function operationsOf(
  calls: readonly RecordedCall[],
  { startMicros, ...clocks }: ClockFacts & { readonly startMicros: number },
): RecordedOperations {
  const exclusions = exclusionsOf(calls);
  const valueAt = valuesByVersion(calls);
  const windowOf = expiryWindows(calls, clocks);
  const clients = new Map<string, number>();
  const operations: WrittenOperation[] = [];
  const omitted: Omission[] = [];
  let answered = 0;
  for (const call of calls.filter(({ f }) => f !== 'advance')) {
    const accesses = call.accesses
      .filter(({ key }) => !exclusions.has(key))
      .map((access) => withCondition(access, valueAt))
      .filter((access) => 'read' in access || isChange(access));
    const reason = omissionOf(call, accesses, exclusions);
    const outcome = outcomeOf(call);
    if (call.outcome !== 'unknown' && (reason !== null || outcome === 'unknown')) answered += 1;
    if (reason !== null) {
      omitted.push({ reason, operations: 1 });
      continue;
    }
    if (!clients.has(call.client)) clients.set(call.client, clients.size + 1);
    const since = (micros: number): number => Math.max(0, micros - startMicros);
    const expires = accesses.flatMap(({ key, ttlMs }): (readonly [string, Expiry])[] => {
      if (typeof ttlMs !== 'number') return ttlMs === undefined ? [] : [[key, ttlMs]];
      const [earliest, latest] = windowOf(call, ttlMs);
      return [[key, [since(earliest), latest === null ? null : since(latest)]]];
    });
    const version = accesses[0]?.version;
    operations.push({
      ...contentOf(call, accesses),
      client: clients.get(call.client) ?? 0,
      call: since(call.call),
      return: call.return === null ? null : since(call.return),
      outcome,
      ...(typeof call.node === 'string' && { node: call.node }),
      ...(call.f !== 'txn' && version !== undefined && { version }),
      ...(expires.length > 0 && { expires: Object.fromEntries(expires) }),
    });
  }
  const keys = [...exclusions].map(([key, reason]) => ({ reason, operations: 0, keys: [key] }));
  const context = { omitted: mergeOmissions([...omitted, ...keys]), answered };
  return { operations, context, excluded: [...exclusions.keys()].sort() };
}

/** Returns the keys that cannot be checked as registers, each with the reason. */
function exclusionsOf(calls: readonly RecordedCall[]): ReadonlyMap<string, string> {
  const exclusions = new Map<string, string>();
  const ranges = calls.flatMap(({ accesses }) => accesses.filter(({ isPrefix }) => isPrefix));
  for (const { f, consistency, outcome, accesses } of calls)
    for (const access of accesses) {
      const { key } = access;
      const { excluded } = ranges.find((range) => key.startsWith(range.key)) ?? access;
      if (excluded !== undefined && !access.isPrefix) exclusions.set(key, excluded);
      if (f === 'incr' && consistency === 'one' && outcome !== 'failed')
        exclusions.set(key, 'keys that were incremented at level one');
    }
  return exclusions;
}

function omissionOf(
  { f, outcome, accesses: all }: RecordedCall,
  accesses: readonly KeyAccess[],
  exclusions: ReadonlyMap<string, string>,
): string | null {
  if (f === 'lock' || f === 'watch') return 'locks and watches are not checked';
  // A version conflict says nothing about the value, because two versions may have the same value. The
  // exception is a refusal to create a key, which shows that the key exists.
  const foundKey = outcome === 'conflict' && f === 'write' && all[0]?.ifVersion === 0;
  if (outcome === 'failed' || (outcome === 'conflict' && !foundKey)) return omissionReasons.failed;
  if (accesses.length > 0) return null;
  if (outcome === 'unknown') return omissionReasons.unknown;
  return exclusions.get(all[0]?.key ?? '') ?? 'transactions that read and wrote no value';
}

/**
 * Returns the outcome for the history. A write at `one` is unknown: it is merged at any later time, and may
 * lose a conflict.
 */
function outcomeOf({ f, outcome, consistency }: RecordedCall): WrittenOperation['outcome'] {
  if (outcome === 'conflict' || outcome === 'failed') return 'fail';
  return consistency === 'one' && f !== 'read' ? 'unknown' : outcome;
}

const isChange = (access: KeyAccess): boolean => 'write' in access || 'delta' in access;

function contentOf(
  { f, consistency }: RecordedCall,
  accesses: readonly KeyAccess[],
): Pick<WrittenOperation, 'f' | 'key' | 'input' | 'output'> {
  if (f === 'txn') {
    const steps = (word: 'read' | 'write'): Json[] =>
      accesses.flatMap((each) =>
        word in each ? [[word[0] ?? '', each.key, each[word] ?? null]] : [],
      );
    return { f, key: null, input: [...steps('read'), ...steps('write')], output: null };
  }
  const [{ key, read, write = null, delta } = { key: '' }] = accesses;
  if (f === 'read')
    return { f: consistency === 'one' ? 'read-one' : f, key, input: null, output: read ?? null };
  if (delta !== undefined) return { f, key, input: delta, output: Number(write) };
  if (read !== undefined) return { f: 'cas', key, input: [read, write], output: null };
  return { f: write === null ? 'delete' : 'write', key, input: write, output: null };
}

type ValueAt = (key: string, version: number) => string | null | undefined;

/**
 * Turns the `ifVersion` condition of a write into a read of the value that has that version. If no call has
 * seen that version, the value is unknown and the access stays as it is.
 */
function withCondition(access: KeyAccess, valueAt: ValueAt): KeyAccess {
  const { key, ifVersion } = access;
  const read =
    ifVersion === 0 ? null : ifVersion === undefined ? undefined : valueAt(key, ifVersion);
  return read === undefined ? access : { ...access, read };
}

function valuesByVersion(calls: readonly RecordedCall[]): ValueAt {
  /** The value of each version. Undefined if calls disagree about it. */
  const values = new Map<string, string | null | undefined>();
  const nameOf = (key: string, version: number): string => `${version} ${key}`;
  for (const { accesses } of calls.filter(({ consistency }) => consistency !== 'one'))
    for (const { key, version, read, write = read } of accesses) {
      if (version === undefined) continue;
      const name = nameOf(key, version);
      values.set(name, values.has(name) && values.get(name) !== write ? undefined : write);
    }
  return (key, version) => values.get(nameOf(key, version));
}
