// Shared memory outlives the process that is killed while using it. Before a server is signaled, dsys notes
// what it has created, and removes that when the cluster is deleted. Until then it stays, as after a real
// crash. This needs /proc; elsewhere nothing is found.

import { spawnSync } from 'node:child_process';
import { appendFileSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { PidRecord } from './processes.ts';

/** A segment of System V. Its id can be used again, so the time of its creation belongs to it. */
interface Segment {
  readonly name: string;
  readonly creator: number;
  readonly createdMs: number;
  readonly isAttached: boolean;
}

/** In the directory of a node; each line is `ID@TIME` or a path. */
const notesName = 'shared-memory';
const sharedFile = / (\/dev\/shm\/[^/\n]+?)$/gm;
/** The clocks of files and segments are coarse. */
const slackMs = 1000;

/** `pids`: the live processes of the server. */
export function noteSharedMemory(record: PidRecord, pids: readonly number[]): void {
  const directory = record.server?.directory;
  if (directory === undefined) return;
  const sinceMs = record.startedAt - slackMs;
  const creators = [record.pid, ...pids];
  const own = segments().filter(
    ({ creator, createdMs }) => creators.includes(creator) && createdMs >= sinceMs,
  );
  const files = [...mappedFiles(pids)].filter(
    (path) => (statSync(path, { throwIfNoEntry: false })?.birthtimeMs ?? 0) >= sinceMs,
  );
  const lines = [...own.map(({ name }) => name), ...files].map((line) => `${line}\n`);
  if (lines.length > 0)
    ifPossible(() => appendFileSync(join(directory, notesName), lines.join('')));
}

/** `root`: of a cluster whose processes have ended. What another process still uses stays. */
export function removeSharedMemory(root: string): void {
  const nodes = ifPossible(() => readdirSync(root)) ?? [];
  const noted = new Set(nodes.flatMap((node) => textOf(join(root, node, notesName)).split('\n')));
  for (const { name, isAttached } of noted.size > 1 ? segments() : [])
    if (noted.has(name) && !isAttached) spawnSync('ipcrm', ['-m', name.split('@')[0] ?? '']);
  const files = [...noted].filter((line) => line.startsWith('/dev/shm/'));
  if (files.length === 0) return;
  const inUse = mappedFiles(readdirSync('/proc').map(Number).filter(Boolean));
  for (const path of files) if (!inUse.has(path)) ifPossible(() => rmSync(path));
}

function segments(): readonly Segment[] {
  const [titles = [], ...rows] = textOf('/proc/sysvipc/shm')
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/));
  return rows.map((row) => {
    const at = (title: string): number => Number(row[titles.indexOf(title)]);
    const name = `${at('shmid')}@${at('ctime')}`;
    return {
      name,
      creator: at('cpid'),
      createdMs: 1000 * at('ctime'),
      isAttached: at('nattch') > 0,
    };
  });
}

function mappedFiles(pids: readonly number[]): ReadonlySet<string> {
  const found = pids.flatMap((pid) => [...textOf(`/proc/${pid}/maps`).matchAll(sharedFile)]);
  return new Set(found.map(([, path = '']) => path));
}

function textOf(path: string): string {
  return ifPossible(() => readFileSync(path, 'utf8')) ?? '';
}

/** Processes end, files belong to other users, and disks are full. None of that may stop a cleanup. */
function ifPossible<Result>(work: () => Result): Result | null {
  try {
    return work();
  } catch {
    return null;
  }
}
