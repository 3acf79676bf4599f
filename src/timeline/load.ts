// The hottest partitions as `dsys top` and the web UI show them.

import { listSome } from '../foundation/phrases.ts';
import type { ClusterState } from './cluster-state.ts';
import type { LoadEvent, PartitionLoad } from './status-events.ts';

export interface HotPartition extends PartitionLoad {
  readonly leader: string | null;
}

export function hotPartitions({ load, partitions }: ClusterState): readonly HotPartition[] {
  return (load?.hottest ?? []).map((each) => ({
    ...each,
    leader: partitions.get(each.id)?.leader ?? null,
  }));
}

/** For example `4,210 requests/s in all, not counting node3`. */
export function describeLoad({ total, unobserved }: LoadEvent): string {
  if (total === null) return 'unknown';
  const text = total === 0 ? 'no requests' : `${formatRate(total)} requests/s in all`;
  return unobserved.length === 0 ? text : `${text}, not counting ${listSome(unobserved, 2)}`;
}

/** A low rate keeps its decimal, so that a single request does not look like none. */
export function formatRate(perSecond: number): string {
  return perSecond.toLocaleString('en', { maximumFractionDigits: perSecond < 10 ? 1 : 0 });
}

export function formatShare(share: number): string {
  return `${(100 * share).toFixed(1)}%`;
}
