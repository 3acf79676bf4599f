// Runs before each test file. Property-based tests generate the same examples in every run, or others with
// FAST_CHECK_SEED=N. Afterwards, the next file in the same process gets the original environment and timers.

import * as fc from 'fast-check';
import { afterAll, expect, vi } from 'vitest';
import './polling.ts';

// Long tests measure real processes, and those of the runtime check how it replaces the timers of Node.js.
// None of these files shares its process.
const needsRealTime = /\.(long|slow)\.[^/]*$|\/test\/simulation\/runtime\//;
if (!needsRealTime.test(expect.getState().testPath ?? '')) await import('./steady-clock.ts');

fc.configureGlobal({ seed: Number(process.env.FAST_CHECK_SEED ?? 1) });

// The tests expect quorum, whatever the default of the developer's shell is.
delete process.env.DSYS_CONSISTENCY;

const environment = { ...process.env };

afterAll(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
});
