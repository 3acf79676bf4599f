// `dsys down` stops nodes and keeps their data; `dsys rm` deletes a cluster. Both also work when
// cluster.json is damaged: processes are then found by their pid files.

import { existsSync, readdirSync } from 'node:fs';
import { expectCapability } from '../../database/client/capabilities.ts';
import { advice, DsysError, dsys, type ErrorCode } from '../../foundation/errors.ts';
import { type ClusterPaths, clusterToStop, nodePaths } from '../../foundation/home/home.ts';
import { nodesByLabel } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, kindOf, readCluster } from '../cluster.ts';
import { recordEvent } from '../events.ts';
import { diagnosed } from '../faults/cluster-facts.ts';
import { expectNodes } from '../faults/target.ts';
import { withUpLock } from '../lock-files.ts';
import { gatewaysOf } from '../processes/gateways.ts';
import { killLeftovers, killProcess, liveNodes, liveProcess } from '../processes/node-process.ts';
import { readPidRecord } from '../processes/processes.ts';
import { confirmAddresses, proxyName, stopIdleProxy } from '../processes/proxy-process.ts';
import { gatewayNames } from '../processes/sidecar.ts';
import { type StoppedCluster, stopInOrder } from '../processes/stop-order.ts';
import { upstreamOf } from '../services/layout.ts';
import { removeAbandonedScratch, removeCluster } from './create.ts';

interface DownResult {
  readonly stopped: readonly string[];
  /** Nodes that were not running. */
  readonly already: readonly string[];
}

/** What is needed to find the processes of a cluster. */
interface Stoppable extends StoppedCluster, Pick<Cluster, 'nodes'> {
  /** Why cluster.json cannot be used, or null. */
  readonly damage: string | null;
  /** The nodes whose servers were started outside dsys. */
  readonly upstreams: readonly string[];
}

const damageCodes: readonly ErrorCode[] = ['config-invalid', 'home-unusable'];

/** The selected cluster. If cluster.json is damaged, `nodes` are those that have a process. */
export async function openStoppable(name: string | undefined): Promise<Stoppable> {
  const paths = await clusterToStop(name);
  try {
    const cluster = readCluster(paths);
    expectCapability(kindOf(cluster), 'processes');
    const upstreams = cluster.nodes.filter((node) => upstreamOf(cluster, node) !== null);
    return { ...cluster, damage: null, upstreams };
  } catch (cause) {
    const isDamage = cause instanceof DsysError && damageCodes.includes(cause.code);
    if (!isDamage) throw cause;
    return { paths, nodes: runningNodes(paths), damage: cause.message, upstreams: [] };
  }
}

/**
 * Stops the named nodes, or all of them and the gateways, dependents first. Rejects if one does not
 * stop in time.
 */
export async function stopNodes(
  cluster: StoppedCluster & Pick<Cluster, 'nodes'>,
  words: readonly string[],
  timeoutMs: number,
): Promise<DownResult> {
  // A gateway may run although its directory was deleted.
  const lost = gatewayNames.filter((name) => !existsSync(nodePaths(cluster.paths, name).root));
  const all = [
    ...new Set([...cluster.nodes, ...gatewaysOf(cluster.paths), ...liveNodes(cluster.paths, lost)]),
  ];
  const names =
    words.length === 0
      ? all
      : [
          ...new Set(
            words.flatMap((word) =>
              expectNodes(word, all, cluster.file ? nodesByLabel(cluster.file) : new Map()),
            ),
          ),
        ];
  const stopped = names.filter((node) => liveProcess(cluster.paths, node) !== null);
  const [end] = await Promise.allSettled([stopInOrder(cluster, stopped, timeoutMs)]);
  await killLeftovers(cluster.paths, names);
  const { paths, nodes } = cluster;
  // When all nodes are stopped, also stop the proxy in front of upstream servers.
  await stopIdleProxy(words.length === 0 ? { paths, nodes } : cluster);
  await confirmAddresses(cluster.paths, stopped);
  recordEvent(cluster.paths, { kind: 'down', detail: { nodes: stopped } });
  if (end.status === 'rejected') throw diagnosed(cluster, end.reason);
  return { stopped, already: names.filter((node) => !stopped.includes(node)) };
}

/** Like `stopNodes`, but not while `dsys up` runs, which would take a stopping node for a running one. */
export async function stopExclusively(
  ...[cluster, words, timeoutMs]: Parameters<typeof stopNodes>
): Promise<DownResult> {
  let hasLock = false;
  const stop = () => {
    hasLock = true;
    return stopNodes(cluster, words, timeoutMs);
  };
  return withUpLock(cluster.paths, { timeoutMs }, stop).catch((cause: unknown) => {
    // On a full or read-only disk, the lock cannot be created, and the nodes must be stopped anyway.
    if (hasLock || (cause instanceof DsysError && cause.code === 'still-running')) throw cause;
    return stop();
  });
}

/** Deletes all files of a stopped cluster. */
export async function deleteCluster(paths: ClusterPaths): Promise<void> {
  await removeAbandonedScratch();
  await releaseStopped(paths);
  removeCluster(paths);
}

/**
 * Rejects if the cluster is running, and otherwise ends its remaining processes. After the nodes have
 * crashed, the proxy and the nodes' child processes may still be running.
 */
export async function releaseStopped(paths: ClusterPaths): Promise<void> {
  assertStopped(paths);
  await killAll(paths);
}

export async function killAll(paths: ClusterPaths): Promise<void> {
  const records = processNamesOf(paths).map((name) => readPidRecord(nodePaths(paths, name)));
  await Promise.all(records.map(killProcess));
}

export function assertStopped(paths: ClusterPaths): void {
  const running = runningNodes(paths);
  const { name } = paths;
  if (running.length > 0) {
    throw new DsysError({
      code: 'still-running',
      message: `cluster ${name} is running: ${running.join(', ')}`,
      hint: advice`stop it first: ${dsys`down --name ${name}`}`,
      details: { cluster: name, running },
    });
  }
}

/** Finds nodes by their directories, because cluster.json may be damaged. */
function runningNodes(paths: ClusterPaths): string[] {
  return processNamesOf(paths).filter(
    (name) => name !== proxyName && liveProcess(paths, name) !== null,
  );
}

/** The names of all directories, and of the gateways and the proxy, whose directories may be deleted. */
function processNamesOf(paths: ClusterPaths): string[] {
  const names = readdirSync(paths.root, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name);
  return [...new Set([...names, ...gatewayNames, proxyName])].sort();
}
