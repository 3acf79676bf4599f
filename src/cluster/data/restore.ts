// `dsys snapshot restore`: makes a new cluster of a snapshot.

import { can, expectCapability } from '../../database/client/capabilities.ts';
import { DsysError } from '../../foundation/errors.ts';
import { type ClusterPaths, clusterNames, clusterPaths } from '../../foundation/home/home.ts';
import { allClusters, type Cluster, kindOf, knownBlocks, readCluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { makeHome } from '../lifecycle/create.ts';
import { assertStopped, deleteCluster, stopNodes } from '../lifecycle/down.ts';
import { executePlan } from '../lifecycle/up.ts';
import { nodesOf, planCreate, type UpOptions } from '../lifecycle/up-plan.ts';
import { withUpLock } from '../lock-files.ts';
import { blockPorts, blocksOverlap, busyPorts } from '../ports/port-blocks.ts';
import { gatewayPort, runningGateway } from '../processes/redis-gateway.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import { writeEntries } from './bulk-writer.ts';
import { rulesOfCluster, rulesOfSettings } from './entry.ts';
import { startLogsAfter, versionAboveAllEarlier } from './first-version.ts';
import { type DataWarning, Remarks } from './remarks.ts';
import { expectSnapshot } from './snapshot.ts';
import { type Header, readEntries, rescueWarnings, validateSnapshot } from './snapshot-file.ts';

const stopMsMax = 10_000;

/** A valid snapshot, and the cluster that is made of it. */
interface RestorePlan {
  readonly path: string;
  readonly header: Header;
  readonly name: string;
  /** True if a stopped cluster is replaced. */
  readonly exists: boolean;
  /** A port to suggest for the Redis gateway, if the replaced or the saved cluster has one. */
  readonly redisPort: number | null;
  /** What the snapshot is known to lack. */
  readonly warnings: readonly DataWarning[];
  /** True if versions and lock tokens continue above those of earlier clusters (first-version.ts). */
  readonly bumpsVersions: boolean;
  readonly canBumpVersions: boolean;
}

/**
 * Validates a restore without changing anything. Rejects if the file is invalid or the cluster is running.
 * `name` defaults to the saved one.
 */
export async function planRestore(
  snapshot: string,
  { name, bumpsVersions }: { readonly name: string | undefined; readonly bumpsVersions: boolean },
): Promise<RestorePlan> {
  const path = expectSnapshot(snapshot);
  const header = await validateSnapshot(path);
  const paths = clusterPaths(name ?? header.cluster);
  const exists = clusterNames().includes(paths.name);
  if (exists) {
    expectCapability(kindOf(readCluster(paths)), 'processes');
    assertStopped(paths);
  }
  const { kind } = rulesOfSettings(header.settings);
  if (bumpsVersions) expectCapability(kind, 'higher versions');
  const redisPort = can(kind, 'redis')
    ? (suggestGatewayPort(paths) ?? suggestGatewayPort(clusterPaths(header.cluster)))
    : null;
  const warnings = rescueWarnings(header);
  const versions = { bumpsVersions, canBumpVersions: can(kind, 'higher versions') };
  return { path, header, name: paths.name, exists, redisPort, warnings, ...versions };
}

function suggestGatewayPort(paths: ClusterPaths): number | null {
  const running = runningGateway(paths);
  return running === null ? gatewayPort(paths) : running.port + 1;
}

interface Restored {
  readonly keys: number;
  readonly warnings: readonly DataWarning[];
  /** All versions and lock tokens of the new cluster are greater than this. */
  readonly versionsAbove: number;
}

/** Creates the cluster with new ids and keys, and deletes a stopped one with this name first. */
export async function restoreSnapshot(
  { path, header, name, warnings, bumpsVersions }: RestorePlan,
  { limit, progress, basePort: chosenPort }: Restoration,
): Promise<Restored> {
  const { basePort } = header;
  const settings = { ...header.settings, ...(chosenPort && { basePort: chosenPort }) };
  const paths = clusterPaths(name);
  makeHome(paths);
  return withUpLock(paths, limit, async () => {
    const ports = [portOf(paths), basePort];
    const versionsAbove = bumpsVersions ? versionAboveAllEarlier() : 0;
    const prepare = (cluster: Cluster) => startLogsAfter(cluster, versionsAbove);
    const options: UpOptions = { wait: 'ready', limit, basePort: chosenPort };
    const isReplaced = clusterNames().includes(name);
    if (isReplaced) {
      // Check the settings before deleting anything: they may conflict, or need an etcd that is not
      // installed.
      await planCreate(name, settings, options);
      deleteCluster(paths);
    }
    const again = async () => {
      const same = chosenPort ?? (await firstFree(ports, nodesOf(settings)));
      return planCreate(name, { ...settings, ...(same && { basePort: same }) }, options);
    };
    const creating = bumpsVersions ? { ...options, prepare } : options;
    try {
      await executePlan(await again(), { options: creating, progress, again });
    } catch (cause) {
      if (!isReplaced || !(cause instanceof DsysError)) throw cause;
      const state = `the old cluster ${name} was deleted; the snapshot is unchanged`;
      throw cause.with({ message: `${cause.message}\n${state}` });
    }
    const cluster = readCluster(paths);
    try {
      progress.begin('writing the keys');
      const to = { ...rulesOfCluster(cluster), partitions: cluster.file.settings.partitions };
      const remarks = new Remarks();
      const writing = { keys: header.keys, remarks, progress, signal: limit.signal };
      const keys = await withConnection(cluster, (db) =>
        writeEntries(readEntries(path), { ...to, db }, writing),
      );
      progress.done(`keys written: ${keys}`);
      return { keys, warnings: [...warnings, ...remarks.warnings], versionsAbove };
    } catch (cause) {
      await stopNodes(cluster, [], stopMsMax);
      deleteCluster(paths);
      if (!(cause instanceof DsysError)) throw cause;
      throw cause.with({
        message: `${cause.message}\nthe incomplete cluster ${name} was deleted`,
        hint: 'the snapshot is unchanged; repeat the command to restore it',
      });
    }
  });
}

/** Returns the cluster's base port, or undefined if it does not exist or its file is damaged. */
function portOf({ name }: ClusterPaths): number | undefined {
  return allClusters().find(({ paths }) => paths.name === name)?.file.basePort;
}

/**
 * Returns the first of these base ports that is free. A restored cluster reuses its ports if it can,
 * because programs keep its addresses.
 */
async function firstFree(
  ports: readonly (number | undefined)[],
  nodes: number,
): Promise<number | undefined> {
  for (const basePort of ports) {
    if (basePort === undefined) continue;
    const isReserved = knownBlocks().some((other) => blocksOverlap({ basePort, nodes }, other));
    if (!isReserved && (await busyPorts(blockPorts(basePort, nodes))).length === 0) return basePort;
  }
  return undefined;
}

interface Restoration {
  readonly basePort: number | undefined;
  readonly limit: WaitLimit;
  readonly progress: WaitProgress;
}
