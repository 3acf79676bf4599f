// Compares the search with an exhaustive one on histories with optional operations, which take
// effect between call and return, or never. Witnesses depend on them: a witness must be a
// contradiction whatever the other operations did.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Operation, Outcome } from '../../../../src/verification/checkers/history/history.ts';
import {
  canonical,
  isList,
  type Json,
} from '../../../../src/verification/checkers/history/json.ts';
import type { ModelEntry } from '../../../../src/verification/checkers/linearizability/model.ts';
import { register } from '../../../../src/verification/checkers/linearizability/register.ts';
import { findLinearization } from '../../../../src/verification/checkers/linearizability/search.ts';
import { stepBudget } from '../../../../src/verification/checkers/result.ts';
import { operation } from '../operations.ts';

const runs = 6000;

interface OperationContext {
  readonly f: string;
  readonly value: number;
  readonly other: number;
  readonly outcome: Outcome;
  readonly begin: number;
  readonly length: number;
  readonly isRelaxed: boolean;
}

const outcomes: Outcome[] = ['ok', 'ok', 'ok', 'fail', 'unknown'];

const draws: fc.Arbitrary<readonly OperationContext[]> = fc.array(
  fc.record({
    f: fc.constantFrom('read', 'read', 'write', 'write', 'cas'),
    value: fc.nat({ max: 3 }),
    other: fc.nat({ max: 2 }),
    outcome: fc.constantFrom(...outcomes),
    begin: fc.nat({ max: 20 }),
    length: fc.nat({ max: 12 }),
    isRelaxed: fc.boolean(),
  }),
  { minLength: 1, maxLength: 8 },
);

const orNull = (value: number): Json => (value === 0 ? null : value);

/** Reads are removed instead of relaxed, and so are failed operations that carry no information. */
function entriesOf(list: readonly OperationContext[]): readonly ModelEntry[] {
  return list.flatMap((draw, at) => {
    const isCas = draw.f === 'cas';
    if (draw.outcome !== 'ok' && !isCas && (draw.f === 'read' || draw.outcome === 'fail'))
      return [];
    const asked = operation(draw.begin * 100 + at, (draw.begin + draw.length) * 100 + 50 + at, {
      f: draw.f,
      input: isCas ? [orNull(draw.other), orNull(draw.value)] : orNull(draw.value),
      output: draw.f === 'read' ? orNull(draw.value) : null,
      outcome: draw.outcome,
    });
    return [{ operation: asked, isRelaxed: draw.isRelaxed && draw.f === 'write' }];
  });
}

const isOptional = ({ operation: { outcome }, isRelaxed }: ModelEntry): boolean =>
  isRelaxed || outcome === 'unknown';
const endOf = ({ operation: { outcome, return: end } }: ModelEntry): number =>
  outcome === 'unknown' || end === null ? Number.POSITIVE_INFINITY : end;

function step(value: Json, { f, input, output, outcome }: Operation): Json | undefined {
  if (f === 'read') return canonical(output) === canonical(value) ? value : undefined;
  if (f === 'write') return input;
  const [old = null, next = null] = isList(input) ? input : [];
  const matches = canonical(old) === canonical(value);
  if (outcome === 'fail') return matches ? undefined : value;
  return matches ? next : undefined;
}

/**
 * Tries all operations in every order. An optional operation is dropped when one that was called
 * after its return takes effect.
 */
function isPossible(left: readonly ModelEntry[], value: Json): boolean {
  if (left.every(isOptional)) return true;
  return left.some((next) => {
    const passed = left.filter((each) => each !== next && endOf(each) < next.operation.call);
    if (!passed.every(isOptional)) return false;
    const after = step(value, next.operation);
    const rest = left.filter((each) => each !== next && !passed.includes(each));
    return after !== undefined && isPossible(rest, after);
  });
}

describe('the search with optional operations', () => {
  it('agrees with the exhaustive search', async () => {
    const seen = { linearizable: 0, violation: 0 };
    await fc.assert(
      fc.property(draws, (list) => {
        const entries = entriesOf(list);
        const { kind } = findLinearization(register.problemOf(entries, null), stepBudget(10_000));
        expect(kind).toBe(isPossible(entries, null) ? 'linearizable' : 'violation');
        seen[kind === 'violation' ? 'violation' : 'linearizable']++;
      }),
      { numRuns: runs, seed: 31 },
    );
    expect(Math.min(seen.linearizable, seen.violation)).toBeGreaterThan(runs / 10);
  });
});
