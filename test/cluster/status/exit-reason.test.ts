// Tests how the reason is found if a node exited without an exit.json.

import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import { exitReason } from '../../../src/cluster/status/failed-operations.ts';
import { adviceText } from '../../../src/foundation/errors.ts';

it('uses the last line of the log', () => {
  const fatal = { code: 'disk-full', message: 'the disk is full', hint: 'free some space' };
  const line = JSON.stringify({ fatal });
  expect(exitReason([line], tmpdir())).toEqual({ exitCode: 1, ...fatal });
});

it('finds no reason if that line is damaged or about something else', () => {
  for (const line of ['{"fatal":{"co', '{"fatal":{"code":"x"}}', 'node-stopping', '']) {
    expect(exitReason([line], tmpdir())).toBeNull();
  }
});

it('finds no reason if the directory is missing', () => {
  expect(exitReason([], '/nonexistent')).toBeNull();
});

it.runIf(existsSync('/proc/self'))('reports a full disk if there is no space', () => {
  const reason = exitReason([], '/proc/self');
  expect(reason).toMatchObject({ code: 'disk-full', exitCode: 1 });
  expect(adviceText(reason?.hint ?? '')).toMatch(/dsys start all$/);
});

const memory = [
  '<--- JS stacktrace --->',
  'FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory',
  '----- Native stack trace -----',
  ' 1: 0xb78db3 node::OOMErrorHandler(char const*, v8::OOMDetails const&) [node]',
];

it('says that memory ran out, above the stack that Node.js prints', () => {
  const found = exitReason(['2026-12-24T17:31:27.115Z node-started', ...memory], tmpdir());
  expect(found).toMatchObject({ exitCode: 134, message: 'it ran out of memory' });
});

it('does not blame memory for the end of a later process', () => {
  expect(exitReason([...memory, '2026-12-24T17:40:00.115Z node-started'], tmpdir())).toBeNull();
});
