// Everything that the page shows: the events, what follows from them, and what the user has selected. It
// knows nothing of the browser, so tests can use it.

import type { ClusterState } from '../../../database/timeline/cluster-state.ts';
import type {
  NodeCondition,
  OperationEvent,
  PassageEvent,
  RateEvent,
  TimelineEvent,
  ViolationEvent,
} from '../../../database/timeline/event.ts';
import {
  EventFormatter,
  type EventLine,
  faultText,
  isImpliedByCondition,
  messageText,
} from '../../../database/timeline/format-event.ts';
import type { Passage, TitlePassage } from '../../../database/timeline/passage.ts';
import { EventStore } from './event-store.ts';
import { Rates } from './rates.ts';
import { ReplicaHistory } from './replica-history.ts';

type Connection = 'connecting' | 'open' | 'lost' | 'refused' | 'complete';
export type Tab = 'story' | 'events' | 'messages' | 'nodes' | 'keys' | 'faults';

const liveWindowMs = 120_000;
const liveWindowMsMin = 20_000;
const messagesAround = 30;
const linesMax = 5000;
/** Only needed to find the operations of a violation. */
const operationsMax = 300_000;

interface StateOptions {
  /** Milliseconds since the epoch. */
  readonly now: () => number;
  /** Play a finished run when it opens? */
  readonly autoplay: boolean;
}

export class State {
  eventStore = new EventStore();
  rates = new Rates();
  bands = new Bands();
  replicas = new ReplicaHistory();
  playhead = new Playhead();
  lines: EventLine[] = [];
  passages: PassageEvent[] = [];
  violations: ViolationEvent[] = [];
  operations: OperationEvent[] = [];
  connection: Connection = 'connecting';
  /** Changes with every batch of events. */
  version = 0;
  /** True if the timeline has the content of its messages. */
  hasMessages = false;
  tab: Tab = 'events';
  selected: string | null = null;
  key = '';
  readonly #options: StateOptions;
  #liveEnd = 0;
  #formatter = new EventFormatter();
  #windowEnd = 0;

  constructor(options: StateOptions) {
    this.#options = options;
  }

  /** Forgets the events, but not what the user has selected. */
  restart(): void {
    this.eventStore = new EventStore();
    this.rates = new Rates();
    this.bands = new Bands();
    this.replicas = new ReplicaHistory();
    this.lines = [];
    this.passages = [];
    this.violations = [];
    this.operations = [];
    this.#formatter = new EventFormatter();
    this.version += 1;
  }

  add(events: readonly TimelineEvent[]): void {
    const isFirst = this.eventStore.latest.opening === null;
    const known = this.violations.length;
    const { story } = this;
    for (const event of events) this.#add(event);
    this.version += 1;
    if (isFirst && events.length > 0) this.#begin();
    if (this.story !== story) this.#beginLesson();
    if (known === 0 && !this.isLive) this.#showViolation();
  }

  /** The cluster at the moment of the playhead. */
  get clusterState(): ClusterState {
    return this.eventStore.clusterStateAt(this.playhead.t);
  }

  /** The messages around the playhead; only those of the selected node, if there is one. */
  get messages(): readonly EventLine[] {
    const { eventStore, playhead, selected } = this;
    const nearest = (events: Iterable<TimelineEvent>): EventLine[] => {
      const lines: EventLine[] = [];
      for (const event of events) {
        if (event.kind !== 'message' || ![null, event.from, event.node].includes(selected))
          continue;
        const text = `${event.from} → ${event.node}  ${messageText(event)}`;
        if (lines.push({ t: event.t, text, event }) === messagesAround) break;
      }
      return lines;
    };
    return [
      ...nearest(eventStore.before(playhead.t)).reverse(),
      ...nearest(eventStore.between(playhead.t, eventStore.end)),
    ];
  }

  /** What is played on the cluster; null: nothing. */
  get story(): TitlePassage['of'] | null {
    const first = this.passages[0]?.passage;
    return first?.kind === 'title' ? first.of : null;
  }

  /** A lesson has a cluster of its own, whose name means nothing to the learner. */
  get title(): string {
    const lesson = this.story === 'lesson' ? this.passages[0]?.passage.text : undefined;
    return lesson ?? this.eventStore.latest.opening?.cluster ?? 'dsys';
  }

  /** The passages until the moment of the playhead, so that no response is given away. */
  get told(): readonly Passage[] {
    const until = this.playhead.isFollowing ? Number.POSITIVE_INFINITY : this.playhead.t;
    return this.passages
      .filter(({ t }, at) => at === 0 || t <= until)
      .map(({ passage }) => passage);
  }

  /** Until its task, a lesson needs the cluster for itself. */
  get isAsking(): boolean {
    return this.story === 'lesson' && !this.passages.some(({ passage }) => passage.kind === 'task');
  }

  get isLive(): boolean {
    return this.eventStore.latest.opening?.source === 'live' && this.connection !== 'complete';
  }

  /** In a live cluster, time also passes when nothing happens. */
  get range(): Range {
    const { start, end, latest } = this.eventStore;
    const epochMs = latest.opening?.epochMs ?? null;
    if (!this.isLive || epochMs === null) return { start, end };
    if (this.connection === 'open') this.#liveEnd = this.#options.now() - epochMs;
    return { start, end: Math.max(end, this.#liveEnd) };
  }

  /** What the timeline shows: everything, or the latest part of a live cluster. */
  get window(): Range {
    const { start, end } = this.range;
    if (!this.isLive) return { start, end };
    const { t, isFollowing } = this.playhead;
    // It stands still while the user looks at the past.
    this.#windowEnd = isFollowing ? end : Math.max(this.#windowEnd, t);
    const from = Math.max(start, Math.min(t, this.#windowEnd - liveWindowMs));
    return { start: from, end: Math.max(this.#windowEnd, from + liveWindowMsMin) };
  }

  seek(t: number): void {
    this.playhead.seek(t, this.range);
  }

  /** To the next or previous line of the events, or of the messages if they are shown. */
  step(direction: 1 | -1): void {
    const { t } = this.playhead;
    const lines = this.tab === 'messages' ? this.messages : this.lines;
    const next =
      direction === 1 ? lines.find((line) => line.t > t) : lines.findLast((line) => line.t < t);
    this.playhead.isPlaying = false;
    if (next !== undefined) this.seek(next.t);
  }

  operationsOf({ operations }: ViolationEvent): readonly OperationEvent[] {
    return operations.flatMap((at) => this.operations[at] ?? []);
  }

  /** A live cluster is followed. A finished run begins when it has a leader. */
  #begin(): void {
    if (this.isLive) {
      this.playhead.follow();
      return;
    }
    this.playhead.t = this.lines.find(({ event }) => isElection(event))?.t ?? this.range.start;
    this.playhead.isPlaying = this.#options.autoplay;
  }

  /** A finished scenario waits at its title: it would play faster than anybody reads. */
  #beginLesson(): void {
    this.tab = 'story';
    if (this.isLive) return;
    this.playhead.isPlaying = false;
    this.seek(this.passages[0]?.t ?? 0);
  }

  /** Goes to the last of the operations, because it made the contradiction visible. */
  #showViolation(): void {
    const [violation] = this.violations;
    if (violation === undefined) return;
    const times = this.operationsOf(violation).map(({ t }) => t);
    this.playhead.isPlaying = false;
    this.seek(Math.max(...times, this.range.start));
  }

  /** In a PBFT cluster, every running node answers every operation, so each counts for a part of them. */
  #shared(rate: RateEvent): RateEvent {
    const { isPbft, nodes } = this.eventStore.latest;
    if (!isPbft || rate.node === null) return rate;
    const running = [...nodes.values()].filter(({ condition }) => condition === 'up').length;
    const share = 1 / Math.max(1, running);
    return { ...rate, done: rate.done * share, failed: rate.failed * share };
  }

  #add(given: TimelineEvent): void {
    const { latest } = this.eventStore;
    // A late event is shown when it arrives.
    const event = given.t < latest.t ? { ...given, t: latest.t } : given;
    const line = 'isInitial' in event ? null : this.#formatter.describe(event, latest);
    if (line !== null) this.lines.push(line);
    if (this.lines.length > linesMax * 1.2) this.lines = this.lines.slice(-linesMax);
    this.bands.add(event);
    this.replicas.add(event);
    this.eventStore.add(event);
    if (event.kind === 'message' && event.program !== undefined) this.hasMessages = true;
    if (event.kind === 'passage') this.passages.push(event);
    if (event.kind === 'violation') this.violations.push(event);
    if (event.kind === 'rate') this.rates.add(this.#shared(event));
    if (event.kind === 'operation') this.rates.add(event);
    if (event.kind !== 'operation' || latest.opening?.source === 'live') return;
    if (this.operations.length < operationsMax) this.operations.push(event);
  }
}

function isElection(event: TimelineEvent): boolean {
  return event.kind === 'role' && event.group === 0 && event.role === 'leader';
}

export interface Range {
  readonly start: number;
  readonly end: number;
}

/** Events of different nodes arrive a little later than they happen. */
const liveDelayMs = 600;
/** If the page is further behind, for example because it was in the background, it jumps. */
const behindMsMax = 2500;

/** The moment that the page shows: it plays, stands still, or follows a live cluster. */
class Playhead {
  t = 0;
  speed = 1;
  isPlaying = false;
  isFollowing = false;

  /** Time passes. Returns true if the playhead has moved. */
  advance(elapsedMs: number, { start, end }: Range): boolean {
    const before = this.t;
    if (this.isFollowing) {
      const goal = Math.max(start, end - liveDelayMs);
      const isFar = goal - this.t > behindMsMax || this.t > goal + liveDelayMs;
      // Goes a little faster or slower instead of jumping.
      const pace = 1 + Math.max(-0.5, Math.min(0.5, (goal - this.t) / 1000));
      this.t = isFar ? goal : Math.min(end, this.t + elapsedMs * pace);
    } else if (this.isPlaying) {
      this.t = Math.min(end, this.t + elapsedMs * this.speed);
      if (this.t >= end) this.isPlaying = false;
    }
    this.t = Math.max(start, this.t);
    return this.t !== before;
  }

  follow(): void {
    this.isFollowing = true;
    this.isPlaying = false;
  }

  /** Stops to follow, but continues to play. */
  seek(t: number, { start, end }: Range): void {
    this.t = Math.max(start, Math.min(end, t));
    this.isFollowing = false;
  }

  /** At the end, it plays again from the start. */
  toggle(range: Range): void {
    const isMoving = this.isPlaying || this.isFollowing;
    this.isFollowing = false;
    this.isPlaying = !isMoving;
    if (this.isPlaying && this.t >= range.end) this.t = range.start;
  }
}

export interface Band {
  readonly label: string;
  readonly start: number;
  /** null: it has not ended. */
  end: number | null;
  /** From 0. */
  readonly row: number;
  /** All rows were in use, so it covers another band. */
  readonly isStacked: boolean;
}

const bandsMax = 400;
const rowsMax = 3;
const wellConditions: readonly NodeCondition[] = ['up', 'starting', 'removed'];

/** Faults and failed nodes as intervals of time, in rows that do not overlap. */
class Bands {
  all: Band[] = [];
  readonly #open = new Map<string, Band>();

  add(event: TimelineEvent): void {
    if (event.kind === 'condition') {
      const { t, node, condition } = event;
      this.#end(node, t);
      if (!wellConditions.includes(condition)) this.#start(node, t, `${node} ${condition}`);
    }
    // The bands of the nodes show the others.
    if (event.kind === 'fault' && !isImpliedByCondition(event) && event.effect?.kind !== 'wipe') {
      const { t, id, phase } = event;
      if (phase === 'end') this.#end(`fault ${id}`, t);
      else this.#start(`fault ${id}`, t, faultText(event));
    }
  }

  #start(key: string, start: number, label: string): void {
    const used = new Set([...this.#open.values()].map(({ row }) => row));
    const free = [0, 1, 2].find((row) => !used.has(row));
    const band = {
      label,
      start,
      end: null,
      row: free ?? rowsMax - 1,
      isStacked: free === undefined,
    };
    this.#open.set(key, band);
    this.all = [...this.all.slice(1 - bandsMax), band];
  }

  #end(key: string, t: number): void {
    const band = this.#open.get(key);
    if (band !== undefined) band.end = t;
    this.#open.delete(key);
  }
}
