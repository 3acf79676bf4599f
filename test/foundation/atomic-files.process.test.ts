// Output files that the user has named.

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { writeGivenFile } from '../../src/foundation/atomic-files.ts';

test('an output file survives a write that has no room, and keeps its mode and its links', async () => {
  const directory = fs.mkdtempSync(join(tmpdir(), 'dsys-output-'));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  const path = join(directory, 'report');
  fs.writeFileSync(path, 'old', { mode: 0o700 });
  const built = new URL('../../dist/lib/foundation/atomic-files.js', import.meta.url);
  const script = `import("${built}").then((files) => files.writeGivenFile("${path}", "x".repeat(1e6)))`;
  const limited = execa('sh', ['-c', 'ulimit -f 1; exec "$0" -e "$1"', process.execPath, script]);
  await expect(limited).rejects.toThrow('EFBIG');
  expect([fs.readFileSync(path, 'utf8'), fs.readdirSync(directory)]).toEqual(['old', ['report']]);
  writeGivenFile(path, 'new');
  expect([fs.readFileSync(path, 'utf8'), fs.statSync(path).mode & 0o777]).toEqual(['new', 0o700]);
  fs.symlinkSync(path, `${path}.link`);
  writeGivenFile(`${path}.link`, 'newer');
  expect(fs.readFileSync(path, 'utf8')).toBe('newer');
});
