// Opens a client without the checks and the errors that `connect` adds for the programs of users. The
// commands and the gateways use it directly.

import { existsSync } from 'node:fs';
import { withoutPassword } from '../../foundation/errors.ts';
import type { ConnectOptions, Db } from './api.ts';
import type { ClusterKind } from './capabilities.ts';
import { type ClusterAccess, clusterAccess } from './cluster-access.ts';
import type { Database } from './database.ts';
import { invalid } from './dispatch/requests.ts';
import { type ClusterDatabaseOptions, openDatabase } from './open-database.ts';
import { loadPlatform } from './platform/real-platform.ts';
import { cachedBriefly, recordedDb, recordTo } from './recording-client.ts';

async function openCluster(
  access: ClusterAccess,
  options: Omit<ClusterDatabaseOptions, 'access'>,
): Promise<Database> {
  const { etcd } = access;
  if (etcd === undefined) return openDatabase({ access, ...options });
  const { openEtcd } = await import('../etcd/engine.ts');
  const { accessTo } = await import('../etcd/address.ts');
  const members = access.nodes.map(({ node, address }) => {
    return { node, server: address.replace('tcp://', ''), others: etcd.others?.[node] ?? [] };
  });
  return openEtcd(accessTo(etcd), { members, clusterId: etcd.id ?? null }, options, access);
}

/** Opens a cluster in DSYS_HOME for a snapshot or the web UI, whose reads a recording does not include. */
export async function openUnrecorded(
  options: ConnectOptions,
  firstRequestId = 1,
): Promise<Database> {
  const platform = await loadPlatform();
  const access = { ...(await clusterAccess(options)), firstRequestId };
  return openCluster(access, { platform, name: options.name });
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
export async function openClientWithFacts(options: ConnectOptions): Promise<{
  readonly db: Db;
  readonly kind: ClusterKind;
  readonly readFacts?: ClusterAccess['readFacts'];
}> {
  const { name, url } = options;
  const platform = await loadPlatform();
  if (url?.includes(':') && !url.startsWith('dsys:')) {
    const { connectToEtcd } = await import('../etcd/engine.ts');
    return { db: await connectToEtcd(url, { platform, name }), kind: 'etcd' };
  }
  const access = await clusterAccess(
    url === undefined ? options : { ...options, ...clusterIn(url) },
  );
  const db = await openCluster(access, { platform, name });
  const kind = access.etcd ? 'etcd' : access.pbft ? 'pbft' : 'raft';
  return { db: createRecorder(access)(db), kind, readFacts: access.readFacts };
}

/** One client for many independent callers. */
export interface SharedClient {
  /** Each caller has its own session guarantees, and is a client of its own in a recording. */
  forCaller(onClose: () => Promise<void>): Db;
  close(): Promise<void>;
}

export async function openSharedClient(options: ConnectOptions): Promise<SharedClient> {
  const platform = await loadPlatform();
  const access = await clusterAccess(options);
  const db = await openCluster(access, { platform, name: options.name, isShared: true });
  const recorded = createRecorder(access);
  let callers = 0;
  return {
    forCaller: (onClose) => recorded(db.forCaller(++callers, onClose)),
    close: () => db.close(),
  };
}

/** Returns a function that makes a client record its calls while `dsys record` is on. */
function createRecorder({ recording }: ClusterAccess): (db: Db) => Db {
  if (recording === undefined) return (db) => db;
  const write = recordTo(recording);
  const isOn = cachedBriefly(() => existsSync(recording));
  return (db) => recordedDb(db, { client: `${process.pid}/${++opened}`, write, isOn });
}
