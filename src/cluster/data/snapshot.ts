// `dsys snapshot`: the settings and keys of a cluster in one file (snapshot-file.ts), from which a new
// cluster is made. A snapshot has a name in DSYS_HOME, or is a file anywhere else.

import { accessSync, constants, existsSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { can, expectCapability } from '../../database/client/capabilities.ts';
import { isSystemError, noRoomCodes } from '../../foundation/atomic-files.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { advice, argumentError, DsysError, dsys } from '../../foundation/errors.ts';
import {
  type ClusterPaths,
  clusterNames,
  clusterPaths,
  snapshotDirectory,
  snapshotExtension,
  snapshotNames,
} from '../../foundation/home/home.ts';
import type { ClusterConfig } from '../../foundation/home/settings.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type ExportedEntry, exportEntries } from '../../redis/storage/export.ts';
import { allClusters, type Cluster, kindOf, knownBlocks, readCluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { adviceWithoutFlags } from '../faults/cluster-facts.ts';
import { makeHome } from '../lifecycle/create.ts';
import { assertStopped, deleteCluster, stopNodes } from '../lifecycle/down.ts';
import { executePlan } from '../lifecycle/up.ts';
import { nodesOf, planCreate, type UpOptions } from '../lifecycle/up-plan.ts';
import { withUpLock } from '../lock-files.ts';
import { blockPorts, blocksOverlap, busyPorts } from '../ports/port-blocks.ts';
import { gatewayPort, runningGateway } from '../processes/redis-gateway.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import { writeEntries } from './bulk-writer.ts';
import { onMachineTime, rulesOfCluster, rulesOfSettings } from './entry.ts';
import { startLogsAfter, versionAboveAllEarlier } from './first-version.ts';
import { type DataWarning, findUnmergedWrites, Remarks } from './remarks.ts';
import { type RescueReport, rescueEntries, selectSurvivors } from './rescue.ts';
import { SnapshotDraft } from './snapshot-draft.ts';
import {
  formatHeader,
  type Header,
  readEntries,
  readHeader,
  rescueWarnings,
  validateSnapshot,
} from './snapshot-file.ts';

const stopMsMax = 10_000;

export interface Snapshot {
  readonly name: string;
  readonly cluster: string;
  readonly keys: number;
  /** ISO 8601, UTC. */
  readonly savedAt: string;
  readonly bytes: number;
}

interface Saved {
  readonly snapshot: Snapshot;
  readonly rescue: RescueReport | undefined;
  readonly warnings: readonly DataWarning[];
}

/**
 * Saves a snapshot. It is not atomic: keys are read one by one, so programs should not write meanwhile.
 * With `from`, the keys are read from the disks of these nodes (rescue.ts).
 */
export async function saveSnapshot(cluster: Cluster, name: string, from?: string): Promise<Saved> {
  const path = pathOf(name);
  const survivors = from === undefined ? null : selectSurvivors(cluster, from, name);
  if (existsSync(path)) throw exists(name, from);
  if (!isPath(name)) mkdirSync(snapshotDirectory(), { recursive: true, mode: 0o700 });
  else if (name.endsWith('/') || !existsSync(`${dirname(path)}/`))
    throw argumentError(`cannot write ${path}`, 'name a file in a directory that exists');
  const written = await writeSnapshot(cluster, path, survivors).catch((cause: unknown) => {
    throw notSaved(cluster, path, cause);
  });
  return { snapshot: await describe(name), ...written };
}

async function writeSnapshot(
  cluster: Cluster,
  path: string,
  from: readonly string[] | null,
): Promise<Omit<Saved, 'snapshot'>> {
  const draft = new SnapshotDraft(path);
  try {
    const write = (entries: AsyncIterable<ExportedEntry>) =>
      draft.writeEntries(onMachineTime(cluster, entries), rulesOfSettings(settingsOf(cluster)));
    let rescue: RescueReport | undefined;
    let warnings: DataWarning[] = [];
    if (from !== null)
      rescue = await rescueEntries(cluster, { from, scratch: draft.directory.path }, write);
    else
      await withConnection(cluster, async (db) => {
        warnings = await findUnmergedWrites(cluster, db);
        await write(exportEntries(db));
      });
    await draft.finish(formatHeader({ ...headerOf(cluster, draft.keys), rescue }));
    return { rescue, warnings: [...warnings, ...draft.remarks.warnings] };
  } finally {
    await draft.directory.remove();
  }
}

function notSaved(cluster: Cluster, path: string, cause: unknown): unknown {
  if (cause instanceof DsysError && cause.code === 'invalid-argument' && 'key' in cause.details)
    return cause.with({
      message: `nothing was saved, because a restore would refuse a key: ${cause.message}`,
      hint: advice`${cause.advice}; to back up etcd as it is, use etcdctl snapshot save`,
    });
  if (cause instanceof DsysError) return cause.with({ hint: adviceWithoutFlags(cluster, cause) });
  if (!isSystemError(cause)) return cause;
  const isFull = noRoomCodes.includes(cause.code);
  return new DsysError({
    code: isFull ? 'disk-full' : 'home-unusable',
    message: `cannot save ${path}: ${cause.message}`,
    hint: isFull
      ? 'free some space, raise the limit on file sizes (ulimit -f), or name a file on another disk'
      : 'check the permissions, or name a file in another directory',
    cause,
  });
}

function headerOf(cluster: Cluster, keys: number): Header {
  return {
    cluster: cluster.paths.name,
    keys,
    savedAt: new Date(wallMs()).toISOString(),
    settings: settingsOf(cluster),
    basePort: cluster.file.basePort,
  };
}

/** Returns the settings that create a cluster with the same shape as this one has now. */
function settingsOf({ file, nodes }: Cluster): ClusterConfig {
  const { replicationFactor, partitions, leaders, deadNodeTimeoutMs } = file.settings;
  if (file.etcd !== undefined) return { nodes: nodes.length, engine: 'etcd' };
  const { conflicts, pbft } = file.birth;
  if (pbft !== undefined) return { nodes: nodes.length, consensus: 'pbft' };
  const zones = file.members.map(({ zone }) => zone).filter((zone) => zone !== '');
  return {
    nodes: nodes.length,
    // `dsys leave --force` can leave fewer nodes than replicas, which a new cluster must not have.
    replication: Math.min(replicationFactor, nodes.length),
    partitions,
    deadNodeTimeout: deadNodeTimeoutMs,
    ...(leaders && { leaders }),
    ...(conflicts && { conflicts }),
    ...(zones.length === nodes.length && { zones }),
  };
}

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

/** Sorted by name. Files that are no snapshots are left out. */
export async function listSnapshots(): Promise<Snapshot[]> {
  const known = await Promise.allSettled(snapshotNames().map(describe));
  return known.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
}

export function removeSnapshot(name: string): void {
  if (isPath(name))
    throw argumentError(
      `${name} is a path, not the name of a snapshot`,
      'delete it like any other file',
    );
  rmSync(expectSnapshot(name));
}

async function describe(name: string): Promise<Snapshot> {
  const { cluster, keys, savedAt } = await readHeader(pathOf(name));
  return { name, cluster, keys, savedAt, bytes: statSync(pathOf(name)).size };
}

/** Is the argument a file path? The name of a snapshot contains neither dots nor slashes. */
export function isPath(word: string): boolean {
  return /[./]/.test(word);
}

export function pathOf(name: string): string {
  if (isPath(name)) return name;
  if (/^[a-z0-9][a-z0-9_-]{0,63}$/i.test(name))
    return join(snapshotDirectory(), `${name}${snapshotExtension}`);
  throw argumentError(
    `${JSON.stringify(name)} is not a valid name: use 1 to 64 letters, digits, "-" or "_"`,
    advice`choose another name: ${dsys`snapshot save prepared`}`,
  );
}

/** True if the word is a path, or the name of a snapshot that exists. */
export function isSnapshot(word: string): boolean {
  return isPath(word) || snapshotNames().includes(word);
}

/** The name itself if it is not taken, or else the name with a number. */
export function unusedName(name: string, taken: readonly string[]): string {
  let unused = name;
  for (let number = 2; taken.includes(unused); number++) unused = `${name}-${number}`;
  return unused;
}

export function expectSnapshot(name: string): string {
  const path = pathOf(name);
  // The file is read several times, so it must be a regular file and not a pipe.
  if (existsSync(path) && statSync(path).isFile()) return expectReadable(path);
  if (isPath(name))
    throw new DsysError({
      code: 'snapshot-not-found',
      message: `${path} ${existsSync(path) ? 'is not a regular file' : 'does not exist'}`,
      hint: 'name a file that exists; a pipe must be saved to a file first',
    });
  const names = snapshotNames();
  const similar = existsSync(name) ? `./${name}` : didYouMean(name, names);
  const there = names.length === 0 ? '' : `; existing ones: ${names.join(', ')}`;
  throw new DsysError({
    code: 'snapshot-not-found',
    message: `snapshot ${name} does not exist${there}`,
    hint:
      similar === null
        ? advice`save one: ${dsys`snapshot save ${name}`}`
        : `did you mean ${similar}?`,
  });
}

function expectReadable(path: string): string {
  try {
    accessSync(path, constants.R_OK);
    return path;
  } catch {
    throw argumentError(
      `cannot read ${path}: permission denied`,
      'check the permissions of the file',
    );
  }
}

function exists(name: string, from: string | undefined): DsysError {
  const flags = from === undefined ? [] : ['--from', from];
  const again = dsys`snapshot save ${unusedName(name, snapshotNames())} ${flags}`;
  return new DsysError({
    code: 'already-exists',
    message: `snapshot ${name} already exists`,
    hint: isPath(name)
      ? 'delete the file first, or use another name'
      : advice`use another name: ${again}; or delete it first: ${dsys`snapshot rm ${name}`}`,
  });
}
