// Connects commands to a cluster in DSYS_HOME through the client library.

import { dirname, join } from 'node:path';
import type { ConnectOptions, Db } from '../database/client/api.ts';
import { can, expectCapability } from '../database/client/capabilities.ts';
import { readTextIfAny } from '../foundation/atomic-files.ts';
import { parseKeyFile } from '../foundation/wire/json-file.ts';
import { type Cluster, kindOf } from './cluster.ts';
import { withDiagnosis } from './faults/cluster-facts.ts';
import { isRunning } from './processes/node-process.ts';

/** Loads the client library, and zeromq with it, only when a command needs a connection. */
export async function connectTo(cluster: Cluster): Promise<Db> {
  if (cluster.connect !== undefined) return cluster.connect();
  const { openClient } = await import('../database/client/open-client.ts');
  return openClient({
    cluster: cluster.paths.name,
    home: dirname(cluster.paths.root),
    name: 'dsys',
  });
}

/**
 * Connects to the cluster, or returns null if its nodes are servers that the client library cannot talk to.
 */
export async function connectIfStore(cluster: Cluster): Promise<Db | null> {
  return can(kindOf(cluster), 'store') ? connectTo(cluster) : null;
}

/**
 * Connects only to the nodes that are running, so that a query to all nodes does not wait for a
 * paused or stopped one until its deadline.
 */
export async function withRunningNodes<Result>(
  cluster: Cluster,
  work: (db: Db) => Promise<Result>,
): Promise<Result> {
  const { openClient } = await import('../database/client/open-client.ts');
  expectCapability(kindOf(cluster), 'store');
  const addresses = runningAddresses(cluster);
  const isEtcd = cluster.file.etcd !== undefined;
  if (addresses.length === 0 || isEtcd) return withConnection(cluster, work);
  const path = join(cluster.paths.keys, 'client.json');
  const text = readTextIfAny(path);
  if (text === null) return withConnection(cluster, work);
  const keys = parseKeyFile(text, path);
  const db = await openClient({ addresses, keys, clusterId: cluster.file.clusterId, name: 'dsys' });
  return withDiagnosis(cluster, () => closeAfter(db, work));
}

/**
 * Runs `work` with a connection and closes it afterwards. Errors get a hint about the faults that caused
 * them.
 */
export async function withConnection<Result>(
  cluster: Cluster,
  work: (db: Db) => Promise<Result>,
): Promise<Result> {
  return withDiagnosis(cluster, async () => closeAfter(await connectTo(cluster), work));
}

async function closeAfter<Result>(db: Db, work: (db: Db) => Promise<Result>): Promise<Result> {
  try {
    return await work(db);
  } finally {
    await db.close();
  }
}

function runningAddresses(cluster: Cluster): NonNullable<ConnectOptions['addresses']> {
  return cluster.file.members.flatMap(({ node, addresses, publicKey }) => {
    return isRunning(cluster.paths, node) ? [{ node, address: addresses.client, publicKey }] : [];
  });
}
