// Tests that the variables of a `.env` file are found, however it was saved.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { readEnvFile } from '../../src/foundation/env-files.ts';

const folder = mkdtempSync(join(tmpdir(), 'dsys-env-'));
afterAll(() => rmSync(folder, { recursive: true }));

const text = '# für Tests\r\nPGHOST=db.example\r\n';

test.each([
  ['UTF-16, as PowerShell writes it', Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['Latin-1', Buffer.from(text, 'latin1')],
])('a file may be in %s', (_, content) => {
  writeFileSync(join(folder, '.env'), content);
  expect(readEnvFile(join(folder, '.env'))).toEqual([['PGHOST', 'db.example']]);
});
