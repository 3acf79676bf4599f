// The Raft group whose roles and terms the picture shows. The control group and every partition elect their
// own leaders, so one node can be a candidate in one group and the leader of another.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { partitionOfKey } from './key-partition.ts';

export interface ShownGroup {
  /** 0 is the control group. */
  readonly id: number;
  /** The selected key, whose partition this is; null for the control group. */
  readonly key: string | null;
}

export const controlGroup: ShownGroup = { id: 0, key: null };

/**
 * Returns the key's partition. Without a key, or if partitions elect no leaders, returns the control group.
 */
export function groupToShow(key: string, clusterState: ClusterState): ShownGroup {
  if (key === '' || !hasPartitions(clusterState)) return controlGroup;
  return { id: partitionOfKey(key, clusterState.opening?.partitions ?? 1), key };
}

/** Do partitions elect their own leaders? PBFT, etcd and users' programs have only one group. */
export function hasPartitions({ elected, isPbft, isEtcd }: ClusterState): boolean {
  return !isPbft && !isEtcd && [...elected.keys()].some((group) => group > 0);
}

/**
 * True if not every node holds every partition. One side of a network split can then lead some partitions
 * without having a majority in the control group.
 */
export function hasPartialCopies(clusterState: ClusterState): boolean {
  const groups = 1 + (clusterState.opening?.partitions ?? 0);
  const sizes = clusterState.sortedNodes.map(({ replicas }) => replicas.size);
  return hasPartitions(clusterState) && sizes.some((size) => size > 0 && size < groups);
}
