// Runs a planned watch: follows the changes of a prefix for a while, and often continues at its cursor.

import { logIndex } from '../../../core/model/ids.ts';
import type { Random } from '../../../core/model/random.ts';
import type { Db } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { PlannedOperation } from '../plans/plan.ts';
import type { EventLoop } from './clients.ts';
import type { ClientRecorder } from './recorder.ts';

interface WatchContext {
  readonly db: Db;
  readonly random: Random;
  readonly recorder: ClientRecorder;
  readonly sleep: (ms: number) => Promise<void>;
  readonly loop: Pick<EventLoop, 'start'>;
}

const watchMsMax = 6000;
/** A slow watcher pauses after each change, so that its queue fills up and the nodes drop what it needs. */
const slowShare = 0.3;
const pauseMsMax = 1000;

export async function runWatch(planned: PlannedOperation, context: WatchContext): Promise<void> {
  const { random } = context;
  try {
    const cursor = await follow(planned, context, {});
    if (random.chance(0.7)) await follow(planned, context, { from: cursor });
  } catch (error) {
    // The changes may no longer be available, because the limits are small and nodes restart.
    if (!(error instanceof DsysError)) throw error;
  }
}

/** Watches for some time, or until some changes have arrived. Returns where to continue. */
async function follow(
  { key: prefix }: PlannedOperation,
  { db, random, recorder, sleep, loop }: WatchContext,
  start: { readonly from?: string },
): Promise<string> {
  const watch = db.watch({ prefix, ...start });
  await watch.ready;
  const from = watch.cursor;
  const changes: { key: string; index: number; text: string | null }[] = [];
  let pauseMs = random.chance(slowShare) ? random.between(50, pauseMsMax) : 0;
  loop.start(async () => {
    await sleep(random.between(100, watchMsMax));
    pauseMs = 0;
    await watch.return?.();
  });
  const most = random.chance(0.5) ? random.between(1, 10) : Number.POSITIVE_INFINITY;
  try {
    for await (const { key, value, version } of watch) {
      changes.push({ key, index: logIndex(version.index), text: textOf(value) });
      if (changes.length >= most) break;
      if (pauseMs > 0) await sleep(pauseMs);
    }
  } finally {
    // A watch that fails must have been complete up to its cursor too.
    recorder.addWatch({ prefix, from, to: watch.cursor, changes });
  }
  return watch.cursor;
}
