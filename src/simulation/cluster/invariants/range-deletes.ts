// An entry that deletes a range does what its result says: it deletes every key from its start to where the
// next entry begins, and no other. Its keys leave tombstones, against which later merges are decided.

import type { DeletedRange, RangeDelete } from '../../../core/model/key-range.ts';
import { Violation } from '../outcome.ts';
import type { Applied, ApplyObserver } from './reference.ts';

export function checkRangeDeletes(references: ApplyObserver): void {
  references.onApplied((applied) => {
    const { group, index, command, result } = applied;
    if (command.kind !== 'write' || command.operation.kind !== 'delete-range') return;
    // A repeated entry gets the result of the first.
    if (result.kind !== 'deleted' || result.version.index !== index) return;
    const mistake = findMistake(command.operation, result, applied);
    if (mistake === null) return;
    throw new Violation('range-delete', `group ${group}: the entry at ${index} ${mistake}`, {
      group,
    });
  });
}

function findMistake(
  { prefix, from, before, limit, lease }: RangeDelete,
  { count, next }: DeletedRange,
  { index, partition, changes, lockedBy }: Applied,
): string | null {
  const isPassed = (key: string) =>
    key.startsWith(prefix) &&
    key >= from &&
    [before, next].every((end) => end === null || key < end);
  const { entries } = partition.scan({ prefix, after: null, limit: Number.POSITIVE_INFINITY });
  const keys = entries
    .map(({ key }) => key)
    .filter((key) => !lease || partition.expiryOf(key)?.lease === lease);
  const skipped = [...keys, ...lockedBy.keys()].find(isPassed);
  if (skipped !== undefined) return `passed ${skipped}, which has a value or a lock`;
  for (const { key } of changes) {
    if (!isPassed(key)) return `deleted ${key}, which is outside its range`;
    const row = partition.read(key);
    if (row?.value !== null || row.version.index !== index) return `left no tombstone for ${key}`;
  }
  if (count === changes.length && count <= limit) return null;
  return `reported ${count} keys and deleted ${changes.length}, with a limit of ${limit}`;
}
