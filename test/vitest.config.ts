// Configuration of vitest. It runs all *.test.ts files in test/, except for those with .long unless
// DSYS_TEST_ALL is set (`npm run test:all`). docs/CONTRIBUTING.md explains the suffixes.
//
// Loading the modules takes longer than most test files, so the files share their processes. A test must
// therefore undo what it changes in the process; test/setup.ts does that for the environment and for timers.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';

const root = join(import.meta.dirname, '..');
const isLong = (path: string): boolean => path.includes('.long.');

const files = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.test.ts') && !/^(peers|browser)\//.test(path))
  .filter((path) => process.env.DSYS_TEST_ALL !== undefined || !isLong(path))
  .map((path) => `test/${path}`);

/**
 * Files that need a process of their own: they replace modules, use the deterministic runtime, which replaces
 * functions of Node, or configure ZeroMQ before its first use. For long tests, sharing would save too little.
 */
const isolated = files.filter(
  (path) =>
    isLong(path) ||
    /^test\/(simulation\/(runtime|api|files|network)|database\/transport)\//.test(path) ||
    /\bvi\.(mock|doMock|resetModules)\(/.test(readFileSync(join(root, path), 'utf8')),
);

/** Ends tests that hang. It is long enough for any machine. */
const hangsMs = 300_000;

const common = {
  testTimeout: hangsMs,
  hookTimeout: hangsMs,
  setupFiles: ['test/setup.ts'],
  // Otherwise all hints would begin with npx.
  env: { PATH: `${join(root, 'test/installed')}:${process.env.PATH}` },
};

const shared = files.filter((path) => !isolated.includes(path));

export default defineConfig({
  test: {
    root,
    maxWorkers: 2,
    projects: [
      { test: { ...common, name: 'isolated', include: isolated } },
      { test: { ...common, name: 'shared', include: shared, isolate: false } },
    ],
  },
});
