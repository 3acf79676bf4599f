// Histories in which a workload has read at every node, during the run and after it.

import { describe, expect, test } from 'vitest';
import { checkText } from '../../../../src/verification/checkers/check.ts';
import type { Outcome } from '../../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../../src/verification/checkers/history/json.ts';
import { formatHistory } from '../../../../src/verification/checkers/history/write-history.ts';
import { type HistoryResult, stepBudget } from '../../../../src/verification/checkers/result.ts';
import type { Recorded } from '../../../../src/verification/workloads/recorder.ts';

/** One operation after the other. */
function check(operations: readonly Partial<Recorded>[], options = {}) {
  const timed = operations.map((each, at) => ({
    client: at,
    key: null,
    input: null,
    outcome: 'ok',
    call: 2 * at,
    return: 2 * at + 1,
    output: each.input ?? null,
    ...each,
  })) as Recorded[];
  const text = formatHistory('events', timed, []);
  return checkText(text, { budget: stepBudget(1000), ...options }) as HistoryResult;
}

const add = (input: number, outcome: Outcome = 'ok', more = {}) => ({
  f: 'add',
  input,
  outcome,
  ...more,
});
const read = (node: string, output: Json, incarnation = 1) => ({
  f: 'read',
  node,
  output,
  incarnation,
});
const final = (node: string, output: Json, incarnation = 1) => ({
  ...read(node, output, incarnation),
  isFinal: true,
});

describe('a set', () => {
  const ending = [final('a', [1, 2]), final('b', [2, 1])];

  test('may have stale reads, which are counted', () => {
    const result = check([add(1), read('a', [1]), read('b', []), add(2), ...ending]);
    expect(result).toMatchObject({ verdict: 'valid', model: 'set', evidence: { checked: 6 } });
    expect(result.evidence.warnings).toEqual([
      'stale reads: 1 of 4 lacked an acknowledged element',
    ]);
  });

  test('does not count the reads that lack a lost element as stale', () => {
    const result = check([add(1), add(2), add(3), ...ending]);
    expect(result).toMatchObject({ verdict: 'invalid', evidence: { warnings: [] } });
  });

  test('may lack elements for a while after a restart', () => {
    const reads = [read('a', [1]), read('a', [], 2), final('a', [1], 2)];
    expect(check([add(1), ...reads]).verdict).toBe('valid');
  });

  test('may roll back an element that was never acknowledged, with a warning', () => {
    const result = check([add(1), add(2), add(3, 'unknown'), read('a', [1, 3]), ...ending]);
    expect(result.verdict).toBe('valid');
    expect(result.evidence.warnings.at(-1)).toMatch(/and then vanished: 1$/);
  });

  test.each([
    ['vanished-element', [read('a', [1, 2]), read('a', [2]), ...ending], /vanished from a/],
    ['lost-element', [final('a', [1, 2]), final('b', [])], /^2 of 2 .* are lost at b;/],
    ['lost-element', [final('a', []), final('b', [])], /^2 of 2 .* are lost;/],
    ['duplicate-element', [read('b', [1, 2, 2]), ...ending], /returned 2 twice$/],
    ['unexpected-element', [read('c', [7]), ...ending], /never added/],
    ['unexpected-element', [read('c', [7]), add(7, 'unknown'), ...ending], /added only later/],
    ['divergence', [add(3, 'unknown'), final('a', [1, 2]), final('b', [1, 2, 3])], /one has 3$/],
  ])('is invalid with %s', (name, rest, why) => {
    const result = check([add(1), add(2), ...rest]);
    expect(result).toMatchObject({ verdict: 'invalid', anomalies: [{ name }] });
    expect(result.why).toMatch(why);
  });

  test('has the add of a duplicate in its witness', () => {
    const { witness } = check([add(1), add(2), final('a', [2, 1, 2])]);
    expect(witness?.map(({ f, input }) => [f, input])).toEqual([
      ['add', 2],
      ['read', null],
    ]);
  });

  test('is unknown without a final read, whatever the last read lacks', () => {
    expect(check([add(1), read('a', [])]).verdict).toBe('unknown');
    expect(check([add(1), read('a', [1])]).verdict).toBe('unknown');
  });

  test('names hadNoEffect only if that alone explains the violation', () => {
    const failed = add(2, 'fail', { error: 'timeout', hadNoEffect: true });
    const { why, story } = check([add(1), failed, ...ending]);
    expect(why).toMatch(/returned 2, although its add on line 3 had failed: timeout$/);
    expect(story).toEqual([expect.stringMatching(/hadNoEffect may be wrong.*line 3 \(timeout\)/)]);
    expect(check([add(1), failed, final('a', [2])]).story).toEqual([]);
  });
});

describe('a counter', () => {
  test('that is only stale is invalid, and valid as one that converges', () => {
    const operations = [add(2), read('b', 0), final('a', 2), final('b', 2)];
    expect(check(operations)).toMatchObject({
      verdict: 'invalid',
      story: [expect.stringContaining('--model converging-counter')],
    });
    expect(check(operations, { model: 'converging-counter' }).verdict).toBe('valid');
  });

  test('that was too high is not called stale, even if an unknown addition explains its final sum', () => {
    const result = check([add(2), read('a', 4), add(2, 'unknown'), final('a', 4)]);
    expect(result).toMatchObject({ verdict: 'invalid', story: [] });
  });

  test.each([
    ['wrong-sum', [final('a', 4)]],
    ['divergence', [final('a', 2), final('b', 7)]],
  ])('is invalid with %s, although each read is within its bounds', (name, reads) => {
    expect(check([add(2), add(5, 'unknown'), ...reads]).anomalies).toMatchObject([{ name }]);
  });
});

test.each([
  ['converging-counter', 2, 7],
  ['converging-set', [2], [2, 5]],
  ['set-full', [2], [2, 5]],
])('the nodes of a %s must agree in the end', (model, one, other) => {
  const result = check([add(2), add(5, 'unknown'), final('a', one), final('b', other)], { model });
  expect(result.anomalies).toMatchObject([{ name: 'divergence' }]);
});

describe('a bank', () => {
  const transfer = (amount: number, outcome: Outcome = 'ok') => ({
    f: 'transfer',
    input: { from: 'x', to: 'y', amount },
    outcome,
  });
  const having = (x: number) => ({ x, y: 200 - x });

  test.each([
    ['has all transfers', [transfer(5), transfer(3)], 92, 'valid'],
    ['has lost one', [transfer(5), transfer(3)], 95, 'invalid'],
    ['has repeated one', [transfer(5), transfer(3)], 89, 'invalid'],
    ['ignores them all', [transfer(5)], 100, 'invalid'],
    ['has one with an unknown outcome', [transfer(5, 'unknown')], 95, 'valid'],
    ['lacks one with an unknown outcome', [transfer(5, 'unknown')], 100, 'valid'],
    ['has skipped one for lack of money', [transfer(70), transfer(40)], 30, 'valid'],
  ])('that %s', (_, transfers, x, verdict) => {
    expect(check([read('a', having(100)), ...transfers, final('a', having(x))]).verdict).toBe(
      verdict,
    );
  });

  test('must have balances that one choice of its unknown transfers explains', () => {
    const move = (to: string, amount: number, outcome: Outcome) => ({
      f: 'transfer',
      input: { from: 'x', to, amount },
      outcome,
    });
    const start = [read('a', { x: 100, y: 100, z: 100 }), move('y', 2, 'ok')];
    const unknown = [move('y', 5, 'unknown'), move('z', 4, 'unknown')];
    const endingWith = (balances: Json) => check([...start, ...unknown, final('a', balances)]);
    expect(endingWith({ x: 94, y: 102, z: 104 }).verdict).toBe('valid');
    // The first transfer has happened twice, but each balance is within its bounds.
    expect(endingWith({ x: 92, y: 104, z: 104 })).toMatchObject({
      verdict: 'invalid',
      why: expect.stringContaining('no combination of 2 transfers'),
    });
  });

  test('has no verdict if the search for that choice reaches its limit', () => {
    // Even amounts cannot explain an odd difference, but there are too many sums to try.
    const unknown = Array.from({ length: 300 }, (_, at) => transfer(2 * (at + 1), 'unknown'));
    const end = final('a', { x: 54_999, y: 45_001 });
    expect(check([read('a', { x: 100_000, y: 0 }), ...unknown, end])).toMatchObject({
      verdict: 'unknown',
      why: expect.stringContaining('300 transfers with an uncertain effect are too many'),
    });
  });

  test('has no verdict if no read precedes its transfers', () => {
    const late = { ...read('a', having(95)), return: 2 };
    expect(check([late, { ...transfer(5), call: 1 }, final('a', having(95))])).toMatchObject({
      verdict: 'unknown',
      why: expect.stringContaining('no read precedes'),
    });
  });

  test('has a warning if unknown transfers can hide a loss', () => {
    const warningsAfter = (outcome: Outcome) =>
      check([read('a', having(100)), transfer(5), transfer(5, outcome), final('a', having(95))])
        .evidence.warnings;
    expect(warningsAfter('unknown')).toEqual([expect.stringMatching(/^1 transfer .* can hide/)]);
    expect(warningsAfter('fail')).toEqual([]);
  });
});

describe.each(['counter', 'converging-counter'])('a %s', (model) => {
  const resultOf = (outcome: Outcome, output: number) =>
    check([add(1), add(1, outcome), { f: 'read', output, isFinal: true }], { model });

  test('has no verdict if an unknown addition can stand in for a lost one', () => {
    const why = expect.stringMatching(/^1 addition .* can hide a lost one: .* returned 1;/);
    expect(resultOf('unknown', 1)).toMatchObject({ verdict: 'unknown', why });
  });

  test('is valid if its last read includes every addition that may have taken effect', () => {
    expect(resultOf('unknown', 2).verdict).toBe('valid');
    expect(resultOf('fail', 1).verdict).toBe('valid');
  });

  test('has no verdict if an unknown addition can cancel a lost one', () => {
    const verdictAfter = (outcome: Outcome) =>
      check([add(5), add(-5, outcome), { f: 'read', output: 0, isFinal: true }], { model }).verdict;
    expect(verdictAfter('unknown')).toBe('unknown');
    expect(verdictAfter('ok')).toBe('valid');
  });

  test('is invalid if no unknown addition explains the loss', () => {
    expect(resultOf('unknown', 0).verdict).toBe('invalid');
  });
});

test('a list must have every acknowledged append in the end, although serializable reads may be stale', () => {
  const append = { f: 'txn', input: [['append', 'k', 1]] };
  const listAt = (node: string, list: number[]) => ({
    ...final(node, [['r', 'k', list]]),
    f: 'txn',
    input: [['r', 'k', null]],
  });
  const verdictWith = (list: number[]) =>
    check([append, listAt('a', [1]), listAt('b', list)], { isolation: 'serializable' });
  expect(verdictWith([1]).verdict).toBe('valid');
  expect(verdictWith([]).anomalies).toMatchObject([{ name: 'lost-append' }]);
});
