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

  it.each([
    [0, 'valid'],
    [-2, 'valid'],
    [8, 'valid'],
    [-3, 'invalid'],
    [9, 'invalid'],
  ])('may be stale before the final reads, but not invented: %i is %s', (value, verdict) => {
    const operations = [...adds, read(4, value, false), add(6, 7, 10), read(8, 15)];
    expect(checkConvergingCounter(operations).verdict).toBe(verdict);
  });

  it('may return an addition that begins during a slow read', () => {
    const slow = operation(0, 6, { f: 'read', output: 5 });
    const check = (early: number) =>
      checkConvergingCounter([slow, read(1, early, false), add(3, 4, 5), read(8, 5)]).verdict;
    expect([check(0), check(5)]).toEqual(['valid', 'invalid']);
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

  it('has no invented element in an earlier read', () => {
    const { anomalies } = checkConvergingSet([add(0, 1, 1), read(2, [7], false), read(4, [1])]);
    expect(anomalies).toMatchObject([{ name: 'unexpected-element' }]);
  });
});
