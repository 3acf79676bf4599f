// The clock of the quick tests, which does not count the time for which their process was stalled.
//
// Suppose the machine stalls for 3 s while a client waits for a fake node in the same process. In real time,
// the request would time out or go to another node before the first one could respond. Here the stall counts
// as one short step. Importing this file changes `performance.now` and `setTimeout`, but not `Date`.

import timers from 'node:timers';

/** The most that the clock advances between two readings. Pending timers read it this often. */
const stepMs = 10;

const realNow = performance.now.bind(performance);
const realSetTimeout = timers.setTimeout;

let lastReadingMs = realNow();
let skippedMs = 0;

function steadyNow(): number {
  const readingMs = realNow();
  skippedMs += Math.max(0, readingMs - lastReadingMs - stepMs);
  lastReadingMs = readingMs;
  return readingMs - skippedMs;
}

/** Returns a timer of Node.js, so that `clearTimeout` and `unref` work as usual. */
function startTimer(callback: () => void, delayMs: number): NodeJS.Timeout {
  let startMs = steadyNow();
  const onStep = () => (steadyNow() - startMs < delayMs ? repeatStep() : callback());
  const timer: NodeJS.Timeout = realSetTimeout(onStep, stepMs);
  const repeatStep = timer.refresh.bind(timer);
  timer.refresh = () => {
    startMs = steadyNow();
    return repeatStep();
  };
  return timer;
}

Object.getPrototypeOf(performance).now = steadyNow;
timers.setTimeout = new Proxy(realSetTimeout, {
  apply: (_, __, [callback, delayMs, ...args]) =>
    delayMs > stepMs
      ? startTimer(() => callback(...args), delayMs)
      : realSetTimeout(callback, delayMs, ...args),
});
globalThis.setTimeout = timers.setTimeout;
