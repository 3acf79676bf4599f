// Compares the linearizability checker with an exhaustive one on thousands of small random
// histories. The values include null, as in histories of keys that do not exist yet.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Operation, Outcome } from '../../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../../src/verification/checkers/history/json.ts';
import { checkLinearizability } from '../../../../src/verification/checkers/linearizability/linearizability.ts';
import type { ObjectKind } from '../../../../src/verification/checkers/linearizability/model.ts';
import {
  multiRegister,
  mutex,
  register,
} from '../../../../src/verification/checkers/linearizability/register.ts';
import { type CheckerResult, stepBudget } from '../../../../src/verification/checkers/result.ts';
import { operation } from '../operations.ts';
import {
  executeOnMultiRegister,
  executeOnMutex,
  isLinearizableByBruteForce,
} from './brute-force.ts';

const runs = 4000;

function check(
  operations: readonly Operation[],
  { kind = register, initial = null }: { kind?: ObjectKind; initial?: Json } = {},
): CheckerResult {
  return checkLinearizability({
    kind,
    operations,
    conventions: { initials: [initial], nullReads: 'exact', failedCas: 'comparison' },
    budget: stepBudget(10_000),
  });
}

interface OperationContext {
  readonly f: string;
  readonly value: number;
  readonly other: number;
  readonly outcome: Outcome;
  readonly begin: number;
  readonly length: number;
}

const outcomes: Outcome[] = ['ok', 'ok', 'ok', 'ok', 'fail', 'unknown'];

const draws = (functions: readonly string[]): fc.Arbitrary<readonly OperationContext[]> =>
  fc.array(
    fc.record({
      f: fc.constantFrom(...functions),
      value: fc.nat({ max: 2 }),
      other: fc.nat({ max: 2 }),
      outcome: fc.constantFrom(...outcomes),
      begin: fc.nat({ max: 20 }),
      length: fc.nat({ max: 12 }),
    }),
    { minLength: 1, maxLength: 7 },
  );

/**
 * Ranks must be distinct, so operations with equal times are ordered by their position in the list.
 */
function operationsOf(
  list: readonly OperationContext[],
  valueOfDraw: (draw: OperationContext) => Json,
): Operation[] {
  return list
    .map((draw, at) => {
      const call = draw.begin * 100 + at;
      const end = (draw.begin + draw.length) * 100 + 50 + at;
      return operation(call, end, { ...askedBy(draw, valueOfDraw), outcome: draw.outcome });
    })
    .sort((a, b) => a.call - b.call);
}

function askedBy(
  draw: OperationContext,
  valueOfDraw: (draw: OperationContext) => Json,
): { f: string; input: Json; output: Json } {
  const value = valueOfDraw(draw);
  if (draw.f === 'read') return { f: 'read', input: null, output: value };
  if (draw.f === 'cas') return { f: 'cas', input: [orNull(draw.other), value], output: null };
  if (draw.f === 'txn') return { f: 'txn', ...transactionOf(draw) };
  return { f: draw.f, input: draw.f === 'delete' ? null : value, output: null };
}

const orNull = (value: number): Json => (value === 0 ? null : value);
const numbers = (draw: OperationContext): Json => orNull(draw.value);

/** Reads or writes one register, then reads the other one or writes both. */
function transactionOf({ value, other, length }: OperationContext): { input: Json; output: Json } {
  const [first, second] = length % 2 === 0 ? ['x', 'y'] : ['y', 'x'];
  const steps = [
    [length % 3 === 0 ? 'write' : 'read', first, orNull(value)],
    [length % 5 === 0 ? 'write' : 'read', second, orNull(other)],
  ];
  const asked = steps.map(([f, name, found]) => [f, name, f === 'read' ? null : found]);
  return { input: asked as Json, output: steps as Json };
}

const texts = ['', 'a', 'b', 'ab', 'aa', 'ba', 'aab'];
const words = (draw: OperationContext): Json =>
  draw.f === 'read'
    ? (texts[draw.value * 3 + draw.other] ?? null)
    : (['a', 'b', 'ab'][draw.value] ?? 'a');

describe('the linearizability checker and the exhaustive one', () => {
  it('agree on registers with read, write, cas and delete', async () => {
    let invalid = 0;
    await fc.assert(
      fc.property(draws(['read', 'read', 'write', 'write', 'cas', 'delete']), (list) => {
        const operations = operationsOf(list, numbers);
        const expected = isLinearizableByBruteForce(operations, null) ? 'valid' : 'invalid';
        if (expected === 'invalid') invalid++;
        expect(check(operations).verdict).toBe(expected);
      }),
      { numRuns: runs, seed: 11 },
    );
    expect(invalid).toBeGreaterThan(runs / 5);
    expect(invalid).toBeLessThan((runs * 4) / 5 + runs / 10);
  });

  it('agree on registers with append', async () => {
    let invalid = 0;
    await fc.assert(
      fc.property(draws(['read', 'append', 'append', 'write', 'cas', 'delete']), (list) => {
        const operations = operationsOf(list, words);
        const expected = isLinearizableByBruteForce(operations, null) ? 'valid' : 'invalid';
        if (expected === 'invalid') invalid++;
        expect(check(operations).verdict).toBe(expected);
      }),
      { numRuns: runs, seed: 12 },
    );
    expect(invalid).toBeGreaterThan(runs / 10);
  });

  it('agree on a lock', async () => {
    let invalid = 0;
    await fc.assert(
      fc.property(draws(['acquire', 'release']), (list) => {
        const operations = operationsOf(list, () => null);
        const isRight = isLinearizableByBruteForce(operations, false, executeOnMutex);
        if (!isRight) invalid++;
        expect(check(operations, { kind: mutex }).verdict).toBe(isRight ? 'valid' : 'invalid');
      }),
      { numRuns: runs, seed: 14 },
    );
    expect(invalid).toBeGreaterThan(runs / 10);
    expect(invalid).toBeLessThan((runs * 9) / 10);
  });

  it.each([null, 1])('agree on several registers with initial value %s', async (initial) => {
    let invalid = 0;
    await fc.assert(
      fc.property(draws(['txn']), (list) => {
        const operations = operationsOf(list, numbers);
        const execute = executeOnMultiRegister(initial);
        const isRight = isLinearizableByBruteForce(operations, {}, execute);
        if (!isRight) invalid++;
        const { verdict } = check(operations, { kind: multiRegister, initial });
        expect(verdict).toBe(isRight ? 'valid' : 'invalid');
      }),
      { numRuns: runs, seed: 15 },
    );
    expect(invalid).toBeGreaterThan(runs / 10);
    expect(invalid).toBeLessThan((runs * 9) / 10);
  });

  it('agree that a witness alone is a violation and part of the history', async () => {
    await fc.assert(
      fc.property(draws(['read', 'read', 'write', 'cas']), (list) => {
        const operations = operationsOf(list, numbers);
        const { verdict, witness = [] } = check(operations);
        if (verdict !== 'invalid') return;
        expect(isLinearizableByBruteForce(witness, null)).toBe(false);
        expect(witness.every((each) => operations.includes(each))).toBe(true);
      }),
      { numRuns: runs, seed: 13 },
    );
  });
});
