// Tests counters and sets that only have to converge.

import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../src/verification/checkers/history/json.ts';
import {
  checkConvergingCounter,
  checkConvergingSet,
} from '../../../src/verification/checkers/workload-checks.ts';
import { operation } from './operations.ts';

const add = (call: number, end: number | null, input: Json): Operation =>
  operation(call, end, { f: 'add', input });
const read = (call: number, output: Json, isFinal = true): Operation => ({
  ...operation(call, call + 1, { f: 'read', output }),
  isFinal,
});

describe('a counter that converges', () => {
  const adds = [add(0, 1, 5), add(2, null, 3), add(3, null, -2)];

  it('may return anything before the final reads', () => {
    expect(checkConvergingCounter([...adds, read(4, 99, false), read(6, 5)]).verdict).toBe('valid');
  });

  it('has all acknowledged additions in the end, and any of the unknown ones', () => {
    for (const [value, verdict] of [
      [5, 'valid'],
      [8, 'valid'],
      [3, 'valid'],
      [6, 'valid'],
      [4, 'invalid'],
      [0, 'invalid'],
    ])
      expect(checkConvergingCounter([...adds, read(4, value ?? 0)]).verdict).toBe(verdict);
  });

  it('is unknown without a final read', () => {
    expect(checkConvergingCounter([...adds, read(4, 5, false)]).verdict).toBe('unknown');
  });
});

describe('a set that converges', () => {
  it('has all acknowledged elements in every final read', () => {
    const adds = [add(0, 1, 1), add(2, 3, 2), add(4, null, 3)];
    const check = (...reads: readonly Operation[]): unknown =>
      checkConvergingSet([...adds, ...reads]).verdict;
    expect(check(read(6, [], false), read(8, [1, 2]), read(10, [1, 2, 3]))).toBe('valid');
    expect(check(read(6, [1]), read(8, [1, 2]))).toBe('invalid');
    expect(check(read(6, [1, 2, 4]))).toBe('invalid');
    expect(check(read(6, null))).toBe('invalid');
  });
});
