// Divides the faults of a run with an application into phases. A fault that restarts the application also
// repairs it, so it must recover from the faults at its servers before it is hit itself.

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
  const sum = (key: keyof FaultCounts) => {
    const totals: Record<string, number> = {};
    for (const [kind, count] of phases.flatMap((phase) => Object.entries(phase[key])))
      totals[kind] = (totals[kind] ?? 0) + count;
    return totals;
  };
  return { injected: sum('injected'), effective: sum('effective') };
}
