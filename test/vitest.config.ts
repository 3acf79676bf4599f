// Configuration of vitest. It runs all *.test.ts files in test/, except for those with .long unless
// DSYS_TEST_ALL is set (`npm run test:all`). docs/internals/architecture.md explains the suffixes.

import { defineConfig } from 'vitest/config';

const long = process.env.DSYS_TEST_ALL === undefined ? ['test/**/*.long.*.test.ts'] : [];
const never = ['test/peers/**', 'test/browser/**', 'node_modules/**', ...long];

/** Files without side effects can share a process, so that modules are loaded only once. */
const pure = [
  'core',
  'foundation/wire',
  'database/host',
  'database/faults',
  'verification',
  'simulation/cluster',
  'lab/lessons',
  'lab/maelstrom',
].map((folder) => `test/${folder}/**/*.test.ts`);

/** Ends tests that hang. It is long enough for any machine. */
const hangsMs = 300_000;
const limits = { testTimeout: hangsMs, hookTimeout: hangsMs };

/** Otherwise all hints would begin with npx. */
const installed = new URL('installed', import.meta.url).pathname;
const setupFiles = ['test/seeded.ts'];
const env = { PATH: `${installed}:${process.env.PATH}` };

export default defineConfig({
  test: {
    root: new URL('..', import.meta.url).pathname,
    maxWorkers: 2,
    projects: [
      {
        test: {
          name: 'pure',
          include: pure,
          exclude: never,
          isolate: false,
          env,
          setupFiles,
          ...limits,
        },
      },
      {
        test: {
          name: 'whole',
          include: ['test/**/*.test.ts'],
          exclude: [...never, ...pure],
          env,
          setupFiles,
          ...limits,
        },
      },
    ],
  },
});
