// Cuts the power of a user's servers: kills them, and then drops what they have not synced. If the launcher
// may have missed a sync, nothing is dropped and the cut fails, because a correct server could look broken.

import { execFileSync } from 'node:child_process';
import { existsSync, lchownSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../../../cluster/cluster.ts';
import { withStartLock } from '../../../cluster/lock-files.ts';
import type { Loss, PowerCuts } from '../../../cluster/nodes/node-manager.ts';
import { killNode } from '../../../cluster/processes/node-process.ts';
import { dataDirectory, removeHandedOver } from '../../../cluster/processes/open-directory.ts';
import { serviceOf } from '../../../cluster/services/layout.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { nobody, searchVariables } from '../../../foundation/nobody.ts';
import { packageRoot } from '../../../foundation/package.ts';
import {
  createDelayMark,
  deleteSyncMark,
  deleteUndoLogs,
  fileTasks,
  readProblem,
  startUndoLogs,
  type UndoPlace,
} from './undo-log.ts';

const taskProgram = 'dist/lib/harness/servers/launcher/as-nobody.js';

function undoPlaceOf(cluster: Cluster, node: string): UndoPlace {
  const data = dataDirectory(cluster, node);
  return { data, logs: join(data, '../undo'), problem: join(data, '../undo-problem') };
}

/** Forgets the old logs of the node, and returns the launcher's arguments. */
export function followWrites(cluster: Cluster, node: string): readonly string[] {
  const place = undoPlaceOf(cluster, node);
  if (!serviceOf(cluster, node)?.runsAsNobody) return startUndoLogs(place);
  removeHandedOver(place.logs);
  const options = startUndoLogs(place);
  for (const path of [place.logs, place.problem]) lchownSync(path, nobody.uid, nobody.gid);
  return options;
}

/** Lists the files of the node that contain this text. If they cannot be read, none does. */
export function searchFiles(cluster: Cluster, node: string, text: string): readonly string[] {
  try {
    return runFileTask(cluster, node, 'findFilesWith', text);
  } catch (cause) {
    if (cause instanceof Error && 'syscall' in cause) return [];
    throw cause;
  }
}

function runFileTask<Name extends keyof typeof fileTasks>(
  cluster: Cluster,
  node: string,
  name: Name,
  text = '',
): ReturnType<(typeof fileTasks)[Name]> {
  const place = undoPlaceOf(cluster, node);
  const args = [join(packageRoot(), taskProgram), JSON.stringify([name, place, text])];
  const options = {
    env: searchVariables(process.env),
    encoding: 'utf8',
    maxBuffer: 64 << 20,
  } as const;
  const { value, error } = serviceOf(cluster, node)?.runsAsNobody
    ? JSON.parse(execFileSync(process.execPath, args, options))
    : { value: fileTasks[name](place, text) };
  if (error !== undefined) throw Object.assign(new Error(), error);
  return value;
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

export function delayNextSyncs(cluster: Cluster, nodes: readonly string[]): void {
  for (const node of nodes) createDelayMark(undoPlaceOf(cluster, node));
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
    return runFileTask(cluster, node, 'applyUndoLogs');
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
