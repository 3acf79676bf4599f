// How much attention the search pays to each kind of fault.

import type { FaultName } from '../types.ts';

/**
 * How often each kind of fault is chosen. Cluster faults are rare: dsys mostly hides them, so they find few
 * bugs.
 */
const weights: Readonly<Record<FaultName, number>> = {
  lose: 4,
  reset: 4,
  pause: 4,
  'power-cut': 4,
  'slow-commit': 4,
  failover: 4,
  crash: 3,
  terminate: 3,
  refuse: 3,
  skew: 2,
  delay: 2,
  slice: 2,
  'half-open': 2,
  'disk-full': 2,
  'disk-error': 2,
  kill: 1,
  split: 1,
  slow: 1,
};

/** The faults that make an operation or a process fail. The others only change the timing. */
export const breakingKinds: readonly FaultName[] = [
  'lose',
  'reset',
  'half-open',
  'refuse',
  'crash',
  'power-cut',
  'disk-full',
  'disk-error',
  'terminate',
  'failover',
];

/** A message of up to this size is cut at each of its bytes. */
export const shortMessageBytes = 64;

/** Returns the kinds that are in both lists, each as many times as its weight, to pick one from. */
export function weightedKinds(
  allowed: readonly FaultName[],
  possible: readonly FaultName[],
): readonly FaultName[] {
  return allowed
    .filter((kind) => possible.includes(kind))
    .flatMap((kind) => Array<FaultName>(weights[kind]).fill(kind));
}
