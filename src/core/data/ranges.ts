// Which keys one log entry deletes of a range. It takes the first ones, and stops at a limit or at a key that
// a transaction has locked. The next entry begins there, so it waits for that key as a single delete would.

import { contains, intervalOf, sortKeys } from '../model/key-intervals.ts';
import type { RangeDelete } from '../model/key-range.ts';
import { limits } from '../model/limits.ts';
import type { WriteOperation } from '../model/operation.ts';
import type { KeyView } from './pins.ts';

/** The key that must not be locked for the write to begin. */
export function firstKeyOf(operation: WriteOperation | RangeDelete): string {
  return operation.kind === 'delete-range' ? operation.from : operation.key;
}

/**
 * `locked` includes keys without a value. A transaction that creates one may be acknowledged already, and
 * the key would otherwise appear after the delete.
 */
export function selectKeys(
  range: RangeDelete,
  view: Pick<KeyView, 'keysIn'>,
  locked: readonly string[],
): { readonly keys: readonly string[]; readonly next: string | null } {
  const { from, before } = intervalOf(range);
  const [firstLocked = null] = sortKeys(locked.filter((key) => contains({ from, before }, key)));
  const keys: string[] = [];
  let length = 0;
  for (const key of view.keysIn({ from, before: firstLocked ?? before }, range.limit + 1)) {
    if (keys.length === range.limit || length >= limits.deletedKeysLengthMax)
      return { keys, next: key };
    keys.push(key);
    length += key.length;
  }
  return { keys, next: firstLocked };
}
