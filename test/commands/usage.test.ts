// Tests invalid command lines. Every command refuses an unknown flag with exit code 64, with and
// without --json, and suggests a correction.

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runCommand } from './run-command.ts';

const commands = readdirSync(new URL('../../commands', import.meta.url))
  .filter((name) => name.endsWith('.ts'))
  .map((name) => name.slice(0, -3));
let home: string;

beforeAll(() => {
  home = mkdtempSync(join(tmpdir(), 'dsys-usage-'));
  process.env.DSYS_HOME = home;
  delete process.env.DSYS_CLUSTER;
});

afterAll(() => {
  rmSync(home, { recursive: true, force: true });
});

describe.each(commands)('dsys %s', (command) => {
  it('refuses an unknown flag on stderr', async () => {
    const run = await runCommand(command, ['--nope']);
    expect(run.exitCode).toBe(64);
    expect(run.stdout).toBe('');
    expect(run.stderr).toContain(`dsys ${command}: unknown flag --nope`);
    expect(run.stderr).not.toContain('    at ');
  });

  it('refuses an unknown flag as one JSON value', async () => {
    const run = await runCommand(command, ['--nope', '--json']);
    expect(run.exitCode).toBe(64);
    expect(run.stderr).toBe('');
    const printed = JSON.parse(run.stdout);
    expect(printed).toMatchObject({ schema: 1, error: { code: 'usage', retryable: false } });
    expect(run.stdout.trim().split('\n')).toHaveLength(1);
  });
});

describe('the suggestion for invalid input', () => {
  const hint = async (command: string, argv: string[]): Promise<string> =>
    JSON.parse((await runCommand(command, [...argv, '--json'])).stdout).error.hint;

  it('is a flag with a similar name', async () => {
    expect(await hint('put', ['k', 'v', '--consistancy', 'all'])).toBe(
      'did you mean --consistency?',
    );
    expect(await hint('up', ['--node=3'])).toBe('did you mean --nodes?');
    expect(await hint('status', ['--jsno'])).toBe('did you mean --json?');
    expect(await hint('sim', ['--seesd', '3'])).toBe('did you mean --seed?');
    expect(await hint('sim', ['--worker', '3'])).toBe('did you mean --workers?');
    expect(await hint('replay', ['f', '--trase', 't'])).toBe('did you mean --trace?');
  });

  it('is a value with a similar name', async () => {
    expect(await hint('put', ['k', 'v', '--consistency', 'quorom'])).toBe(
      'did you mean --consistency quorum?',
    );
    expect(await hint('status', ['--view', 'rings'])).toBe('did you mean --view ring?');
    expect(await hint('up', ['--wait', 'readdy'])).toBe('did you mean --wait ready?');
    expect(await hint('wait', ['--for', 'elephant'])).toBe('see dsys wait --help');
  });

  it('names only the missing arguments, even if their description has several lines', async () => {
    const message = async (command: string): Promise<string> =>
      JSON.parse((await runCommand(command, ['--json'])).stdout).error.message;
    expect(await message('workload')).toBe('missing argument: WORKLOAD');
    expect(await message('copy')).toBe('missing arguments: FROM, TO');
  });

  it('contains the possible values of a flag', async () => {
    const run = await runCommand('put', ['k', 'v', '--consistency', 'most']);
    expect(run.exitCode).toBe(64);
    expect(run.stderr).toContain('one, quorum or all');
  });
});

describe('values of flags and arguments', () => {
  it.each([
    ['get', []],
    ['use', []],
    ['kill', []],
    ['wait', []],
    ['put', ['k', 'v', 'w']],
    ['up', ['--nodes', '0']],
    ['up', ['--nodes', 'many']],
    ['up', ['--timeout', 'soon']],
    ['up', ['--base-port']],
    ['kill', ['node1', '--signal', 'SIGNOTHING']],
    ['bench', ['--clients', '-1']],
    ['put', ['k', 'v', '--if-version', 'x']],
    ['sim', ['--nodes', '1']],
    ['sim', ['--seeds', '0']],
    ['sim', ['--duration', 'long']],
    ['sim', ['--duration', '0s']],
    ['sim', ['--duration', '1s', '--duration', '1000ms']],
    ['bench', ['--duration', '2h']],
    ['clients', ['refuse', 'node1', '--times', '2']],
    ['test', ['--duration', '1s', '--time-limit', '1', 'echo', 'true']],
    ['sim', ['--workers', '0']],
    ['sim', ['extra']],
    ['replay', []],
  ])('are refused by `dsys %s %j`, as text and as JSON', async (command, argv) => {
    const plain = await runCommand(command, argv);
    expect(plain.exitCode).toBe(64);
    expect(plain.stderr).toMatch(/^✖ \S/);
    const json = await runCommand(command, [...argv, '--json']);
    expect(json.exitCode).toBe(64);
    expect(JSON.parse(json.stdout).error.code).toBe('usage');
  });

  it('are reported if a required flag is missing', async () => {
    const { stderr } = await runCommand('wait', []);
    expect(stderr).toBe('✖ missing flag: --for\n  → see dsys wait --help\n');
  });

  it('are explained in plain words if a duration is invalid', async () => {
    const { stderr } = await runCommand('up', ['--timeout', 'soon']);
    expect(stderr).toContain('✖ --timeout: "soon" is not a valid duration');
    expect(stderr).not.toContain('See more help');
  });
});
