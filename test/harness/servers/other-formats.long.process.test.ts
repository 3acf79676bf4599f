// `dsys run` without arguments, beside the file of another tool.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/foundation/package.ts';

test.each([
  ['Procfile', 'web: node app.js', /^services:\n {2}web:\n {4}command: "node app.js"$/m],
  [
    'compose.yaml',
    'services: { db: { image: postgres, ports: ["5433:5432"] } }',
    /^services:\n {2}db:\n {4}upstream: 127.0.0.1:5433$/m,
  ],
])('prints the dsys.yaml that corresponds to %s', async (name, text, expected) => {
  const cwd = mkdtempSync(join(tmpdir(), 'dsys-formats-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, name), text);
  const args = [join(packageRoot(), 'bin/dsys.js'), 'run'];
  const { exitCode, stderr } = await execa(process.execPath, args, { cwd, reject: false });
  expect(exitCode).toBe(64);
  expect(stderr).toMatch(expected);
});
