// How the tests wait: for a condition, or for an attempt that succeeds.

import { setTimeout as sleep } from 'node:timers/promises';

const checks = 10;

export const ignore = () => undefined;

/** Counts its checks instead of reading the clock, so that a pause of the process uses up only one. */
export async function becomesTrue(condition, withinMs) {
  for (let check = 0; check < checks; check++) {
    if (await condition()) return true;
    await sleep(withinMs / checks);
  }
  return false;
}

export async function retry(attempt) {
  for (;;) {
    try {
      return await attempt();
    } catch {
      await sleep(100);
    }
  }
}
