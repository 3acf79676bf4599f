// The real timers and clocks of Node.js. Tests may freeze the global ones, for example with
// `vi.useFakeTimers()`, but the nodes of a cluster are real processes that run in real time.

import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import { runInNewContext } from 'node:vm';

// Captured in constants, because fake timers can also replace the exports of `node:timers`.
export const clearImmediate = timers.clearImmediate;
export const clearTimeout = timers.clearTimeout;
export const clearInterval = timers.clearInterval;
export const setInterval = timers.setInterval;
export const setImmediate = timers.setImmediate;
export const setTimeout = timers.setTimeout;

/**
 * Tests can replace `Date` even before they import dsys. In that case, take the real one from a new VM
 * context.
 */
const isReal = String(Date) === 'function Date() { [native code] }';
const date: DateConstructor = isReal ? Date : runInNewContext('Date');

/** Time of day, as the clock of this machine shows it. */
export const wallMs: () => number = date.now;

/** Milliseconds since this process started. */
export function monotonicMs(): number {
  return performance.now();
}
