// The line with which a starting node logs how much of its data it has read. Commands show it, and know from
// it that the node is at work.

import type { ReadProgress } from '../storage/table-file.ts';

/** With fewer table files, of 2 MiB each, the start is too short to be worth a line. */
const tablesMin = 32;

/** Logs each tenth. */
export function logLoading(log: (line: string) => void): ReadProgress {
  let last = -1;
  return (read, total) => {
    const percent = 10 * Math.floor((10 * read) / total);
    if (total < tablesMin || percent === last) return;
    last = percent;
    log(`node-loading ${JSON.stringify({ pid: process.pid, percent })}`);
  };
}

/** The share that the process has read, or null if this is not such a line of it. */
export function parseLoading(line: string, pid: number): number | null {
  const percent = new RegExp(` node-loading \\{"pid":${pid},"percent":(\\d+)\\}$`).exec(line)?.[1];
  return percent === undefined ? null : Number(percent);
}
