// Deletes many keys: for `dsys del --prefix`, for `dsys reset`, after a workload, and for clusters in tests.

import type { Db, ScanOptions } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { pagesOf } from '../../database/client/scan-pages.ts';
import { DsysError } from '../../foundation/errors.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { noProgress, type WaitProgress } from '../wait-until.ts';
import { PartitionBatches } from './partition-batches.ts';
import { deleteUnusedParts, expectDeletable, scanUserEntries } from './user-entries.ts';

/** Concurrent deletes: far fewer than a node accepts, but enough to share disk writes. */
const singlesMax = 500;
/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

interface Deleting {
  /** If it is given and has transactions, the keys of a partition are deleted together. */
  readonly cluster?: Cluster;
  readonly progress?: WaitProgress;
}

type Deleter = Pick<Db, 'scan' | 'del' | 'batch'>;

/**
 * Returns the number of keys. A delete at quorum also removes the siblings of a key. This is not atomic:
 * after a failure some keys are left, and keys that are written meanwhile may stay.
 */
export async function deleteKeys(
  db: Deleter,
  { prefix = '', ...given }: Omit<ScanOptions, 'after' | 'limit'> = {},
  { cluster, progress = noProgress }: Deleting = {},
): Promise<number> {
  const options = { timeoutMs, ...given };
  // A transaction has neither of these options.
  const { consistency = 'quorum', via, ...ofBatch } = options;
  const isPlain = consistency === 'quorum' && via === undefined;
  const isBatched = isPlain && cluster !== undefined && can(kindOf(cluster), 'transactions');
  let deleted = 0;
  const batches = new PartitionBatches({
    partitions: isBatched ? cluster.file.settings.partitions : null,
    singlesMax,
    async send(items) {
      const [first] = items;
      if (first !== undefined && items.length === 1) await db.del(first.key, options);
      else
        await db.batch(
          items.map(({ key }) => ({ del: key })),
          ofBatch,
        );
      deleted += items.length;
    },
  });
  try {
    for await (const page of pagesOf(scanUserEntries(db, { ...options, prefix }))) {
      for (const { key } of page) {
        expectDeletable(key);
        await batches.add({ key }, Buffer.byteLength(key));
      }
      progress.begin(`deleting the keys: ${deleted}`);
    }
    await batches.flush();
    return deleted;
  } catch (cause) {
    await batches.stop(cause);
    if (!(cause instanceof DsysError) || deleted === 0) throw cause;
    const message = `${cause.message}; keys deleted before that: ${deleted}`;
    throw cause.with({ message, details: { ...cause.details, deleted } });
  }
}

/** Also deletes what the Redis gateway has stored for itself. */
export async function deleteAllKeys(
  db: Deleter & Pick<Db, 'transaction'>,
  deleting?: Deleting,
): Promise<number> {
  const count = await deleteKeys(db, {}, deleting);
  await deleteUnusedParts(db);
  return count;
}
