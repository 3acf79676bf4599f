// What a client must know before it can connect: read from DSYS_HOME (cluster.json and
// keys/client.json), or taken from the options for nodes on other hosts.

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isPbftSize } from '../../core/model/configuration.ts';
import { type ClusterId, clusterId } from '../../core/model/ids.ts';
import { longestLatencyMs } from '../../core/model/latencies.ts';
import { readTextIfAny } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { type ActiveFault, isActive, parseFaultFile } from '../../foundation/faults/file.ts';
import { followJumps } from '../../foundation/home/clock-file.ts';
import { assertOwnNodes } from '../../foundation/home/copies.ts';
import { type ClusterPaths, readClusterFile, resolveCluster } from '../../foundation/home/home.ts';
import type { NodeSets } from '../../foundation/home/labels.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import { wallMs } from '../../foundation/real-time.ts';
import {
  type ClusterFile,
  type EtcdFacts,
  nodesByLabel,
} from '../../foundation/wire/cluster-file.ts';
import { parseKeyFile } from '../../foundation/wire/json-file.ts';
import type { ClusterFacts } from '../faults/blame.ts';
import { readDiskLoss } from '../faults/lost-disks.ts';
import type { ConnectOptions, KeyPair, NodeAddress } from './api.ts';
import { expectCapability } from './capabilities.ts';
import { invalid } from './dispatch/requests.ts';

export interface ClusterAccess {
  readonly clusterId: ClusterId;
  readonly nodes: readonly NodeAddress[];
  readonly keys: KeyPair;
  /** The number of partitions, or null if the client must ask a node for it. */
  readonly partitions: number | null;
  /** The nodes that cluster.json lists now; empty when it cannot be read. */
  readonly readNodes: () => readonly NodeAddress[];
  /** The active faults and the members now, for the hints of errors. */
  readonly readFacts?: () => ClusterFacts;
  /** The nodes of each label in cluster.json now. */
  readonly readLabels?: () => NodeSets;
  /** The longest latency between two zones, if it is known. */
  readonly latencyMs?: number;
  /** True for a PBFT cluster. `nodes` then lists all of its nodes. */
  readonly pbft?: boolean;
  /** Set if it is an etcd cluster. */
  readonly etcd?: EtcdFacts;
  /** The directory in which this client records its calls. It exists only while recording is on. */
  readonly recording?: string;
  /** How far `dsys advance` has moved the cluster's clock ahead. */
  readonly aheadMs?: () => number;
  /** Default 1. With `uncountedIdMin`, the nodes do not count the requests of this client. */
  readonly firstRequestId?: number;
}

export async function clusterAccess(options: ConnectOptions): Promise<ClusterAccess> {
  return options.addresses === undefined
    ? accessFromHome(options)
    : accessFromOptions(options, options.addresses);
}

function accessFromOptions(
  { keys, clusterId: id, consensus }: ConnectOptions,
  nodes: readonly NodeAddress[],
): ClusterAccess {
  if (nodes.length === 0) throw invalid('addresses is empty: give at least one');
  if (keys === undefined || id === undefined)
    throw invalid(
      'addresses needs keys and clusterId as well: copy them from keys/client.json and cluster.json',
    );
  const pbft = consensus === 'pbft';
  if (pbft && !isPbftSize(nodes.length))
    throw invalid(
      `a PBFT cluster has 4, 7, 10, … nodes, not ${nodes.length}: give the addresses of all of them`,
    );
  return { clusterId: clusterId(id), nodes, keys, partitions: null, readNodes: () => nodes, pbft };
}

async function accessFromHome(options: ConnectOptions): Promise<ClusterAccess> {
  const home = options.home === undefined ? undefined : resolve(options.home);
  const paths = await resolveCluster(options.cluster, home);
  const cluster = readClusterFile(paths);
  if (cluster.servers !== undefined) expectCapability('servers', 'store');
  assertOwnNodes(paths, cluster);
  return {
    clusterId: cluster.clusterId,
    nodes: addressesIn(cluster),
    keys: options.keys ?? readKeys(join(paths.keys, 'client.json')),
    partitions: cluster.settings.partitions,
    readNodes: () => addressesIn(fileIn(paths, cluster.clusterId) ?? { members: [] }),
    readFacts: factsReader(paths, cluster.clusterId),
    readLabels: () => nodesByLabel(fileIn(paths, cluster.clusterId) ?? cluster),
    latencyMs: longestLatencyMs(cluster.birth.latencies),
    pbft: cluster.birth.pbft !== undefined,
    ...(cluster.etcd === undefined ? {} : { etcd: cluster.etcd }),
    recording: paths.recording,
    aheadMs: followJumps(paths.root, wallMs),
  };
}

function addressesIn({ members }: Pick<ClusterFile, 'members'>): readonly NodeAddress[] {
  return members.map(({ node, addresses, publicKey }) => ({
    node,
    address: addresses.client,
    publicKey,
  }));
}

/** Reads cluster.json again. Null if the file is missing, damaged, or belongs to another cluster. */
function fileIn(paths: ClusterPaths, id: ClusterId): ClusterFile | null {
  try {
    const cluster = readClusterFile(paths);
    return cluster.clusterId === id ? cluster : null;
  } catch (error) {
    if (error instanceof DsysError) return null;
    throw error;
  }
}

/** Caches the facts until the next microtask, because thousands of operations may fail at the same moment. */
function factsReader(paths: ClusterPaths, id: ClusterId): () => ClusterFacts {
  let facts: ClusterFacts | null = null;
  return () => {
    if (facts !== null) return facts;
    queueMicrotask(() => {
      facts = null;
    });
    const file = fileIn(paths, id);
    const nodes = new Map(file?.members.map(({ node }) => [node, 'unknown'] as const));
    facts = { faults: faultsIn(paths), nodes, diskLoss: file && readDiskLoss(paths, file) };
    return facts;
  };
}

/** Empty if the file cannot be read, because that must not hide the error of an operation. */
function faultsIn({ faults: path }: ClusterPaths): readonly ActiveFault[] {
  const faults = ifPossible(() => parseFaultFile(readTextIfAny(path), path)) ?? [];
  return faults.filter((fault) => isActive(fault, wallMs()));
}

function readKeys(path: string): KeyPair {
  try {
    return parseKeyFile(readFileSync(path, 'utf8'), path);
  } catch (cause) {
    if (cause instanceof DsysError) throw cause;
    throw new DsysError({
      code: 'unauthorized',
      message: `cannot read the keys of this client from ${path}`,
      hint: 'restore the file from a backup: the nodes accept no other keys',
      details: { path },
      cause,
    });
  }
}
