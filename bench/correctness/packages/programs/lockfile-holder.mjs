// Holds a file lock for five seconds. It has no rival, so only a failing disk can compromise the lock.

import { setTimeout as sleep } from 'node:timers/promises';
import lockfile from 'proper-lockfile';

let isReleasing = false;

function onCompromised(error) {
  // Version 4.0.0 also calls this if a refresh is in progress during the release.
  if (isReleasing) return;
  if (!/EIO|ENOSPC/.test(error.message)) throw error;
  process.exit(1);
}

const release = await lockfile.lock(process.env.DSYS_DIR, {
  lockfilePath: `${process.env.DSYS_DIR}/lock`,
  stale: 2000,
  retries: { forever: true, maxTimeout: 1000 },
  onCompromised,
});
await sleep(5000);
isReleasing = true;
await release();
