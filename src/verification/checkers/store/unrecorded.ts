// Makes assumptions about what a key held before the history began, and what unrecorded clients wrote. This
// applies only to histories that do not claim to be complete. Every assumption is reported, because a value
// that a node invented looks the same.

import { canonical, type Json } from '../history/json.ts';
import { type Access, endOf, isWrite, valuesFound, valueWritten } from './accesses.ts';

/** A value that was read before any recorded operation had begun to write it. */
export interface UnwrittenValue {
  readonly value: Json;
  /** The first access that read the value. */
  readonly access: Access;
}

export interface Assumptions {
  /** The values that the key may have had at first, the most likely one first. */
  readonly initials: readonly Json[];
  readonly unwritten: readonly UnwrittenValue[];
  /** The unwritten value that may be the key's initial value. */
  readonly inherited: UnwrittenValue | undefined;
  /**
   * Assumed writes for the other unwritten values. None for a counter, where they would excuse every lost
   * or repeated increment.
   */
  readonly writes: readonly Access[];
}

/** Stands for an initial value that nobody has read. */
const unreadValue = { unread: true };

export function assumptionsOf(accesses: readonly Access[]): Assumptions {
  const done = accesses.filter(({ f, outcome }) => outcome === 'ok' && f !== 'read-one');
  // Find out which operations may have been the first to take effect, and so may have seen the initial value.
  // These are the ones that were called before any operation had returned.
  const firstEnd = done.reduce((first, each) => Math.min(first, endOf(each)), Infinity);
  const isEarly = ({ times }: Access): boolean => times[0] <= firstEnd;
  const isCounter = accesses.some(({ f }) => f === 'incr');
  const found = unwrittenValues(accesses, done);
  const inherited = found.find(({ access }) => isEarly(access));
  const others = isCounter ? [] : found.filter((each) => each !== inherited);
  const failedCas = accesses.find(({ f, outcome }) => f === 'cas' && outcome === 'fail');
  const initials = [
    inherited?.value ?? null,
    null,
    ...done.filter(isEarly).flatMap((each) => valuesFound(each).slice(0, 1)),
    ...(failedCas === undefined ? [] : [unreadValue]),
  ];
  return {
    initials: [...new Map(initials.map((each) => [canonical(each), each])).values()],
    unwritten: inherited === undefined ? others : [inherited, ...others],
    inherited,
    writes: others.map(({ value, access }) => ({
      ...access,
      f: 'write',
      client: null,
      input: value,
      output: null,
      expiry: undefined,
      outcome: 'unknown',
      // Let the assumed write begin when the read of its value was called, or at an earlier failed cas, which
      // it may explain. No other earlier operation can depend on this write.
      times: [Math.min(access.times[0], failedCas?.times[0] ?? Infinity), null],
      isImplied: true,
    })),
  };
}

function unwrittenValues(
  accesses: readonly Access[],
  done: readonly Access[],
): readonly UnwrittenValue[] {
  const firstWrites = firstWritesOf(accesses);
  const unwritten = new Map<string, UnwrittenValue>();
  for (const access of done) {
    const [value = null] = valuesFound(access);
    const write = firstWrites.get(canonical(value));
    const isWritten = write !== undefined && write !== access && write.times[0] <= endOf(access);
    if (value !== null && !isWritten && !unwritten.has(canonical(value)))
      unwritten.set(canonical(value), { value, access });
  }
  return [...unwritten.values()];
}

/** Returns the first write of each value, by its canonical text. */
export function firstWritesOf(accesses: readonly Access[]): ReadonlyMap<string, Access> {
  const first = new Map<string, Access>();
  for (const write of accesses.filter(isWrite).reverse()) {
    const value = valueWritten(write);
    if (value !== undefined) first.set(canonical(value), write);
  }
  return first;
}
