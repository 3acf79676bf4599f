// Tests that the operations of a recorded run have their times in both formats of histories, and when a run
// counts as running.

import { mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isRunning, recordedTimeline } from '../../../src/lab/runs/run-timeline.ts';
import { formatHistory } from '../../../src/verification/checkers/history/write-history.ts';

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
