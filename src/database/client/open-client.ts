// Opens a client without the checks and the errors that `connect` adds for the programs of users. The
// commands and the gateways use it directly.

import { existsSync } from 'node:fs';
import { withoutPassword } from '../../foundation/errors.ts';
import type { ConnectOptions, Db } from './api.ts';
import { type ClusterAccess, clusterAccess } from './cluster-access.ts';
import type { Database } from './database.ts';
import { invalid } from './dispatch/requests.ts';
import { openDatabase } from './open-database.ts';
import type { ClientPlatform } from './platform/platform.ts';
import { loadPlatform } from './platform/real-platform.ts';
import { cachedBriefly, recordedDb, recordTo } from './recording-client.ts';

async function openCluster(
  access: ClusterAccess,
  options: { readonly platform: ClientPlatform; readonly name: string | undefined },
): Promise<Database> {
  const { etcd } = access;
  if (etcd === undefined) return openDatabase({ access, ...options });
  const { openEtcd } = await import('../etcd/engine.ts');
  const { parseEtcdUrl } = await import('../etcd/address.ts');
  const members = access.nodes.map(({ node, address }) => {
    return { node, server: address.replace('tcp://', ''), others: etcd.others?.[node] ?? [] };
  });
  return openEtcd(
    parseEtcdUrl(etcd.url),
    { members, clusterId: etcd.id ?? null },
    options,
    access.readFacts,
  );
}

/** Opens a cluster in DSYS_HOME for a snapshot, which a recording does not include. */
export async function openUnrecorded(options: ConnectOptions): Promise<Database> {
  const platform = await loadPlatform();
  return openCluster(await clusterAccess(options), { platform, name: options.name });
}

function clusterIn(url: string): Pick<ConnectOptions, 'cluster'> {
  const [, cluster] = /^dsys:\/\/([^/]+)\/?$/.exec(url) ?? [];
  if (cluster !== undefined) return { cluster };
  const shown = JSON.stringify(withoutPassword(url));
  throw invalid(`${shown} is not an address: use dsys://NAME or etcd://HOST:PORT`);
}

/** Numbers the clients of this process, to distinguish them in a recording. */
let opened = 0;

export async function openClient(options: ConnectOptions): Promise<Db> {
  return (await openClientWithFacts(options)).db;
}

/** `readFacts` is missing if the cluster is not in DSYS_HOME. */
export async function openClientWithFacts(
  options: ConnectOptions,
): Promise<{ readonly db: Db; readonly readFacts?: ClusterAccess['readFacts'] }> {
  const { name, url } = options;
  const platform = await loadPlatform();
  if (url?.includes(':') && !url.startsWith('dsys:')) {
    const { connectToEtcd } = await import('../etcd/engine.ts');
    return { db: await connectToEtcd(url, { platform, name }) };
  }
  const access = await clusterAccess(
    url === undefined ? options : { ...options, ...clusterIn(url) },
  );
  const db = await openCluster(access, { platform, name });
  const { recording, readFacts } = access;
  if (recording === undefined) return { db, readFacts };
  const recorded = recordedDb(db, {
    client: `${process.pid}/${++opened}`,
    write: recordTo(recording),
    isOn: cachedBriefly(() => existsSync(recording)),
  });
  return { db: recorded, readFacts };
}
