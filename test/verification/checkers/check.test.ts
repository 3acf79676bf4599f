// A history in memory is checked like one from a file: with the given model or the detected one.

import { describe, expect, it } from 'vitest';
import {
  type CheckOptions,
  checkHistory,
  checkText,
} from '../../../src/verification/checkers/check.ts';
import type {
  Operation,
  OperationHistory,
} from '../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../src/verification/checkers/history/json.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';
import { operation } from './operations.ts';

function history(operations: readonly Operation[]): OperationHistory {
  const conventions = { initials: [null], nullReads: 'exact', failedCas: 'comparison' } as const;
  return { kind: 'operations', format: 'jepsen', operations, conventions };
}

function check(operations: readonly Operation[], options: Partial<CheckOptions> = {}): unknown {
  const checked = checkHistory(history(operations), { budget: stepBudget(1000), ...options });
  return 'verdict' in checked ? [checked.model, checked.verdict] : checked;
}

const done = (f: string, input: Json, output: Json = null): readonly Operation[] => [
  operation(0, 1, { f, input, output }),
];

describe('the model of a history', () => {
  it('is detected from the operations', () => {
    const append = [['append', 'x', 1]];
    const cases: readonly (readonly [readonly Operation[], string])[] = [
      [done('write', 1), 'register'],
      [done('acquire', null), 'mutex'],
      [done('txn', append, append), 'strict-serializable'],
      [done('txn', [['write', 'x', 1]], [['write', 'x', 1]]), 'multi-register'],
      [done('transfer', {}), 'bank'],
      [done('add', 1), 'counter'],
      [[...done('add', 1), operation(2, 3, { f: 'read', output: [1] })], 'set'],
      [done('read', [['r', 1, null]], [['r', 1, null]]), 'long-fork'],
      [done('read', null, [1, 2]), 'comments'],
      [done('read', null, { a: 1 }), 'bank'],
    ];
    const models = cases.map(([operations]) => check(operations));
    expect(models).toMatchObject(cases.map(([, model]) => [model, expect.anything()]));
  });

  it('can be given, also as an isolation level', () => {
    expect(check(done('add', 1), { model: 'set-full' })).toEqual(['set-full', 'unknown']);
    const txn = done('txn', [['r', 'x', []]], [['r', 'x', []]]);
    expect(check(txn, { model: 'serializable' })).toEqual(['serializable', 'unknown']);
    expect(check(txn, { model: 'list-append', isolation: 'snapshot-isolation' })).toEqual([
      'snapshot-isolation',
      'unknown',
    ]);
    expect(check(done('read', null), { model: 'cas-register' })).toEqual(['register', 'valid']);
  });

  it('must fit the operations of the history', () => {
    expect(check(done('fly', 1))).toMatchObject({ kind: 'malformed', found: 'fly' });
    expect(check(done('write', 1), { model: 'bank' })).toMatchObject({
      line: 1,
      expected: 'read, transfer (model bank)',
    });
  });

  it('returns unknown for an empty history', () => {
    expect(check([], { model: 'register' })).toEqual(['register', 'unknown']);
  });

  it('never finds an order in real time valid if the history has no calls', () => {
    const returns = '[{:type :ok, :value [[:append :x 1]]} {:type :ok, :value [[:r :x [1]]]}]';
    const checkedRun = (isolation?: string): unknown => {
      const options = isolation === undefined ? {} : { isolation };
      const result = checkText(returns, { ...options, budget: stepBudget(100) });
      return 'verdict' in result ? [result.model, result.verdict] : result;
    };
    expect(checkedRun()).toEqual(['serializable', 'valid']);
    expect(checkedRun('strict-serializable')).toEqual(['strict-serializable', 'unknown']);
  });
});
