// Tests that the operations of a recorded run have their times in both formats of histories, and when a run
// counts as running.

import { mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isRunning, recordedTimeline } from '../../../../src/harness/runs/stored/run-timeline.ts';
import { withWitnessTimes } from '../../../../src/harness/runs/stored/witness-times.ts';
import { checkText } from '../../../../src/verification/checkers/check.ts';
import { formatHistory } from '../../../../src/verification/checkers/history/write-history.ts';
import { resultLines } from '../../../../src/verification/checkers/report.ts';
import { stepBudget } from '../../../../src/verification/checkers/result.ts';

it.each(['intervals', 'events'] as const)('a run with %s', (format) => {
  const read = { client: 0, f: 'read', key: null, input: null, output: 1, outcome: 'ok' } as const;
  const fault = { time: 1000, f: 'kill', value: { node: 'node1' } };
  const text = formatHistory(format, [{ ...read, call: 2_000_000, return: 2_005_000 }], [fault]);
  const { events } = recordedTimeline({ name: '1-run', text, directory: 'no-such-directory' });
  expect(events.filter(({ kind }) => kind === 'operation')).toMatchObject([{ t: 2005, ms: 5 }]);
});

it('a run that was never finished does not run for ever', () => {
  const directory = mkdtempSync(join(tmpdir(), 'dsys-run-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const run = { name: '1-echo', directory, history: '' };
  expect(isRunning(run)).toBe(true);
  utimesSync(directory, 1, 1);
  expect(isRunning(run)).toBe(false);
});

it.each([
  ['intervals', 3_000_000, '[3.000 s, 3.005 s]'],
  ['events', 3_000_000, '[3.000 s, 3.005 s]'],
  ['events', 2_005_100, '[2.005100 s, 2.010100 s]'],
] as const)('a verdict on %s has the seconds of the timeline: %i', (format, call, expected) => {
  const usual = { client: 0, key: null, outcome: 'ok' } as const;
  const text = formatHistory(
    format,
    [
      { ...usual, f: 'write', input: 1, output: 1, call: 2_000_000, return: 2_005_000 },
      { ...usual, f: 'read', input: null, output: 2, call, return: call + 5000 },
      { ...usual, f: 'write', input: 2, output: 2, call: 1_000_000, return: 1_005_000 },
    ],
    [],
  );
  const result = checkText(text, { model: 'register', budget: stepBudget(100) });
  if ('kind' in result) throw new Error(result.expected);
  const pieces = text.split(/(?<=\n)/);
  for (const history of [text, pieces]) {
    const lines = resultLines(withWitnessTimes(result, history));
    expect(lines.find((line) => line.includes('read → 2'))).toContain(expected);
  }
});
