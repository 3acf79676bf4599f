// The clock of a node.

import type { Clock } from '../../foundation/io.ts';

/** Uses a clock that all processes of a machine share. `performance.now()` would also slow down the start. */
export function monotonicMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1e3 + nanoseconds / 1e6;
}

export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs,
  after(ms, callback) {
    const timer = setTimeout(callback, ms);
    return () => clearTimeout(timer);
  },
};
