// Deletes many keys: for `dsys del --prefix`, for `dsys reset`, after a workload, and for clusters in tests.

import type { Db, DeleteRangeOptions, RangeOptions } from '../../database/client/api.ts';
import { deleteSingly } from '../../database/client/operations/range-deletes.ts';
import { DsysError } from '../../foundation/errors.ts';
import { noProgress, type WaitProgress } from '../wait-until.ts';
import {
  deleteUnusedParts,
  expectDeletable,
  isUserKey,
  listUserRanges,
  scanUserEntries,
} from './user-entries.ts';

/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

type Deleter = Pick<Db, 'scan' | 'del' | 'deleteRange'>;

/**
 * Returns the number of keys. A delete at quorum also removes the siblings of a key. This is not atomic:
 * after a failure some keys are left, and keys that are written meanwhile may stay.
 */
export async function deleteKeys(
  db: Deleter,
  given: RangeOptions = {},
  progress: WaitProgress = noProgress,
): Promise<number> {
  let deleted = 0;
  const onDeleted = (count: number) => {
    deleted += count;
    progress.begin(`deleting the keys: ${deleted}`);
  };
  const options = { timeoutMs, prefix: '', ...given, onDeleted };
  const del: Db['del'] = async (key, rest) => {
    expectDeletable(key);
    return db.del(key, rest);
  };
  try {
    if (!(await deleteRanges(db, options)))
      await deleteSingly({ del }, scanUserEntries(db, options), options);
    return deleted;
  } catch (cause) {
    throw cause instanceof DsysError ? withCount(cause, deleted) : cause;
  }
}

/** A request without a response may have deleted hundreds of keys, and several run at once. */
function withCount(error: DsysError, deleted: number): DsysError {
  const hint = 'to delete the remaining keys, repeat the command';
  const advised = error.outcome === 'unknown' ? error.with({ hint }) : error;
  if (deleted === 0) return advised;
  const message = `${error.message}; keys deleted before that: at least ${deleted}`;
  return advised.with({ message, details: { ...error.details, deleted } });
}

/** Returns false if each key needs a request of its own. */
async function deleteRanges(db: Deleter, options: DeleteRangeOptions): Promise<boolean> {
  const { prefix = '', consistency } = options;
  if (consistency === 'one' || !isUserKey(prefix)) return false;
  try {
    for (const range of listUserRanges(options)) await db.deleteRange(range);
    return true;
  } catch (cause) {
    // The refusals of PBFT, and of a cluster in a rolling upgrade.
    const codes = ['unsupported', 'feature-missing'];
    if (cause instanceof DsysError && codes.includes(cause.code)) return false;
    throw cause;
  }
}

/** Also deletes what the Redis gateway has stored for itself. */
export async function deleteAllKeys(
  db: Deleter & Pick<Db, 'transaction'>,
  options?: Pick<RangeOptions, 'signal'>,
  progress?: WaitProgress,
): Promise<number> {
  const count = await deleteKeys(db, options, progress);
  await deleteUnusedParts(db);
  return count;
}
