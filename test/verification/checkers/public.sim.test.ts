// Checks files that people have: histories and logs of Jepsen, and a report of etcd's robustness
// tests. Read from the external test data, with its expected verdicts.

import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runCommand } from '../../commands/run-command.ts';
import { externalData, hasExternalData } from '../../external-data.ts';

interface Checked {
  readonly verdict?: string;
  readonly model?: string;
  readonly operations?: number;
  readonly why?: string;
  readonly error?: { readonly message: string };
}

const path = (file: string): string => join(externalData, 'public', file);

async function check(file: string, ...flags: readonly string[]): Promise<Checked> {
  const { stdout, stderr } = await runCommand('check', [file, '--json', ...flags]);
  return JSON.parse(stdout === '' ? stderr : stdout) as Checked;
}

describe.skipIf(!hasExternalData)('public files (skipped without external test data)', () => {
  it.each([
    ['own/independent-valid.edn', 'valid'],
    ['own/independent-stale-read.edn', 'invalid'],
    ['own/jepsen-log-2020-stale-read.log', 'invalid'],
    ['own/jepsen-log-crlf.log', 'valid'],
    ['own/history.txt', 'valid'],
    ['own/first-ok-is-the-violation.edn', 'invalid'],
    ['own/pn-counter-converges.edn', 'valid'],
    ['own/rw-register-repeated-value.edn', 'unknown'],
  ])('%s is %s', async (file, verdict) => {
    expect((await check(path(file))).verdict).toBe(verdict);
  });

  it('a counter that converges is not linearizable', async () => {
    const file = path('own/pn-counter-converges.edn');
    expect((await check(file, '--model', 'counter')).verdict).toBe('invalid');
  });

  it('a value that was written twice is named instead of an anomaly', async () => {
    const { why } = await check(path('own/rw-register-repeated-value.edn'));
    expect(why).toMatch(/cannot be checked: 2 was written to key x twice/);
  });

  it('a response that does not fit the call is refused', async () => {
    const { error } = await check(path('own/txn-read-answered-as-append.edn'));
    expect(error?.message).toMatch(/line 3: expected a response to \["r","a",null\]/);
  });

  it('lists in PostgreSQL are strict-serializable', async () => {
    const result = await check(path('jepsen/postgres-append.log'));
    expect(result).toMatchObject({ verdict: 'valid', operations: 624 });
    expect(result.model).toBe('strict-serializable');
  });

  it('lists in TiDB have write skew, which snapshot isolation allows', async () => {
    const file = path('jepsen/tidb-append-first-1200.edn');
    expect(await check(file)).toMatchObject({ verdict: 'invalid', why: /write skew/ });
    expect((await check(file, '--isolation', 'snapshot-isolation')).verdict).toBe('valid');
  });

  it('the clients of a robustness test of etcd are checked together', async () => {
    const directory = path('etcd-robustness');
    const result = await check(directory);
    expect(result).toMatchObject({ verdict: 'valid', model: 'etcd', operations: 1144 });
    const alone = await check(join(directory, 'client-10/operations.json'));
    expect(alone.error?.message).toMatch(/only one of \d+ clients/);
  });

  it('a changed answer of etcd is found', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'dsys-etcd-'));
    try {
      cpSync(path('etcd-robustness'), directory, { recursive: true });
      const file = join(directory, 'client-10/operations.json');
      const lines = readFileSync(file, 'utf8').split('\n');
      const at = lines.findLastIndex((line) => line.includes('"KVs":[{'));
      lines[at] = lines[at]?.replace(/"ModRevision":(\d+)/, '"ModRevision":1') ?? '';
      writeFileSync(file, lines.join('\n'));
      expect(readdirSync(directory).length).toBeGreaterThan(1);
      expect(await check(directory)).toMatchObject({
        verdict: 'invalid',
        why: /^no possible state explains the response to client \d+: range/,
      });
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});
