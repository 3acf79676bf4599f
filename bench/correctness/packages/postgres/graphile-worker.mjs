// Every job that graphile-worker has accepted runs, on one of two workers.

import { EventEmitter, once } from 'node:events';
import { addJobAdhoc, Logger, run, runMigrations } from 'graphile-worker';
import { ignore, retry } from '../waiting.mjs';
import { createTables, insertOrder, orders, untilAllDone } from './jobs.mjs';

const logger = new Logger(() => ignore);

async function setup(connectionString) {
  await runMigrations({ connectionString, logger });
  await createTables(connectionString);
}

const taskList = { order: ({ id }, { query }) => query(insertOrder, [id]) };

/**
 * Starts a new runner whenever the previous one has shut down. A runner is also replaced if it cannot fetch
 * a job, because it may never recover from that (bugs/open/graphile-worker-start.mjs).
 */
async function worker({ postgresUrl: connectionString }) {
  const runUntilError = async () => {
    const events = new EventEmitter();
    const failed = once(events, 'worker:getJob:error');
    const runner = await run({
      connectionString,
      logger,
      taskList,
      events,
      noHandleSignals: true,
      crontab: '',
    });
    await Promise.race([runner.promise, failed.then(() => runner.stop())]);
  };
  for (;;) await retry(runUntilError);
}

export const options = { postgres: { setup }, programs: { left: worker, right: worker } };

/** The job of a crashed worker stays locked for four hours, unless an operator unlocks it like this. */
const unlock = `SELECT graphile_worker.force_unlock_workers(array_agg(locked_by))
  FROM graphile_worker.jobs WHERE locked_at < now() - interval '5 seconds'`;

export async function test(world) {
  const connectionString = world.postgresUrl;
  for (const id of orders)
    await retry(() => addJobAdhoc({ connectionString, logger }, 'order', { id }));
  await world.sleep(3000);
  await world.heal();
  await untilAllDone(world, (pool) => pool.query(unlock));
}
