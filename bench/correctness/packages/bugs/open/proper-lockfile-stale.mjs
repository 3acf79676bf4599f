// Two rivals never hold a lock at once, even if both find the stale lock of a process that has crashed.

import { mkdirSync, utimesSync } from 'node:fs';

const rival = { file: new URL('../../programs/lockfile-rival.mjs', import.meta.url) };

function predecessor({ dir }) {
  const anHourAgo = new Date(Date.now() - 3_600_000);
  mkdirSync(`${dir}/lock`);
  utimesSync(`${dir}/lock`, anHourAgo, anHourAgo);
}

const programs = { predecessor, left: rival, right: rival };

export const options = { programs, sharedDisk: Object.keys(programs), faults: [] };
