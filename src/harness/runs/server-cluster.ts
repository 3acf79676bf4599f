// The cluster of `dsys run`. It exists as long as the command runs, however that ends.

import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { allClusters, type Cluster, readCluster } from '../../cluster/cluster.ts';
import { createCluster, makeHome } from '../../cluster/lifecycle/create.ts';
import {
  planTemporaryCluster,
  reapOnExit,
  startTemporaryCluster,
  type TemporaryClusterOptions,
} from '../../cluster/lifecycle/temporary-cluster.ts';
import type { Reaper } from '../../cluster/processes/child-process.ts';
import { keepLogs } from '../../cluster/processes/kept-logs.ts';
import { waitForExitStatus } from '../../cluster/processes/server-exit.ts';
import { crashedNodes } from '../../cluster/status/probe.ts';
import type { NodeReport } from '../../cluster/status/report.ts';
import { pause } from '../../cluster/wait-until.ts';
import { assert } from '../../core/model/assert.ts';
import { hasCode } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, clusterPaths, nodePaths } from '../../foundation/home/home.ts';
import type { ServerFacts } from '../../foundation/wire/server-facts.ts';
import { managerOf } from '../node-managers.ts';
import { recordCrash } from '../servers/server-events.ts';

type OnCrash = (node: Pick<NodeReport, 'name' | 'crash'>) => void;

type ServerOptions = TemporaryClusterOptions & { readonly servers: ServerFacts };

const pollMs = 200;

/** Starts the cluster, and deletes it after `work`. `elapsedMs`: how long the start took. */
export function withServers<Result>(
  name: string,
  options: ServerOptions,
  work: (cluster: Cluster, elapsedMs: number) => Promise<Result>,
): Promise<Result> {
  const start = () => startTemporaryCluster(name, {}, { isTemporary: true, ...options, managerOf });
  return withClaimed(name, start, (cluster, { elapsedMs }) => work(cluster, elapsedMs));
}

/** Like `withServers`, but `work` starts the nodes itself. */
export function withStoppedServers<Result>(
  name: string,
  options: ServerOptions,
  work: (cluster: Cluster) => Promise<Result>,
): Promise<Result> {
  const create = async () => {
    const plan = await planTemporaryCluster(name, {}, { isTemporary: true, ...options });
    assert(plan.create !== null, 'the cluster is new');
    return createCluster(plan.create);
  };
  return withClaimed(name, create, work);
}

async function withClaimed<Created, Result>(
  name: string,
  create: () => Promise<Created>,
  work: (cluster: Cluster, created: Created) => Promise<Result>,
): Promise<Result> {
  const paths = clusterPaths(name);
  const reaper = claim(paths);
  try {
    const created = await create();
    const cluster = readCluster(paths);
    try {
      return await work(cluster, created);
    } finally {
      if (isReplaced(cluster)) reaper.dismiss();
    }
  } finally {
    await reaper.end();
  }
}

/**
 * Creates the cluster's directory, and starts the process that deletes it when this command ends (the
 * reaper). Throws if the directory already exists, because the reaper must never delete someone else's
 * cluster.
 */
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

/**
 * Watches for crashes until `signal` aborts or `dsys rm` deletes the cluster. Logs are kept only if
 * `onCrash` is given.
 */
export async function watchServers(
  cluster: Cluster,
  onCrash: OnCrash | null,
  signal?: AbortSignal,
): Promise<void> {
  // Count how often each node was seen as crashed, and do not trust a single sighting. A node that another
  // command is starting or deleting looks crashed for a moment.
  let timesSeen = new Map<string, number>();
  while (!signal?.aborted && existsSync(cluster.paths.root) && !isReplaced(cluster)) {
    const crashed = crashedNodes(cluster);
    timesSeen = new Map(crashed.map(({ name }) => [name, (timesSeen.get(name) ?? 0) + 1]));
    for (const { name } of crashed)
      if (timesSeen.get(name) === 2) await report(cluster, name, onCrash);
    await pause(pollMs);
  }
}

async function report(cluster: Cluster, name: string, onCrash: OnCrash | null): Promise<void> {
  await waitForExitStatus(nodePaths(cluster.paths, name));
  const crash = crashedNodes(cluster).find((node) => node.name === name)?.crash;
  if (!crash) return;
  recordCrash(cluster, name, crash);
  if (onCrash === null) return;
  const logs = keepLogs(cluster);
  onCrash({
    name,
    crash: { ...crash, log: logs === null ? crash.log : join(logs, `${name}.log`) },
  });
}

/** Has the cluster been deleted, and its name reused by another? */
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
