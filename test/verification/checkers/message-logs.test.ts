// Tests the checks of message logs, echoes and ids: one history for each mistake.

import { expect, it } from 'vitest';
import { checkText } from '../../../src/verification/checkers/check.ts';
import type { Json } from '../../../src/verification/checkers/history/json.ts';
import {
  formatHistory,
  type WrittenOperation,
} from '../../../src/verification/checkers/history/write-history.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';

type Given = Pick<WrittenOperation, 'f' | 'input' | 'output'> & Partial<WrittenOperation>;

/** One after the other. Returns the first anomaly, or the verdict. */
function judge(given: readonly Given[]): string {
  const operations = given.map(
    (each, at): WrittenOperation => ({
      client: at,
      key: null,
      outcome: 'ok',
      call: 2 * at,
      return: 2 * at + 1,
      ...each,
    }),
  );
  const result = checkText(formatHistory('events', operations, []), { budget: stepBudget(100) });
  return 'kind' in result ? result.kind : (result.anomalies?.[0]?.name ?? result.verdict);
}

const send = (msg: string, output: number | string, more: Partial<Given> = {}) => ({
  f: 'send',
  input: { key: 'k', msg },
  output,
  ...more,
});
/** `found`: for example `0a 5b`. */
const poll = (from: number, found: string, isFinal = true) => {
  const pairs = (found.match(/\d\w/g) ?? []).map((pair) => [Number(pair[0]), pair.slice(1)]);
  return { f: 'poll', input: { k: from }, output: { k: pairs }, isFinal };
};
const commit = { f: 'commit_offsets', input: { k: 5 }, output: null };
const list = { f: 'list_committed_offsets', input: ['k'], output: { k: 5 } };
const both = [send('a', 0), send('b', 5)];
const id = (output: Json) => ({ f: 'generate', input: null, output });

it.each<[string, Given[]]>([
  ['valid', [...both, poll(0, '0a', false), poll(1, '', false), commit, list, poll(0, '0a 5b')]],
  [
    'valid',
    [send('a', 0, { outcome: 'unknown' }), send('b', 0, { outcome: 'unknown' }), poll(0, '3b')],
  ],
  ['unknown', [...both, poll(0, '0a', false)]],
  ['unknown', [{ f: 'send', input: [['send', 'k', 1]], output: null }]],
  ['offset-twice', [send('a', 0), send('b', 0)]],
  ['unknown', [send('a', '1750000000000000001'), send('b', '1750000000000000002')]],
  ['offset-twice', [send('a', '1750000000000000001'), send('b', '1750000000000000001')]],
  ['send-order', [send('a', '9007199254740993'), send('b', 2 ** 53, { client: 0 })]],
  ['message-twice', [send('a', 0), poll(0, '0a 1a')]],
  ['send-order', [send('a', 5), send('b', 0, { client: 0 })]],
  ['poll-order', [...both, poll(0, '5b 0a')]],
  ['poll-order', [...both, poll(1, '0a 5b')]],
  ['skipped-message', [...both, poll(0, '5b', false)]],
  ['lost-message', [...both, poll(0, '0a')]],
  ['lost-message', [...both, { ...poll(0, ''), output: {} }]],
  ['unsent-message', [send('a', 0, { outcome: 'fail' }), poll(0, '0a')]],
  ['uncommitted-offset', [...both, list, commit]],
  ['valid', [{ f: 'echo', input: 'a', output: 'a' }]],
  ['wrong-echo', [{ f: 'echo', input: 'a', output: 'b' }]],
  ['valid', [id(1), id('1'), id([1])]],
  ['duplicate-id', [id(['n1', 1]), id(2), id(['n1', 1])]],
  ['unknown', [id(2 ** 60), id(2 ** 60)]],
])('history %$ is %s', (expected, operations) => {
  expect(judge(operations)).toBe(expected);
});
