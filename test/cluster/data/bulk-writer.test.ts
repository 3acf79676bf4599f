// Tests the batches of a copy, and its count after a failure at moments that real clusters reach only by
// chance (moves.ts).

import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { writeEntries } from '../../../src/cluster/data/bulk-writer.ts';
import type { MovedEntry } from '../../../src/cluster/data/entry.ts';
import { EntrySpool, smallBatchKeys } from '../../../src/cluster/data/entry-spool.ts';
import { Remarks } from '../../../src/cluster/data/remarks.ts';
import { noProgress, yieldToEventLoop } from '../../../src/cluster/wait-until.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { groupOfKey } from '../../../src/foundation/wire/key-hash.ts';
import { registrationPrefix } from '../../../src/redis/storage/effect-log.ts';

const entryOf = (key: string, bytes = 1) => ({ key, value: Buffer.alloc(bytes, key), line: 1 });

test('a failure to read a batch counts the writes that are still on their way', async () => {
  async function* batches() {
    yield [entryOf('a'), entryOf('b')];
    throw new DsysError({ code: 'timeout', message: 'the source is gone' });
  }
  const db = { batch: yieldToEventLoop } as never;
  const to = { db, kind: 'raft', conflicts: {} } as const;
  const writing = { keys: 500, remarks: new Remarks(), progress: noProgress };
  await expect(writeEntries({ readStages: () => [batches()] }, to, writing)).rejects.toThrow(
    'the source is gone\n2 of 500 keys were written',
  );
});

test('the spool returns each entry once, in small sorted batches of one partition, and registrations last', async () => {
  const registration = entryOf(`${registrationPrefix}x`);
  const plain = Array.from({ length: 1000 }, (_, at) =>
    entryOf(`k${at}`, at % 400 === 0 ? 200_000 : 9),
  );
  const spool = new EntrySpool(3);
  onTestFinished(() => spool.directory.remove());
  await spool.write(Readable.from([[registration], plain]));
  const [first = [], ...later] = await Promise.all(
    spool.readStages(smallBatchKeys).map((each) => Array.fromAsync(each)),
  );
  expect(later).toEqual([[], [[registration]]]);
  const byKey = (entries: readonly MovedEntry[]) =>
    new Map(entries.map(({ key, value }) => [key, value.toString()]));
  expect([first.flat().length, byKey(first.flat())]).toEqual([plain.length, byKey(plain)]);
  for (const batch of first) {
    expect(new Set(batch.map(({ key }) => groupOfKey(key, 3))).size).toBe(1);
    expect(batch.map(({ key }) => key)).toEqual(batch.map(({ key }) => key).sort());
    const hasLarge = batch.some(({ value }) => value.length > 9);
    expect(batch.length).toBeLessThanOrEqual(hasLarge ? 1 : smallBatchKeys);
  }
});
