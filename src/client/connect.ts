// The library: `import { connect, DsysError } from 'dsys'`.
//
//   Database ──► Dispatcher ──► ConnectionPool ──► Connection (one for each node)
//   validation    retries,        reachability       batching
//   and results   deadlines
//
// Guarantee: every operation ends in a result, in a DsysError with the outcome `failed` (it
// certainly had no effect), or in one with the outcome `unknown`.

import { existsSync } from 'node:fs';
import { withoutPassword } from '../errors.ts';
import type { ConnectOptions, Db } from './api.ts';
import { type ClusterAccess, clusterAccess } from './cluster-home.ts';
import type { Database } from './database.ts';
import { openDatabase } from './open-database.ts';
import { type ClientPlatform, detour } from './platform.ts';
import { loadPlatform } from './real-platform.ts';
import { oncePerBurst, recordedDb, recordTo } from './recording-client.ts';
import { checkName, invalid } from './requests.ts';

export type { ControlRow, Member } from '../core/model/control-row.ts';
export type { Timestamp, Version, VersionVector } from '../core/model/ids.ts';
export type { Consistency, Topology } from '../core/model/operation.ts';
export type { GroupStatus, NodeStatus, PeerStatus, ReplicaHash } from '../core/model/status.ts';
export type { ErrorCode, FailureOutcome } from '../errors.ts';
export { DsysError } from '../errors.ts';
export type {
  AdministerOptions,
  BatchOperation,
  BatchResult,
  Change,
  Changes,
  ConfigureOptions,
  Conflict,
  ConflictingWrite,
  ConflictOptions,
  ConnectOptions,
  ControlState,
  Db,
  DeleteOptions,
  Entry,
  Fence,
  Holder,
  IncrementOptions,
  IncrementResult,
  KeyPair,
  LeaveOptions,
  Lock,
  LockInfo,
  LockOptions,
  NodeAddress,
  NodeAnswer,
  Office,
  PutOptions,
  QueryOptions,
  ReadOptions,
  ReadResult,
  ScanOptions,
  Transaction,
  TransactionOptions,
  TransactionPutOptions,
  TransactionValue,
  WatchOptions,
  WriteResult,
} from './api.ts';

async function openCluster(
  access: ClusterAccess,
  options: { readonly platform: ClientPlatform; readonly name: string | undefined },
): Promise<Database> {
  const { etcd } = access;
  if (etcd === undefined) return openDatabase({ access, ...options });
  const { openEtcd } = await import('../engines/etcd/engine.ts');
  const { parseEtcdUrl } = await import('../engines/etcd/address.ts');
  const members = access.nodes.map(({ node, address }) => {
    return { node, server: address.replace('tcp://', ''), others: etcd.others?.[node] ?? [] };
  });
  return openEtcd(parseEtcdUrl(etcd.url), { members, clusterId: etcd.id ?? null }, options);
}

function clusterIn(url: string): Pick<ConnectOptions, 'cluster'> {
  const [, cluster] = /^dsys:\/\/([^/]+)\/?$/.exec(url) ?? [];
  if (cluster !== undefined) return { cluster };
  const shown = JSON.stringify(withoutPassword(url));
  throw invalid(`${shown} is not an address: use dsys://NAME or etcd://HOST:PORT`);
}

/** Tells the recorded clients of this process apart. */
let opened = 0;

/**
 * Opens a cluster in DSYS_HOME, or the nodes at `addresses`. Rejects with `cluster-not-found`,
 * `config-invalid` or `invalid-argument`. Connects to a node when the first operation needs it.
 */
export async function connect(options: ConnectOptions = {}): Promise<Db> {
  const { name, url } = options;
  checkName(name);
  const simulated = detour.connect?.();
  if (simulated !== undefined) return simulated;
  const platform = await loadPlatform();
  if (url?.startsWith('etcd://')) {
    const { connectToEtcd } = await import('../engines/etcd/engine.ts');
    return connectToEtcd(url, { platform, name });
  }
  const access = await clusterAccess(
    url === undefined ? options : { ...options, ...clusterIn(url) },
  );
  const db = await openCluster(access, { platform, name });
  const { recording } = access;
  if (recording === undefined) return db;
  return recordedDb(db, {
    client: `${process.pid}/${++opened}`,
    write: recordTo(recording),
    isOn: oncePerBurst(() => existsSync(recording)),
  });
}
