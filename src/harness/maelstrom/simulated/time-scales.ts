// Fits a test to the speed of a program. A time scale is how long the program waits before it reacts to a
// silent peer, such as its election timeout or the timeout of a retry. dsys cannot tell which timer is for
// what, so each seed takes one of the likely scales, and measures its faults and its length in that unit.

import type { TestPlan } from '../test-run.ts';
import type { Observations } from './observations.ts';

/** Which settings the user left unset, so that dsys may adjust them. */
export type OpenSettings = Readonly<Record<'timeMs' | 'rate' | 'timeoutMs' | 'settleMs', boolean>>;

export interface WantedTest {
  readonly test: TestPlan;
  readonly open: OpenSettings;
}

/** The default settings suit a program with this time scale, or a faster one. */
const usualScaleMs = 200;
/** Timers whose delays differ by less than this factor probably are one timer with random jitter. */
const jitterMax = 2.5;
/** A run must last at least this many time scales, so that the program can react a few times. */
const scalesPerRunMin = 5;
/**
 * Limits on how much longer a run is made for a slow program. The first limits the cost of simulating the run
 * without any requests, measured in timer firings. The second limits the number of requests.
 */
const idleCostMax = 50_000;
const requestsMax = 10_000;

/** Returns the program's likely time scales: first its startup time, then those of its slower timers. */
export function timeScalesOf(seen: Observations, wanted: WantedTest): readonly number[] {
  const startMs = Math.max(seen.firstSuccessMs ?? 0, usualScaleMs);
  const groups: number[][] = [];
  const relevant = [startMs, ...seen.timersMs.filter((ms) => ms >= startMs / 2)];
  for (const ms of relevant.sort((a, b) => a - b)) {
    const group = groups.at(-1) ?? [];
    if (ms <= (group[0] ?? 0) * jitterMax) group.push(ms);
    else groups.push([ms]);
  }
  const longestMs = longestRunMs(seen, wanted) / scalesPerRunMin;
  const [first = startMs, ...slower] = groups.map((group) => group[group.length >> 1] ?? startMs);
  return [Math.ceil(Math.min(first, longestMs)), ...slower.filter((ms) => ms <= longestMs)];
}

/** Stretches the test for a slow program, so that it gets more time for the same number of requests. */
export function slowedDown(wanted: WantedTest, seen: Observations, scaleMs: number): TestPlan {
  const { test, open } = wanted;
  const factor = Math.max(1, Math.floor(scaleMs / usualScaleMs));
  const timeMs = Math.min(test.timeMs * factor, longestRunMs(seen, wanted));
  return {
    ...test,
    timeMs,
    ...(timeMs > test.timeMs && { watchMs: Math.ceil(timeMs / 100) }),
    rate: open.rate ? (test.rate * test.timeMs) / timeMs : test.rate,
    timeoutMs: test.timeoutMs * (open.timeoutMs ? factor : 1),
    settleMs: test.settleMs * (open.settleMs ? factor : 1),
  };
}

function longestRunMs({ idleCost }: Observations, { test, open }: WantedTest): number {
  if (!open.timeMs) return test.timeMs;
  const forRequests = open.rate ? Number.POSITIVE_INFINITY : (1000 * requestsMax) / test.rate;
  return Math.max(test.timeMs, Math.floor(Math.min(idleCostMax / idleCost, forRequests)));
}

/**
 * The time scales to try until a request succeeds. Each makes the run five times as long as the one before.
 */
const trialScalesMs = [5, 25, 125].map((factor) => factor * usualScaleMs);

/** The settings of a run without faults that is long enough to show the program at work. */
export async function baselineOf(
  wanted: WantedTest,
  observe: (test: TestPlan) => Promise<Observations>,
): Promise<TestPlan> {
  let test = wanted.test;
  let seen = await observe(wanted.test);
  for (const scaleMs of trialScalesMs) {
    const longer = slowedDown(wanted, seen, scaleMs);
    const isHopeless = seen.timersMs.length === 0 || longer.timeMs === test.timeMs;
    if (seen.firstSuccessMs !== null || isHopeless) break;
    [test, seen] = [longer, await observe(longer)];
  }
  if (seen.firstSuccessMs === null) return wanted.test;
  return slowedDown(wanted, seen, timeScalesOf(seen, wanted)[0] ?? usualScaleMs);
}
