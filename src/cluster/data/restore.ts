// `dsys snapshot restore`: makes a new cluster of a snapshot. The cluster is filled in a scratch directory,
// and takes the place of an old one only when it is complete and durable. However the command ends, the name
// belongs to the whole old cluster or to the whole new one.

import { dirname } from 'node:path';
import { type LogIndex, logIndex } from '../../core/model/ids.ts';
import { can, expectCapability } from '../../database/client/capabilities.ts';
import { syncAll, syncTree } from '../../foundation/atomic-files.ts';
import { type Advice, advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, clusterNames, clusterPaths } from '../../foundation/home/home.ts';
import { newScratch, type Scratch, swap, undoSwap } from '../../foundation/home/scratch.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { allClusters, type Cluster, kindOf, knownBlocks, readCluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import {
  makeHome,
  removeAbandonedScratch,
  removeCluster,
  removeUnfinished,
} from '../lifecycle/create.ts';
import { assertStopped, killAll, releaseStopped, stopNodes } from '../lifecycle/down.ts';
import { reapOnExit } from '../lifecycle/temporary-cluster.ts';
import { executePlan } from '../lifecycle/up.ts';
import {
  countPartitions,
  nodesOf,
  planCreate,
  type UpOptions,
  type UpPlan,
} from '../lifecycle/up-plan.ts';
import { withUpLock } from '../lock-files.ts';
import { blockPorts, blocksOverlap, busyPorts } from '../ports/port-blocks.ts';
import { gatewayPort, runningGateway, startCommand } from '../processes/gateways.ts';
import { type Protocol, protocols, protocolTitles } from '../processes/sidecar.ts';
import {
  assertNotInterrupted,
  noProgress,
  type WaitLimit,
  type WaitProgress,
} from '../wait-until.ts';
import { writeEntries } from './bulk-writer.ts';
import { rulesOfCluster, rulesOfSettings } from './entry.ts';
import { EntrySpool } from './entry-spool.ts';
import { inTmpdir } from './file-draft.ts';
import { assertHigherVersions, startLogs, versionAboveAllEarlier } from './first-version.ts';
import type { Loss } from './formats.ts';
import { type DataWarning, Remarks, refuseLosses } from './remarks.ts';
import { expectSnapshot } from './snapshot.ts';
import { type Header, readHeader, readRestorable, savedWarnings } from './snapshot-file.ts';

/** A valid snapshot, and the cluster that is made of it. */
interface RestorePlan extends AsyncDisposable {
  /** The entries of the snapshot. Disposing of the plan deletes them. */
  readonly spool: EntrySpool;
  readonly header: Header;
  readonly name: string;
  /** True if a stopped cluster is replaced. */
  readonly exists: boolean;
  /** How to start the gateways that the replaced or the saved cluster has. */
  readonly gatewaySteps: readonly Advice[];
  /** What the snapshot is known to lack. */
  readonly warnings: readonly DataWarning[];
  /** True if versions and lock tokens continue above those of earlier clusters (first-version.ts). */
  readonly bumpsVersions: boolean;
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
  const header = await readHeader(path);
  const { kind } = rulesOfSettings(header.settings);
  await using cleanup = new AsyncDisposableStack();
  const spool = await inTmpdir(() => new EntrySpool(countPartitions(header.settings, kind)));
  cleanup.defer(() => spool.directory.remove());
  await inTmpdir(() => spool.write(readRestorable(path, header)));
  const paths = clusterPaths(name ?? header.cluster);
  const exists = clusterNames().includes(paths.name);
  if (exists) {
    expectCapability(kindOf(readCluster(paths)), 'processes');
    assertStopped(paths);
  }
  const gatewaySteps = protocols.flatMap((protocol) => {
    const port =
      suggestPort(paths, protocol) ?? suggestPort(clusterPaths(header.cluster), protocol);
    if (port === null || (protocol === 'redis' && !can(kind, 'redis'))) return [];
    return [
      advice`start its ${protocolTitles[protocol]} gateway: ${startCommand(paths.name, protocol, port)}`,
    ];
  });
  const warnings = savedWarnings(header);
  const owned = cleanup.move();
  return {
    spool,
    header,
    name: paths.name,
    exists,
    gatewaySteps,
    warnings,
    bumpsVersions,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

function suggestPort(paths: ClusterPaths, protocol: Protocol): number | null {
  const running = runningGateway(paths, protocol);
  return running === null ? gatewayPort(paths, protocol) : running.port + 1;
}

interface Restored {
  readonly keys: number;
  readonly warnings: readonly DataWarning[];
  /** All versions and lock tokens of the new cluster are greater than this. */
  readonly versionsAbove: number;
}

/** Creates the cluster with new ids and keys, and replaces a stopped one with this name. */
export async function restoreSnapshot(plan: RestorePlan, how: Restoration): Promise<Restored> {
  const paths = clusterPaths(plan.name);
  makeHome(paths);
  return withUpLock(paths, how.limit, async () => {
    await removeAbandonedScratch();
    await prepareToReplace(paths);
    const scratch = newScratch(paths.root);
    const reaper = reapOnExit({ root: scratch.path });
    try {
      const startedAt = monotonicMs();
      const versionsAbove = plan.bumpsVersions ? versionAboveAllEarlier() : logIndex(0);
      const started = await startEmpty(plan, { ...how, home: scratch.path, versionsAbove });
      const cluster = readCluster(clusterPaths(plan.name, scratch.path));
      const written = await fill(cluster, plan, how);
      // The user's timeout is for an empty cluster. Nodes with many keys take longer to stop and start.
      const timeoutMs = how.limit.timeoutMs + Math.round(monotonicMs() - startedAt);
      await moveIntoPlace(scratch, started, { ...how, limit: { ...how.limit, timeoutMs } });
      return { ...written, versionsAbove };
    } catch (cause) {
      throw cause instanceof DsysError ? withOutcome(cause, plan) : cause;
    } finally {
      await reaper.end();
    }
  });
}

/** Rejects if a running cluster, or a directory that is not a cluster, has this name. */
async function prepareToReplace(paths: ClusterPaths): Promise<void> {
  if (clusterNames().includes(paths.name)) await releaseStopped(paths);
  else removeUnfinished(paths);
}

/** Starts the new cluster in `home`. It gets its final ports at once, because etcd cannot change them. */
async function startEmpty(
  { name, header }: RestorePlan,
  {
    progress,
    versionsAbove,
    ...given
  }: Restoration & { readonly home: string; readonly versionsAbove: LogIndex },
): Promise<UpPlan> {
  const { settings } = header;
  const options: UpOptions = { ...given, wait: 'ready', prepare: startLogs };
  const again = async () => {
    const ports = [portOf(name), header.basePort];
    const basePort = given.basePort ?? (await firstFree(ports, nodesOf(settings), name));
    const plan = await planCreate(name, { ...settings, ...(basePort && { basePort }) }, options);
    return { ...plan, create: plan.create && { ...plan.create, versionsAbove } };
  };
  return (await executePlan(await again(), { options, progress, again })).plan;
}

async function fill(
  cluster: Cluster,
  { spool, header, warnings }: RestorePlan,
  { limit, progress, allow }: Restoration,
): Promise<Omit<Restored, 'versionsAbove'>> {
  progress.begin('writing the keys');
  const remarks = new Remarks();
  const writing = { keys: header.keys, remarks, progress, signal: limit.signal };
  const keys = await withConnection(cluster, async (db) => {
    const written = await writeEntries(spool, { ...rulesOfCluster(cluster), db }, writing);
    await assertHigherVersions(cluster, db);
    return written;
  }).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || ['interrupted', 'unsupported'].includes(cause.code))
      throw cause;
    // The error's own hint would be about nodes that no longer exist when the user reads it.
    const hint = advice`repeat the command; ${dsys`doctor`} checks the free disk space`;
    throw cause.with({ hint });
  });
  refuseLosses(remarks.warnings, allow);
  progress.done(`keys written: ${keys}`);
  return { keys, warnings: [...warnings, ...remarks.warnings] };
}

/**
 * Swaps the clusters, and swaps them back if the new one does not start. Its nodes must be restarted,
 * because they open their files by path.
 */
async function moveIntoPlace(
  scratch: Scratch,
  started: UpPlan,
  { limit, progress }: Restoration,
): Promise<void> {
  const paths = clusterPaths(started.name);
  const syncRenames = () => syncAll([scratch.path, dirname(paths.root)]);
  progress.begin('moving the new cluster into place');
  await stopNodes(readCluster(clusterPaths(paths.name, scratch.path)), [], limit.timeoutMs);
  await syncTree(scratch.path);
  await syncRenames();
  // Check again, because `dsys start` does not wait for the `up` lock.
  await prepareToReplace(paths);
  assertNotInterrupted(limit);
  swap(scratch);
  try {
    await syncRenames();
    const options: UpOptions = { wait: 'ready', limit };
    await executePlan({ ...started, create: null }, { options, progress: noProgress });
    progress.done('the new cluster is in place');
    assertNotInterrupted(limit);
  } catch (cause) {
    await killAll(paths);
    undoSwap(scratch);
    await syncRenames();
    throw cause;
  }
  removeCluster({ root: scratch.replaced });
}

function withOutcome(error: DsysError, { name, exists }: RestorePlan): DsysError {
  const outcome = exists ? `the old cluster ${name} is unchanged` : 'no cluster was created';
  const ports = error.code === 'port-busy' && {
    hint: 'repeat the command with another --base-port',
  };
  return error.with({ message: `${error.message}\nnothing was restored; ${outcome}`, ...ports });
}

/** Returns the cluster's base port, or undefined if it does not exist or its file is damaged. */
function portOf(name: string): number | undefined {
  return allClusters().find(({ paths }) => paths.name === name)?.file.basePort;
}

/**
 * Returns the first of these base ports that is free. A restored cluster reuses its ports if it can,
 * because programs keep its addresses.
 */
async function firstFree(
  ports: readonly (number | undefined)[],
  nodes: number,
  replaced: string,
): Promise<number | undefined> {
  for (const basePort of ports) {
    if (basePort === undefined) continue;
    const isReserved = knownBlocks(replaced).some((other) =>
      blocksOverlap({ basePort, nodes }, other),
    );
    if (!isReserved && (await busyPorts(blockPorts(basePort, nodes))).length === 0) return basePort;
  }
  return undefined;
}

interface Restoration {
  readonly allow?: readonly Loss[] | undefined;
  readonly basePort: number | undefined;
  readonly limit: WaitLimit;
  readonly progress: WaitProgress;
}
