// Lock files that coordinate concurrent commands:
//
// - `up`: one command at a time creates, resumes or stops a cluster
// - `start`: one command at a time starts processes; otherwise two could start the same node and
//   lose track of one of them
// - `members`: one command at a time changes cluster.json
// - `faults`: one command at a time changes faults.json
// - `member-NODE`: one command at a time adds or removes this node
//
// A lock whose owner has exited is ignored.

import { existsSync, linkSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  hasCode,
  readJsonObjectIfAny,
  readTextIfAny,
  writeFileWhole,
} from '../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../foundation/errors.ts';
import type { ClusterPaths } from '../foundation/home/home.ts';
import { formatDuration } from '../foundation/units.ts';
import { processFacts, recordedProcess } from './processes/processes.ts';
import { assertNotInterrupted, waitUntil } from './wait-until.ts';

const pollMs = 10;
/** Much longer than starting processes takes. */
const waitMs = 10_000;

/**
 * Runs `work` while holding the `up` lock of this cluster, which may not exist yet. Waits for
 * another holder as long as `limit` allows.
 */
export async function withUpLock<Result>(
  cluster: ClusterPaths,
  limit: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  work: () => Promise<Result>,
): Promise<Result> {
  const path = `${cluster.root}.lock`;
  const ask = () => tryLock(path) || null;
  if ((await waitUntil({ ...limit, ask, everyMs: pollMs })) !== null) return holding(path, work);
  assertNotInterrupted(limit);
  throw held(`starting or stopping ${cluster.name}`, limit.timeoutMs);
}

export function withStartLock<Result>(
  cluster: ClusterPaths,
  work: () => Promise<Result>,
): Promise<Result> {
  return withLock(cluster, { file: 'start.lock', doing: 'starting nodes' }, work);
}

export function withMembersLock<Result>(
  cluster: ClusterPaths,
  work: () => Promise<Result>,
): Promise<Result> {
  return withLock(cluster, { file: 'members.lock', doing: 'changing the members' }, work);
}

export function withFaultsLock<Result>(
  cluster: ClusterPaths,
  work: () => Promise<Result>,
): Promise<Result> {
  return withLock(cluster, { file: 'faults.lock', doing: 'changing the faults' }, work);
}

/**
 * Locks the node for this command and returns the function that unlocks it. Throws if another
 * command holds the lock.
 */
export function lockMember(cluster: ClusterPaths, node: string): () => void {
  const unlock = lockAtOnce(memberLock(cluster, node));
  if (unlock === null) throw memberBusy(node);
  return unlock;
}

/**
 * Tries to take the lock without waiting. Returns the unlock function, or null if another command holds it.
 */
export function lockAtOnce(path: string): (() => void) | null {
  // Try twice, because the first attempt only removes a lock that was left by a dead command.
  return tryLock(path) || tryLock(path) ? () => rmSync(path, { force: true }) : null;
}

/** True while a command adds or removes the node. */
export function isMemberLocked(cluster: ClusterPaths, node: string): boolean {
  const path = memberLock(cluster, node);
  return existsSync(path) && isHeld(path);
}

function memberLock(cluster: ClusterPaths, node: string): string {
  return join(cluster.root, `member-${node}.lock`);
}

async function withLock<Result>(
  cluster: ClusterPaths,
  lock: { readonly file: string; readonly doing: string },
  work: () => Promise<Result>,
): Promise<Result> {
  const path = join(cluster.root, lock.file);
  const ask = (): true | null => {
    if (!existsSync(cluster.root)) throw removed(cluster);
    return tryLock(path) || null;
  };
  if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs: waitMs })) === null)
    throw held(`${lock.doing} of ${cluster.name}`, waitMs);
  return holding(path, work);
}

async function holding<Result>(path: string, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } finally {
    rmSync(path, { force: true });
  }
}

/** Returns false if another command holds the lock, or if the lock of a dead one was removed. */
function tryLock(path: string): boolean {
  if (linkLock(path)) return true;
  if (!isHeld(path)) removeAbandoned(path);
  return false;
}

/**
 * Removes an abandoned lock, under a second lock. Otherwise two commands could both find it abandoned, and
 * the slower one would remove the lock that the faster one has taken since.
 */
function removeAbandoned(path: string): void {
  const removal = `${path}.removal`;
  if (!linkLock(removal)) {
    if (!isHeld(removal)) rmSync(removal, { force: true });
    return;
  }
  try {
    if (!isHeld(path)) rmSync(path, { force: true });
  } finally {
    rmSync(removal, { force: true });
  }
}

/**
 * Tries to create the lock file, and returns false if it exists. The file is written under another name and
 * then hard-linked, so no other command ever sees a lock without its owner's pid.
 */
function linkLock(path: string): boolean {
  const own = `${path}.${process.pid}`;
  const { startTime } = processFacts(process.pid);
  writeFileWhole(own, `${JSON.stringify({ pid: process.pid, startTime })}\n`);
  try {
    linkSync(own, path);
    return true;
  } catch (cause) {
    if (!hasCode(cause, 'EEXIST')) throw cause;
    return false;
  } finally {
    rmSync(own, { force: true });
  }
}

/**
 * Is the lock held by a live process? A file that has just disappeared counts as held, so that the caller
 * does not delete a lock that another command creates next. An empty file is not held: only a power failure
 * leaves one.
 */
function isHeld(path: string): boolean {
  if (readTextIfAny(path) === '') return false;
  const holder = readJsonObjectIfAny(path);
  if (holder === null) return true;
  if (typeof holder.pid !== 'number' || typeof holder.startTime !== 'string') return false;
  const { pid, startTime } = holder;
  return recordedProcess({ pid, startTime }).condition !== 'gone';
}

function removed({ name }: ClusterPaths): DsysError {
  return new DsysError({
    code: 'cluster-not-found',
    message: `cluster ${name} no longer exists: it was deleted, or could not be created`,
    hint: advice`create it again: ${dsys`up --name ${name}`}`,
  });
}

function held(doing: string, ms: number): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `another command has been ${doing} for ${formatDuration(ms)}`,
    hint: advice`wait until it has finished (${dsys`status`}), then try again`,
  });
}

function memberBusy(node: string): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `another command is changing ${node}`,
    hint: advice`wait until it has finished; ${dsys`status`} shows its progress`,
    details: { node },
  });
}
