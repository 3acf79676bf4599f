// A cluster as described by its cluster.json, which is read and validated once per command.

import type { ConsensusName } from '../core/model/configuration.ts';
import { byNumber } from '../core/model/ids.ts';
import type { Db } from '../database/client/api.ts';
import { type ClusterKind, expectCapability } from '../database/client/capabilities.ts';
import { writeFileDurably } from '../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../foundation/errors.ts';
import {
  type ClusterPaths,
  clusterNames,
  clusterPaths,
  readClusterFile,
  resolveCluster,
} from '../foundation/home/home.ts';
import { type ClusterFile, formatClusterFile } from '../foundation/wire/cluster-file.ts';
import { withMembersLock } from './lock-files.ts';
import {
  addressesAt,
  blocksOf,
  metricsPorts,
  nodePorts,
  type PortBlock,
  portsOfAddresses,
} from './ports/port-blocks.ts';

export interface Cluster {
  readonly paths: ClusterPaths;
  readonly file: ClusterFile;
  /** Names of all members, in order. */
  readonly nodes: readonly string[];
  /** Set in a server, whose requests share one open client (served-cluster.ts). */
  readonly connect?: () => Promise<Db>;
  /** Set in a server for a read. Aborts when its caller has gone. */
  readonly signal?: AbortSignal | undefined;
}

export function consensusOf({ file }: Pick<Cluster, 'file'>): ConsensusName {
  return file.birth.pbft === undefined ? 'raft' : 'pbft';
}

/** Returns the kind of the cluster, which determines its capabilities (database/client/capabilities.ts). */
export function kindOf({ file }: Pick<Cluster, 'file'>): ClusterKind {
  if (file.servers !== undefined) return 'servers';
  if (file.etcd !== undefined) return file.etcd.isAttached ? 'attached' : 'etcd';
  return consensusOf({ file });
}

/** The selected cluster; rejects with `cluster-not-found`. */
export async function openCluster(name: string | undefined): Promise<Cluster> {
  return readCluster(await resolveCluster(name));
}

/** Like `openCluster`; rejects with `unsupported` if its nodes are servers of the user. */
export async function openStore(name: string | undefined): Promise<Cluster> {
  const cluster = await openCluster(name);
  expectCapability(kindOf(cluster), 'store');
  return cluster;
}

/** Every cluster in DSYS_HOME with a valid cluster.json, sorted by name. */
export function allClusters(): Cluster[] {
  return clusterNames().flatMap((name) => {
    const found = clusterOrDamage(name);
    return found instanceof DsysError ? [] : [found];
  });
}

/** Clusters with a damaged or unreadable cluster.json. */
export function damagedClusters(): { readonly name: string; readonly error: DsysError }[] {
  return clusterNames().flatMap((name) => {
    const found = clusterOrDamage(name);
    return found instanceof DsysError ? [{ name, error: found }] : [];
  });
}

function clusterOrDamage(name: string): Cluster | DsysError {
  try {
    return readCluster(clusterPaths(name));
  } catch (cause) {
    if (cause instanceof DsysError) return cause;
    throw cause;
  }
}

export function readCluster(paths: ClusterPaths): Cluster {
  const file = readClusterFile(paths);
  const names = file.members.map((member) => member.node as string);
  // Keep a user's servers in the order of their services, and sort other nodes by number.
  return { paths, file, nodes: file.servers ? names : names.sort(byNumber) };
}

/**
 * Reads the cluster again. Throws `cluster-not-found` if it was removed, even if a new one has its name.
 */
export function rereadCluster({ paths, file }: Cluster): Cluster {
  const current = readCluster(paths);
  if (current.file.clusterId === file.clusterId) return current;
  throw new DsysError({
    code: 'cluster-not-found',
    message: `cluster ${paths.name} was removed, and a new cluster has its name`,
    hint: advice`to see the new one, run ${dsys`ui --name ${paths.name}`}`,
  });
}

/** Changes cluster.json under a lock; returns the updated cluster. */
export function changeCluster(
  paths: ClusterPaths,
  change: (file: ClusterFile) => ClusterFile,
): Promise<Cluster> {
  return withMembersLock(paths, async () => {
    const { file } = readCluster(paths);
    const changed = change(file);
    if (changed !== file) await writeFileDurably(paths.clusterFile, formatClusterFile(changed));
    return readCluster(paths);
  });
}

/** Assigns every node new ports starting at `basePort`. No node may be running. */
export function moveCluster(paths: ClusterPaths, basePort: number): Promise<Cluster> {
  return changeCluster(paths, (file) => {
    const members = file.members.map((member, index) => {
      return { ...member, addresses: addressesAt(nodePorts(basePort, index + 1).peer) };
    });
    return { ...file, basePort, ...metricsPorts(basePort, members.length), members };
  });
}

/** Port blocks reserved by the clusters in DSYS_HOME, other than the one named `except`. */
export function knownBlocks(except?: string): PortBlock[] {
  return allClusters()
    .filter(({ paths }) => paths.name !== except)
    .flatMap(({ file }) => blocksOf(file.basePort, portsOfMembers(file.members)));
}

export function portsOfMembers(members: ClusterFile['members']): number[] {
  return members.flatMap(({ addresses }) => portsOfAddresses(addresses));
}
