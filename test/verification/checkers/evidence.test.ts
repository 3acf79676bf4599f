// What the result of a check says besides its verdict.

import { expect, test } from 'vitest';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { resultJson, resultLines } from '../../../src/verification/checkers/report.ts';
import { type HistoryResult, stepBudget } from '../../../src/verification/checkers/result.ts';

type Call = readonly [f: string, input: unknown, type: string, output?: unknown];

/** The calls follow each other. */
function checked(calls: readonly Call[], model: string): HistoryResult {
  const events = calls.flatMap(([f, input, type, output = input], process) => [
    { process, type: 'invoke', f, value: input },
    { process, type, f, value: output },
  ]);
  const text = events.map((event) => JSON.stringify(event)).join('\n');
  return checkText(text, { model, budget: stepBudget(100) }) as HistoryResult;
}

const adds = [1, 2, 3, 4].map((element): Call => ['add', element, 'ok']);

test('lost elements are counted, in text and in JSON', () => {
  const result = checked([...adds, ['read', null, 'ok', [2]]], 'set');
  expect(result.why).toMatch(/^3 of 4 acknowledged elements are lost; for example, 1, added/);
  expect(resultJson(result).anomalies).toMatchObject([{ name: 'lost-element', count: 3 }]);
});

test.each([
  ['set', []],
  ['counter', 0],
])('a %s that is only read before the additions has no verdict', (model, empty) => {
  const { verdict, evidence } = checked([['read', null, 'ok', empty], ...adds], model);
  expect([verdict, evidence.checked]).toEqual(['unknown', 0]);
});

test('every operation is either checked, or left out with a reason', () => {
  const read: Call = ['read', null, 'ok', [1, 2, 3, 4]];
  const calls: Call[] = [
    ...adds,
    read,
    ['add', 5, 'fail'],
    ['add', 6, 'info'],
    read,
    ['add', 7, 'ok'],
  ];
  expect(resultLines(checked(calls, 'set')).slice(1)).toEqual(['checked: 5 of 9 operations']);
  expect(resultLines(checked(calls, 'set'), { verbose: true }).slice(2)).toEqual([
    'answered: 8',
    'left out: 1 (only the last read is checked)',
    'left out: 1 (failed without effect)',
    'left out: 1 (may or may not have taken effect)',
    'left out: 1 (no read followed them)',
  ]);
});

// The search for a smaller failure compares these names.
test.each<[string, Call[]]>([
  ['unwritten-read', [['read', null, 'ok', 7]]],
  [
    'aborted-read',
    [
      ['write', 7, 'fail'],
      ['read', null, 'ok', 7],
    ],
  ],
  [
    'stale-read',
    [
      ['write', 7, 'ok'],
      ['write', 8, 'ok'],
      ['read', null, 'ok', 7],
    ],
  ],
])('a violation of a register has a name: %s', (name, calls) => {
  expect(checked(calls, 'register').anomalies).toMatchObject([{ name }]);
});
