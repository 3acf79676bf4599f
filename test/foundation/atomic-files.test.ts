// Output files that the user has named.

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { writeGivenFile } from '../../src/foundation/atomic-files.ts';

vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs>();
  return { ...real, writeFileSync: vi.fn(real.writeFileSync) };
});

test('an output file survives a write that has no room, and keeps its mode and its links', () => {
  const directory = fs.mkdtempSync(join(tmpdir(), 'dsys-output-'));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  const path = join(directory, 'report');
  fs.writeFileSync(path, 'old', { mode: 0o700 });
  vi.mocked(fs.writeFileSync).mockImplementationOnce((file) => {
    fs.writeFileSync(file, 'n');
    throw Object.assign(new Error('no space left'), { code: 'ENOSPC' });
  });
  expect(() => writeGivenFile(path, 'new')).toThrow('no space left');
  expect([fs.readFileSync(path, 'utf8'), fs.readdirSync(directory)]).toEqual(['old', ['report']]);
  writeGivenFile(path, 'new');
  expect([fs.readFileSync(path, 'utf8'), fs.statSync(path).mode & 0o777]).toEqual(['new', 0o700]);
  fs.symlinkSync(path, `${path}.link`);
  writeGivenFile(`${path}.link`, 'newer');
  expect(fs.readFileSync(path, 'utf8')).toBe('newer');
});
