// The writer of artifacts: its names, its secrets, and what it does when it cannot write.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { withVerdict } from '../../../src/timeline/verdict.ts';
import {
  artifactsDirectory,
  type FailureReport,
  writeArtifacts,
  writeJunit,
} from '../../../src/verification/artifacts/artifacts.ts';
import { filesIn, filesWith, verdictOfPage } from './files.ts';

let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'dsys-artifacts-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

const failure: FailureReport = { title: 'test echo', verdict: 'invalid', lines: ['it is wrong'] };

test('the option overrides the variable, an empty one is unset, and nothing is created yet', () => {
  vi.stubEnv('DSYS_ARTIFACTS', undefined);
  expect(artifactsDirectory(undefined)).toBe(null);
  vi.stubEnv('DSYS_ARTIFACTS', join(root, 'a/b'));
  expect(artifactsDirectory(undefined)).toBe(join(root, 'a/b'));
  expect(artifactsDirectory(root)).toBe(root);
  expect(existsSync(join(root, 'a'))).toBe(false);
});

test.each(['file', 'file/below'])('%s is refused as a directory', (path) => {
  writeFileSync(join(root, 'file'), '');
  expect(() => artifactsDirectory(join(root, path))).toThrow(/artifacts.*not a directory/);
});

test('names are safe, and never used twice', async () => {
  const titles = ['test echo', 'test echo', '../<A>/\0b', '日本', 'x'.repeat(1000)];
  const all = await Promise.all(titles.map((title) => writeArtifacts(root, { ...failure, title })));
  expect(all.map(({ path }) => basename(path ?? ''))).toEqual([
    'test-echo',
    'test-echo-2',
    'a-b',
    'failure',
    'x'.repeat(80),
  ]);
});

test('a failure without a timeline gets a page with its reason', async () => {
  const { path } = await writeArtifacts(root, failure);
  expect(verdictOfPage(path ?? '')).toMatchObject({ verdict: 'invalid', why: 'it is wrong' });
});

test('a part that cannot be written is a warning, and the others are kept', async () => {
  const { warnings } = await writeArtifacts(root, {
    ...failure,
    logs: { n1: { path: join(root, 'gone') } },
  });
  expect(warnings).toEqual([expect.stringMatching(/^cannot write .*n1\.log: ENOENT/)]);
  expect(filesIn(root)).toEqual(['test-echo/failure.txt', 'test-echo/report.html']);
  const file = join(root, 'test-echo/failure.txt');
  expect(await writeArtifacts(file, failure)).toMatchObject({
    path: null,
    warnings: [expect.stringContaining(file)],
  });
});

test('no file has a secret of the environment or the configuration', async () => {
  vi.stubEnv('SOME_TOKEN', 'planted1');
  const text = 'planted1 planted2 x://u:planted3@h';
  writeFileSync(join(root, 'log'), text);
  const { path, warnings } = await writeArtifacts(join(root, 'out'), {
    title: text,
    verdict: 'invalid',
    lines: [text],
    trace: text,
    events: () => withVerdict([{ t: 0, kind: 'log', node: 'n1', text }], { verdict: 'invalid' }),
    history: { text: `${JSON.stringify({ text })}\n{:value "${text}"}`, summary: { doubt: text } },
    logs: { n1: { path: join(root, 'log') } },
    replay: { format: 'yaml', text: `steps:\n  - say: ${text} # ${text}\n` },
    configuration: { password: 'planted2' },
  });
  expect(warnings).toEqual([]);
  expect(filesWith('planted', join(root, 'out'))).toEqual([]);
  expect(filesWith('REDACTED', path ?? '')).toHaveLength(7);
  expect(readFileSync(join(path ?? '', 'logs/n1.log'), 'utf8')).toMatch(/ x:\/\/u:REDACTED3@h$/);
});

test.each(['invalid', 'invalid-token'])(
  'the secret %s changes no verdict or count',
  async (secret) => {
    vi.stubEnv('SOME_TOKEN', secret);
    const cases = [{ name: 'check', result: 'invalid', message: 'wrong', text: 'wrong' } as const];
    const junit = writeJunit(root, { name: 'check', startedAt: 0, elapsedMs: 1, cases }, null);
    expect(readFileSync(junit.path ?? '', 'utf8')).toMatch(/failures="1" errors="0".*<failure /s);
    const { path } = await writeArtifacts(root, failure);
    expect(verdictOfPage(path ?? '')).toMatchObject({ verdict: 'invalid' });
  },
);

test('all files use the same mask, which the history does not already contain', async () => {
  vi.stubEnv('SOME_TOKEN', 'planted1');
  const history = { text: '{"value":["REDACTED","planted1"]}', summary: {} };
  const { path } = await writeArtifacts(root, { ...failure, lines: ['planted1'], history });
  const read = (name: string) => readFileSync(join(path ?? '', name), 'utf8');
  expect(read('history.jsonl')).toBe('{"value":["REDACTED","REDACTED2"]}');
  expect(read('failure.txt')).toContain('REDACTED2');
});
