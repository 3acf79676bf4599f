// Deletes many keys: for `dsys del --prefix`, for `dsys reset`, after a workload, and for clusters in tests.

import type { Db, ScanOptions } from '../../database/client/api.ts';
import type { RangeDeleter } from '../../database/client/operations/range-deletes.ts';
import { forEachConcurrently } from '../../foundation/concurrency.ts';
import { DsysError } from '../../foundation/errors.ts';
import { noProgress, type WaitProgress } from '../wait-until.ts';
import {
  deleteUnusedParts,
  expectDeletable,
  isUserKey,
  listUserRanges,
  scanUserEntries,
} from './user-entries.ts';

/** Concurrent deletes: far fewer than a node accepts, but enough to share disk writes. */
const singlesMax = 500;
/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

type Deleter = Pick<Db, 'scan' | 'del'> & Partial<RangeDeleter>;
type Options = Omit<ScanOptions, 'after' | 'limit'>;
type OnDeleted = (count: number) => void;

/**
 * Returns the number of keys. A delete at quorum also removes the siblings of a key. This is not atomic:
 * after a failure some keys are left, and keys that are written meanwhile may stay.
 */
export async function deleteKeys(
  db: Deleter,
  given: Options = {},
  progress: WaitProgress = noProgress,
): Promise<number> {
  const options = { timeoutMs, ...given };
  let deleted = 0;
  const onDeleted = (count: number) => {
    deleted += count;
    progress.begin(`deleting the keys: ${deleted}`);
  };
  try {
    if (!(await deleteRanges(db, options, onDeleted))) await deleteSingly(db, options, onDeleted);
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
async function deleteRanges(db: Deleter, options: Options, onDeleted: OnDeleted): Promise<boolean> {
  const { prefix = '', consistency } = options;
  const deleteRange = db.deleteRange?.bind(db);
  if (deleteRange === undefined || consistency === 'one' || !isUserKey(prefix)) return false;
  try {
    for (const range of listUserRanges(prefix))
      await deleteRange({ ...options, ...range, onDeleted });
    return true;
  } catch (cause) {
    // The refusals of PBFT, of a cluster in a rolling upgrade, and of a node that does not know the request.
    const codes = ['unsupported', 'feature-missing', 'invalid-argument'];
    if (cause instanceof DsysError && codes.includes(cause.code)) return false;
    throw cause;
  }
}

function deleteSingly(db: Deleter, { prefix = '', ...options }: Options, onDeleted: OnDeleted) {
  const entries = scanUserEntries(db, { ...options, prefix });
  return forEachConcurrently(entries, singlesMax, async ({ key }) => {
    expectDeletable(key);
    await db.del(key, options);
    onDeleted(1);
  });
}

/** Also deletes what the Redis gateway has stored for itself. */
export async function deleteAllKeys(
  db: Deleter & Pick<Db, 'transaction'>,
  options?: Pick<Options, 'signal'>,
  progress?: WaitProgress,
): Promise<number> {
  const count = await deleteKeys(db, options, progress);
  await deleteUnusedParts(db);
  return count;
}
