// Writes what happens to a cluster to the directory of a run, while a workload or a recording runs.

import { appendFileSync } from 'node:fs';
import type { Cluster } from '../../../cluster/cluster.ts';
import { ClusterState } from '../../../timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import { formatEvents } from '../../../timeline/event.ts';
import { ReplicaSampler } from '../../../timeline/replica-sampler.ts';
import { followTimeline, initialEvents, timelineMs } from '../../inspection/timelines.ts';
import { recordCrashes } from '../../servers/server-events.ts';
import { timelineFile } from './run-timeline.ts';
import type { Run } from './runs.ts';

/** The kinds of events that are not recorded. The operations of clients are already in the history. */
const leftOut: readonly TimelineEvent['kind'][] = [
  ...(['message', 'entry', 'applied', 'operation', 'rate', 'skipped'] as const),
];

/**
 * Records until `signal` aborts. Errors are ignored, because the run's history is complete without the
 * timeline.
 */
export function recordTimeline(cluster: Cluster, run: Run, signal: AbortSignal): Promise<void> {
  return record(cluster, run, signal).catch(() => undefined);
}

/** The times are relative to the beginning of the recording. */
async function record(cluster: Cluster, run: Run, signal: AbortSignal): Promise<void> {
  const began = timelineMs();
  // The values of keys that were used earlier do not belong in the run.
  const sampler = new ReplicaSampler(began);
  let isFirst = true;
  let isLast = false;
  const options = { sampler, isPaced: true };
  for await (const events of followTimeline(cluster, new AbortController().signal, options)) {
    const news = isFirst ? fromMoment(began, events) : events;
    const kept = news.filter(({ kind }) => !leftOut.includes(kind));
    const moved = kept.map((event) => {
      const t = Math.max(0, event.t - began);
      if (event.kind !== 'opening' || event.epochMs === null) return { ...event, t };
      return { ...event, t, epochMs: event.epochMs + began };
    });
    if (moved.length > 0) appendFileSync(timelineFile(run), formatEvents(moved), { mode: 0o600 });
    // The first round waits for a probe, and so may have missed the end of a short run. With a user's
    // servers, any round may have missed a crash. In both cases, one more round follows the signal.
    if (isLast || (signal.aborted && !isFirst && cluster.file.servers === undefined)) return;
    isFirst = false;
    isLast = signal.aborted;
    if (cluster.file.servers !== undefined) recordCrashes(cluster);
  }
}

/**
 * Splits the first batch at `t`: earlier events are reduced to the initial state, and later ones are kept.
 */
export function fromMoment(t: number, events: readonly TimelineEvent[]): readonly TimelineEvent[] {
  const before = new ClusterState();
  const later: TimelineEvent[] = [];
  for (const event of events) {
    if (event.t < t || event.kind === 'opening') before.apply(event);
    else later.push(event);
  }
  before.t = t;
  return [...initialEvents(before), ...later];
}
