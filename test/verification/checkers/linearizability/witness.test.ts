// Tests that a violation is explained with as few operations as possible.

import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../../src/verification/checkers/history/history.ts';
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

function check(operations: readonly Operation[], kind: ObjectKind = register): CheckerResult {
  const conventions = { initials: [null], nullReads: 'exact', failedCas: 'comparison' } as const;
  return checkLinearizability({ kind, operations, conventions, budget: stepBudget(10_000) });
}

const write = (call: number, end: number | null, input: Json, client = 'w'): Operation =>
  operation(call, end, { f: 'write', input, client });
const read = (call: number, end: number, output: Json, client = 'r'): Operation =>
  operation(call, end, { f: 'read', output, client });
const lines = ({ witness = [] }: CheckerResult): readonly number[] =>
  witness.map(({ line }) => line);

describe('the witness of a violation', () => {
  it('is only the read if its value was never written', () => {
    const result = check([write(0, 1, 1), read(2, 3, 1), read(4, 5, 9), write(6, 7, 2)]);
    expect(result.why).toBe('client r read 9, which was never written');
    expect(lines(result)).toEqual([5]);
  });

  it('is only the read if its value was written later', () => {
    const result = check([read(0, 1, 5), write(2, 3, 5)]);
    expect(result.why).toBe('client r read 5 before any write of it had started');
  });

  it('is a stale read with both writes, without unrelated operations', () => {
    const noise = [write(20, 21, 7), read(22, 23, 7), write(24, 30, 8), read(25, 26, 7)];
    const result = check([write(0, 1, 1), write(2, 3, 2), read(4, 5, 1), ...noise]);
    expect(result.why).toBe('client r read the old value 1 after 2 had been written (stale read)');
    expect(lines(result)).toEqual([1, 3, 5]);
  });

  it('contains operations of one key only, and names the key', () => {
    const keyed = [write(0, 1, 1), write(2, 3, 2), read(4, 5, 1)].map((each) => ({
      ...each,
      key: 'a',
    }));
    const others = [write(6, 7, 1), read(8, 9, 1)].map((each) => ({ ...each, key: 'b' }));
    expect(check([...keyed, ...others]).why).toMatch(/^key "a": client r read the old value 1/);
  });

  it('contains two cas operations that both succeeded from the same value', () => {
    const cas = (call: number, end: number, next: number): Operation =>
      operation(call, end, { f: 'cas', input: [1, next], client: `c${next}` });
    const result = check([write(0, 1, 1), cas(2, 10, 2), cas(3, 11, 3)]);
    expect(result.verdict).toBe('invalid');
    expect(lines(result)).toEqual([1, 3, 4]);
    expect(result.story?.at(-1)).toMatch(/^cannot follow: cas 1 to [23] \(client c[23]\)/);
  });

  it('contains a lost append', () => {
    const append = (call: number, end: number, input: string): Operation =>
      operation(call, end, { f: 'append', input });
    const result = check([
      append(0, 1, 'a'),
      append(2, 3, 'b'),
      append(4, 5, 'c'),
      read(6, 7, 'ac'),
    ]);
    expect(result.verdict).toBe('invalid');
    expect(lines(result)).toEqual([3, 7]);
  });

  it('contains the two holders of a lock', () => {
    const hold = (call: number, end: number, f: string): Operation => operation(call, end, { f });
    const both = [
      hold(0, 1, 'acquire'),
      hold(2, 3, 'release'),
      hold(4, 5, 'acquire'),
      hold(6, 7, 'acquire'),
    ];
    const result = check(both, mutex);
    expect(result.verdict).toBe('invalid');
    expect(lines(result)).toEqual([5, 7]);
    expect(check(both.slice(0, 3), mutex).verdict).toBe('valid');
  });

  it('contains a read of several registers that never had these values together', () => {
    const txn = (call: number, end: number, output: Json): Operation =>
      operation(call, end, { f: 'txn', input: output, output });
    const both = txn(0, 1, [
      ['write', 'x', 1],
      ['write', 'y', 1],
    ]);
    expect(
      check(
        [
          both,
          txn(2, 3, [
            ['read', 'x', 1],
            ['read', 'y', 1],
          ]),
        ],
        multiRegister,
      ).verdict,
    ).toBe('valid');
    const fractured = txn(4, 5, [
      ['read', 'x', 1],
      ['read', 'y', 2],
    ]);
    expect(lines(check([both, fractured], multiRegister))).toContain(5);
  });
});

describe('operations with unknown outcome', () => {
  it('allow a write to take effect late or never', () => {
    expect(check([write(0, null, 1), read(2, 3, null), read(4, 5, 1)]).verdict).toBe('valid');
    expect(check([write(0, null, 1), read(2, 3, 1), read(4, 5, null)]).verdict).toBe('invalid');
  });

  it('allow a cas to take effect where its comparison holds', () => {
    const cas = operation(2, null, { f: 'cas', input: [1, 2] });
    expect(check([write(0, 1, 1), cas, read(4, 5, 2)]).verdict).toBe('valid');
    expect(check([write(0, 1, 3), cas, read(4, 5, 2)]).verdict).toBe('invalid');
  });

  it('do not include a cas whose comparison failed', () => {
    const refused = operation(2, 3, { f: 'cas', input: [1, 2], outcome: 'fail' });
    expect(check([write(0, 1, 1), refused]).verdict).toBe('invalid');
    expect(check([write(0, 1, 3), refused]).verdict).toBe('valid');
  });

  it('are no violation on their own, and the result says that nothing was checked', () => {
    const { verdict, why } = check([write(0, null, 1)]);
    expect([verdict, why]).toEqual([
      'valid',
      'no operation completed, so there is nothing to check',
    ]);
  });
});
