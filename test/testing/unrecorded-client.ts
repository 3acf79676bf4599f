// A client that the cluster of a test does not record, so that its writes look like a bug of the cluster.

import type { Db } from '../../src/client/api.ts';
import { clusterAccess } from '../../src/client/cluster-home.ts';
import { connect } from '../../src/client/connect.ts';

export async function connectUnrecorded(home: string): Promise<Db> {
  const { nodes: addresses, keys, clusterId } = await clusterAccess({ home });
  return connect({ addresses, keys, clusterId });
}
