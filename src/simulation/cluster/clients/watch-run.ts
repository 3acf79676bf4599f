// Runs a planned watch: follows the changes of a prefix for a while, and often continues at its cursor.

import type { Changes } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { PlannedOperation } from '../plans/plan.ts';
import type { OperationContext } from './operation-context.ts';
import type { RecordedWatch } from './recorder.ts';

const watchMsMax = 6000;
/** A slow watcher pauses after each change, so that its queue fills up and the nodes drop what it needs. */
const slowShare = 0.3;
const pauseMsMax = 1000;

export function runWatch(
  { key: prefix }: PlannedOperation,
  context: OperationContext,
): Promise<void> {
  return allowingErrors(async () => {
    const changes = context.db.watch({ prefix });
    await changes.ready;
    const recorded = beginWatch(prefix, changes.cursor, context);
    await follow(recorded, context, changes);
    if (context.random.chance(0.7)) await follow(recorded, context);
  });
}

/**
 * Faults make requests fail. The changes may also be gone, because the limits are small and nodes restart.
 */
export async function allowingErrors(work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    // If a request fails and so does the release of its lock, `await using` throws both errors as one.
    const errors = error instanceof SuppressedError ? [error.error, error.suppressed] : [error];
    if (!errors.every((each) => each instanceof DsysError)) throw error;
  }
}

export function beginWatch(prefix: string, from: string, context: OperationContext): RecordedWatch {
  const watch = { prefix, from, to: from, changes: [], isOrdered: context.isUpgraded };
  context.recorder.watches.push(watch);
  return watch;
}

/** Watches for some time, or until some changes have arrived. */
export async function follow(
  recorded: RecordedWatch,
  { db, random, sleep, loop }: OperationContext,
  watch: Changes = db.watch({ prefix: recorded.prefix, from: recorded.to }),
): Promise<void> {
  await watch.ready;
  let pauseMs = random.chance(slowShare) ? random.between(50, pauseMsMax) : 0;
  loop.start(async () => {
    await sleep(random.between(100, watchMsMax));
    pauseMs = 0;
    await watch.return?.();
  });
  let left = random.chance(0.5) ? random.between(1, 10) : Number.POSITIVE_INFINITY;
  try {
    for await (const { key, value, version, txn } of watch) {
      recorded.changes.push({ key, index: version.index, text: textOf(value), txn });
      if (--left === 0) break;
      if (pauseMs > 0) await sleep(pauseMs);
    }
  } finally {
    // A watch that fails must have been complete up to its cursor too.
    recorded.to = watch.cursor;
  }
}
