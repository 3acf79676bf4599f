// `dsys test --read-anywhere`: every node must serve a read. This comes before any fault, because after a few
// elections each node could have served one as the leader.

import { formatDuration } from '../../foundation/units.ts';
import type { MissingReads } from './failed-check.ts';
import type { ProgramClient } from './program-client.ts';
import type { ProgramSystem } from './program-system.ts';

const pollMs = 20;

/** Waits until each node has served a read to the running clients. Resolves to null on success. */
export async function awaitReads(
  system: ProgramSystem,
  clients: readonly ProgramClient[],
  settleMs: number,
): Promise<MissingReads | null> {
  const endMs = system.nowMs() + settleMs;
  for (; !system.signal.aborted; await system.sleep(pollMs)) {
    const served = new Set(clients.filter(({ hasRead }) => hasRead).map(({ node }) => node));
    const nodes = system.nodes.filter((node) => !served.has(node));
    if (nodes.length === 0) return null;
    const atMs = system.nowMs();
    const why = `${nodes.join(', ')} served no read in ${formatDuration(settleMs)} without faults`;
    if (atMs >= endMs) return { kind: 'reads', why, atMs, nodes };
  }
  return null;
}
