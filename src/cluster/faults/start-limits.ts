// Limits how long a command that starts nodes waits while faults are active. A fault stays active when its
// nodes restart, and may keep the cluster from becoming ready. The command must then return anyway, so that
// the user can heal the fault.

import { isSevere, mayPreventReadiness } from '../../foundation/faults/impact.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import type { Cluster } from '../cluster.ts';
import { hasProxy } from '../processes/proxy-process.ts';
import type { WaitLimit } from '../wait-until.ts';
import { faultsIfReadable } from './faults.ts';

/** The short wait, which is enough for a few elections among nodes that already listen. */
const electionsMs = 2000;
/** The longer wait, for servers that have to start first and for clusters that will probably become ready. */
const patienceMs = 5000;

/** Returns the active faults, except those of the Redis gateway, which do not affect the nodes. */
function effectsOnNodes(cluster: Cluster): readonly LiveEffect[] {
  return faultsIfReadable(cluster)
    .map(({ effect }) => effect)
    .filter((effect) => !('node' in effect) || cluster.nodes.includes(effect.node));
}

/** Is a fault active that is so severe that the cluster must not be reported as ready? */
export function hasSevereFaults(cluster: Cluster): boolean {
  return effectsOnNodes(cluster).some(isSevere);
}

/** Returns a shorter wait if faults may keep the cluster from ever becoming ready, or null if none can. */
export function limitDuringFaults(cluster: Cluster, limit: WaitLimit): WaitLimit | null {
  if (!effectsOnNodes(cluster).some(mayPreventReadiness)) return null;
  const waitMs = hasSevereFaults(cluster) && !hasProxy(cluster) ? electionsMs : patienceMs;
  return { ...limit, timeoutMs: Math.min(limit.timeoutMs, waitMs) };
}

/** Nodes that do not respond to clients in time, because of a fault. */
export function nodesWithoutClients(cluster: Cluster): readonly string[] {
  return effectsOnNodes(cluster).flatMap((effect) => {
    const isSilent = effect.kind === 'corrupt' && effect.how === 'silent';
    const isLate = effect.kind === 'clients' || effect.kind === 'disk-slow';
    return isSilent || (isLate && isSevere(effect)) ? [effect.node] : [];
  });
}

/** The longest delay that faults add to the responses of nodes that still respond. */
export function clientDelayMs(cluster: Cluster): number {
  const delays = effectsOnNodes(cluster).flatMap((effect) =>
    effect.kind === 'clients' && !isSevere(effect) ? [effect.delayMs] : [],
  );
  return Math.max(0, ...delays);
}
