// Deletes a range of keys. Each partition takes as many log entries as it needs, one after the other, and
// each entry says where the next one begins. So the delete is not atomic, and reaches each key once.

import { startOf } from '../../../core/data/ranges.ts';
import type { GroupId } from '../../../core/model/ids.ts';
import { forEachConcurrently } from '../../../foundation/concurrency.ts';
import type { ScanOptions } from '../api.ts';
import { expectKind, type Requests, type ResultOf } from '../dispatch/requests.ts';

export interface RangeOptions extends Omit<ScanOptions, 'limit' | 'onUndecided'> {
  /** Only keys below this one. */
  readonly before?: string;
  /** Called after each log entry, with the number of its keys. */
  onDeleted(count: number): void;
}

export interface RangeDeleter {
  deleteRange(options: RangeOptions): Promise<void>;
}

/** More would keep other clients waiting, and their rows would not stay in the processor's cache. */
const partitionsAtOnce = 4;
export const deletedKeysMax = 500;
const entryMs = 2000;

export function deleteInPartitions(
  requests: Requests,
  groups: readonly GroupId[],
  options: RangeOptions & { readonly limit: number },
): Promise<void> {
  const { prefix = '', after, before = null, limit, onDeleted } = options;
  return forEachConcurrently(groups, partitionsAtOnce, async (group) => {
    for (let from: string | null = startOf({ prefix, after: after ?? null }); from !== null;) {
      const operation = { kind: 'delete-range', group, prefix, from, before, limit } as const;
      const result = await requests.run(operation, options, entryMs);
      const { count, next }: ResultOf<'deleted'> = expectKind(result, 'deleted');
      onDeleted(count);
      from = next;
    }
  });
}
