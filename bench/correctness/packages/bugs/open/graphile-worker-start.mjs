// A runner of graphile-worker that is still running must take a job once the faults have ended.

import assert from 'node:assert/strict';
import { addJobAdhoc, Logger, run, runMigrations } from 'graphile-worker';
import { becomesTrue, ignore, retry } from '../../waiting.mjs';

const logger = new Logger(() => ignore);
let hasRun;

async function worker({ postgresUrl: connectionString }) {
  const taskList = {
    job() {
      hasRun = true;
    },
  };
  const start = () =>
    run({ connectionString, logger, taskList, noHandleSignals: true, crontab: '' });
  for (;;) await retry(async () => (await start()).promise);
}

export const options = {
  faults: ['reset'],
  postgres: { setup: (connectionString) => runMigrations({ connectionString, logger }) },
  setup: () => (hasRun = false),
  programs: { worker },
};

export async function test({ sleep, heal, postgresUrl: connectionString }) {
  await sleep(1000);
  await heal();
  await addJobAdhoc({ connectionString, logger }, 'job');
  assert.ok(await becomesTrue(() => hasRun, 60_000), 'the runner takes no job');
}
