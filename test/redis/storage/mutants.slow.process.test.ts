// Breaks each rule of the commit of a log in a copy of the source. The named test must then fail.

import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';

const root = new URL('../../..', import.meta.url).pathname;
const copied = ['package.json', 'src', 'test/redis', 'test/peers/redis'];

const mutants = [
  {
    name: 'the commit does not depend on the registration',
    file: 'storage/logs.ts',
    change: ['tx.get(registrationKey(name))', 'this.#db.get(registrationKey(name))'],
    caughtBy: 'a commit that arrives after its log was collected',
  },
  {
    name: 'a missing registration is accepted',
    file: 'storage/logs.ts',
    change: ['registrations.some(({ text }) => !text)', 'false'],
    caughtBy: 'a command begins again if its new log is collected',
  },
  {
    name: 'the commit does not wait for the segments',
    file: 'storage/logs.ts',
    change: [
      'this.#putAll(segments, timeoutMs)',
      'void this.#putAll(segments, timeoutMs).catch(() => null)',
    ],
    caughtBy: 'a segment that cannot be written',
  },
  {
    name: 'commands are not undone',
    file: 'evaluation.ts',
    change: ['space.undo();', ''],
    caughtBy: 'a script that runs again',
  },
  {
    name: 'garbage collection ignores the head',
    file: 'storage/garbage.ts',
    change: ['?.log === log) return false;', '?.log === null) return false;'],
    caughtBy: 'the log of a key that another program has deleted',
  },
  {
    name: 'garbage collection does not empty the registration',
    file: 'storage/garbage.ts',
    change: ["if (owner !== '') tx.put(registration, '');", ''],
    caughtBy: 'a commit that arrives while its log is being deleted',
  },
  {
    name: 'the cache ignores the size of the log',
    file: 'storage/log-cache.ts',
    change: ['cached?.bytes === sizeOfLog(head)', 'cached'],
    caughtBy: 'a collection is returned only for the head',
  },
] as const;

let copy: string;
beforeAll(() => {
  copy = mkdtempSync(join(tmpdir(), 'dsys-mutants-'));
  for (const path of copied) cpSync(join(root, path), join(copy, path), { recursive: true });
  for (const path of ['node_modules', 'dist']) symlinkSync(join(root, path), join(copy, path));
});
afterAll(() => rmSync(copy, { recursive: true }));

async function run(pattern: string): Promise<{ passed: number; failed: number; failures: string }> {
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  const options = [
    '--reporter=json',
    '--outputFile=report.json',
    '--testTimeout=200000',
    '--no-isolate',
    '--maxWorkers=1',
  ];
  const args = [vitest, 'run', 'storage/log', '-t', pattern, ...options];
  const report = join(copy, 'report.json');
  rmSync(report, { force: true });
  await execa(process.execPath, args, { cwd: copy, reject: false });
  const { numPassedTests, numFailedTests, testResults } = JSON.parse(readFileSync(report, 'utf8'));
  const failures =
    JSON.stringify(testResults)
      .match(/"failureMessages":\["[^"]*/g)
      ?.join('\n') ?? '';
  return { passed: numPassedTests, failed: numFailedTests, failures };
}

test('the tests pass without a mutant', async () => {
  const pattern = mutants.map(({ caughtBy }) => caughtBy).join('|');
  expect(await run(pattern)).toEqual({ passed: mutants.length, failed: 0, failures: '' });
});

test.each(mutants)('a test fails if $name', async ({ file, change: [from, to], caughtBy }) => {
  const path = join(copy, 'src/redis', file);
  const source = readFileSync(path, 'utf8');
  expect(source.split(from), 'adapt the mutant to the source').toHaveLength(2);
  writeFileSync(path, source.replace(from, to));
  const result = await run(caughtBy).finally(() => writeFileSync(path, source));
  expect(result).toMatchObject({ passed: 0, failed: 1 });
});
