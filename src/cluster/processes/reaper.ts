// Ends processes and deletes directories when the process that needed them ends, however it ends. That
// process holds the other end of this program's standard input, and the system closes it.

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { clusterNames, clusterPaths, nodePaths } from '../../foundation/home/home.ts';
import { finishSwap, parseScratch } from '../../foundation/home/scratch.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { nodeOfCommand, runningPrograms } from '../../foundation/running-programs.ts';
import { pause } from '../wait-until.ts';
import type { ReaperCommand } from './child-process.ts';
import { killProcess } from './node-process.ts';
import { removeOpenDirectory } from './open-directory.ts';
import { type PidRecord, ProcessTable, readPidRecord, signalIfAlive } from './processes.ts';
import { removeSharedMemory } from './shared-memory.ts';

const pollMs = 20;

const directories: string[] = [];
const trees: PidRecord[] = [];
let mark: string | null = null;
const groups = new Set<number>();

createInterface({ input: process.stdin }).on('line', obey).on('error', end).on('close', end);

function obey(line: string): void {
  const order = JSON.parse(line) as ReaperCommand;
  if ('directory' in order) directories.push(order.directory);
  else if ('tree' in order) trees.push(order.tree);
  else if ('mark' in order) mark = order.mark;
  else if (order.runs) groups.add(order.group);
  else groups.delete(order.group);
}

async function end(): Promise<void> {
  for (const group of groups) signalIfAlive(-group, 'SIGKILL');
  await Promise.allSettled((trees.length > 0 ? trees : findMarked()).map(killProcess));
  for (const directory of directories) {
    const scratch = parseScratch(directory);
    if (scratch !== null) finishSwap(scratch);
    await Promise.allSettled(clustersIn(directory).map(killServers));
    // Find the nodes by their command lines, which includes those that are still starting or are paused.
    for (let pids = nodesIn(directory); pids.length > 0; pids = nodesIn(directory)) {
      for (const pid of pids) signalIfAlive(pid, 'SIGKILL');
      await pause(pollMs);
    }
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

function findMarked(): readonly PidRecord[] {
  if (mark === null) return [];
  const table = new ProcessTable();
  return [...table.entries.values()]
    .filter(({ pid }) => table.marksOf(pid).some((each) => each === mark))
    .map(({ pid, startTime }) => ({ pid, startTime, startedAt: wallMs(), isGroup: true }));
}

/** Returns the cluster directories in `directory`, which is either a cluster or a DSYS_HOME. */
function clustersIn(directory: string): readonly string[] {
  if (existsSync(join(directory, 'cluster.json'))) return [directory];
  return clusterNames(directory).map((name) => join(directory, name));
}

/**
 * Kills a user's servers, which can only be found through their pid files. It deletes cluster.json first,
 * because a server is allowed to start only while that file exists.
 */
async function killServers(root: string): Promise<void> {
  const paths = clusterPaths(basename(root), dirname(root));
  rmSync(paths.clusterFile, { force: true });
  const nodes = readdirSync(root, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const records = nodes.map(({ name }) => readPidRecord(nodePaths(paths, name)));
  await Promise.all(records.filter((record) => record?.isGroup).map(killProcess));
  removeSharedMemory(root);
  removeOpenDirectory(root);
}

function nodesIn(directory: string): readonly number[] {
  return runningPrograms()
    .filter(({ command }) => `${nodeOfCommand(command)?.clusterRoot}/`.startsWith(`${directory}/`))
    .map(({ pid }) => pid);
}
