// All events that the page has, in segments. Each segment begins with the state of the cluster at that
// moment, so that any moment is reached by applying a few events. When there are too many events, the oldest
// segments lose their messages and log entries, and later they are dropped.
//
//   │ state, events   │ state, events   │ state, events   … │ ◄── add

import { firstWhere } from '../../../../core/model/binary-search.ts';
import { ClusterState, outdatesHealth } from '../../../../timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../../timeline/event.ts';
import type { HealthEvent } from '../../../../timeline/status-events.ts';

interface Segment {
  readonly start: ClusterState;
  events: TimelineEvent[];
  isThin: boolean;
}

export interface EventStoreLimits {
  readonly segmentEvents: number;
  /** Beyond this many events, old segments lose frequent events such as messages and log entries. */
  readonly eventsMax: number;
  /** Beyond this many segments, the oldest are dropped. */
  readonly segmentsMax: number;
}

const defaults: EventStoreLimits = { segmentEvents: 2000, eventsMax: 500_000, segmentsMax: 300 };

/** How long the next status may take, even if some nodes do not respond. */
const statusMsMax = 5000;

const frequent: ReadonlySet<TimelineEvent['kind']> = new Set([
  'message',
  'entry',
  'log',
  'applied',
  'operation',
  'rate',
  'replica',
  'skipped',
]);

export class EventStore {
  readonly #limits: EventStoreLimits;
  readonly #segments: Segment[] = [];
  /** The cluster after the newest event. */
  readonly latest = new ClusterState();
  #events = 0;
  /** The time of the first event, even if it has been dropped. */
  #begin: number | null = null;
  /** Before this time, messages, log entries and operations are missing. */
  thinUntil: number | null = null;

  constructor(limits: Partial<EventStoreLimits> = {}) {
    this.#limits = { ...defaults, ...limits };
  }

  get start(): number {
    return this.#segments[0]?.events[0]?.t ?? this.#begin ?? 0;
  }

  get end(): number {
    return this.latest.t;
  }

  add(event: TimelineEvent): void {
    this.#begin ??= event.t;
    const last = this.#segments.at(-1);
    if (last === undefined || last.events.length >= this.#limits.segmentEvents) {
      this.#segments.push({ start: this.latest.clone(), events: [event], isThin: false });
      this.#shrink();
    } else {
      last.events.push(event);
    }
    this.#events += 1;
    this.latest.apply(event);
  }

  /** The cluster after all events up to this time. */
  clusterStateAt(t: number): ClusterState {
    const segment = this.#segments[this.#find(t)];
    if (segment === undefined) return new ClusterState();
    const clusterState = segment.start.clone();
    for (const event of segment.events) {
      if (event.t > t) break;
      clusterState.apply(event);
    }
    return clusterState;
  }

  /**
   * The health at a moment right after a change, which the next status reports. Null if the cluster has
   * changed again before that.
   */
  healthAfter(t: number): HealthEvent | null {
    for (const event of this.between(t, t + statusMsMax)) {
      if (event.kind === 'health') return event;
      if (outdatesHealth(event)) break;
    }
    return null;
  }

  /** Events after `from`, up to `to`, oldest first. */
  *between(from: number, to: number): Generator<TimelineEvent> {
    for (let at = Math.max(0, this.#find(from)); at < this.#segments.length; at++) {
      for (const event of this.#segments[at]?.events ?? []) {
        if (event.t > to) return;
        if (event.t > from) yield event;
      }
    }
  }

  /** Events up to this time, newest first. */
  *before(t: number): Generator<TimelineEvent> {
    for (let at = this.#find(t); at >= 0; at--) {
      const events = this.#segments[at]?.events ?? [];
      for (let index = events.length - 1; index >= 0; index--) {
        const event = events[index];
        if (event !== undefined && event.t <= t) yield event;
      }
    }
  }

  /** The last segment that begins at this time or earlier; -1: none. */
  #find(t: number): number {
    return firstWhere(this.#segments, ({ events }) => (events[0]?.t ?? 0) > t) - 1;
  }

  #shrink(): void {
    while (this.#events > this.#limits.eventsMax) {
      const at = this.#segments.findIndex(({ isThin }) => !isThin);
      if (at === -1 || at === this.#segments.length - 1) break;
      this.#thin(at);
    }
    while (this.#segments.length > this.#limits.segmentsMax) {
      this.#events -= this.#segments.shift()?.events.length ?? 0;
    }
  }

  /**
   * Removes the frequent events of a segment, and merges the rest into the previous segment if that is
   * short.
   */
  #thin(at: number): void {
    const segment = this.#segments[at];
    const previous = this.#segments[at - 1];
    if (segment === undefined) return;
    this.thinUntil = segment.events.at(-1)?.t ?? this.thinUntil;
    const kept = segment.events.filter(({ kind }) => !frequent.has(kind));
    this.#events -= segment.events.length - kept.length;
    segment.isThin = true;
    segment.events = kept;
    const room = this.#limits.segmentEvents - (previous?.events.length ?? 0);
    if (kept.length > 0 && (previous === undefined || kept.length > room)) return;
    previous?.events.push(...kept);
    this.#segments.splice(at, 1);
  }
}
