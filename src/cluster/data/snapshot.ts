// `dsys snapshot`: the settings and keys of a cluster in one file (snapshot-file.ts), from which a new
// cluster is made. A snapshot has a name in DSYS_HOME, or is a file anywhere else.

import { accessSync, constants, existsSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { advice, argumentError, DsysError, dsys } from '../../foundation/errors.ts';
import { snapshotDirectory, snapshotExtension, snapshotNames } from '../../foundation/home/home.ts';
import { formatLatencies } from '../../foundation/home/latencies.ts';
import type { ClusterConfig } from '../../foundation/home/settings.ts';
import type { Pages } from '../../foundation/pages.ts';
import { wallMs } from '../../foundation/real-time.ts';
import type { Cluster } from '../cluster.ts';
import { adviceWithoutFlags, withDiagnosis } from '../faults/cluster-facts.ts';
import { noProgress, type WaitProgress } from '../wait-until.ts';
import { onMachineTime, rulesOfSettings } from './entry.ts';
import { asWriteError } from './file-draft.ts';
import type { Loss } from './formats.ts';
import { type RescueReport, rescueEntries, selectSurvivors } from './rescue.ts';
import { SnapshotDraft } from './snapshot-draft.ts';
import { formatHeader, type Header, readHeader, usersWarning } from './snapshot-file.ts';
import { type ClusterReading, readSourceCluster } from './source-cluster.ts';
import type { ExportedEntry } from './user-entries.ts';

export interface Snapshot {
  readonly name: string;
  readonly cluster: string;
  readonly keys: number;
  /** ISO 8601, UTC. */
  readonly savedAt: string;
  readonly bytes: number;
}

interface Saved extends ClusterReading {
  readonly snapshot: Snapshot;
  readonly rescue: RescueReport | undefined;
}

interface Saving {
  readonly from?: string | undefined;
  readonly allow?: readonly Loss[] | undefined;
  readonly progress?: WaitProgress;
}

/** Saves a snapshot. With `from`, the keys are read from the disks of these nodes (rescue.ts). */
export async function saveSnapshot(
  cluster: Cluster,
  name: string,
  saving: Saving = {},
): Promise<Saved> {
  const { from } = saving;
  const path = pathOf(name);
  const survivors = from === undefined ? null : selectSurvivors(cluster, from, name);
  if (existsSync(path)) throw exists(name, from);
  if (!isPath(name)) mkdirSync(snapshotDirectory(), { recursive: true, mode: 0o700 });
  else if (name.endsWith('/') || !existsSync(`${dirname(path)}/`))
    throw argumentError(`cannot write ${path}`, 'name a file in a directory that exists');
  const written = await writeSnapshot(cluster, path, survivors, saving).catch((cause: unknown) => {
    throw notSaved(cluster, path, cause);
  });
  return { snapshot: await describe(name), ...written };
}

async function writeSnapshot(
  cluster: Cluster,
  path: string,
  from: readonly string[] | null,
  { allow, progress = noProgress }: Saving,
): Promise<Omit<Saved, 'snapshot'>> {
  const draft = new SnapshotDraft(path);
  try {
    const write = (pages: Pages<ExportedEntry>) =>
      draft.writeEntries(pages, rulesOfSettings(settingsOf(cluster)), progress);
    const scratch = draft.directory.path;
    const rescue =
      from === null
        ? undefined
        : await rescueEntries(cluster, { from, scratch }, (all) =>
            write(onMachineTime(cluster, all)),
          );
    const { consistent, warnings, hasUsers }: ClusterReading = rescue
      ? { consistent: false, warnings: [] }
      : await withDiagnosis(cluster, () => readSourceCluster(cluster, { allow }, write));
    await draft.finish(
      formatHeader({
        ...headerOf(cluster, draft.keys),
        consistent,
        rescue,
        ...(hasUsers && { hasUsers }),
      }),
    );
    const lost = hasUsers ? [usersWarning] : [];
    return { consistent, rescue, warnings: [...warnings, ...lost, ...draft.remarks.warnings] };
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
  return asWriteError(path, cause);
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
  const etcd = file.etcd?.settings;
  if (file.etcd !== undefined)
    return { nodes: nodes.length, engine: 'etcd', ...(etcd && { etcd }) };
  const { conflicts, pbft, latencies = [] } = file.birth;
  if (pbft !== undefined) return { nodes: nodes.length, consensus: 'pbft' };
  const zones = file.members.map(({ zone }) => zone).filter((zone) => zone !== '');
  // The nodes of a zone may all have left, and a new cluster refuses latencies for zones that it lacks.
  const links = latencies.filter((link) => link.zones.every((zone) => zones.includes(zone)));
  const latency = new Set(zones).size > 1 && formatLatencies(links);
  return {
    nodes: nodes.length,
    // `dsys leave --force` can leave fewer nodes than replicas, which a new cluster must not have.
    replication: Math.min(replicationFactor, nodes.length),
    partitions,
    deadNodeTimeout: deadNodeTimeoutMs,
    ...(leaders && { leaders }),
    ...(conflicts && { conflicts }),
    ...(zones.length === nodes.length && { zones, ...(latency && { latency }) }),
  };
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
