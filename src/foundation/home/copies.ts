// A copy of a cluster's directory has the pid files, ports and keys of the original. So before dsys signals a
// node or connects to it, it looks which directory the node was started from.

import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readJsonObjectIfAny } from '../atomic-files.ts';
import { advice, DsysError, dsys } from '../errors.ts';
import { ifPossible } from '../if-possible.ts';
import { nodeOfCommand, processCommand, runningPrograms } from '../running-programs.ts';
import type { ClusterFile } from '../wire/cluster-file.ts';
import { type ClusterPaths, nodePaths } from './home.ts';

/** The cluster directory of a node, gateway or proxy. Null for any other process, and if there is none. */
export function rootOfProcess(pid: number): string | null {
  return nodeOfCommand(processCommand(pid) ?? '')?.clusterRoot ?? null;
}

/** False if `other` is another path to the same directory, or no longer exists because it was moved. */
export function isOtherDirectory(other: string, own: string): boolean {
  if (other === own) return false;
  const [a, b] = [other, own].map(identify);
  return a !== null && a !== b;
}

function identify(directory: string): string | null {
  const found = ifPossible(() => statSync(directory, { bigint: true }));
  return found && `${found.dev} ${found.ino}`;
}

/** Throws if the nodes at this cluster's addresses run from another directory. */
export function assertOwnNodes(paths: ClusterPaths, file: ClusterFile): void {
  const isOwn = (root: string | null) => root !== null && !isOtherDirectory(root, paths.root);
  const pidOf = (node: string) => Number(readJsonObjectIfAny(nodePaths(paths, node).pid)?.pid);
  if (file.etcd?.isAttached || file.members.some(({ node }) => isOwn(rootOfProcess(pidOf(node)))))
    return;
  const roots = runningPrograms().flatMap(
    ({ command }) => nodeOfCommand(command)?.clusterRoot ?? [],
  );
  const other = [...new Set(roots)].find((root) => !isOwn(root) && isSameCluster(root, file));
  if (other === undefined) return;
  throw new DsysError({
    code: 'port-busy',
    message:
      `cluster ${paths.name} is not running in ${dirname(paths.root)}: ` +
      `the nodes at its ports belong to its copy in ${dirname(other)}`,
    hint: [
      advice`start this one beside it: ${dsys`up --base-port N`}; `,
      `or use the other one: export DSYS_HOME=${dirname(other)}`,
    ],
    details: { cluster: paths.name, directory: other },
  });
}

function isSameCluster(root: string, { clusterId, basePort }: ClusterFile): boolean {
  const other = readJsonObjectIfAny(join(root, 'cluster.json'));
  return other?.clusterId === clusterId && other.basePort === basePort;
}
