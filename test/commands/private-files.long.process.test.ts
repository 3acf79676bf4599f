// Files with the values of a cluster, and the token of its page, are as private as the cluster itself.

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inflateRawSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { writePage } from '../../src/ui/cli/viewer.ts';
import { writeArtifacts } from '../../src/verification/artifacts/artifacts.ts';
import { eventually, Lab } from './lab.ts';

const lab = await Lab.open();
const shared = mkdtempSync(join(tmpdir(), 'dsys-shared-'));
const nobody = { uid: 65534, gid: 65534 };

beforeAll(async () => {
  chmodSync(shared, 0o755);
  await lab.up('--nodes', '1', '--partitions', '4');
  await lab.succeed(['put', 'pin', '1234', '--timeout', '1m']);
});

afterAll(async () => {
  await lab.close();
  rmSync(shared, { recursive: true });
});

/** Only root can become another user, so for all others the mode decides. */
function isOpen(path: string): boolean {
  const { mode } = statSync(path);
  if (process.getuid?.() !== 0) return (mode & 0o066) !== 0;
  return spawnSync('sh', ['-c', 'cat "$0" >/dev/null || test -w "$0"', path], nobody).status === 0;
}

test.each([
  ['backup.jsonl', 'snapshot save FILE'],
  ['keys.csv', 'copy lab FILE --yes'],
  ['keys.json', 'copy lab FILE --yes'],
  ['live.html', 'ui --html FILE'],
  ['sim.html', 'sim --seed 1 --duration 1s --html FILE'],
])('another user cannot read %s, even if it replaces an open file', async (name, line) => {
  const path = join(shared, name);
  const write = async () => (await lab.shell(`umask 0; dsys ${line.replace('FILE', path)}`)).code;
  expect([await write(), isOpen(path)]).toEqual([0, false]);
  chmodSync(path, 0o644);
  expect(isOpen(path)).toBe(true);
  if (!line.startsWith('snapshot')) expect([await write(), isOpen(path)]).toEqual([0, false]);
});

test('another user cannot read exported traces, or the artifacts of a failure', async () => {
  await lab.succeed(['export', 'traces', '--dir', join(shared, 'out')]);
  await writeArtifacts(join(shared, 'out'), { title: 'bank', verdict: 'invalid', lines: ['why'] });
  const files = readdirSync(join(shared, 'out'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  expect(files).toHaveLength(3);
  expect(files.filter(isOpen)).toEqual([]);
});

test('a page masks the passwords that a node has logged', async () => {
  const path = join(shared, 'masked.html');
  const text = 'connecting to postgres://app:hunter2-secret@db, with s3cr3t-of-the-file';
  const configuration = { env: { API_KEY: 's3cr3t-of-the-file' } };
  await writePage(path, 'run', [{ t: 0, kind: 'note', node: null, text }], configuration);
  const [, packed = ''] = /"packed":"([^"]+)"/.exec(readFileSync(path, 'utf8')) ?? [];
  const events = String(inflateRawSync(Buffer.from(packed, 'base64')));
  expect(events).toContain('connecting to postgres://app:REDACTED');
  expect(events).not.toMatch(/hunter2|s3cr3t/);
});

test('the browser gets the token in a private file, and not as an argument', async () => {
  const script = `#!/bin/sh\necho "$@" > ${shared}/draft && mv ${shared}/draft ${shared}/opened\n`;
  writeFileSync(join(shared, 'xdg-open'), script, { mode: 0o755 });
  vi.stubEnv('PATH', `${shared}:${process.env.PATH}`);
  const ui = lab.start(['ui', '--open', '--quiet']);
  await eventually(() => existsSync(join(shared, 'opened')));
  const file = readFileSync(join(shared, 'opened'), 'utf8').trim();
  const redirect = readFileSync(file, 'utf8');
  expect(isOpen(file)).toBe(false);
  ui.kill();
  expect(redirect).toContain(`url=${(await ui).stdout.trim()}"`);
  await eventually(() => !existsSync(file));
});
