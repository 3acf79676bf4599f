// `dsys ls --runs` and `dsys rm --runs`, with runs of this version and of earlier ones.

import { mkdirSync, mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createRun, programTests } from '../../src/harness/runs/stored/runs.ts';
import { runCommand } from './run-command.ts';

const write = '{"client":0,"f":"write","key":"k","value":1,"call":1,"return":2,"out":{"ok":true}}';
const read = '{"client":0,"f":"read","key":"k","call":3,"return":4,"out":{"ok":true,"value":null}}';
const verdict = JSON.stringify({
  t: 1,
  kind: 'verdict',
  verdict: 'valid',
  why: 'x'.repeat(20_000),
  story: [],
  evidence: [],
  witness: [],
});

let home = '';
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'dsys-runs-'));
  vi.stubEnv('DSYS_HOME', home);
  oldRun('test.runs/1-echo', 30, { 'history.jsonl': '', 'timeline.jsonl': `${verdict}\n` });
  oldRun('test.runs/2-register', 10, { 'history.jsonl': `${write}\n${read}\n` });
  oldRun('test.runs/3-echo', 9, { 'timeline.jsonl': '{"t":', 'owner.json': '{"pid":1}' });
  createRun(programTests(), 'lin-kv');
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

function oldRun(path: string, days: number, files: Record<string, string> = {}): void {
  mkdirSync(join(home, path), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, path, name), text);
  const time = new Date(Date.now() - days * 86_400_000);
  utimesSync(join(home, path), time, time);
}

const names = async () => (await runCommand('ls', ['--runs', '-q'])).stdout.trim().split('\n');
const remove = (words: string) => runCommand('rm', ['--runs', ...words.split(' ')]);

test('runs are listed with their verdict, age and size, the oldest first', async () => {
  const { stdout } = await runCommand('ls', ['--runs']);
  expect(stdout.replace(/ +\d+s +\d+ B$/m, ' 0s').split('\n')).toEqual([
    'RUN         CLUSTER  VERDICT    AGE     SIZE',
    '1-echo      -        valid      30d  20.1 KB',
    '2-register  -        unchecked  10d    168 B',
    '3-echo      -        cut off     9d     14 B',
    '4-lin-kv    -        running 0s',
    '',
  ]);
});

test('a check gives a run its verdict, and does not make it the newest', async () => {
  const directory = join(home, 'test.runs/2-register');
  const before = Math.round(statSync(directory).mtimeMs);
  expect(await runCommand('check', ['2-register'])).toMatchObject({ exitCode: 1 });
  const { runs } = JSON.parse((await runCommand('ls', ['--runs', '--json'])).stdout);
  expect(runs[1]).toMatchObject({
    cluster: null,
    state: 'finished',
    verdict: 'invalid',
    directory,
  });
  expect(Math.round(statSync(directory).mtimeMs)).toBe(before);
});

test('old runs are deleted, and a running one never is', async () => {
  expect((await remove('--older-than 20d --yes')).stdout).toBe('deleted 1 run (20.1 KB)\n');
  expect(await remove('4-lin-kv --yes')).toMatchObject({ exitCode: 5 });
  expect(await names()).toEqual(['2-register', '3-echo', '4-lin-kv']);
  expect((await remove('--yes')).stderr).toBe('kept 4-lin-kv, which is still running\n');
  expect(await names()).toEqual(['4-lin-kv']);
});

test.each([
  ['1-echo', 64],
  ['--older-than 7 --yes', 64],
  ['../test.runs --yes', 4],
])('rm --runs %s deletes nothing', async (words, exitCode) => {
  expect(await remove(words)).toMatchObject({ exitCode });
  expect(await names()).toHaveLength(4);
});

test('a name that several clusters have needs its cluster', async () => {
  for (const cluster of ['a', 'b']) {
    oldRun(`${cluster}/runs/1-bank`, 40);
    writeFileSync(join(home, cluster, 'cluster.json'), '{}');
  }
  expect((await remove('1-bank --yes')).stderr).toContain('rm --runs a/1-bank');
  expect((await remove('a/1-bank --yes -q')).stdout).toBe('1-bank\n');
  expect((await remove('b --yes -q')).stdout).toBe('1-bank\n');
  expect(await names()).toHaveLength(4);
});
