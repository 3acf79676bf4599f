// A history that is read in pieces must be the same as one that is read as a whole.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findHistory } from '../../../../src/harness/runs/stored/history-file.ts';
import { readHistory } from '../../../../src/verification/checkers/history/read-history.ts';

/** One line is longer than several pieces. */
const values = Array.from({ length: 200 }, (_, at) => '€'.repeat(at === 100 ? 70_000 : 300 + at));
const intervals = values.map((value, call) =>
  JSON.stringify({ f: 'write', key: 'k', value, call, return: call + 1, out: { ok: true } }),
);
const events = values.map((value, process) =>
  JSON.stringify({ type: 'invoke', f: 'write', process, value }),
);
const complete = { operations: values.map((input) => ({ input })) };

it.each([
  ['without a last line break', intervals.join('\n'), complete],
  ['with empty lines, from Windows', `${intervals.join('\r\n\r\n')}\r\n`, complete],
  ['in another format', events.join('\n'), complete],
  ['that is cut off', intervals.join('\n').slice(0, -5), { kind: 'malformed', line: 200 }],
])('reads a long file %s', async (_, whole, expected) => {
  const folder = mkdtempSync(join(tmpdir(), 'dsys-history-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'history.jsonl'), whole);
  const { text } = await findHistory(folder, undefined);
  expect(text).not.toBeTypeOf('string');
  expect(readHistory(text)).toMatchObject(expected);
  expect(readHistory(text)).toEqual(readHistory(whole));
});
