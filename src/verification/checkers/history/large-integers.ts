// Handles integers beyond 2^53 in histories. Such values are compared by their digits, and such timestamps
// are made smaller by subtracting a common origin. Checkers that calculate with values cannot use these
// integers, and report that.

import { isLargeInteger } from '../../../foundation/input/exact-json.ts';
import type { Workload } from '../models.ts';
import type { Row } from './file-rows.ts';
import { type Malformed, malformed, type Operation } from './history.ts';
import { isList, isMap, type Json } from './json.ts';

/**
 * Large timestamps are made smaller by subtracting a multiple of this. A shifted time then keeps its last 15
 * digits, so the user can still find it in the file.
 */
const originStep = 10n ** 15n;

/** What to subtract from all times of a file, given its first one. */
export function timeOriginOf(first: Json | undefined): bigint {
  const time = isLargeInteger(first) ? BigInt(first) : 0n;
  return time - (time % originStep);
}

/** Subtracts the origin from all integers in these fields. */
export function withShiftedTimes(row: Row, fields: readonly string[], origin: bigint): Row {
  if (origin === 0n) return row;
  const map = { ...row.map };
  for (const field of fields) if (field in map) map[field] = shifted(map[field] ?? null, origin);
  return { map, line: row.line };
}

function shifted(value: Json, origin: bigint): Json {
  if (isList(value)) return value.map((each) => shifted(each, origin));
  if (isMap(value))
    return Object.fromEntries(
      Object.entries(value).map(([key, each]) => [key, shifted(each, origin)]),
    );
  const digits = String(value);
  if (!/^-?\d+$/.test(digits)) return value;
  const time = Number(BigInt(digits) - origin);
  // A time too far from the origin stays text, and is refused.
  return Number.isSafeInteger(time) ? time : digits;
}

/** The numbers with which each checker calculates, and which must therefore be exact. */
const operands: Partial<Record<Workload, (operation: Operation) => readonly Json[]>> = {
  counter: ({ input, output }) => [input, output],
  'converging-counter': ({ input, output }) => [input, output],
  bank: ({ f, output }) => (f === 'read' ? valuesOf(output) : []),
};

function valuesOf(value: Json): readonly Json[] {
  return typeof value === 'object' && value !== null ? Object.values(value) : [];
}

/** Finds the first amount or balance that the checker of this workload would round. */
export function findInexact(
  operations: readonly Operation[],
  workload: Workload,
): Malformed | null {
  const operandsOf = operands[workload];
  if (operandsOf === undefined) return null;
  const expected = `integers and sums within ±(2^53 - 1) (model ${workload})`;
  // Add up the absolute values. If that total is exact, so is every sum that a checker can calculate.
  let added = 0;
  for (const operation of operations) {
    const { f, input, outcome, line } = operation;
    const numbers = operandsOf(operation);
    const large = numbers.find(isLargeInteger);
    if (large !== undefined) return malformed(line, expected, String(large));
    if (f === 'add' && outcome !== 'fail') added += absoluteSum([input]);
    const sum = workload === 'bank' ? absoluteSum(numbers) : added;
    if (sum > Number.MAX_SAFE_INTEGER) return malformed(line, expected, 'a larger sum');
  }
  return null;
}

function absoluteSum(numbers: readonly Json[]): number {
  return numbers.reduce<number>((sum, each) => sum + Math.abs(Number(each)), 0);
}
