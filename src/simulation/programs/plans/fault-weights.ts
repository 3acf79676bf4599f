// How much attention the search pays to each kind of fault.

import { faultWeights } from '../../search/tuning.ts';
import type { FaultName } from '../types.ts';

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
  'http-error',
  'deploy',
];

/** Returns the kinds that are in both lists, each as many times as its weight, to pick one from. */
export function weightedKinds(
  allowed: readonly FaultName[],
  possible: readonly FaultName[],
): readonly FaultName[] {
  return allowed
    .filter((kind) => possible.includes(kind))
    .flatMap((kind) => Array<FaultName>(faultWeights[kind]).fill(kind));
}
