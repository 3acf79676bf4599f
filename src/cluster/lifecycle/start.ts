// Starts nodes of any kind, and undoes a start that has failed.

import { existsSync, statSync } from 'node:fs';
import { type Advice, advice, DsysError, dsys } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import type { Cluster } from '../cluster.ts';
import { diagnosed } from '../faults/cluster-facts.ts';
import { faultsIfReadable } from '../faults/faults.ts';
import { withStartLock } from '../lock-files.ts';
import type { NodeManager, StartedNode } from '../nodes/node-manager.ts';
import { isGone } from '../nodes/store-readiness.ts';
import { assertPortsFree, portsOfAddresses } from '../ports/port-blocks.ts';
import { killLeftovers, killProcess, liveNodes, liveProcess } from '../processes/node-process.ts';
import { writeLastAction } from '../processes/processes.ts';
import {
  hasProxy,
  namedPorts,
  proxyName,
  readProxyState,
  routesOf,
  startProxy,
  stopIdleProxy,
} from '../processes/proxy-process.ts';
import { Tail } from '../processes/tail.ts';
import { upstreamOf } from '../services/layout.ts';
import { socketOf } from '../services/private-sockets.ts';
import type { WaitLimit } from '../wait-until.ts';

const initMsMax = 60_000;

/**
 * Spawns the nodes in parallel, and adds them to `started`, so that the caller has the others if one fails.
 * `limit` applies to the init steps of servers.
 */
export function startNodes(
  manager: NodeManager,
  names: readonly string[],
  started: StartedNode[],
  limit: WaitLimit = { timeoutMs: initMsMax },
): Promise<void> {
  const { cluster } = manager;
  return withStartLock(cluster.paths, async () => {
    const running = liveNodes(cluster.paths, names);
    if (running.length > 0) throw alreadyStarted(cluster, running);
    await killLeftovers(cluster.paths, names);
    await startProxy(cluster);
    const own = names.filter((name) => upstreamOf(cluster, name) === null);
    const spawned = await Promise.allSettled(own.map((name) => startNode(manager, name, limit)));
    started.push(...spawned.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])));
    const failed = spawned.find((one) => one.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
  });
}

async function startNode(
  manager: NodeManager,
  name: string,
  limit: WaitLimit,
): Promise<StartedNode> {
  const { cluster } = manager;
  const path = nodePaths(cluster.paths, name).log;
  const offset = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const hasFullDisk = faultsIfReadable(cluster).some(
    ({ effect }) => effect.kind === 'disk-full' && effect.node === name,
  );
  const record = await manager.spawn(name, limit);
  return { name, record, tail: new Tail({ name, path }, offset), hasFullDisk };
}

/** Returns the started nodes that must end. If one failed for a reason of its own, the others stay up. */
export function nodesToUndo(
  { file }: Cluster,
  started: readonly StartedNode[],
  cause: unknown,
): readonly StartedNode[] {
  if (!(cause instanceof DsysError)) return started;
  const { code, details } = cause;
  if (code === 'storage-wiped' || (code === 'start-failed' && 'exit' in details)) return [];
  // A node with much data needs longer than any default timeout, and would have to begin again.
  if (code === 'not-ready' && !file.servers) return [];
  const failed = file.servers && started.find(({ name }) => name === details.node);
  return failed ? [failed] : started;
}

/** Adds to the error of a start that has timed out which nodes go on starting. */
export function noteStillStarting(
  { file }: Cluster,
  started: readonly StartedNode[],
  cause: unknown,
  wait: Advice,
): unknown {
  const running = started.filter((node) => !isGone(node)).map(({ name }) => name);
  const isTimeout = cause instanceof DsysError && cause.code === 'not-ready';
  if (!isTimeout || file.servers || running.length === 0) return cause;
  return cause.with({
    message: `${cause.message}\nleft running: ${running.join(', ')}`,
    ...(cause.details.reason === 'not-listening' && {
      hint: advice`go on waiting: ${wait}`,
    }),
  });
}

/** Undoes a start. The nodes that were still running then count as stopped, not as crashed. */
export async function killStarted(
  { paths }: Cluster,
  nodes: readonly StartedNode[],
): Promise<void> {
  for (const { name, record } of nodes.filter((node) => !isGone(node)))
    writeLastAction(nodePaths(paths, name), record, { action: 'stop', signal: 'SIGKILL' });
  await Promise.all(nodes.map(({ record }) => killProcess(record)));
}

function alreadyStarted({ paths }: Cluster, names: readonly string[]): DsysError {
  const facts = { code: 'still-running', details: { nodes: names } } as const;
  // A node's log is created before its process, so without one, the process is older than the directory.
  if (names.some((name) => !existsSync(nodePaths(paths, name).log))) {
    const cluster = paths.name;
    return new DsysError({
      ...facts,
      message: `processes of a deleted cluster ${cluster} still run: ${names.join(', ')}`,
      hint: advice`stop them: ${dsys`down --name ${cluster}`}; then try again`,
    });
  }
  return new DsysError({
    ...facts,
    message: `another command has already started ${names.join(', ')}`,
    hint: advice`nothing else to do; see ${dsys`status`}`,
  });
}

/** Starts nodes and waits until they respond. Returns their pids. */
export async function bringUp(
  manager: NodeManager,
  names: readonly string[],
  limit: WaitLimit,
): Promise<ReadonlyMap<string, number>> {
  const { cluster } = manager;
  await killLeftovers(cluster.paths, names);
  await assertPortsFree(names.flatMap((name) => portsOf(cluster, name)));
  const started: StartedNode[] = [];
  try {
    await startNodes(manager, names, started);
    await manager.waitUntilBack(started, limit);
  } catch (cause) {
    const failure = diagnosed(cluster, cause);
    await killStarted(cluster, nodesToUndo(cluster, started, cause));
    await stopIdleProxy(cluster);
    throw noteStillStarting(cluster, started, failure, dsys`wait --for all-up --timeout 10m`);
  }
  return new Map(started.map(({ name, record }) => [name, record.pid]));
}

/** The ports that must be free before the node starts. */
export function portsOf(cluster: Cluster, name: string): number[] {
  if (upstreamOf(cluster, name) !== null) return [];
  if (hasProxy(cluster) && liveProcess(cluster.paths, proxyName) !== null) {
    // The proxy holds the ports of a server that listens on Unix sockets.
    const own = namedPorts(cluster, name).flatMap((port) =>
      socketOf(cluster, name, port.name) ? [] : port.own,
    );
    const isClosed = readProxyState(cluster.paths)?.down.some((node) => node === name);
    const routes = isClosed ? routesOf(cluster).filter(({ to }) => to === name) : [];
    return [...own, ...routes.map(({ port }) => port)];
  }
  const member = cluster.file.members.find(({ node }) => node === name);
  return member === undefined ? [] : portsOfAddresses(member.addresses);
}
