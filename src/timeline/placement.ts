// What follows from the replicas of the partitions: the copysets, what depends on a node, and how much has
// moved.

import { majority } from '../core/model/configuration.ts';
import { byNumber } from '../core/model/ids.ts';
import { sum } from '../foundation/arrays.ts';
import { count } from '../foundation/phrases.ts';
import type { PartitionEvent } from './status-events.ts';

/** Groups the partitions that have the same voters. The groups are sorted by their nodes. */
export function copysetsOf(
  partitions: readonly PartitionEvent[],
): readonly (readonly PartitionEvent[])[] {
  const sets = [...Map.groupBy(partitions, ({ voters }) => voters.join(' '))];
  return sets.sort(([a], [b]) => byNumber(a, b)).map(([, members]) => members);
}

/** True if the partition is available, but would lose its majority without the node. */
export function dependsOn({ state, voters, usable }: PartitionEvent, node: string): boolean {
  return (
    state !== 'unavailable' && usable.includes(node) && usable.length <= majority(voters.length)
  );
}

/**
 * For example `48 of 192 replicas (25%) moved, all to node4; 144 stayed in place`. Returns null if
 * no change of the placement was observed.
 */
export function describeMoves(partitions: readonly PartitionEvent[]): string | null {
  const moves = partitions.flatMap((each) => each.moves);
  if (moves.length === 0) return null;
  const remaining = sum(partitions.map(countPendingMoves));
  if (remaining > 0) return `${moves.length - remaining} of ${count(moves.length, 'move')} done`;
  const total = sum(partitions.map(({ voters }) => voters.length));
  const copied = moves.filter(({ to }) => to !== null);
  if (copied.length === 0)
    return `${moves.length} of ${total + moves.length} replicas were dropped; none moved`;
  const verb = copied.every(({ from, to }) => from === null || from === to)
    ? 'were copied'
    : 'moved';
  const [common = ''] = (['to', 'from'] as const).flatMap((end) => {
    const [node, ...others] = new Set(copied.map((move) => move[end]));
    return node && others.length === 0 ? `, all ${end} ${node}` : [];
  });
  const share = `${copied.length} of ${total} replicas (${Math.round((100 * copied.length) / total)}%)`;
  return `${share} ${verb}${common}; ${total - copied.length} stayed in place`;
}

export function countPendingMoves({ moves, voters }: PartitionEvent): number {
  return moves.filter(
    ({ from, to }) =>
      (to !== null && !voters.includes(to)) ||
      (from !== null && from !== to && voters.includes(from)),
  ).length;
}
