// Histories of a key-value store, written by hand: transactions, and values that expire.

import { expect, test } from 'vitest';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { partialMark } from '../../../src/verification/checkers/history/write-history.ts';
import { type HistoryResult, stepBudget } from '../../../src/verification/checkers/result.ts';

/** The operations follow each other, 100 time units apart. */
function checked(operations: readonly object[], marks: readonly object[] = []): HistoryResult {
  const lines = operations.map((each, at) =>
    JSON.stringify({ client: 1, key: 'a', call: at * 100, return: at * 100 + 1, ...each }),
  );
  const options = { model: 'register', budget: stepBudget(1000) };
  return checkText(
    [...marks.map((mark) => JSON.stringify(mark)), ...lines].join('\n'),
    options,
  ) as HistoryResult;
}

const txn = (...value: readonly unknown[]) => ({
  f: 'txn',
  key: undefined,
  value,
  out: { ok: true },
});
const read = (value: string | null) => ({ f: 'read', out: { ok: true, value } });
const write = (value: string, expires?: readonly number[]) => ({
  f: 'write',
  value,
  out: { ok: true },
  expires: expires && { a: expires },
});

test.each([
  ['its own write', ['w', 'a', '1'], '1'],
  ['its first read', ['r', 'a', null], null],
])('a transaction must read %s again', (_, first, value) => {
  expect(checked([txn(first, ['r', 'a', value]), read(value)]).verdict).toBe('valid');
  expect(checked([txn(first, ['r', 'a', '2'])]).anomalies).toMatchObject([{ name: 'internal' }]);
});

test('a value must expire also if it is incremented before', () => {
  const start = [write('1', [150, 160]), { f: 'incr', value: 1, out: { ok: true, value: 2 } }];
  expect(checked([...start, read(null)]).verdict).toBe('valid');
  expect(checked([...start, read('2')]).verdict).toBe('invalid');
});

test('an expiry does not excuse a value that was lost before it', () => {
  const start = [write('1'), write('2', [250, 260])];
  expect(checked([...start, read('2'), read(null)]).verdict).toBe('valid');
  expect(checked([...start, read(null), read(null)]).verdict).toBe('invalid');
});

test('transactions have no verdict if none of their reads can be matched with a write', () => {
  const both = (f: string, value: string) => txn([f, 'a', value], [f, 'b', value]);
  const concurrent = (value: string) => ({ ...both('w', value), client: 2, call: 0 });
  const resultAfter = (value: string) =>
    checked([both('w', '1'), concurrent(value), both('r', '1')]);
  expect(resultAfter('1')).toMatchObject({
    verdict: 'unknown',
    why: expect.stringMatching(/^all 2 reads match/),
  });
  expect(resultAfter('2').verdict).toBe('valid');
});

test('in a recording, a read at one may return the initial value, but no second unexplained one', () => {
  const weak = (value: string) => ({ f: 'read-one', out: { ok: true, value } });
  const verdictOf = (...operations: object[]) => checked(operations, [partialMark]).verdict;
  expect(verdictOf(write('1'), read('1'), weak('old'))).toBe('valid');
  expect(verdictOf(write('1'), read('1'), weak('old'), weak('other'))).toBe('unknown');
  expect(verdictOf(read('first'), write('1'), read('1'), weak('old'))).toBe('unknown');
});

test.each([
  ['before the writes', [read(null), write('1'), write('2')]],
  ['of another key', [write('1'), { ...read(null), key: 'b' }]],
  ['in the writing transaction', [txn(['r', 'a', null], ['w', 'a', '1'])]],
])('a read %s checks no write', (_, operations) => {
  expect(checked(operations)).toMatchObject({
    verdict: 'unknown',
    why: expect.stringMatching(/^nothing was read after it was written/),
  });
});

test.each([
  ['rw-register', 'w', (value: number) => value],
  ['list-append', 'append', (value: number) => [value]],
])('%s has no verdict if transactions read only their own writes', (model, f, shown) => {
  const lines = [1, 2].flatMap((key) => {
    const steps = [
      ['r', 3 - key, null],
      [f, key, 1],
      ['r', key, shown(1)],
    ];
    return ['invoke', 'ok'].map((type) => ({ process: key, type, f: 'txn', value: steps }));
  });
  const options = { model, isolation: 'read-committed', budget: stepBudget(1000) };
  expect(checkText(lines.map((each) => JSON.stringify(each)).join('\n'), options)).toMatchObject({
    verdict: 'unknown',
    why: expect.stringContaining('forgets all writes'),
  });
});
