// Adds what the servers of a user log during a workload to the timeline of the run. Their own timestamps
// have no common form, so a line gets the time at which it was read.

import { appendFileSync, statSync } from 'node:fs';
import type { Cluster } from '../../../cluster/cluster.ts';
import { Tail } from '../../../cluster/processes/tail.ts';
import { pause } from '../../../cluster/wait-until.ts';
import { rounded } from '../../../database/events/node-events.ts';
import { nodePaths } from '../../../foundation/home/home.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import { formatEvents } from '../../../timeline/event.ts';
import { eventOfLogLine } from '../../../timeline/program-events.ts';
import { timelineFile } from './run-timeline.ts';
import type { Run } from './runs.ts';

const everyMs = 25;
/** The most lines that go into the timeline. Later ones are only in the logs. */
const linesMax = 100_000;

/** Records until `signal` aborts. Errors are ignored, because the run is usable without the logs. */
export function recordLogs(cluster: Cluster, run: Run, signal: AbortSignal): Promise<void> {
  return record(cluster, run, signal).catch(() => undefined);
}

async function record({ paths, nodes }: Cluster, run: Run, signal: AbortSignal): Promise<void> {
  const began = monotonicMs();
  const logs = nodes.map((name) => {
    const { log: path } = nodePaths(paths, name);
    return new Tail({ name, path }, statSync(path, { throwIfNoEntry: false })?.size);
  });
  for (let left = linesMax; left > 0 && !signal.aborted;) {
    await pause(everyMs);
    const t = rounded(monotonicMs() - began);
    const events = readEvents(logs, t, left);
    left -= events.length;
    const text = `From here on, log lines are not recorded: there are more than ${linesMax}`;
    const end = left === 0 ? [{ t, kind: 'note', node: null, text } as const] : [];
    if (events.length > 0)
      appendFileSync(timelineFile(run), formatEvents([...events, ...end]), { mode: 0o600 });
  }
}

function readEvents(logs: readonly Tail[], t: number, countMax: number): TimelineEvent[] {
  const events: TimelineEvent[] = [];
  for (const log of logs)
    for (const { name, line } of log.newLines()) {
      // Clone the event, because a substring would keep the whole block of the log in memory.
      events.push(structuredClone(eventOfLogLine(t, name, line)));
      if (events.length === countMax) return events;
    }
  return events;
}
