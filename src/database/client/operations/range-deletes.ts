// Deletes a range of keys. Each partition takes as many log entries as it needs, one after the other, and
// each entry says where the next one begins. So the delete is not atomic, and reaches each key once.

import type { GroupId, LogIndex } from '../../../core/model/ids.ts';
import { intervalOf } from '../../../core/model/key-intervals.ts';
import { forEachConcurrently } from '../../../foundation/concurrency.ts';
import type { Db, DeleteRangeOptions, Entry } from '../api.ts';
import { expectKind, invalid, type Requests, type ResultOf } from '../dispatch/requests.ts';

/** More would keep other clients waiting, and their rows would not stay in the processor's cache. */
const partitionsAtOnce = 4;
export const deletedKeysMax = 500;
const entryMs = 2000;
/** Concurrent single deletes: far fewer than a node accepts, but enough to share disk writes. */
const singlesMax = 500;

/** An option that is undefined by mistake must not widen the range. */
export function checkRangeDelete(options: DeleteRangeOptions): void {
  const given = (['prefix', 'after', 'before'] as const).filter((name) => name in options);
  const blank = given.find((name) => options[name] === undefined);
  if (blank !== undefined) throw invalid(`deleteRange: ${blank} is undefined`);
  if (given.length === 0)
    throw invalid("deleteRange needs prefix, after or before; the prefix '' deletes all keys");
  if (options.consistency === 'one')
    throw invalid('deleteRange needs quorum or all: writes at one have no order yet');
}

/** Returns the number of keys. */
export async function deleteInPartitions(
  requests: Requests,
  groups: readonly GroupId[],
  options: DeleteRangeOptions & { readonly limit?: number; readonly lease?: LogIndex },
): Promise<number> {
  const { prefix = '', after = null, before = null, limit = deletedKeysMax, lease } = options;
  const range = { kind: 'delete-range', prefix, before, limit, ...(lease && { lease }) } as const;
  let deleted = 0;
  await forEachConcurrently(groups, partitionsAtOnce, async (group) => {
    for (let from: string | null = intervalOf({ prefix, after }).from; from !== null;) {
      const result = await requests.run({ ...range, group, from }, options, entryMs);
      const { count, next }: ResultOf<'deleted'> = expectKind(result, 'deleted');
      deleted += count;
      options.onDeleted?.(count);
      from = next;
    }
  });
  return deleted;
}

/** Deletes each entry with a request of its own, and returns their number. */
export async function deleteSingly(
  db: Pick<Db, 'del'>,
  entries: AsyncIterable<Pick<Entry, 'key'>>,
  { prefix, after, before, onDeleted, ...options }: DeleteRangeOptions,
): Promise<number> {
  let deleted = 0;
  await forEachConcurrently(entries, singlesMax, async ({ key }) => {
    await db.del(key, options);
    deleted += 1;
    onDeleted?.(1);
  });
  return deleted;
}
