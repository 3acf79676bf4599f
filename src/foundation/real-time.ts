// The timers and clocks of Node.js. Tests replace the global ones by fakes that stand still, as
// `vi.useFakeTimers()` does, but the nodes of a cluster are real processes that take real time.

import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import { runInNewContext } from 'node:vm';

// Constants, because tests can replace the properties of the modules as well.
export const clearImmediate = timers.clearImmediate;
export const clearTimeout = timers.clearTimeout;
export const clearInterval = timers.clearInterval;
export const setInterval = timers.setInterval;
export const setImmediate = timers.setImmediate;
export const setTimeout = timers.setTimeout;

/** Tests can replace `Date` even before they import dsys. Another context has a `Date` of its own. */
const isReal = String(Date) === 'function Date() { [native code] }';
const date: DateConstructor = isReal ? Date : runInNewContext('Date');

/** Time of day, as the clock of this machine shows it. */
export const wallMs: () => number = date.now;

/** Since this process started. */
export function monotonicMs(): number {
  return performance.now();
}
