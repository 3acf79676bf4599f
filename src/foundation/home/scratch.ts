// Scratch directories hold a cluster while it is being restored or deleted, where no command finds it.
// A cluster enters or leaves its place in DSYS_HOME only by a rename, so it is always whole there.
//
//   lab/                              the cluster
//   lab.PID-RANDOM.tmp/lab/           its replacement
//   lab.PID-RANDOM.tmp/cluster.old/   the cluster, after it was replaced

import { existsSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { hasCode, isMissing } from '../atomic-files.ts';

export interface Scratch {
  readonly path: string;
  /** The pid of the command that uses it. */
  readonly owner: number;
  /** The cluster's place in DSYS_HOME. */
  readonly root: string;
  readonly replacement: string;
  readonly replaced: string;
}

/** Chooses the paths for the cluster at `root`, without creating anything. */
export function newScratch(root: string): Scratch {
  const path = `${root}.${process.pid}-${Math.floor(Math.random() * 1e9)}.tmp`;
  return describeScratch(path, basename(root), process.pid);
}

/** Returns null if this is not the path of a scratch directory. */
export function parseScratch(path: string): Scratch | null {
  const [, name, owner] = /^([\w-]+)\.(\d+)-\d+\.tmp$/.exec(basename(path)) ?? [];
  return name === undefined ? null : describeScratch(path, name, Number(owner));
}

function describeScratch(path: string, name: string, owner: number): Scratch {
  const root = join(dirname(path), name);
  return { path, owner, root, replacement: join(path, name), replaced: join(path, 'cluster.old') };
}

/** Puts the replacement in the cluster's place. Either may be missing, and neither may be running. */
export function swap({ root, replacement, replaced }: Scratch): void {
  moveIfAny(root, replaced);
  moveIfAny(replacement, root);
}

export function undoSwap(scratch: Scratch): void {
  moveIfAny(scratch.replaced, scratch.replacement);
  swap(scratch);
}

/**
 * If a command is killed between the two renames of `swap`, the cluster's place is empty. Any process may
 * then do the second rename. That needs no lock, because the command would only have done the same.
 */
export function finishSwap({ root, replacement, replaced }: Scratch): void {
  if (existsSync(replaced) && !existsSync(root)) moveIfAny(replacement, root);
}

/** Deletes a directory through a scratch directory. If the command is killed, it is either whole or gone. */
export function removeAtomically(root: string, { path } = newScratch(root)): void {
  try {
    moveIfAny(root, path);
  } catch (cause) {
    // A full disk may have no room for the new name, and overlayfs cannot rename a directory of an image.
    if (!['ENOSPC', 'EDQUOT', 'EXDEV'].some((code) => hasCode(cause, code))) throw cause;
    removeTree(root);
  }
  removeTree(path);
}

function removeTree(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 3 });
}

function moveIfAny(from: string, to: string): void {
  try {
    renameSync(from, to);
  } catch (cause) {
    if (!isMissing(cause)) throw cause;
  }
}
