// No error shows the password of an address, wherever the address was given and however it is wrong.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { runCommand } from './run-command.ts';

const home = mkdtempSync(join(tmpdir(), 'dsys-passwords-'));
beforeAll(() => void vi.stubEnv('DSYS_HOME', home));
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

test.each([
  'ftp://al:SECRET@127.0.0.1',
  'al:SECRET@127.0.0.1',
  'etcd:/al:SECRET@127.0.0.1',
  'dsys://al:SECRET@lab/more',
  'etcd://al:SECRET@127.0.0.1/path',
  'etcd://al:SECRET/SECRET@127.0.0.1',
  'etcd://al:SECRET?SECRET@127.0.0.1',
  'etcd://al:SECRET@SECRET@127.0.0.1',
  'https://al:SECRET SECRET@127.0.0.1/path',
  'al:SECRET',
  'etcd://al:SECRET%@127.0.0.1',
  'etcd://al:SECRET',
])('%s is refused without its password', async (url) => {
  const { stdout, exitCode } = await runCommand('attach', ['prod', url, '--json']);
  const error = await connect({ url }).catch((cause: unknown) => cause);
  expect([exitCode, error]).toMatchObject([64, { code: 'invalid-argument' }]);
  expect(stdout + inspect(error)).not.toContain('SECRET');
});

const url = 'etcd://al:SECRET@127.0.0.1';

test.each([
  ['attach', [url, 'prod']],
  ['attach', ['prod', 'again', url]],
  ['attach', ['prod', `--url=${url}`]],
  ['status', ['--name', url]],
  ['copy', [url, 'lab']],
  ['use', [url]],
])('%s %j fails without the password', async (command, words) => {
  const { stdout, exitCode } = await runCommand(command, [...words, '--json']);
  expect(exitCode).not.toBe(0);
  expect(stdout).toContain('al:***@127.0.0.1');
  expect(stdout).not.toContain('SECRET');
});
