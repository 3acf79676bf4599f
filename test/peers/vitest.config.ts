// Tests that need other software, run by `npm run test:peers`: Redis 7, etcd 3.4 or later,
// PostgreSQL, MongoDB, NATS, lsof, promtool of Prometheus, and Python, Go, Rust and Java.

import { defineConfig } from 'vitest/config';
import { compiledImports } from '../build.ts';

export default defineConfig({
  test: {
    ...compiledImports,
    root: new URL('../..', import.meta.url).pathname,
    include: ['test/peers/**/*.test.ts'],
    maxWorkers: 1,
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
