// Tests how a rolling restart watches the nodes that it restarts first.

import { expect, it } from 'vitest';
import { CanaryWatch } from '../../../src/cluster/lifecycle/rolling-restart.ts';

const limits = { watchMs: 5000, unhealthyMsMax: 3000 };
/** Returns the results of checks at the given times, each healthy or not. */
function looks(...seen: readonly (readonly [number, boolean])[]): unknown[] {
  const watch = new CanaryWatch(limits, 0);
  return seen.map(([nowMs, isWell]) => watch.onProbe(isWell, nowMs));
}

it('reports healthy after an undisturbed watch', () => {
  expect(looks([100, true], [4999, true], [5000, true])).toEqual([null, null, 'healthy']);
});

it('tolerates a short disturbance, also at the end of the watch', () => {
  expect(looks([100, false], [3000, true], [5000, true])).toEqual([null, null, 'healthy']);
  expect(looks([4900, false], [5100, false], [5300, true])).toEqual([null, null, 'healthy']);
});

it('reports unhealthy if a disturbance lasts', () => {
  expect(looks([100, false], [3100, false], [3101, false])).toEqual([null, null, 'unhealthy']);
  expect(looks([4900, false], [7900, false], [7901, false])).toEqual([null, null, 'unhealthy']);
});
