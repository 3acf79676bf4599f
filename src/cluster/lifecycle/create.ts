// Creates the files of a new cluster: keys, an identity for each node, and cluster.json.
// cluster.json is written last, when everything else is durable; a directory without it can be
// deleted safely.

import { randomBytes, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { ConsensusName } from '../../core/model/configuration.ts';
import type { ConflictRules, Leaders, Member } from '../../core/model/control-row.ts';
import { clusterId, type LogIndex, nodeId, storageId } from '../../core/model/ids.ts';
import type { Latencies } from '../../core/model/latencies.ts';
import { limits } from '../../core/model/limits.ts';
import type { EtcdCluster } from '../../database/etcd/members.ts';
import { syncAll, syncTree, writeFileDurably } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys, errorMessage } from '../../foundation/errors.ts';
import {
  type ClusterPaths,
  clusterNames,
  clusterPaths,
  scratchDirectories,
} from '../../foundation/home/home.ts';
import { type Labels, labelsAt } from '../../foundation/home/labels.ts';
import { allowOtherUsers } from '../../foundation/home/other-users.ts';
import { removeAtomically } from '../../foundation/home/scratch.ts';
import type { EngineName } from '../../foundation/home/settings.ts';
import { wallMs } from '../../foundation/real-time.ts';
import {
  type ClusterFile,
  formatClusterFile,
  newClusterFile,
} from '../../foundation/wire/cluster-file.ts';
import type { ServerFacts } from '../../foundation/wire/server-facts.ts';
import { type Cluster, readCluster } from '../cluster.ts';
import { withUpLock } from '../lock-files.ts';
import { makeDirectory, makeMember, signingKeyIn, writeKeys } from '../membership/member-files.ts';
import { metricsPorts, nodePorts } from '../ports/port-blocks.ts';
import { spawnReaper } from '../processes/child-process.ts';
import { writeBrokenProgram } from '../processes/known-bugs.ts';
import { removeOpenDirectory } from '../processes/open-directory.ts';
import { processFacts } from '../processes/processes.ts';
import { removeSharedMemory } from '../processes/shared-memory.ts';
import { serverNodes } from '../services/layout.ts';
import type { WaitLimit } from '../wait-until.ts';

const passwordBytes = 16;

export interface NewCluster {
  readonly paths: ClusterPaths;
  readonly nodes: number;
  readonly basePort: number;
  readonly replication: number;
  readonly partitions: number;
  readonly deadNodeTimeoutMs: number;
  readonly leaders: Leaders;
  /** Assigned to the nodes in turn; may be empty. */
  readonly zones: readonly string[];
  readonly latencies?: Latencies;
  /** All labels except the zone. The values of a list are assigned in turn. */
  readonly labels?: Labels;
  readonly conflicts?: ConflictRules;
  /** Default 0. */
  readonly versionsAbove?: LogIndex;
  /** With `etcd`, the nodes are etcd servers. Default: dsys. */
  readonly engine?: EngineName;
  /** Set if the nodes are a user's own servers. */
  readonly servers?: ServerFacts | undefined;
  /** Default: raft. */
  readonly consensus?: ConsensusName;
  /** Name of a deliberate bug. */
  readonly bug?: string | undefined;
  readonly seed: string;
  readonly isTemporary?: boolean | undefined;
}

/** Creates the cluster's files. If that fails, deletes the directory again. */
export async function createCluster(plan: NewCluster): Promise<Cluster> {
  claimDirectory(plan.paths);
  try {
    return await fillDirectory(plan);
  } catch (cause) {
    removeCluster(plan.paths);
    throw cause;
  }
}

/** Deletes the cluster's files and shared memory. None of its processes may be running. */
export function removeCluster(paths: Pick<ClusterPaths, 'root'>): void {
  removeSharedMemory(paths.root);
  removeOpenDirectory(paths.root);
  removeAtomically(paths.root);
}

/**
 * Deletes the scratch directories of commands that were killed, and ends the nodes in them. The reaper of
 * such a command may not have finished yet, or may have been killed too.
 */
export async function removeAbandonedScratch(): Promise<void> {
  for (const { path, owner } of scratchDirectories()) {
    if (processFacts(owner).condition !== 'gone') continue;
    const reaper = spawnReaper();
    reaper.watchDirectory(path);
    await reaper.end();
  }
}

export function memberNames({ nodes, servers }: Pick<NewCluster, 'nodes' | 'servers'>): string[] {
  return serverNodes(servers ?? { services: [{ name: 'node', count: nodes }] });
}

export function makeHome(paths: ClusterPaths): void {
  const home = dirname(paths.root);
  try {
    makeDirectory(home);
  } catch (cause) {
    throw unusableHome(home, cause);
  }
}

/**
 * Creates the cluster's directory. If an unfinished one exists, it is replaced: the caller holds the `up`
 * lock, so no other command can still be working on it.
 */
function claimDirectory(paths: ClusterPaths): void {
  makeHome(paths);
  removeUnfinished(paths);
  try {
    mkdirSync(paths.root, { mode: 0o700 });
  } catch (cause) {
    throw unusableHome(dirname(paths.root), cause);
  }
}

/** Frees the place of a cluster that does not exist. Throws if other files are there. */
export function removeUnfinished(paths: ClusterPaths): void {
  if (!existsSync(paths.root)) return;
  if (!isUnfinished(paths)) throw notACluster(paths);
  removeCluster(paths);
}

const createdBeforeStart =
  /^(keys|node\d+|node\.cjs|(keys\/(client|node\d+)|node\d+\/identity|cluster)\.json(\.\d+\.tmp)?)$/;

/** True if it contains only files that are written before the first node starts. */
function isUnfinished({ root, temporary }: ClusterPaths): boolean {
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' });
  return names.every((name) => createdBeforeStart.test(name) || name === basename(temporary));
}

async function fillDirectory(plan: NewCluster): Promise<Cluster> {
  const { paths, basePort } = plan;
  makeDirectory(paths.keys);
  const client = await writeKeys(paths, 'client');
  const id = clusterId(randomUUID());
  const members: Member[] = [];
  for (const [index, name] of memberNames(plan).entries()) {
    const port = nodePorts(basePort, index + 1).peer;
    const zone = plan.zones[index % plan.zones.length] ?? '';
    members.push(await makeMember(paths, id, { name, port, zone }));
  }
  const {
    replication: replicationFactor,
    partitions,
    deadNodeTimeoutMs,
    leaders,
    labels = {},
  } = plan;
  const createdAt = new Date(wallMs()).toISOString();
  const details = members.map(
    (member, index) =>
      [member.storageId, { labels: labelsAt(labels, index), joinedAt: createdAt }] as const,
  );
  const facts = {
    name: paths.name,
    clusterId: id,
    createdAt,
    seed: plan.seed,
    basePort,
    ...metricsPorts(basePort, plan.nodes),
    settings: { replicationFactor, partitions, resolver: 'lww', deadNodeTimeoutMs, leaders },
    clientPublicKey: client,
    members,
    ...(Object.keys(labels).length > 0 && { details: Object.fromEntries(details) }),
  } as const;
  if (plan.isTemporary) writeFileSync(paths.temporary, '');
  if (plan.bug !== undefined) writeBrokenProgram(paths, plan.bug);
  const servers = members.map(({ addresses }) => addresses.client.replace('tcp://', ''));
  const etcd = { url: `etcd://${servers.join(',')}`, isAttached: false };
  const signingKeys = () => members.map(({ node }) => [node, signingKeyIn(paths, node)]);
  const created = newClusterFile(facts, {
    ...(plan.conflicts && { conflicts: plan.conflicts }),
    ...(plan.latencies && { latencies: plan.latencies }),
    ...(plan.versionsAbove && { versionsAbove: plan.versionsAbove }),
    ...(plan.consensus === 'pbft' && { pbft: Object.fromEntries(signingKeys()) }),
  });
  const file = plan.engine === 'etcd' ? { ...created, etcd } : created;
  if (plan.servers === undefined) return writeClusterFile(paths, file);
  const { password = randomBytes(passwordBytes).toString('hex') } = plan.servers;
  const cluster = await writeClusterFile(paths, {
    ...file,
    servers: { ...plan.servers, password },
  });
  allowOtherUsers(paths, password === '');
  return cluster;
}

async function writeClusterFile(paths: ClusterPaths, file: ClusterFile): Promise<Cluster> {
  const syncOthers = () => Promise.all([syncTree(paths.root), syncAll([dirname(paths.root)])]);
  await writeFileDurably(paths.clusterFile, formatClusterFile(file), syncOthers);
  return readCluster(paths);
}

/** Creates the files that describe an etcd cluster that was started outside dsys. */
async function attachCluster(
  paths: ClusterPaths,
  { url, clusterId: etcdId, members: servers }: EtcdCluster & { readonly url: string },
): Promise<Cluster> {
  claimDirectory(paths);
  try {
    makeDirectory(paths.keys);
    const publicKey = await writeKeys(paths, 'client');
    const members = servers.map(({ node, server }) => {
      const address = `tcp://${server}`;
      const addresses = { peer: address, client: address, bulk: address };
      return {
        node: nodeId(node),
        storageId: storageId(randomUUID()),
        addresses,
        publicKey,
        zone: '',
      };
    });
    const facts = {
      name: paths.name,
      clusterId: clusterId(randomUUID()),
      createdAt: new Date(wallMs()).toISOString(),
      seed: '',
      basePort: Number(servers[0]?.server.replace(/^.*:/, '')),
      settings: {
        replicationFactor: members.length,
        partitions: 1,
        resolver: 'lww',
        deadNodeTimeoutMs: limits.deadNodeTimeoutMs,
      },
      clientPublicKey: publicKey,
      members,
    } as const;
    return await writeClusterFile(paths, {
      ...newClusterFile(facts),
      etcd: {
        url,
        isAttached: true,
        ...(etcdId !== null && { id: etcdId }),
        others: Object.fromEntries(servers.map(({ node, others = [] }) => [node, others])),
      },
    });
  } catch (cause) {
    removeCluster(paths);
    throw cause;
  }
}

function unusableHome(home: string, cause: unknown): DsysError {
  return new DsysError({
    code: 'home-unusable',
    message: `cannot create a cluster in ${home}: ${errorMessage(cause)}`,
    hint: advice`set DSYS_HOME to a writable directory; ${dsys`doctor`} checks it`,
    details: { home },
    cause,
  });
}

function notACluster(paths: ClusterPaths): DsysError {
  return new DsysError({
    code: 'already-exists',
    message: `${paths.root} exists, but is not a cluster (no cluster.json)`,
    hint: advice`delete it, or use another name: ${dsys`up --name NAME`}`,
  });
}

// `dsys attach`: lets commands use an etcd cluster that runs elsewhere.

/** Attaches the cluster under this name. Rejects if no server responds at the address. */
export async function attach(name: string, url: string, limit: WaitLimit): Promise<Cluster> {
  const paths = clusterPaths(name);
  const { parseEtcdUrl, storedEtcdUrl } = await import('../../database/etcd/address.ts');
  const { findMembers } = await import('../../database/etcd/members.ts');
  const found = await findMembers(parseEtcdUrl(url), { isForLong: true });
  makeHome(paths);
  return withUpLock(paths, limit, async () => {
    if (clusterNames().includes(name))
      throw new DsysError({
        code: 'already-exists',
        message: `a cluster called ${name} already exists`,
        hint: advice`choose another name, or delete it: ${dsys`rm ${name}`}`,
      });
    return attachCluster(paths, { url: storedEtcdUrl(url), ...found });
  });
}
