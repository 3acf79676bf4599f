// Which keys one log entry deletes of a range. It takes the first ones, and stops at a limit or at a key that
// a transaction has locked. The next entry begins there, so it waits for that key as a single delete would.

import type { KeyRange, RangeDelete } from '../model/key-range.ts';
import { limits } from '../model/limits.ts';
import type { WriteOperation } from '../model/operation.ts';
import type { KeyView } from './pins.ts';

export function contains({ prefix, from, before }: KeyRange, key: string): boolean {
  return key.startsWith(prefix) && key >= from && (before === null || key < before);
}

/** The lowest key that can be in a scan. A null character gives the lowest one above `after`. */
export function startOf({ prefix, after }: { prefix: string; after: string | null }): string {
  return after === null || after < prefix ? prefix : `${after}\0`;
}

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
  view: Pick<KeyView, 'keysFrom'>,
  locked: readonly string[],
): { readonly keys: readonly string[]; readonly next: string | null } {
  const [firstLocked = null] = locked.filter((key) => contains(range, key)).sort();
  const unlocked = { ...range, before: firstLocked ?? range.before };
  const keys: string[] = [];
  let length = 0;
  for (const key of view.keysFrom(range.from, range.limit + 1)) {
    if (!contains(unlocked, key)) break;
    if (keys.length === range.limit || length >= limits.deletedKeysLengthMax)
      return { keys, next: key };
    keys.push(key);
    length += key.length;
  }
  return { keys, next: firstLocked };
}
