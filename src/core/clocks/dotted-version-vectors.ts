// Dotted version vectors (Preguiça et al. 2012): the concurrent values of a key, each with the dot of its
// write, and one vector for everything that the key has seen. A write replaces the values that its context
// covers. All others were written concurrently, and stay beside it as siblings.
//
//   add(∅, {}, a¹)          {n1: 1}     a¹
//   add(…, {}, b²)          {n1: 2}     a¹ b²     the writer of b had not seen a
//   add(…, {n1: 2}, c³)     {n1: 3}     c³        the writer of c had seen both
//
// Sets are immutable. `undefined` is a key that was never written.

import type { Dot, VersionVector } from '../model/ids.ts';
import { covers, emptyVector, merge, withDot } from './vector.ts';

export interface DottedValue<Value> {
  readonly dot: Dot;
  readonly value: Value;
}

export interface DottedSet<Value> {
  /** Invariant: covers the dots of all versions. */
  readonly context: VersionVector;
  readonly versions: readonly DottedValue<Value>[];
}

/** What a reader of the set has seen. A writer passes it to `add`. */
export function context<Value>(set: DottedSet<Value> | undefined): VersionVector {
  return set?.context ?? emptyVector;
}

/** More than one value: the writes were concurrent. */
export function values<Value>(set: DottedSet<Value> | undefined): Value[] {
  return set?.versions.map(({ value }) => value) ?? [];
}

/** Adds a write whose client had read the context `seen`. Has no effect if the set already knows its dot. */
export function add<Value>(
  set: DottedSet<Value> | undefined,
  seen: VersionVector,
  version: DottedValue<Value>,
): DottedSet<Value> {
  if (set !== undefined && covers(set.context, version.dot)) return set;
  const concurrent = set?.versions.filter(({ dot }) => !covers(seen, dot)) ?? [];
  return {
    context: withDot(merge(context(set), seen), version.dot),
    versions: [...concurrent, version],
  };
}
