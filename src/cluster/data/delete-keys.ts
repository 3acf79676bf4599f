// Deletes many keys: for `dsys del --prefix`, for `dsys reset`, after a workload, and for clusters in tests.

import type { Db, ScanOptions } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import { deleteUnusedParts, expectDeletable, scanUserEntries } from './user-entries.ts';

/** Concurrent deletes: far fewer than a node accepts, but enough to share disk writes. */
const deletesMax = 500;
/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

/**
 * Returns the number of keys. A delete at quorum also removes the siblings of a key. This is not atomic:
 * after a failure some keys are left, and keys that are written meanwhile may stay.
 */
export async function deleteKeys(
  db: Pick<Db, 'scan' | 'del'>,
  { prefix = '', ...given }: Omit<ScanOptions, 'after' | 'limit'> = {},
): Promise<number> {
  const options = { timeoutMs, ...given };
  const found: string[] = [];
  let deleted = 0;
  const deleteFound = async (): Promise<void> => {
    // Wait for all of them before failing, so that the count in the error is right.
    const deletes = found.splice(0).map((key) => db.del(key, options).then(() => deleted++));
    await Promise.allSettled(deletes);
    await Promise.all(deletes);
  };
  try {
    for await (const { key } of scanUserEntries(db, { ...options, prefix })) {
      expectDeletable(key);
      if (found.push(key) === deletesMax) await deleteFound();
    }
    await deleteFound();
    return deleted;
  } catch (cause) {
    if (!(cause instanceof DsysError) || deleted === 0) throw cause;
    const message = `${cause.message}; keys deleted before that: ${deleted}`;
    throw cause.with({ message, details: { ...cause.details, deleted } });
  }
}

/** Also deletes what the Redis gateway has stored for itself. */
export async function deleteAllKeys(db: Pick<Db, 'scan' | 'del' | 'transaction'>): Promise<number> {
  const count = await deleteKeys(db);
  await deleteUnusedParts(db);
  return count;
}
