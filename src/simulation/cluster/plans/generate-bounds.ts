// Generates the limits of a simulated cluster. Small limits make rare paths frequent.

import { type Bounds, limits } from '../../../core/model/limits.ts';
import type { Random } from '../../../core/model/random.ts';
import { classOf } from './generate-operations.ts';
import type { PlannedOperation } from './plan.ts';

/** Each limit is small in some runs and has its usual value in the others. */
export function generateBounds(random: Random): Partial<Bounds> {
  const drawn: Partial<Record<keyof Bounds, number>> = {};
  const hasSmallFrames = random.stream('frames').chance(0.2);
  for (const [name, [min, max]] of Object.entries(smallLimits) as [keyof Bounds, Range][]) {
    const stream = random.stream(name);
    if (stream.chance(shareOfSmall(name, hasSmallFrames))) drawn[name] = stream.between(min, max);
  }
  const trailing = drawn.logEntriesTrailing ?? limits.logEntriesTrailing;
  const most = drawn.logEntriesMax ?? limits.logEntriesMax;
  return { ...drawn, logEntriesTrailing: Math.min(trailing, most) };
}

function shareOfSmall(name: keyof Bounds, hasSmallFrames: boolean): number {
  if (name === 'nodeFrameBytesMax') return hasSmallFrames ? 1 : 0;
  // A few siblings would fit into a small frame whatever their size.
  if (name === 'siblingsMax') return hasSmallFrames ? 0 : 0.25;
  if (hasSmallFrames && withinFrame.includes(name)) return 1;
  return alwaysSmall.includes(name) ? 0.9 : 0.4;
}

/**
 * If frames are small, turns half of the plan's writes into large concurrent values of one key. A dozen of
 * them would not fit into a frame.
 */
export function withLargeSiblings(
  operations: PlannedOperation[],
  bounds: Partial<Bounds>,
): PlannedOperation[] {
  if (bounds.nodeFrameBytesMax === undefined) return operations;
  const enlarge = (operation: PlannedOperation): PlannedOperation => {
    const { id, kind, key } = operation;
    if (id % 2 === 1 || !['register', 'mixed', 'shared'].includes(classOf(key))) return operation;
    // Reads are rare, because the next write of a reader replaces all values.
    if (kind === 'read' && id % 32 === 0) return { ...operation, key: 's5' };
    if (kind !== 'write') return operation;
    return { ...operation, key: 's5', value: `v${id}~${id % 8 === 0 ? 500 : 5000}` };
  };
  return operations.map(enlarge);
}

/** The limits that must be small whenever frames are. */
export const withinFrame: readonly string[] = [
  'appendBytesMax',
  'snapshotChunkBytes',
  'sessionResultBytesMax',
  'scanBytesMax',
  'siblingBytesMax',
] satisfies (keyof Bounds)[];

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
  siblingsMax: [2, 8],
  siblingBytesMax: [5000, 6000],
  // A frame must hold a conflict between two of the largest values, and the siblings of eight replicas.
  nodeFrameBytesMax: [50_000, 55_000],
  unpackedMax: [1, 4],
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
