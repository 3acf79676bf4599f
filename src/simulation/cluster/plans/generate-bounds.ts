// Generates the limits of a simulated cluster. Small limits make rare paths frequent.

import { type Bounds, limits } from '../../../core/model/limits.ts';
import type { Random } from '../../../core/model/random.ts';

/** Each limit is small in some runs and has its usual value in the others. */
export function generateBounds(random: Random): Partial<Bounds> {
  const drawn: Partial<Record<keyof Bounds, number>> = {};
  for (const [name, [min, max]] of Object.entries(smallLimits) as [keyof Bounds, Range][]) {
    const stream = random.stream(name);
    if (stream.chance(alwaysSmall.includes(name) ? 0.9 : 0.4))
      drawn[name] = stream.between(min, max);
  }
  const trailing = drawn.logEntriesTrailing ?? limits.logEntriesTrailing;
  const most = drawn.logEntriesMax ?? limits.logEntriesMax;
  return { ...drawn, logEntriesTrailing: Math.min(trailing, most) };
}

type Range = readonly [min: number, max: number];

/** The limits that are small in most runs, because that makes snapshots and recovery frequent. */
const alwaysSmall: readonly (keyof Bounds)[] = [
  'logEntriesMax',
  'logEntriesTrailing',
  'stateSaveTicks',
  'snapshotChunkBytes',
];

/** Every limit that a plan may change, with the range of its small values. */
export const smallLimits: Readonly<Record<keyof Bounds, Range>> = {
  appendBytesMax: [100, 4000],
  appendsInFlightMax: [1, 8],
  bulkBytesMin: [50, 3000],
  uncommittedBytesMax: [1000, 20_000],
  proposedBytesMax: [200, 4000],
  waitingBytesMax: [400, 8000],
  logEntriesMax: [2, 24],
  logBytesMax: [2000, 40_000],
  logEntriesTrailing: [0, 8],
  nodeLogBytesMax: [3000, 60_000],
  snapshotChunkBytes: [60, 1200],
  pendingReadsMax: [1, 10],
  readRoundsInFlightMax: [1, 3],
  pendingRequestsMax: [3, 30],
  journalWritesMax: [3, 30],
  journalBytesMax: [500, 20_000],
  sessionsMax: [1, 5],
  sessionResultsMax: [2, 20],
  sessionResultBytesMax: [200, 4000],
  sessionIdleMs: [2000, 60_000],
  conflictsMax: [1, 6],
  conflictBytesMax: [50, 2000],
  vectorOriginsMax: [1, 4],
  preparedMax: [1, 6],
  decidedMax: [1, 6],
  marksMax: [1, 3],
  changeBytesMax: [1000, 40_000],
  scanEntriesMax: [1, 6],
  scanBytesMax: [50, 2000],
  stateSaveTicks: [2, 40],
  stateRowsMax: [2, 200],
  movesMax: [1, 4],
  moveBytesMax: [1, 4000],
};
