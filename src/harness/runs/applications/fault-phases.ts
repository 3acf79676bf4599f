// Divides the faults of a run with an application into phases. A fault that restarts the application also
// repairs it, so it must recover from the faults at its servers before it is hit itself.

import { sumCounts } from '../../../verification/checkers/evidence.ts';
import type { FaultCounts } from '../../../verification/faults/inject-fault.ts';

/** The nodes that faults may hit. Undefined: all. */
export type Targets = readonly string[] | undefined;

export function phasesOf(targets: Targets, backends: readonly string[]): readonly Targets[] {
  if (targets === undefined) return [targets];
  const servers = targets.filter((node) => backends.includes(node));
  const applications = targets.filter((node) => !backends.includes(node));
  return [servers, applications].filter((nodes) => nodes.length > 0);
}

export function sumOf(phases: readonly FaultCounts[]): FaultCounts {
  const sum = (key: keyof FaultCounts) => sumCounts(phases.map((phase) => phase[key]));
  return { injected: sum('injected'), effective: sum('effective') };
}
