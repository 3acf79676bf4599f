// Tests the output, the JSON and the exit codes of `dsys check`.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { runCommand, type VerbRun } from '../../commands/run-command.ts';

const directory = mkdtempSync(join(tmpdir(), 'dsys-check-'));
afterAll(() => rmSync(directory, { recursive: true }));

function check(text: string, ...flags: readonly string[]): Promise<VerbRun> {
  const path = join(directory, 'history');
  writeFileSync(path, text);
  return runCommand('check', [path, ...flags]);
}

const line = (call: number, f: string, value: string | null): string => {
  const out = { ok: true, value: f === 'read' ? value : null };
  return JSON.stringify({ id: call, client: 0, f, key: 'k', value, call, return: call + 1, out });
};
const good = [line(0, 'write', 'a'), line(2, 'read', 'a')].join('\n');
const stale = [line(0, 'write', 'a'), line(2, 'write', 'b'), line(4, 'read', 'a')].join('\n');

describe('dsys check', () => {
  it('exits with 0 for a valid history', async () => {
    const { stdout, exitCode } = await check(good);
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/^VALID {2}register, 2 operations/);
  });

  it('exits with 1 for an invalid history and explains the violation', async () => {
    const { stdout, exitCode } = await check(stale);
    expect(exitCode).toBe(1);
    expect(stdout.split('\n').slice(1, 5)).toEqual([
      'key "k": client 0 read the old value "a" after "b" had been written (stale read)',
      '  line 1  client 0  write "a"   [0, 1]',
      '  line 2  client 0  write "b"   [2, 3]',
      '  line 3  client 0  read → "a"  [4, 5]',
    ]);
  });

  it('prints one JSON value with --json, whose witness is itself an invalid history', async () => {
    const { stdout } = await check(stale, '--json');
    const value = JSON.parse(stdout) as { witness: readonly object[] };
    expect(value).toMatchObject({
      schema: 1,
      verdict: 'invalid',
      model: 'register',
      operations: 3,
    });
    const witness = value.witness.map((each) => JSON.stringify(each)).join('\n');
    expect((await check(witness)).exitCode).toBe(1);
  });

  it('prints only the verdict with -q', async () => {
    expect((await check(good, '-q')).stdout).toBe('valid\n');
  });

  it('exits with 2 for an empty history and says why', async () => {
    const { stdout, exitCode } = await check('');
    expect(exitCode).toBe(2);
    expect(stdout).toMatch(/^UNKNOWN .*\nthe history is empty, so there is nothing to check/);
  });

  it('reports the line of a malformed entry', async () => {
    const { stderr, exitCode } = await check(`${good}\n{"f":`);
    expect(exitCode).toBe(64);
    expect(stderr).toContain('line 3: expected one JSON object per line, found {"f":');
  });

  it('reports the line of an operation that the model does not have', async () => {
    const { stderr, exitCode } = await check(good, '--model', 'mutex');
    expect(exitCode).toBe(64);
    expect(stderr).toContain('line 1: expected acquire, release (model mutex), found write');
  });

  it('refuses a history that mixes workloads', async () => {
    const events = ['acquire', 'transfer'].map(
      (f, at) => `{"type":"invoke","process":${at},"f":"${f}"}`,
    );
    const { stderr } = await check(events.join('\n'));
    expect(stderr).toContain(
      'expected operations of a single known workload, found acquire, transfer',
    );
  });

  it('suggests a similar name for an unknown model', async () => {
    const { stderr, exitCode } = await check(good, '--model', 'serialisable');
    expect(exitCode).toBe(64);
    expect(stderr).toContain('did you mean serializable?');
  });

  it('needs no home for a file', async () => {
    vi.stubEnv('DSYS_HOME', '/proc/dsys');
    const page = join(directory, 'without-home.html');
    const { stdout, exitCode } = await check(good, '--html', page);
    vi.unstubAllEnvs();
    expect([exitCode, stdout.split('\n')[0]]).toEqual([0, expect.stringMatching(/^VALID/)]);
    expect(readFileSync(page, 'utf8')).toContain('history: valid');
  });

  it('refuses missing files, directories, and invalid flag values', async () => {
    expect((await runCommand('check', [join(directory, 'absent')])).stderr).toContain(
      'absent does not exist',
    );
    expect((await runCommand('check', [directory])).exitCode).toBe(64);
    expect((await check(good, '--memory', 'lots')).stderr).toContain('"lots" is not a valid size');
    expect((await check(good, '--initial', '{')).stderr).toContain(
      '--initial must be a JSON value, not {',
    );
  });

  it('says what was tested and which lines were not understood, and is then never valid', async () => {
    const log = '0\t:invoke\t:write\t1\n0\t:ok\t:write\t1';
    expect((await check(log)).stdout).toContain('tested: every key is a linearizable register');
    const { stdout, exitCode } = await check(`${log}\nwhat is this?`);
    expect(exitCode).toBe(2);
    expect(stdout).toContain('skipped lines of unknown form: 1, the first on line 3');
    const result = JSON.parse((await check(`${log}\nwhat is this?`, '--json')).stdout);
    expect(result).toMatchObject({
      verdict: 'unknown',
      promise: 'every key is a linearizable register',
      skipped: [{ what: 'lines of unknown form', count: 1, line: 3 }],
    });
  });

  it('reads compressed files, files of PowerShell, and the directory of a Jepsen test', async () => {
    const store = join(directory, 'store');
    const latest = join(store, 'latest');
    mkdirSync(latest, { recursive: true });
    const bytes = [gzipSync(stale), Buffer.from(`\uFEFF${stale}`, 'utf16le')];
    for (const [at, content] of bytes.entries()) {
      const file = join(latest, ['history.json.gz', 'history.json'][at] ?? '');
      writeFileSync(file, content);
      for (const path of [file, latest, store])
        expect((await runCommand('check', [path])).exitCode).toBe(1);
    }
    writeFileSync(join(latest, 'history.edn.gz'), gzipSync(stale).subarray(0, 40));
    expect((await runCommand('check', [latest])).stderr).toContain('cannot decompress');
  });

  it('writes a report if the first completed operation is the violation', async () => {
    const page = join(directory, 'report.html');
    const log = '0\t:invoke\t:read\tnil\n0\t:ok\t:read\t8';
    expect((await check(log, '--html', page)).exitCode).toBe(1);
    expect(readFileSync(page, 'utf8')).toMatch(/history: invalid/);
  });

  it('uses the value of --initial as the initial value of registers', async () => {
    const read = line(0, 'read', 'z');
    expect((await check(read)).exitCode).toBe(1);
    expect((await check(read, '--initial', '"z"')).exitCode).toBe(0);
  });

  it('checks transactions against the given isolation level', async () => {
    const txn = (process: number, type: string, value: unknown): string =>
      JSON.stringify({ type, process, f: 'txn', value });
    const left = [
      ['append', 'x', 1],
      ['r', 'y', []],
    ];
    const right = [
      ['append', 'y', 1],
      ['r', 'x', []],
    ];
    const skew = [
      txn(0, 'invoke', left),
      txn(1, 'invoke', right),
      txn(0, 'ok', left),
      txn(1, 'ok', right),
    ];
    const blind = await check(skew.join('\n'), '--isolation', 'snapshot-isolation');
    expect(blind).toMatchObject({
      exitCode: 2,
      stdout: expect.stringMatching(/forgets all writes/),
    });
    const text = [
      ...skew,
      txn(0, 'invoke', [['r', 'x', null]]),
      txn(0, 'ok', [['r', 'x', [1]]]),
    ].join('\n');
    expect((await check(text)).stdout).toContain('G2, a cycle of 2 transactions');
    expect((await check(text, '--isolation', 'snapshot-isolation')).exitCode).toBe(0);
    expect((await check(text, '--model', 'snapshot-isolation')).exitCode).toBe(0);
    expect((await check(text, '--model', 'serializable', '--json')).stdout).toContain(
      '"name":"G2"',
    );
  });

  it('checks replica reports for convergence', async () => {
    const report = (node: string, hash: string): string =>
      JSON.stringify({ node, group: 1, appliedIndex: 5, hash });
    expect((await check(`${report('node1', 'a')}\n${report('node2', 'b')}`)).exitCode).toBe(1);
    expect((await check(`${report('node1', 'a')}\n${report('node2', 'a')}`)).exitCode).toBe(0);
  });
});
