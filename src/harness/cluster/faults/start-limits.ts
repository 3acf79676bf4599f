// What a command that starts nodes can wait for while faults are active. Faults outlast the processes, and a
// command that waited for what they prevent would lock the user out of the cluster.

import { isSevere, mayPreventReadiness } from '../../../foundation/faults/impact.ts';
import type { LiveEffect } from '../../../foundation/faults/kinds.ts';
import type { Cluster } from '../cluster.ts';
import { hasProxy } from '../processes/proxy-process.ts';
import type { WaitLimit } from '../wait-until.ts';
import { faultsIfReadable } from './faults.ts';

/** Enough for a few elections among nodes that already listen. */
const electionsMs = 2000;
/** For servers, which have to start first, and for clusters that will probably get ready. */
const patienceMs = 5000;

/** Faults of the Redis gateway do not affect the nodes. */
function effectsOnNodes(cluster: Cluster): readonly LiveEffect[] {
  return faultsIfReadable(cluster)
    .map(({ effect }) => effect)
    .filter((effect) => !('node' in effect) || cluster.nodes.includes(effect.node));
}

/** True if the cluster must not be called ready. */
export function hasSevereFaults(cluster: Cluster): boolean {
  return effectsOnNodes(cluster).some(isSevere);
}

/** How long to wait for a readiness that may never come. null: no fault excuses a cluster that is late. */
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

/** How much later than usual the other nodes may respond. */
export function clientDelayMs(cluster: Cluster): number {
  const delays = effectsOnNodes(cluster).flatMap((effect) =>
    effect.kind === 'clients' && !isSevere(effect) ? [effect.delayMs] : [],
  );
  return Math.max(0, ...delays);
}
