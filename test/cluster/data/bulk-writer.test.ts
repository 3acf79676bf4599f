// Tests the count of a failed copy at moments that real clusters reach only by chance (moves.ts).

import { expect, test } from 'vitest';
import { writeEntries } from '../../../src/cluster/data/bulk-writer.ts';
import { batchKeysMax } from '../../../src/cluster/data/partition-batches.ts';
import { Remarks } from '../../../src/cluster/data/remarks.ts';
import { noProgress, yieldToEventLoop } from '../../../src/cluster/wait-until.ts';
import { DsysError } from '../../../src/foundation/errors.ts';

test('a failure of the source counts the writes that are still on their way, but not the queued ones', async () => {
  async function* entries() {
    for (let at = 0; at <= batchKeysMax; at++) yield [{ key: `k${at}`, value: Buffer.of(1) }];
    throw new DsysError({ code: 'timeout', message: 'the source is gone' });
  }
  const db = { batch: yieldToEventLoop } as never;
  const to = { db, kind: 'raft', conflicts: {}, partitions: 1 } as const;
  const writing = { keys: 500, remarks: new Remarks(), progress: noProgress };
  await expect(writeEntries(entries(), to, writing)).rejects.toThrow(
    `the source is gone\n${batchKeysMax} of 500 keys were written`,
  );
});
