// Tests how histories of several keys are recognized, and told from registers whose values are pairs.

import { describe, expect, it } from 'vitest';
import { checkText } from '../../../src/verification/checkers/check.ts';
import type { Malformed, Operation } from '../../../src/verification/checkers/history/history.ts';
import {
  type ReadingOptions,
  readHistory,
} from '../../../src/verification/checkers/history/read-history.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';

/** Each call as `f value answer`; they follow one another. */
function text(...calls: readonly string[]): string {
  const lines = calls.flatMap((call) => {
    const [f, value, answer = value] = call.split(' → ');
    return [`0\t:invoke\t:${f}\t${value}`, `0\t:ok\t:${f}\t${answer}`];
  });
  return lines.join('\n');
}

function read(history: string, options?: ReadingOptions): readonly Operation[] {
  const found = readHistory(history, options);
  if (found.kind !== 'operations') throw new Error(JSON.stringify(found));
  expect(found.ambiguity).toBeUndefined();
  return found.operations;
}

const briefly = ({ key, f, input, output }: Operation): unknown => [key, f, input, output];

describe('values [key value]', () => {
  it('are split if a read is called with a key', () => {
    const history = text('write → [7 1]', 'cas → [7 [1 2]]', 'read → [7 nil] → [7 2]');
    expect(read(history).map(briefly)).toEqual([
      ['7', 'write', 1, 1],
      ['7', 'cas', [1, 2], [1, 2]],
      ['7', 'read', null, 2],
    ]);
  });

  it('may have a cas [key old new]', () => {
    const history = text('write → ["k2" "a"]', 'cas → ["k2" "a" "b"]');
    expect(read(history).map(briefly)).toEqual([
      ['k2', 'write', 'a', 'a'],
      ['k2', 'cas', ['a', 'b'], ['a', 'b']],
    ]);
  });

  it('may have versions, which Jepsen writes for etcd', () => {
    const history = text(
      'write → [8 [nil 3]] → [8 [1 3]]',
      'cas → [8 [nil [3 4]]] → [8 [2 [3 4]]]',
      'read → [8 [nil nil]] → [8 [2 4]]',
    );
    expect(read(history).map(briefly)).toEqual([
      ['8', 'write', 3, 3],
      ['8', 'cas', [3, 4], [3, 4]],
      ['8', 'read', null, 4],
    ]);
  });

  it('are split for counters, sets, locks and transactions, which are checked key by key', () => {
    const check = (history: string): unknown => {
      const result = checkText(history, { budget: stepBudget(1000) });
      return 'verdict' in result ? [result.model, result.verdict, result.operations] : result;
    };
    const counter = text('add → [1 5]', 'add → [2 6]', 'read → [1 nil] → [1 5]');
    expect(check(`${counter}\n${text('read → [2 nil] → [2 6]')}`)).toEqual(['counter', 'valid', 4]);
    expect(check(`${counter}\n${text('read → [2 nil] → [2 5]')}`)).toEqual([
      'counter',
      'invalid',
      4,
    ]);
    const locks = text('acquire → [1 nil]', 'acquire → [2 nil]');
    expect(check(locks)).toEqual(['mutex', 'valid', 2]);
    const txn = text('txn → [1 [[:append x 1]]]', 'txn → [1 [[:r x nil]]] → [1 [[:r x [1]]]]');
    expect(check(txn)).toEqual(['strict-serializable', 'valid', 2]);
  });

  it('must all have a key, and answers the same one', () => {
    const first = text('write → [7 1]', 'read → [7 nil] → [7 1]');
    const fault = (more: string): Malformed => readHistory(`${first}\n${more}`) as Malformed;
    expect(fault(text('write → 8'))).toMatchObject({
      line: 5,
      expected: 'a value [key value], as on line 3',
      found: '8',
    });
    expect(fault(text('read → [7 nil] → [8 1]'))).toMatchObject({ kind: 'malformed', line: 5 });
  });
});

describe('registers whose values are pairs', () => {
  it('are recognized by reads that are called without a key', () => {
    const history = text('write → [7 1]', 'read → nil → [7 1]');
    expect(read(history).map(briefly)).toEqual([
      [null, 'write', [7, 1], [7, 1]],
      [null, 'read', null, [7, 1]],
    ]);
  });

  it('are not mistaken for a cas [old new], nor for steps of transactions', () => {
    for (const history of [text('cas → [0 1]', 'cas → [1 2]'), text('txn → [[:r 1 2] [:r 2 nil]]')])
      expect(read(history).every(({ key }) => key === null)).toBe(true);
  });

  it('are ambiguous if no call tells the difference', () => {
    const history = text('write → [7 1]', 'read → [7 1]');
    const result = checkText(history, { budget: stepBudget(1000) });
    expect(result).toMatchObject({ verdict: 'unknown', why: /use --keyed or --no-keyed/ });
    expect(read(history, { isKeyed: true }).map(({ key }) => key)).toEqual(['7', '7']);
    expect(read(history, { isKeyed: false }).map(({ key }) => key)).toEqual([null, null]);
  });
});
