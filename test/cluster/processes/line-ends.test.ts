// Which commands are refused because a script has Windows line ends.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { assertUnixLineEnds } from '../../../src/cluster/processes/line-ends.ts';

const cwd = mkdtempSync(join(tmpdir(), 'dsys-line-ends-'));
afterAll(() => rmSync(cwd, { recursive: true }));

function check(text: string, command: readonly string[]): void {
  writeFileSync(join(cwd, 'script'), text, { mode: 0o700 });
  assertUnixLineEnds({ command, cwd, env: { PATH: `/nowhere:${cwd}` } });
}

test.each([
  ['#!/bin/sh\r\n', ['./script']],
  ['#!/usr/bin/env python3\r\n', ['script']],
  ['#!/usr/bin/env -S bash -e\r\n', ['./script']],
  ['exec server\r\n', ['./script']],
  ['exec server\r\n', ['bash', '-e', 'script']],
  ['#!/bin/sh\r\n', ['sh', '-c', 'exec ./script --port 1']],
])('%j is refused in %j', (text, command) => {
  expect(() => check(text, command)).toThrow(/script: it has Windows line ends \(CRLF\)/);
});

test.each([
  ['#!/bin/sh\nprintf "\r\n"\n', ['./script']],
  ['#!/usr/bin/env python3\r\n', ['python3', 'script']],
  ['#!/usr/bin/env -S node\r\n', ['./script']],
  ['\x7fELF\0\r\n', ['./script']],
  ['', ['sh', 'missing']],
  ['', []],
])('%j is accepted in %j', (text, command) => {
  expect(() => check(text, command)).not.toThrow();
});
