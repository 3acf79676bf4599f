// When a member joined, whether its join has finished, and when it was last seen.

import type { Member } from '../../core/model/control-row.ts';
import type { NodeStatus } from '../../core/model/status.ts';
import type { ClusterFile } from '../../foundation/wire/cluster-file.ts';
import type { Cluster } from '../cluster.ts';
import { readEvents } from '../events.ts';

/** Null for the servers of an attached etcd, and for a node that an older version has added. */
export function findJoinTime(file: ClusterFile, { storageId }: Member): string | null {
  if (file.etcd?.isAttached) return null;
  const isInitial = file.birth.members.some((member) => member.storageId === storageId);
  return file.details?.[storageId]?.joinedAt ?? (isInitial ? file.createdAt : null);
}

/** Has the node begun a join that no command has seen finish? */
export function isNewcomer({ paths, nodes }: Cluster, name: string): boolean {
  if (!nodes.includes(name)) return true;
  const last = readEvents(paths).findLast(
    ({ kind, node }) => node === name && (kind === 'join' || kind === 'joined'),
  );
  return last?.kind === 'join';
}

/** How long ago any of the nodes heard from this one, or null if none has since its own start. */
export function findSilentMs(name: string, answers: readonly NodeStatus[]): number | null {
  const times = answers.flatMap(({ peers, uptimeMs }) =>
    peers
      .filter(
        ({ node, belief, silentMs }) =>
          node === name && belief !== 'unknown' && silentMs < uptimeMs,
      )
      .map(({ silentMs }) => silentMs),
  );
  return times.length === 0 ? null : Math.min(...times);
}
