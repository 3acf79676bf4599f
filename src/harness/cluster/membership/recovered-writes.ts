// Sends the writes at `one` that were read from the disk of a removed node to the cluster.

import type { TentativeWrite } from '../../../core/model/operation.ts';
import type { Db } from '../../../database/client/api.ts';

/** Limits for writes that are recovered in parallel. */
const batchWrites = 2048;
const batchBytes = 1 << 20;
const mergeMs = 30_000;

/** Sends writes in parallel batches, bounded by size so that leaders are not overloaded. */
export async function sendRecovered(
  db: Pick<Db, 'handIn'>,
  writes: readonly TentativeWrite[],
): Promise<void> {
  for (let next = 0; next < writes.length; ) {
    const batch: Promise<void>[] = [];
    for (let bytes = 0; batch.length < batchWrites && bytes < batchBytes; next++) {
      const write = writes[next];
      if (write === undefined) break;
      bytes += write.value?.length ?? 0;
      batch.push(db.handIn(write, { timeoutMs: mergeMs }));
    }
    await Promise.all(batch);
  }
}
