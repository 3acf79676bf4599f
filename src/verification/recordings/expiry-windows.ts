// When a recorded value with a TTL may expire, and when it must have. The recording has the times of the
// machine, while the cluster's time also jumps with `advance`.

import type { RecordedCall } from '../../database/client/recording-client.ts';

export interface ClockFacts {
  /**
   * How far the clocks of the nodes may have differed from the monotonic clock of the machine. Infinite
   * after a fault of the clocks.
   */
  readonly driftMs: number;
}

/** Nodes tolerate a clock error of one second at the write, and of another second at the expiry. */
const toleranceMs = 2000;

type Window = readonly [earliest: number, latest: number | null];

/**
 * Returns a function that gives the earliest and latest time at which a written value expires. Usually there
 * is no latest time, because a value outlives its TTL while its partition has no leader. There is one only if
 * `advance` moved the time past the TTL and confirmed that everything due had expired.
 */
export function expiryWindows(
  calls: readonly RecordedCall[],
  { driftMs }: ClockFacts,
): (write: RecordedCall, ttlMs: number) => Window {
  const jumps = calls.filter(({ f, outcome }) => f === 'advance' && outcome !== 'failed');
  const slack = (toleranceMs + driftMs) * 1000;
  const lengthOf = ({ byMs = 0 }: RecordedCall): number => byMs * 1000;
  const earliestOf = ({ call }: RecordedCall, ttl: number): number => {
    let earliest = call + Math.max(0, ttl - slack);
    for (const jump of jumps.filter((each) => (each.return ?? Infinity) > call))
      if (jump.call < earliest) earliest = Math.max(call, jump.call, earliest - lengthOf(jump));
    return Math.floor(earliest);
  };
  const latestOf = ({ return: end }: RecordedCall, ttl: number): number | null => {
    let due = (end ?? Infinity) + ttl + slack;
    for (const jump of jumps.filter((each) => each.call > (end ?? Infinity))) {
      // A jump of the cluster's clock brings the expiry closer. Count only jumps whose call has returned,
      // because the others may not have happened.
      if (jump.return !== null) due -= lengthOf(jump);
      if (jump.outcome === 'ok' && due < jump.call) return jump.return;
    }
    return null;
  };
  return (write, ttlMs) => [earliestOf(write, ttlMs * 1000), latestOf(write, ttlMs * 1000)];
}
