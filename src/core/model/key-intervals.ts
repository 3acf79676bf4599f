// The order of keys, and intervals of them. Keys are ordered by their code points, which is the order of
// their UTF-8 bytes, as in etcd and the storage engine.

import { firstWhere } from './binary-search.ts';
import type { KeyRange } from './key-range.ts';
import type { ScanBounds } from './scan-operation.ts';

/** The keys from `from` on, and below `before` unless that is null. */
export type Interval = Pick<KeyRange, 'from' | 'before'>;

export const allKeys: Interval = { from: '', before: null };

/** `<` compares UTF-16 code units. It gives another order only if both keys have one of these. */
const highUnit = /[\ud800-\uffff]/;

export function hasHighUnit(key: string): boolean {
  return highUnit.test(key);
}

export function precedes(a: string, b: string): boolean {
  if (!hasHighUnit(a) || !hasHighUnit(b)) return a < b;
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return (a.codePointAt(at) ?? -1) < (b.codePointAt(at) ?? -1);
}

/** Sorts in place. V8 is twice as fast without a comparison function. */
export function sortKeys(keys: string[]): string[] {
  return keys.some(hasHighUnit) ? keys.sort((a, b) => (precedes(a, b) ? -1 : 1)) : keys.sort();
}

/** The position of `key` in the sorted `keys`, or where it would be inserted. */
export function lowerBound(keys: SortedKeys, key: string): number {
  return firstWhere(
    keys,
    hasHighUnit(key) ? (each) => !precedes(each, key) : (each) => each >= key,
  );
}

type SortedKeys = Parameters<typeof firstWhere<string>>[0];

/** Where the interval begins and ends in the sorted `keys`. */
export function locate(keys: SortedKeys, { from, before }: Interval): [start: number, end: number] {
  const start = lowerBound(keys, from);
  return [start, before === null ? keys.length : Math.max(start, lowerBound(keys, before))];
}

/** The first `count` of the sorted `keys` in the interval, or the last ones in descending order. */
export function sliceIn(
  keys: readonly string[],
  interval: Interval,
  count: number,
  isReversed = false,
): string[] {
  const [start, end] = locate(keys, interval);
  if (isReversed) return keys.slice(Math.max(start, end - count), end).reverse();
  return keys.slice(start, Math.min(end, start + count));
}

export function contains({ from, before }: Interval, key: string): boolean {
  return !precedes(key, from) && (before === null || precedes(key, before));
}

export function isEmpty(interval: Interval): boolean {
  return !contains(interval, interval.from);
}

export function intersect(a: Interval, b: Interval): Interval {
  const isFirstEnd = b.before === null || (a.before !== null && precedes(a.before, b.before));
  return {
    from: precedes(a.from, b.from) ? b.from : a.from,
    before: isFirstEnd ? a.before : b.before,
  };
}

export function intervalOf(range: ScanBounds | KeyRange): Interval {
  const { prefix, before = null } = range;
  // A null character gives the lowest key above `after`.
  const from = 'from' in range ? range.from : range.after === null ? '' : `${range.after}\0`;
  return intersect({ from, before }, { from: prefix, before: endOfPrefix(prefix) });
}

/** The lowest key above all keys with the prefix, or null if there is none. */
function endOfPrefix(prefix: string): string | null {
  const characters = [...prefix];
  const at = characters.findLastIndex((each) => each !== '\u{10ffff}');
  const last = characters[at]?.codePointAt(0);
  if (last === undefined) return null;
  return (
    characters.slice(0, at).join('') + String.fromCodePoint(last === 0xd7ff ? 0xe000 : last + 1)
  );
}
