// A generated value cannot be compared itself, but how it relates to others can. A relation is checked only
// if the plain run and all its variants have it.
//
//   relation   what the runs without faults show              what then fails
//   distinct   the values of a column all differ              two invoices with one number
//   amount     an update moves a value by the same amount     a lost debit of a random balance
//   time       a time is as far from the clock in all runs    two payments that extend a subscription once

import { parseTimeMs, type TimedValue } from './times.ts';

export interface GeneratedCell extends TimedValue {
  /** The value before an update. */
  readonly previous: string | undefined;
}

export interface Relation {
  readonly kind: 'distinct' | 'amount' | 'time';
  /** Gets the cells of one place in an effect. */
  holds(cells: readonly GeneratedCell[]): boolean;
}

/** Floating-point numbers lose this share of their size in a subtraction. */
const rounding = 1e-12;

/** `cells` are those of one place in the plain run. A time may be off by `spanMs`. */
export function listRelations(
  cells: readonly GeneratedCell[],
  isTime: boolean,
  spanMs: number,
): readonly Relation[] {
  const size = cells.reduce((largest, { value }) => Math.max(largest, Math.abs(Number(value))), 0);
  // Requests that are sent at once may well store the same time.
  const relations: readonly Relation[] = isTime
    ? [
        { kind: 'time', holds: (actual) => areOnTime(cells, actual, spanMs) },
        { kind: 'amount', holds: isNear(cells, (cell) => amountOf(cell, parseTimeMs), 1) },
      ]
    : [
        { kind: 'amount', holds: isNear(cells, (cell) => amountOf(cell, Number), size * rounding) },
        { kind: 'distinct', holds: areDistinct },
      ];
  return relations.filter(({ holds }) => holds(cells));
}

/** Real runs are minutes apart, so a time must be either the same, or as far from its own request. */
function areOnTime(
  expected: readonly TimedValue[],
  actual: readonly TimedValue[],
  spanMs: number,
): boolean {
  const [ours = [], theirs = []] = [expected, actual].map((cells) =>
    cells.map(({ value }) => parseTimeMs(value)).sort((a, b) => a - b),
  );
  const { sentMs = 0, lastedMs = 0 } = actual[0]?.clock ?? {};
  const elapsedMs = sentMs - (expected[0]?.clock?.sentMs ?? sentMs);
  // A restart can take longer than `spanMs`, and the retry then stores a later time.
  const shifts = [0, elapsedMs, elapsedMs + lastedMs];
  return theirs.every((ms, at) =>
    shifts.some((shift) => Math.abs(ms - Number(ours[at]) - shift) <= spanMs),
  );
}

function amountOf({ value, previous }: GeneratedCell, parse: (text: string) => number): number {
  return previous === undefined ? Number.NaN : parse(value) - parse(previous);
}

function areDistinct(cells: readonly GeneratedCell[]): boolean {
  return new Set(cells.map(({ value }) => value)).size === cells.length;
}

/** The rows may have generated keys, so their measures are compared by size. NaN is near nothing. */
function isNear(
  expected: readonly GeneratedCell[],
  measure: (cell: GeneratedCell) => number,
  tolerance: number,
): Relation['holds'] {
  const sort = (cells: readonly GeneratedCell[]) => cells.map(measure).sort((a, b) => a - b);
  const wanted = sort(expected);
  return (cells) =>
    sort(cells).every((each, at) => Math.abs(each - Number(wanted[at])) <= tolerance);
}
