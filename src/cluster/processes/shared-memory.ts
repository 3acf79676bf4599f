// Shared memory outlives the process that is killed while using it. Before a server is signaled, dsys notes
// what it has created, and removes that when the cluster is deleted. Until then it stays, as after a real
// crash. Files in /dev/shm exist only on Linux. Ended processes, other users' files or a full disk must not
// stop a cleanup, so errors are ignored.

import { spawnSync } from 'node:child_process';
import { appendFileSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { listDirectory } from '../../foundation/atomic-files.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import type { PidRecord } from './processes.ts';
import { listSegments } from './segments.ts';

/** A file in the node's directory. Each line is the name of a segment or a path. */
const notesName = 'shared-memory';
const sharedFile = / (\/dev\/shm\/[^/\n]+?)$/gm;
/** A tolerance for creation times, because the timestamps of files and segments are coarse. */
const slackMs = 1000;

/** Records the shared memory that the server has created. `pids` are its live processes. */
export function noteSharedMemory(record: PidRecord, pids: readonly number[]): void {
  const directory = record.server?.directory;
  if (directory === undefined) return;
  const sinceMs = record.startedAt - slackMs;
  const creators = [record.pid, ...pids];
  // Select the segments that one of these pids has created since the server started. An older segment comes
  // from an earlier process with the same pid. If the creation time is unknown, select the segment only if it
  // is in use.
  const own = listSegments().filter(
    ({ creator, createdMs, isAttached }) =>
      creators.includes(creator) && (createdMs === null ? isAttached : createdMs >= sinceMs),
  );
  const files = [...mappedFiles(pids)].filter(
    (path) => (statSync(path, { throwIfNoEntry: false })?.birthtimeMs ?? 0) >= sinceMs,
  );
  const lines = [...own.map(({ name }) => name), ...files].map((line) => `${line}\n`);
  if (lines.length > 0)
    ifPossible(() => appendFileSync(join(directory, notesName), lines.join('')));
}

/**
 * Removes the recorded shared memory of a stopped cluster in `root`, except what another process still
 * uses.
 */
export function removeSharedMemory(root: string): void {
  const nodes = listDirectory(root);
  const noted = new Set(nodes.flatMap((node) => textOf(join(root, node, notesName)).split('\n')));
  for (const { name, isAttached } of noted.size > 1 ? listSegments() : [])
    if (noted.has(name) && !isAttached) spawnSync('ipcrm', ['-m', name.split('@')[0] ?? '']);
  const files = [...noted].filter((line) => line.startsWith('/dev/shm/'));
  if (files.length === 0) return;
  const inUse = mappedFiles(readdirSync('/proc').map(Number).filter(Boolean));
  for (const path of files) if (!inUse.has(path)) ifPossible(() => rmSync(path));
}

function mappedFiles(pids: readonly number[]): ReadonlySet<string> {
  const found = pids.flatMap((pid) => [...textOf(`/proc/${pid}/maps`).matchAll(sharedFile)]);
  return new Set(found.map(([, path = '']) => path));
}

function textOf(path: string): string {
  return ifPossible(() => readFileSync(path, 'utf8')) ?? '';
}
