// Tests what `dsys sim` and `dsys replay` refuse before they start. The message names the file or
// flag, what was expected and what was found.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runCommand } from './run-command.ts';

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'dsys-simulation-'));
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function refused(command: string, ...argv: readonly string[]): Promise<string> {
  const plain = await runCommand(command, argv);
  const json = await runCommand(command, [...argv, '--json']);
  expect([plain.exitCode, plain.stdout, json.exitCode, json.stderr]).toEqual([64, '', 64, '']);
  const { message } = (JSON.parse(json.stdout) as { error: { message: string } }).error;
  expect(plain.stderr).toContain(message);
  return message;
}

describe('dsys replay', () => {
  it('refuses a missing file and a directory', async () => {
    expect(await refused('replay', join(folder, 'nothing.json'))).toContain('does not exist');
    expect(await refused('replay', folder)).toContain(`cannot read ${folder}`);
  });

  it('refuses a file that is not a plan, and says where', async () => {
    const path = join(folder, 'broken.json');
    writeFileSync(path, '{"schema":1');
    expect(await refused('replay', path)).toContain(`${path}: not valid JSON`);
    writeFileSync(path, '{"schema":3}');
    expect(await refused('replay', path)).toContain('schema: expected a whole number from 1 to 1');
  });
});

describe('dsys sim', () => {
  it('accepts --seeds only with a numeric first seed', async () => {
    const expected = '--seed must be a whole number with --seeds 3, not "x"';
    expect(await refused('sim', '--seed', 'x', '--seeds', '3')).toContain(expected);
    const last = String(Number.MAX_SAFE_INTEGER);
    expect(await refused('sim', '--seed', last, '--seeds', '3')).toContain('a whole number');
  });

  it('refuses an empty or very long seed', async () => {
    expect(await refused('sim', '--seed', '')).toContain('--seed is empty');
    expect(await refused('sim', '--seed', 'x'.repeat(201))).toContain(
      '--seed must be 1 to 200 characters',
    );
  });

  it('writes a trace for a single seed only, to a writable file', async () => {
    const many = await refused('sim', '--trace', 't', '--seeds', '3');
    expect(many).toContain('--trace works with one seed, not with --seeds 3');
    const nowhere = ['--trace', join(folder, 'no', 'trace'), '--quiet', '--duration', '200ms'];
    expect(await refused('sim', ...nowhere)).toContain('--trace: cannot write the file');
  });

  it('writes plans only to a writable folder', async () => {
    const nowhere = join(folder, 'no');
    expect(await refused('sim', '--out', nowhere)).toContain('--out: cannot write to');
    const file = join(folder, 'file');
    writeFileSync(file, '');
    expect(await refused('sim', '--out', file)).toContain('not a directory');
  });
});
