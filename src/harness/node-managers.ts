// Chooses the manager for the nodes of a cluster. It is outside src/cluster, which does not know servers/.

import type { Cluster } from '../cluster/cluster.ts';
import type { NodeManager } from '../cluster/nodes/node-manager.ts';
import { storeManagerOf } from '../cluster/nodes/store-nodes.ts';
import { ServerNodes } from './servers/server-nodes.ts';

export function managerOf(cluster: Cluster): NodeManager {
  return cluster.file.servers ? new ServerNodes(cluster) : storeManagerOf(cluster);
}
