// One history for each anomaly, with the isolation levels that forbid it. The names are those of
// Adya's thesis and of Elle.

import { describe, expect, it } from 'vitest';
import type { Operation, Outcome } from '../../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../../src/verification/checkers/history/json.ts';
import { type CheckerResult, stepBudget } from '../../../../src/verification/checkers/result.ts';
import {
  isolationNamed,
  isolations,
} from '../../../../src/verification/checkers/transactions/anomalies.ts';
import { checkTransactions } from '../../../../src/verification/checkers/transactions/isolation.ts';
import type { WriteWord } from '../../../../src/verification/checkers/transactions/steps.ts';
import { operation } from '../operations.ts';

/**
 * `a x 1` appends, `w x 1` writes, `r x 1 2` reads a list or, with one value, a register. `r x`
 * reads an empty key.
 */
function steps(text: string, word: WriteWord): Json {
  return text.split(', ').map((step) => {
    const [f = '', key = '', ...values] = step.split(' ');
    const numbers = values.map(Number);
    if (f !== 'r') return [f === 'a' ? 'append' : 'w', key, numbers[0] ?? null];
    return ['r', key, word === 'append' ? numbers : (numbers[0] ?? null)];
  });
}

interface Line {
  readonly text: string;
  readonly outcome?: Outcome;
  readonly client?: string;
}

/** All transactions overlap, unless `inTurn` is set. */
function history(
  word: WriteWord,
  lines: readonly (string | Line)[],
  inTurn = false,
): readonly Operation[] {
  return lines.map((line, at) => {
    const {
      text,
      outcome = 'ok',
      client = `c${at}`,
    } = typeof line === 'string' ? { text: line } : line;
    const [call, end] = inTurn ? [at * 2, at * 2 + 1] : [at, 100 + at];
    const value = steps(text, word);
    return operation(call, end, { f: 'txn', input: value, output: value, outcome, client });
  });
}

function check(word: WriteWord, operations: readonly Operation[], level: string): CheckerResult {
  const isolation = isolationNamed(level);
  if (isolation === null) throw new Error(`unknown isolation level ${level}`);
  const budget = stepBudget(10_000);
  return checkTransactions({ operations, word, isolation, allowUnwritten: false, budget });
}

const names = ({ anomalies = [] }: CheckerResult): readonly string[] =>
  anomalies.map(({ name }) => name);

interface Case {
  readonly name: string;
  readonly word: WriteWord;
  readonly lines: readonly (string | Line)[];
  readonly inTurn?: boolean;
  /** The weakest level that forbids it. */
  readonly forbidden: string;
  /** A level that allows it. */
  readonly allowed?: string;
}

const failed = (text: string): Line => ({ text, outcome: 'fail' });

const cases: readonly Case[] = [
  {
    name: 'G0',
    word: 'append',
    lines: ['a x 1, a y 1', 'a x 2, a y 2', 'r x 1 2, r y 2 1'],
    forbidden: 'read-uncommitted',
  },
  {
    name: 'G1a',
    word: 'append',
    lines: [failed('a x 1'), 'r x 1'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'G1b',
    word: 'append',
    lines: ['a x 1, a x 2', 'r x 1'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'G1c',
    word: 'append',
    lines: ['a x 1, r y 2', 'a y 2, r x 1'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'G-single',
    word: 'append',
    lines: ['a x 1, a y 1', 'r x 1, r y'],
    forbidden: 'snapshot-isolation',
    allowed: 'read-committed',
  },
  {
    name: 'G-nonadjacent',
    word: 'append',
    lines: ['a x 1', 'a y 1', 'r x 1, r y', 'r y 1, r x'],
    forbidden: 'snapshot-isolation',
    allowed: 'read-committed',
  },
  {
    name: 'G2',
    word: 'append',
    lines: ['a x 1, r y', 'a y 1, r x'],
    forbidden: 'serializable',
    allowed: 'snapshot-isolation',
  },
  {
    name: 'lost-update',
    word: 'append',
    lines: ['r x, a x 1', 'r x, a x 2', 'r x 1 2'],
    forbidden: 'snapshot-isolation',
    allowed: 'read-committed',
  },
  {
    name: 'internal',
    word: 'append',
    lines: ['a x 1', 'r x, r x 1'],
    forbidden: 'snapshot-isolation',
    allowed: 'read-committed',
  },
  {
    name: 'dirty-update',
    word: 'append',
    lines: [failed('a x 1'), 'a x 2', 'r x 1 2'],
    forbidden: 'read-uncommitted',
  },
  {
    name: 'incompatible-order',
    word: 'append',
    lines: ['a x 1', 'a x 2', 'r x 1', 'r x 2'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'duplicate-elements',
    word: 'append',
    lines: ['a x 1', 'r x 1 1'],
    forbidden: 'read-uncommitted',
  },
  {
    name: 'unwritten-read',
    word: 'append',
    lines: ['a x 1', 'r x 7'],
    forbidden: 'read-uncommitted',
  },
  {
    name: 'G-single-realtime',
    word: 'append',
    lines: ['a x 1', 'r x', 'r x 1'],
    inTurn: true,
    forbidden: 'strict-serializable',
    allowed: 'serializable',
  },
  {
    name: 'G-single-process',
    word: 'append',
    lines: [
      { text: 'a x 1', client: 'c' },
      { text: 'r x', client: 'c' },
      { text: 'r x 1', client: 'd' },
    ],
    inTurn: true,
    forbidden: 'strong-session-snapshot-isolation',
    allowed: 'serializable',
  },
  {
    name: 'unwritten-read',
    word: 'w',
    lines: ['w x 1', 'r x 7'],
    forbidden: 'read-uncommitted',
  },
  {
    name: 'G1a',
    word: 'w',
    lines: [failed('w x 1'), 'r x 1'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'G1b',
    word: 'w',
    lines: ['w x 1, w x 2', 'r x 1'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'G1c',
    word: 'w',
    lines: ['w x 1, r y 2', 'w y 2, r x 1'],
    forbidden: 'read-committed',
    allowed: 'read-uncommitted',
  },
  {
    name: 'lost-update',
    word: 'w',
    lines: ['r x, w x 1', 'r x, w x 2'],
    forbidden: 'snapshot-isolation',
    allowed: 'read-committed',
  },
  {
    name: 'G2',
    word: 'w',
    lines: ['w x 1, r y', 'w y 1, r x', 'r x 1', 'r y 1'],
    forbidden: 'serializable',
    allowed: 'snapshot-isolation',
  },
  {
    name: 'internal',
    word: 'w',
    lines: ['w x 1, r x 2', 'w x 2'],
    forbidden: 'snapshot-isolation',
    allowed: 'read-committed',
  },
  {
    name: 'cyclic-versions',
    word: 'w',
    lines: ['w x 1', 'r x 1', 'w x 2', 'r x 2', 'r x 1'],
    inTurn: true,
    forbidden: 'strict-serializable',
    allowed: 'serializable',
  },
];

describe('anomalies', () => {
  for (const { name, word, lines, inTurn = false, forbidden, allowed } of cases) {
    it(`${forbidden} forbids ${name} of ${word === 'append' ? 'lists' : 'registers'}`, () => {
      const operations = history(word, lines, inTurn);
      const result = check(word, operations, forbidden);
      expect(result.verdict).toBe('invalid');
      expect(names(result)).toContain(name);
      if (allowed !== undefined)
        expect(check(word, operations, allowed).verdict).not.toBe('invalid');
    });
  }

  it.each([
    ['append', 'r x 5, a x 5'],
    ['w', 'r x 5, w x 5'],
    // Read committed allows the first disagreement, which must not hide the second.
    ['append', 'r y, r y 1, r x 5, a x 5'],
    ['w', 'r y, r y 1, r x 5, w x 5'],
  ] as const)('every level forbids a read of a later own write: %s, %s', (word, text) => {
    const operations = history(word, [text, word === 'w' ? 'w y 1' : 'a y 1', 'r x 5']);
    expect(check(word, operations, 'read-committed')).toMatchObject({
      verdict: 'invalid',
      why: 'internal: the transaction on line 1 read 5 from key x before writing it itself',
    });
    expect(check(word, operations, 'read-uncommitted').verdict).toBe('invalid');
  });

  it.each([
    ['reversed', 'r x 2 1 3'],
    ['reversed at the end of the list', 'r x 3 2 1'],
    ['without the first', 'r x 3 2'],
  ])('every level forbids the appends of one transaction %s', (_, read) => {
    const operations = history('append', ['a x 1, a x 2', 'a x 3', read]);
    for (const { name } of isolations) {
      const found = names(check('append', operations, name));
      expect(found, name).toContain('reordered-appends');
      expect(found, name).not.toContain('G1b');
    }
  });

  it('snapshot isolation forbids a read of two writers that each wrote both keys', () => {
    const writers = ['w x 1, w y 1', 'w y 2, w x 2'];
    const fractured = history('w', [...writers, 'r x 1, r y 2']);
    expect(names(check('w', fractured, 'snapshot-isolation'))).toEqual(['fractured-read']);
    expect(check('w', fractured, 'read-committed').verdict).toBe('valid');
    const whole = history('w', ['w x 1, w y 1', 'w y 2', 'r x 1, r y 2']);
    expect(check('w', whole, 'serializable').verdict).toBe('valid');
  });

  it('a register may get an element of the list that it held', () => {
    const operations = [
      [['w', 'x', [1]]],
      [
        ['r', 'x', [1]],
        ['w', 'x', 1],
      ],
    ].map((value, at) =>
      operation(at, 9 + at, { f: 'txn', input: value, output: value, outcome: 'ok' }),
    );
    expect(check('w', operations, 'serializable').verdict).toBe('valid');
  });

  it.each([
    ['each other in two registers', 'w y 1, r x 2, w x 1', 'w x 2, r y 1, w y 2'],
    ['the intermediate values of each other', 'w x 1, r x 10, w x 2', 'r x 1, w x 10, w x 11'],
    ['each other, and see it afterwards', 'w x 1, w y 1, r x 2', 'w x 2, w y 2, r y 1'],
  ])('every level finds G0 in transactions that overwrite %s', (_, ...lines) => {
    for (const { name } of isolations)
      expect(names(check('w', history('w', lines), name)), name).toContain('G0');
  });

  it.each([
    ['dirty reads', 'w x 1, w y 1, w x 2', 'r x 1, w x 3, r y 1, w y 3'],
    ['a stale read after a write', 'w x 1, w y 1', 'r y 1, w y 2, w x 2, r x 1'],
  ])('read-uncommitted allows %s if the writes have one order', (_, ...lines) => {
    expect(check('w', history('w', lines), 'read-uncommitted').verdict).toBe('valid');
  });

  it('explain each step of a cycle', () => {
    const { why, story } = check(
      'append',
      history('append', ['a x 1, r y', 'a y 1, r x']),
      'serializable',
    );
    expect(why).toMatch(/^G2, a cycle of 2 transactions; write skew/);
    expect(story).toEqual([
      'T1 = client c0, line 1: append x 1, r y []',
      'T2 = client c1, line 2: append y 1, r x []',
      'T1 before T2 (rw): T2 appended 1 to key y, which T1 did not read',
      'T2 before T1 (rw): T1 appended 1 to key x, which T2 did not read',
      'so T1 would have to come before itself: there is no valid order',
    ]);
  });

  it('are shown as the smallest cycle', () => {
    const long = ['a p 1, r q', 'a q 1, r s', 'a s 1, r p'];
    const short = ['a x 1, r y', 'a y 1, r x'];
    const { witness } = check('append', history('append', [...long, ...short]), 'serializable');
    expect(witness?.map(({ line }) => line).sort()).toEqual([4, 5]);
  });
});

describe('the verdict is unknown', () => {
  it('if no transaction depends on another', () => {
    for (const lines of [[], ['a x 1', 'a y 2'], ['r x'], [failed('a x 1'), 'r x']]) {
      const { verdict, why } = check('append', history('append', lines), 'serializable');
      expect([verdict, why]).toEqual([
        'unknown',
        'no transaction depends on another, so there is nothing to check',
      ]);
    }
  });

  it('if elements are not unique', () => {
    const { verdict, why } = check(
      'append',
      history('append', ['a x 1', 'a x 1, r x 1']),
      'serializable',
    );
    expect(verdict).toBe('unknown');
    expect(why).toBe(
      'cannot be checked: 1 was appended to key x twice (lines 1 and 2): elements must be unique',
    );
  });

  it('if the timeout is reached before an anomaly is found', () => {
    const isolation = isolationNamed('snapshot-isolation');
    if (isolation === null) throw new Error('unknown isolation level');
    const operations = history('append', ['a x 1, a y 1', 'r x 1, r y']);
    const spent = { memoryBytesMax: 1, isOver: () => true };
    const the = {
      operations,
      word: 'append',
      isolation,
      allowUnwritten: false,
      budget: spent,
    } as const;
    expect(checkTransactions(the)).toMatchObject({
      verdict: 'unknown',
      why: /time budget is spent/,
    });
  });
});

describe('the verdict is valid', () => {
  it('whether or not a transaction with unknown outcome took effect', () => {
    const maybe = { text: 'a x 1', outcome: 'unknown' } as const;
    expect(
      check('append', history('append', [maybe, 'r x 1']), 'strict-serializable').verdict,
    ).toBe('valid');
    expect(
      check('append', history('append', [maybe, 'a x 2', 'r x 2']), 'strict-serializable').verdict,
    ).toBe('valid');
  });

  it('if a transaction reads its own writes', () => {
    const lines = ['a x 1, r x 1, a x 2, r x 1 2', 'r x 1 2, a x 3'];
    expect(check('append', history('append', lines), 'strict-serializable').verdict).toBe('valid');
  });
});
