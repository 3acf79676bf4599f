// Stops several nodes so that each can still reach what it depends on while it shuts down.

import type { Cluster } from '../cluster.ts';
import { nodesOfService, startOrder } from '../services/layout.ts';
import { liveProcess, stopNode } from './node-process.ts';
import { gatewayNames } from './sidecar.ts';

/** `file` is missing if cluster.json is damaged. */
export type StoppedCluster = Pick<Cluster, 'paths'> & Partial<Pick<Cluster, 'file'>>;

/**
 * Stops the nodes group by group, each within `timeoutMs`, and resolves to their pids. If a node does not
 * stop in time, the later ones are still stopped before the promise rejects.
 */
export async function stopInOrder(
  cluster: StoppedCluster,
  nodes: readonly string[],
  timeoutMs: number,
): Promise<ReadonlyMap<string, number>> {
  const pids = new Map<string, number>();
  const failures: unknown[] = [];
  const stop = async (node: string): Promise<void> => {
    // The node may have exited by itself in the meantime.
    if (liveProcess(cluster.paths, node) !== null)
      pids.set(node, await stopNode(cluster, node, timeoutMs));
  };
  for (const group of groupForStop(cluster, nodes))
    await Promise.all(group.map((node) => stop(node).catch((cause) => failures.push(cause))));
  if (failures.length > 0) throw failures[0];
  return pids;
}

/**
 * Groups the nodes in the order in which they stop: first the gateways, which are clients of the nodes,
 * then the services in the reverse order of their start.
 */
function groupForStop({ file }: StoppedCluster, nodes: readonly string[]): readonly string[][] {
  const services = startOrder(file?.servers ?? { services: [] }).toReversed();
  const groups = [gatewayNames, ...services.map((group) => group.flatMap(nodesOfService))];
  const others = nodes.filter((node) => !groups.flat().includes(node));
  return [...groups.map((group) => group.filter((node) => nodes.includes(node))), others];
}
