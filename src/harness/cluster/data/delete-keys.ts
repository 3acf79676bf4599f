// Deletes all keys of a cluster, for `dsys reset` and for clusters in tests.

import type { Db } from '../../../database/client/api.ts';
import { scanVisible } from '../../../redis/storage/effect-log.ts';
import { collectAllLogs } from '../../../redis/storage/garbage.ts';

/** Concurrent deletes: far fewer than a node accepts, but enough to share disk writes. */
const deletesMax = 500;
/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

/**
 * Returns the number of keys. A delete at quorum also removes the siblings of a key. This is not atomic:
 * after a failure some keys are left, and keys that are written meanwhile may stay.
 */
export async function deleteAllKeys(db: Pick<Db, 'scan' | 'del' | 'transaction'>): Promise<number> {
  const deleteKeys = (keys: readonly string[]) =>
    Promise.all(keys.map((key) => db.del(key, { timeoutMs })));
  const found: string[] = [];
  let count = 0;
  for await (const { key } of scanVisible(db, { timeoutMs })) {
    count += 1;
    if (found.push(key) === deletesMax) await deleteKeys(found.splice(0));
  }
  await deleteKeys(found);
  await collectAllLogs(db);
  return count;
}
