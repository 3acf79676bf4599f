// Tests how the operations of clients become a history that `dsys check` understands.

import { expect, it } from 'vitest';
import { checkText } from '../../../../src/verification/checkers/check.ts';
import {
  formatHistory,
  type WrittenOperation,
} from '../../../../src/verification/checkers/history/write-history.ts';

const budget = { memoryBytesMax: 1e8, isOver: () => false };
const events = [{ time: 1000, f: 'kill', value: { node: 'node1' } }];

function operation(part: Partial<WrittenOperation>): WrittenOperation {
  const rest = { client: 0, key: 'a', call: 0, return: 1, outcome: 'ok', output: null } as const;
  return { f: 'write', input: '1', ...rest, ...part };
}

function check(operations: readonly WrittenOperation[], format: 'intervals' | 'events') {
  const text = formatHistory(format, operations, events);
  expect(text).toContain('"process":"nemesis","f":"kill"');
  return checkText(text, { budget });
}

const write = operation({ input: '1', call: 0, return: 10 });
const read = (output: string | null, call: number) =>
  operation({ f: 'read', input: null, client: 1, call, return: call + 10, output });

it('one line for each operation: a stale read is found', () => {
  expect(check([write, read('1', 20)], 'intervals')).toMatchObject({ verdict: 'valid' });
  expect(check([read(null, 20), write], 'intervals')).toMatchObject({ verdict: 'invalid' });
});

it('an unknown outcome may take effect later, or never', () => {
  const unknown = { ...write, outcome: 'unknown' } as const;
  const reads = [read(null, 20), read('1', 40)];
  expect(check([unknown, ...reads], 'intervals')).toMatchObject({ verdict: 'valid' });
  const back = [read('1', 20), read(null, 40)];
  expect(check([unknown, ...back], 'intervals')).toMatchObject({ verdict: 'invalid' });
});

it('two lines for each operation: a lost element of a set is found', () => {
  const add = (value: number) =>
    operation({ f: 'add', input: value, output: value, call: value * 20, return: value * 20 + 10 });
  const readSet = (output: readonly number[]) =>
    operation({ f: 'read', input: null, call: 100, return: 110, output });
  const judge = (output: readonly number[]) => check([add(1), add(2), readSet(output)], 'events');
  expect(judge([1, 2])).toMatchObject({ verdict: 'valid', model: 'set' });
  expect(judge([1])).toMatchObject({ verdict: 'invalid' });
});
