// The status of a cluster with any kind of nodes. It bypasses the node managers, so that `dsys status` does
// not load the code that starts nodes.

import type { Cluster } from '../../cluster/cluster.ts';
import { probeCluster, probeStore } from '../../cluster/status/probe.ts';
import type { ClusterReport } from '../../cluster/status/report.ts';
import type { Db } from '../../database/client/api.ts';
import { probeServers } from '../servers/server-report.ts';

/** Without `db`, it opens a connection if the nodes need one. */
export function readStatus(cluster: Cluster, db: Db | null = null): Promise<ClusterReport> {
  if (cluster.file.servers) return probeServers(cluster);
  return db === null ? probeStore(cluster) : probeCluster(cluster, db);
}
