// Splits the operations of a key-value store by key. An access is what one operation did to one key, in
// the terms of a register: a transaction that reads and writes a key becomes a cas of that key.

import { firstWhere } from '../../../core/model/binary-search.ts';
import type { Expiry, Operation } from '../history/history.ts';
import { canonical, isList, type Json } from '../history/json.ts';
import { observedBy, writtenBy } from '../linearizability/register.ts';

export interface Access extends Operation {
  readonly key: string;
  /** The operation of the history; for an expiry, the write whose value expires. */
  readonly origin: Operation;
  readonly expiry?: Expiry | undefined;
  /** True if no client has asked for it: an expiry, or a write by an unrecorded client. */
  readonly isImplied?: true;
}

/** The accesses of each key, in the order of their calls. */
export function accessesByKey(
  operations: readonly Operation[],
): ReadonlyMap<string, readonly Access[]> {
  return Map.groupBy(operations.flatMap(accessesOf), ({ key }) => key);
}

export function accessesOf(origin: Operation): readonly Access[] {
  const access = (key: string, fields: Partial<Operation> = {}): Access => {
    const expiry = Object.hasOwn(origin.expires ?? {}, key) ? origin.expires?.[key] : undefined;
    return { ...origin, ...fields, key, origin, expiry };
  };
  if (origin.f !== 'txn') return [access(origin.key ?? '')];
  if (origin.outcome === 'fail') return [];
  const reads = new Map<string, Json>();
  const writes = new Map<string, Json>();
  for (const [f, key, value = null] of stepsOf(origin)) {
    if (f === 'w') writes.set(String(key), value);
    else if (!writes.has(String(key)) && !reads.has(String(key))) reads.set(String(key), value);
  }
  return [...new Set([...reads.keys(), ...writes.keys()])].map((key) => {
    const read = reads.get(key);
    const written = writes.get(key);
    if (written === undefined) return access(key, { f: 'read', input: null, output: read ?? null });
    if (read === undefined) return access(key, { f: 'write', input: written, output: null });
    return access(key, { f: 'cas', input: [read, written], output: null });
  });
}

export function stepsOf({ input }: Operation): readonly (readonly Json[])[] {
  return isList(input) ? input.filter(isList) : [];
}

/** Parses a counter's value. A missing key counts as 0, and anything but an integer gives null. */
export function integerOf(value: Json): number | null {
  if (value === null) return 0;
  const isInteger = typeof value !== 'object' && /^-?\d+$/.test(String(value));
  return isInteger ? Number(value) : null;
}

/**
 * Returns the candidates for the value that the access saw; it certainly saw one of them. Empty if it read
 * nothing.
 */
export function valuesFound(access: Operation): readonly Json[] {
  if (access.f !== 'incr') {
    const value = observedBy(access);
    return value === undefined ? [] : [value];
  }
  if (access.outcome !== 'ok') return [];
  const before = Number(access.output) - Number(access.input);
  return before === 0 ? [null, '0'] : [String(before)];
}

export function isWrite({ f, outcome }: Operation): boolean {
  return outcome !== 'fail' && f !== 'read' && f !== 'read-one';
}

/**
 * Returns the written value. Undefined for an increment without a response, which may have written any
 * number.
 */
export function valueWritten(access: Operation): Json | undefined {
  if (access.f !== 'incr') return writtenBy(access);
  return access.outcome === 'ok' ? String(access.output) : undefined;
}

export function mayWrite(write: Operation, values: readonly Json[]): boolean {
  const written = valueWritten(write);
  if (written === undefined)
    return values.some((each) => each !== null && integerOf(each) !== null);
  return values.some((each) => each === written || canonical(each) === canonical(written));
}

/** When the access has certainly ended, in the time of the file. */
export function endOf({ times }: Operation): number {
  return times[1] ?? Number.POSITIVE_INFINITY;
}

/**
 * Returns a function that says by when a value from a given time was certainly overwritten. That is the
 * earliest return of any successful write that was called after that time. `writes` must be in call order.
 */
export function overwriteTimes(writes: readonly Operation[]): (after: number) => number {
  const done = writes.filter(({ outcome }) => outcome === 'ok');
  const earliestEnds = done.map(endOf);
  for (let at = done.length - 2; at >= 0; at--)
    earliestEnds[at] = Math.min(earliestEnds[at] ?? 0, earliestEnds[at + 1] ?? 0);
  return (after) =>
    earliestEnds[firstWhere(done, ({ times }) => times[0] > after)] ?? Number.POSITIVE_INFINITY;
}
