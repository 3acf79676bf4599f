// A client that the cluster of a test does not record, so that its writes look like a bug of the cluster.

import type { Db } from '../../../src/database/client/api.ts';
import { clusterAccess } from '../../../src/database/client/cluster-access.ts';
import { connect } from '../../../src/database/client/connect.ts';

export async function connectUnrecorded(home: string): Promise<Db> {
  const { nodes: addresses, keys, clusterId } = await clusterAccess({ home });
  return connect({ addresses, keys, clusterId });
}
