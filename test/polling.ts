// Gives `vi.waitFor` and `vi.waitUntil` the timeout that test/vitest.config.ts sets for `expect.poll`.
// vitest has no setting for them, and its default of one second is too short for a busy machine.

import { vi } from 'vitest';

const timeout = 60_000;
const { waitFor, waitUntil } = vi;

const withTimeout = (options: Parameters<typeof waitFor>[1]) =>
  typeof options === 'number' ? options : { timeout, ...options };

vi.waitFor = (callback, options) => waitFor(callback, withTimeout(options));
vi.waitUntil = (callback, options) => waitUntil(callback, withTimeout(options));
