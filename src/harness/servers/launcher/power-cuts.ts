// Cuts the power of a user's servers: kills them, and then drops what they have not synced. If the launcher
// may have missed a sync, nothing is dropped and the cut fails, because a correct server could look broken.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { nodePaths } from '../../../foundation/home/home.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { withStartLock } from '../../cluster/lock-files.ts';
import type { Loss, PowerCuts } from '../../cluster/nodes/node-manager.ts';
import { killNode } from '../../cluster/processes/node-process.ts';
import { dataDirectory } from '../endpoints.ts';
import {
  applyUndoLogs,
  deleteSyncMark,
  deleteUndoLogs,
  readProblem,
  type UndoPlace,
} from './undo-log.ts';

export function undoPlaceOf(cluster: Cluster, node: string): UndoPlace {
  const { root } = nodePaths(cluster.paths, node);
  return {
    data: dataDirectory(cluster, node),
    logs: join(root, 'undo'),
    problem: join(root, 'undo-problem'),
  };
}

/** Makes all that the nodes have written so far durable. */
export function keepAllWrites(cluster: Cluster): void {
  const places = cluster.nodes.map((node) => undoPlaceOf(cluster, node));
  // A node has no logs if it has not been started under the launcher.
  for (const place of places) if (existsSync(place.logs)) deleteUndoLogs(place);
}

/** Call it when the nodes have started. What a server syncs while it starts says nothing about its writes. */
export function forgetSyncs(cluster: Cluster, nodes: readonly string[]): void {
  for (const node of nodes) deleteSyncMark(undoPlaceOf(cluster, node));
}

/** Cuts the power of these running nodes at once. */
export async function cutPowerOfServers(
  cluster: Cluster,
  nodes: readonly string[],
): Promise<PowerCuts> {
  for (const node of nodes) assertFollowed(cluster, node);
  // The lock keeps other commands from starting a node while its files are being changed.
  return withStartLock(cluster.paths, async () => {
    const kill = async (node: string) => [node, await killNode(cluster, node, 'SIGKILL')] as const;
    const pids = new Map(await Promise.all(nodes.map(kill)));
    for (const node of nodes) assertFollowed(cluster, node);
    return { pids, losses: new Map(nodes.map((node) => [node, dropUnsynced(cluster, node)])) };
  });
}

function assertFollowed(cluster: Cluster, node: string): void {
  const problem = readProblem(undoPlaceOf(cluster, node));
  if (problem === null) return;
  throw new DsysError({
    code: 'unsupported',
    message: `dsys does not know what ${node} has synced, because its launcher ${problem}`,
    hint: advice`remove the cause, and start the node again: ${dsys`restart ${node}`}`,
    details: { node },
  });
}

function dropUnsynced(cluster: Cluster, node: string): Loss {
  try {
    return applyUndoLogs(undoPlaceOf(cluster, node));
  } catch (cause) {
    if (!(cause instanceof Error && 'syscall' in cause)) throw cause;
    throw new DsysError({
      code: 'home-unusable',
      message: `${node} was killed, but not all of its unsynced writes were dropped: ${cause.message}`,
      hint: 'check the free space of the disk, and the permissions in the directory of the node',
      details: { node },
      cause,
    });
  }
}
