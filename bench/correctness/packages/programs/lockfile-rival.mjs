// Takes a file lock twice, and checks each time that no rival has entered while it held the lock.

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import lockfile from 'proper-lockfile';

const dir = process.env.DSYS_DIR;
const options = {
  lockfilePath: `${dir}/lock`,
  stale: 2000,
  retries: { forever: true, minTimeout: 100, maxTimeout: 100 },
};

for (let round = 0; round < 2; round++) {
  const release = await lockfile.lock(dir, options);
  await writeFile(`${dir}/owner`, String(process.pid));
  await sleep(50);
  const owner = Number(await readFile(`${dir}/owner`, 'utf8'));
  assert.equal(owner, process.pid, 'two processes hold the lock');
  await release();
}
