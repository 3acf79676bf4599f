// The event history of a cluster: events.jsonl, one JSON object per line.

import { appendFileSync } from 'node:fs';
import { readTextIfAny } from '../foundation/atomic-files.ts';
import type { ClusterPaths } from '../foundation/home/home.ts';
import { ifPossible, succeeds } from '../foundation/if-possible.ts';
import { wallMs } from '../foundation/real-time.ts';
import { followLines, Tail, wholeLine } from './processes/tail.ts';

export interface ClusterEvent {
  /** ISO 8601 with milliseconds. */
  readonly at: string;
  readonly kind: string;
  readonly node: string | null;
  readonly detail: Readonly<Record<string, unknown>>;
}

/**
 * Appends an event. Returns false if that fails, because a node must still be stoppable when the
 * disk is full.
 */
export function recordEvent(
  cluster: ClusterPaths,
  event: { readonly kind: string; readonly node?: string; readonly detail?: object },
): boolean {
  const { kind, node = null, detail = {} } = event;
  const line = JSON.stringify({ at: new Date(wallMs()).toISOString(), kind, node, detail });
  return succeeds(() => appendFileSync(cluster.events, `${line}\n`, { mode: 0o600 }));
}

/** All recorded events; invalid lines are skipped. */
export function readEvents(cluster: ClusterPaths): ClusterEvent[] {
  return (readTextIfAny(cluster.events) ?? '')
    .split('\n')
    .flatMap((line) => parseEvent(line) ?? []);
}

/** All recorded events, followed by new ones until `signal` aborts. */
export async function* followEvents(
  cluster: ClusterPaths,
  signal: AbortSignal,
): AsyncGenerator<ClusterEvent> {
  const tail = new Tail({ name: '', path: cluster.events });
  for await (const lines of followLines([tail], signal))
    for (const line of lines) {
      const event = parseEvent(wholeLine(line));
      if (event !== null) yield event;
    }
}

export function parseEvent(line: string): ClusterEvent | null {
  const value: unknown = ifPossible(() => JSON.parse(line));
  return isEvent(value) ? value : null;
}

function isEvent(value: unknown): value is ClusterEvent {
  return typeof value === 'object' && value !== null && 'at' in value && 'kind' in value;
}
