// Builds the timeline of a run of `simulate`: the steps of its programs, and the cluster behind them. Its
// times match the steps in the terminal, so it begins when the programs start, after the cluster is up.

import { clusterStateAt, eventsOfState } from './cluster-state.ts';
import type { TimelineEvent } from './event.ts';
import { clusterLane } from './program-events.ts';

export function programTimeline(parts: {
  /** The cluster's events, including the header, with times on the cluster's clock. */
  readonly cluster: readonly TimelineEvent[];
  /** When the programs began, on the cluster's clock. */
  readonly startMs: number;
  readonly programs: readonly string[];
  readonly steps: readonly TimelineEvent[];
}): readonly TimelineEvent[] {
  const { cluster, startMs, programs, steps } = parts;
  const [opening, ...initial] = eventsOfState(clusterStateAt(cluster, startMs));
  if (opening?.kind !== 'opening') return steps;
  const later = cluster.filter(({ t }) => t > startMs);
  // Hide the nodes if the programs never talk to them directly (they may only use Redis) and no fault hits
  // them.
  const isInvolved =
    steps.some((step) => step.kind === 'step' && [step.from, step.to].includes(clusterLane)) ||
    cluster.some(({ kind }) => kind === 'fault');
  if (!isInvolved) return [{ ...opening, t: 0, programs, partitions: 0 }, ...steps];
  return [
    { ...opening, t: 0, programs },
    ...initial.map((event) => ({ ...event, t: 0, isInitial: true }) as const),
    ...later.map((event) => ({ ...event, t: event.t - startMs })),
    ...steps,
  ].sort((a, b) => a.t - b.t);
}

/**
 * Adds the test's name to the title of the page. `node:test` does not expose that name, so the file name is
 * used instead.
 */
export function withTestName(
  events: readonly TimelineEvent[],
  caller: { readonly test: string; readonly args: readonly string[] } | null,
): readonly TimelineEvent[] {
  const file = caller?.args.findLast((word) => /\.[cm]?[jt]sx?$/.test(word));
  const name = caller?.test || file?.split('/').at(-1);
  return events.map((event) =>
    event.kind === 'opening' && name ? { ...event, cluster: `${name}, ${event.cluster}` } : event,
  );
}
