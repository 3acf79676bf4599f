// Whether the other users of this machine may connect to a cluster's servers: `--allow-other-users`. The
// choice is a file, so that running processes follow it, and it outlasts `dsys down`.

import { existsSync, rmSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { isFromOwner } from '../peer-user.ts';
import type { ClusterPaths } from './home.ts';

type Place = Pick<ClusterPaths, 'root'>;

function fileOf({ root }: Place): string {
  return join(root, 'allow-other-users');
}

/** Changes nothing if `isAllowed` is undefined. */
export function allowOtherUsers(cluster: Place, isAllowed: boolean | undefined): void {
  if (isAllowed) writeFileSync(fileOf(cluster), '', { mode: 0o600 });
  if (isAllowed === false) rmSync(fileOf(cluster), { force: true });
}

/** May this client use the cluster? `others` are users that count as its owner. Never rejects. */
export async function admits(
  cluster: Place,
  socket: Socket,
  others: readonly number[] = [],
): Promise<boolean> {
  return existsSync(fileOf(cluster)) || isFromOwner(socket, others);
}
