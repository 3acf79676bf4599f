// Configuration of vitest. It runs the quick tests in test/. DSYS_TESTS selects others: `long`, `slow` or `all`.
// docs/CONTRIBUTING.md explains the suffixes.
//
// Loading the modules takes longer than most test files, so the files share their processes. A test must
// therefore undo what it changes in the process; test/setup.ts does that for the environment and for timers.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { compiledImports } from './build.ts';
import { hasExternalData } from './external-data.ts';

// These tests download nothing, and reading the certificates would delay each of their many processes.
delete process.env.NODE_EXTRA_CA_CERTS;

const root = join(import.meta.dirname, '..');
const selected = process.env.DSYS_TESTS ?? 'quick';
if (!['quick', 'long', 'slow', 'all'].includes(selected))
  throw new Error(`DSYS_TESTS must be quick, long, slow or all, not ${selected}`);

if (!hasExternalData)
  console.warn(
    'The external test data is missing, so some tests are skipped: docs/CONTRIBUTING.md',
  );

const durationOf = (path: string): string => /\.(long|slow)\./.exec(path)?.[1] ?? 'quick';

const files = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.test.ts') && !/^(peers|browser)\//.test(path))
  .filter((path) => selected === 'all' || selected === durationOf(path))
  .map((path) => `test/${path}`);

const replacesModules = (path: string): boolean =>
  /\bvi\.(mock|doMock|resetModules)\(/.test(readFileSync(join(root, path), 'utf8'));

/** Only the module runner of vitest lets `vi.spyOn` replace an export. */
const mayReplaceExports = (path: string): boolean =>
  /^import \* as .*\/src\//m.test(readFileSync(join(root, path), 'utf8'));

/** Files that import dist/. Its modules cannot be replaced, and it has the page only as a bundle. */
const built = files.filter(
  (path) =>
    durationOf(path) !== 'quick' &&
    !path.includes('/viewer/page/') &&
    !replacesModules(path) &&
    !mayReplaceExports(path),
);

/**
 * Files that need a process of their own: they replace modules, use the deterministic runtime, which replaces
 * functions of Node, or configure ZeroMQ before its first use. For long tests, sharing would save too little.
 */
const isolated = files.filter(
  (path) =>
    durationOf(path) !== 'quick' ||
    /^test\/(simulation\/(guest|time|runtime|programs|files|network)|database\/transport)\//.test(
      path,
    ) ||
    replacesModules(path),
);

/** Ends tests that hang. It is long enough for any machine. */
const hangsMs = 300_000;

const common = {
  testTimeout: hangsMs,
  hookTimeout: hangsMs,
  expect: { poll: { timeout: 60_000 } },
  setupFiles: ['test/setup.ts'],
  // Otherwise all hints would begin with npx.
  env: { PATH: `${join(root, 'test/installed')}:${process.env.PATH}` },
};

const shared = files.filter((path) => !isolated.includes(path));

export default defineConfig({
  test: {
    root,
    // Quick and long tests often wait, so it takes a third worker to keep two cores busy.
    maxWorkers: selected === 'quick' || selected === 'long' ? 3 : 2,
    coverage: {
      include: ['{src,commands}/**/*.{ts,tsx}'],
      reporter: ['text-summary', 'html'],
      reportOnFailure: true,
    },
    projects: [
      { test: { ...common, ...compiledImports, name: 'built', include: built } },
      { test: { ...common, name: 'isolated', include: isolated, exclude: built } },
      { test: { ...common, name: 'shared', include: shared, isolate: false } },
    ],
  },
});
