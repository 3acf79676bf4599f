// The user `nobody` cannot enter DSYS_HOME, so servers that run as that user have their files in a temporary
// directory. It belongs to root, a link in the cluster's directory leads to it, and it ends with the cluster.

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  lstatSync,
  mkdtempSync,
  readlinkSync,
  realpathSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isOtherDirectory } from '../../foundation/home/copies.ts';
import { isOpenToOthers } from '../../foundation/nobody.ts';
import type { Cluster } from '../cluster.ts';
import { serviceOf } from '../services/layout.ts';

/** No node can have this name. */
const linkName = 'open.directory';
/** The link back to the cluster's directory. A copy of that directory must not use or delete these files. */
const ownerName = 'owner.directory';

/** `root` is the directory of the cluster. */
export function createOpenDirectory(root: string): string {
  const given = realpathSync(tmpdir());
  const path = mkdtempSync(join(isOpenToOthers(given) ? given : '/tmp', 'dsys-servers-'));
  symlinkSync(path, join(root, linkName));
  symlinkSync(root, join(path, ownerName));
  chmodSync(path, 0o711);
  return path;
}

/** Returns null if the cluster has none. */
export function openDirectoryOf(root: string): string | null {
  const link = join(root, linkName);
  if (!lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink()) return null;
  const path = readlinkSync(link);
  // After a reboot, another user may have created something with the same name.
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (!stats?.isDirectory() || stats.uid !== 0) return null;
  return isOtherDirectory(join(path, ownerName), root) ? null : path;
}

export function removeOpenDirectory(root: string): void {
  const path = openDirectoryOf(root);
  if (path !== null) removeHandedOver(path);
}

/** Unlike `rmSync`, `rm` does not follow a link that replaces a directory while it is being deleted. */
export function removeHandedOver(path: string): void {
  spawnSync('rm', ['-rf', '--', path]);
}

/** The `{dir}` of a user's server. */
export function dataDirectory(cluster: Cluster, node: string): string {
  const { root } = cluster.paths;
  const open = serviceOf(cluster, node)?.runsAsNobody ? openDirectoryOf(root) : null;
  return join(open ?? root, node, 'data');
}
