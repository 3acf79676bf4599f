// Nodes that the control group removed while they were down, either because they were considered
// lost or because a `leave` was interrupted. They stay in cluster.json until the user replaces or
// removes them, or the removal is old. Writes that only their disks have are recovered.

import { nodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { advice, DsysError, dsys, errorMessage, ignoreFailure } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { withoutMember } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, changeCluster, readCluster } from '../cluster.ts';
import { withRunningNodes } from '../connection.ts';
import { endFaultsOf } from '../faults/faults.ts';
import { lockMember } from '../lock-files.ts';
import { liveProcess, signalProcess, waitForCondition } from '../processes/node-process.ts';
import { recordedProcess } from '../processes/processes.ts';
import { hasData, removeNode, setAside } from './member-files.ts';
import { readWrites, sendRecovered } from './removed-node-writes.ts';

export const askMs = 500;
/** How long to wait for a removed node to exit, which it does by itself once it learns of its removal. */
const endsByItselfMs = 5000;
const killLimitMs = 5000;

export type Warn = (text: string) => void;

/** Returns the names of removed nodes, except for the latest removals. Empty if no running node responds. */
export async function removedNodes(cluster: Cluster, latestSkipped = 0): Promise<string[]> {
  if (cluster.nodes.every((node) => liveProcess(cluster.paths, node) === null)) return [];
  const ask = () => withRunningNodes(cluster, (db) => db.control({ timeoutMs: askMs }));
  const state = await ask().catch(ignoreFailure);
  const removals = [...(state?.row.removed ?? [])].reverse().slice(latestSkipped);
  const removed = new Set(removals.map(({ storageId }) => storageId));
  const { members } = cluster.file;
  return members.filter(({ storageId }) => removed.has(storageId)).map(({ node }) => node);
}

/**
 * Drops removed nodes from cluster.json well before the control group forgets their removal. After that, a
 * starting node would take them for new members. If this fails, the next change of the members tries again.
 */
export async function forgetOldRemovals({ paths }: Cluster, warn: Warn): Promise<void> {
  const cluster = readCluster(paths);
  for (const node of await removedNodes(cluster, limits.removedMembersMax / 2)) {
    let release: (() => void) | undefined;
    try {
      release = lockMember(paths, node);
      if (storageOf(readCluster(paths), node) !== storageOf(cluster, node)) continue;
      await rescueWrites(cluster, node, warn);
      await unlist(cluster, [node]);
      const kept = discardDirectory(cluster, node, true);
      const where = kept === null ? '' : `; its directory was moved to ${kept}`;
      warn(`${node} was removed long ago, and is no longer listed${where}`);
      await endFaultsOf(readCluster(paths), node);
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      warn(`cannot clean up after the removal of ${node}: ${cause.message}`);
    } finally {
      release?.();
    }
  }
}

export async function ensureStopped({ paths }: Cluster, node: string): Promise<void> {
  const record = liveProcess(paths, node);
  if (record === null) return;
  const isPaused = recordedProcess(record).condition === 'paused';
  if (!isPaused && (await waitForCondition(record, 'gone', endsByItselfMs))) return;
  signalProcess(record, 'SIGKILL');
  await waitForCondition(record, 'gone', killLimitMs);
}

export function storageOf({ file }: Cluster, node: string): string | null {
  return file.members.find((member) => member.node === node)?.storageId ?? null;
}

/** Removes the nodes from cluster.json, all at once, so that a repeated command finds all of them or none. */
export async function unlist({ paths }: Cluster, nodes: readonly string[]): Promise<void> {
  const at = new Date(wallMs()).toISOString();
  await changeCluster(paths, (file) =>
    nodes.reduce((rest, node) => withoutMember(rest, { node: nodeId(node), at }), file),
  );
}

/** Deletes the directory of a former member, or sets it aside and returns its new path. */
export function discardDirectory({ paths }: Cluster, node: string, keep: boolean): string | null {
  const kept = keep ? setAside(paths, node, 'left') : null;
  removeNode(paths, node);
  return kept;
}

/**
 * Recovers writes at consistency `one` that only this node accepted, by reading its disk after the
 * process has exited. Returns their number; safe to repeat.
 */
async function recoverWrites(cluster: Cluster, node: string): Promise<number> {
  if (!hasData(cluster.paths, node)) return 0;
  const record = liveProcess(cluster.paths, node);
  if (record !== null && !(await waitForCondition(record, 'gone', endsByItselfMs)))
    throw stillRunning(node, record.pid);
  const writes = await readWrites(cluster, node);
  if (writes.length > 0) await withRunningNodes(cluster, (db) => sendRecovered(db, writes));
  return writes.length;
}

/** Reports a failure as a warning and returns false. */
export async function tryToRecoverWrites(
  cluster: Cluster,
  node: string,
  warn: Warn,
): Promise<boolean> {
  try {
    await recoverWrites(cluster, node);
    return true;
  } catch (cause) {
    warn(notRecovered(node, cause));
    return false;
  }
}

/**
 * Recovers the node's writes before its disk is given up. An unreadable disk is only a warning. If the
 * cluster cannot accept the writes now, the command fails and can be repeated.
 */
export async function rescueWrites(cluster: Cluster, node: string, warn: Warn): Promise<boolean> {
  try {
    await recoverWrites(cluster, node);
    return true;
  } catch (cause) {
    if (!(cause instanceof DsysError) || cause.code !== 'storage-corrupt') throw cause;
    warn(notRecovered(node, cause));
    return false;
  }
}

function notRecovered(node: string, cause: unknown): string {
  const reason = errorMessage(cause);
  const advice = cause instanceof DsysError && cause.hint !== '' ? `; ${cause.hint}` : '';
  return `writes with consistency one that only ${node} has could not be recovered: ${reason}${advice}`;
}

function stillRunning(node: string, pid: number): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `${node} is still running (pid ${pid})`,
    hint: advice`force it to stop: ${dsys`kill ${node}`}; then recover them: ${dsys`start ${node}`}`,
    details: { node, pid },
  });
}

/** The error for starting a removed node. Also recovers the writes that only it had. */
export async function refuseRemoved(cluster: Cluster, node: string): Promise<DsysError> {
  const outcome = await recoverWrites(cluster, node).then(recoveredText, (cause: unknown) =>
    notRecovered(node, cause),
  );
  const also = outcome === '' ? '' : `; ${outcome}`;
  return new DsysError({
    code: 'member-removed',
    message: `${node} was removed from the cluster, and its data is no longer used${also}`,
    hint: [
      advice`add it again with a new disk: ${dsys`replace ${node}`}; `,
      advice`or remove it for good: ${dsys`leave ${node}`}`,
    ],
    details: { node },
  });
}

function recoveredText(count: number): string {
  if (count === 0) return '';
  return count === 1
    ? 'one write that only it had was recovered'
    : `${count} writes that only it had were recovered`;
}
