// Finds connections between nodes that bypass the proxy and last only a moment, such as one for each request.
// Listing the sockets takes longer than they live. But a connection to a paused node stays open, because its
// caller waits for the response. So this pauses each node in turn, while the cluster has requests.

import type { Cluster } from '../../cluster/cluster.ts';
import type { Bypass } from '../../cluster/faults/fault-warnings.ts';
import { listSockets } from '../../cluster/ports/port-occupant.ts';
import {
  isRunning,
  nodesByPid,
  pauseNode,
  resumeNode,
} from '../../cluster/processes/node-process.ts';
import { namedPorts } from '../../cluster/processes/proxy-process.ts';
import type { NodeId } from '../../core/model/ids.ts';

/** `sendRequests` resolves when the other nodes have had time to call the paused one. */
export async function findShortBypasses(
  cluster: Cluster,
  sendRequests: () => Promise<void>,
): Promise<readonly Bypass[]> {
  const found: Bypass[] = [];
  for (const { node } of cluster.file.members) {
    if (!isRunning(cluster.paths, node) || namedPorts(cluster, node).length === 0) continue;
    await pauseNode(cluster, node);
    try {
      await sendRequests();
      found.push(...directCallsTo(cluster, node));
    } finally {
      await resumeNode(cluster, node);
    }
  }
  return found;
}

/**
 * Finds connections from other nodes that go straight to the paused node's own ports. A paused node cannot
 * accept connections, so they are found through the sockets of the callers.
 */
function directCallsTo(cluster: Cluster, to: NodeId): readonly Bypass[] {
  const ports = namedPorts(cluster, to).map(({ own }) => own);
  const { sockets } = listSockets(nodesByPid(cluster), ['tcp']);
  return sockets.flatMap(({ owner: from, local, remote: port }): Bypass[] =>
    from !== null && from !== to && ports.includes(port)
      ? [{ from, to, port, ends: `${local}>${port}` }]
      : [],
  );
}
