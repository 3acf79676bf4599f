// The cluster of `dsys run`. It exists as long as the command runs, however that ends.

import { copyFileSync, existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, clusterPaths, nodePaths } from '../../foundation/home/home.ts';
import { allClusters, type Cluster, readCluster } from '../cluster/cluster.ts';
import { makeHome } from '../cluster/lifecycle/create.ts';
import {
  reapOnExit,
  startTemporaryCluster,
  type TemporaryClusterOptions,
} from '../cluster/lifecycle/temporary-cluster.ts';
import type { Reaper } from '../cluster/processes/child-process.ts';
import { crashedNodes } from '../cluster/status/probe.ts';
import type { NodeReport } from '../cluster/status/report.ts';
import { pause } from '../cluster/wait-until.ts';
import { waitForExitStatus } from './server-exit.ts';

interface Observer {
  onReady(cluster: Cluster, elapsedMs: number): Promise<void>;
  /** null: crashes are not reported, so no logs are kept. */
  readonly onCrash: ((node: Pick<NodeReport, 'name' | 'crash'>) => void) | null;
}

const pollMs = 200;

/** Resolves when the signal of the limit aborts, or when `dsys rm` has deleted the cluster. */
export async function runServers(
  name: string,
  nodes: number,
  options: TemporaryClusterOptions,
  observer: Observer,
): Promise<void> {
  const paths = clusterPaths(name);
  const reaper = claim(paths);
  try {
    const { elapsedMs } = await startTemporaryCluster(name, { nodes }, options);
    const cluster = readCluster(paths);
    await observer.onReady(cluster, elapsedMs);
    await watch(cluster, observer, options.limit.signal);
    if (isReplaced(cluster)) reaper.dismiss();
  } finally {
    await reaper.end();
  }
}

/** The reaper deletes the directory, so it must never get one that belongs to somebody else. */
function claim(paths: ClusterPaths): Reaper {
  makeHome(paths);
  if (existsSync(paths.root)) throw nameTaken(paths);
  const reaper = reapOnExit(paths);
  try {
    mkdirSync(paths.root, { mode: 0o700 });
  } catch (cause) {
    reaper.dismiss();
    throw hasCode(cause, 'EEXIST') ? nameTaken(paths) : cause;
  }
  return reaper;
}

async function watch(cluster: Cluster, observer: Observer, signal?: AbortSignal): Promise<void> {
  // For a moment, a node that another command starts or deletes looks like a crashed one.
  let timesSeen = new Map<string, number>();
  while (!signal?.aborted && existsSync(cluster.paths.root) && !isReplaced(cluster)) {
    const crashed = crashedNodes(cluster);
    timesSeen = new Map(crashed.map(({ name }) => [name, (timesSeen.get(name) ?? 0) + 1]));
    for (const { name } of crashed)
      if (timesSeen.get(name) === 2) await report(cluster, name, observer);
    await pause(pollMs);
  }
}

async function report(cluster: Cluster, name: string, { onCrash }: Observer): Promise<void> {
  if (onCrash === null) return;
  await waitForExitStatus(nodePaths(cluster.paths, name));
  const crash = crashedNodes(cluster).find((node) => node.name === name)?.crash;
  if (crash) onCrash({ name, crash: { ...crash, log: keepLog(crash.log, name) } });
}

/** Returns a copy that outlasts the cluster, or the log itself if it cannot be copied. */
function keepLog(log: string, node: string): string {
  try {
    const copy = join(mkdtempSync(join(tmpdir(), 'dsys-crash-')), `${node}.log`);
    copyFileSync(log, copy);
    return copy;
  } catch {
    return log;
  }
}

/** It was deleted, and another cluster has its name now. */
function isReplaced({ file: { name, clusterId } }: Cluster): boolean {
  return allClusters().some(({ file }) => file.name === name && file.clusterId !== clusterId);
}

function nameTaken({ name }: ClusterPaths): DsysError {
  return new DsysError({
    code: 'already-exists',
    message: `a cluster called ${name} already exists`,
    hint: advice`choose another name with --name, or delete it: ${dsys`rm ${name}`}`,
  });
}
