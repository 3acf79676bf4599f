// Hints name a command that exists.

import { chmodSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { advice, DsysError, dsys } from '../../src/foundation/errors.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'dsys-path-'));
  const bin = join(folder, 'node_modules/.bin');
  mkdirSync(bin, { recursive: true });
  for (const place of [folder, bin]) {
    writeFileSync(join(place, 'dsys'), '');
    chmodSync(join(place, 'dsys'), 0o755);
  }
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  vi.resetModules();
});

async function formatAdvice(
  path: string,
  npm?: string,
  ...argv: readonly string[]
): Promise<string> {
  vi.stubEnv('PATH', path);
  vi.stubEnv('npm_execpath', npm);
  vi.spyOn(process, 'argv', 'get').mockReturnValue(['node', 'dsys', ...argv]);
  return (await import('../../src/foundation/invocation.ts')).formatAdvice(hint);
}

const hint = [
  advice`start them: ${dsys`start ${['node1', 'my node']}`}; or see ${dsys`--help`}, `,
  'dsys is there',
];

it('leaves commands as they are when dsys is installed', async () => {
  const expected = "start them: dsys start node1 'my node'; or see dsys --help, dsys is there";
  expect(await formatAdvice(`/nowhere:${folder}`)).toBe(expected);
  expect(String(new DsysError({ code: 'usage', message: '', hint }).hint)).toBe(expected);
});

it('begins commands with npx when only npx has put dsys on the PATH', async () => {
  const expected =
    "start them: npx dsys start node1 'my node'; or see npx dsys --help, dsys is there";
  expect(await formatAdvice(join(folder, 'node_modules/.bin'), '/npm')).toBe(expected);
});

it.each([
  [join(process.cwd(), 'dsys'), './dsys up'],
  ['/Übung 1/dsys', "'/Übung 1/dsys' up"],
  ['/project/node_modules/.bin/dsys', 'npx dsys up'],
])('after a start as %s, a command is %s', async (program, expected) => {
  vi.stubEnv('PATH', '');
  vi.spyOn(process, 'argv', 'get').mockReturnValue(['node', program]);
  expect((await import('../../src/foundation/invocation.ts')).formatAdvice(dsys`up`)).toBe(
    expected,
  );
});

it('names the cluster that the command named', async () => {
  const expected =
    "start them: dsys start --name b node1 'my node'; or see dsys --help, dsys is there";
  expect(await formatAdvice(folder, undefined, 'status', '--name', 'b')).toBe(expected);
  expect(await formatAdvice(folder, undefined, 'status', '--name=b')).toBe(expected);
  expect(await formatAdvice(folder, undefined, 'lock', 'x', '--', '--name', 'b')).not.toContain(
    '--name',
  );
});
