// Everything that the page shows: the events, what follows from them, and what the user has selected. It
// knows nothing of the browser, so tests can use it.

import type { RateEvent } from '../../../../database/events/node-events.ts';
import { ClusterState } from '../../../../timeline/cluster-state.ts';
import { Diagram, type Row, type RowKind } from '../../../../timeline/diagram.ts';
import type { PassageEvent, TimelineEvent, VerdictEvent } from '../../../../timeline/event.ts';
import { type Cause, parseCause } from '../../../../timeline/explain/findings.ts';
import { EventFormatter, type EventLine } from '../../../../timeline/format-event.ts';
import type { Passage, TitlePassage } from '../../../../timeline/passage.ts';
import type { Unknown } from '../descriptions.ts';
import { Bands } from './bands.ts';
import { EventStore } from './event-store.ts';
import { KeyInputs } from './key-inputs.ts';
import { Playhead, type Range } from './playhead.ts';
import { Rates } from './rates.ts';
import { ReplicaHistory } from './replica-history.ts';
import { RowList } from './row-list.ts';
import { Transactions } from './transactions.ts';

type Connection = 'connecting' | 'open' | 'silent' | 'lost' | 'refused' | 'complete';
export type Tab = 'story' | 'details' | 'events' | 'nodes' | 'keys' | 'faults';
export type View = 'cluster' | 'data' | 'sequence';

const liveWindowMs = 120_000;
const liveWindowMsMin = 20_000;
const linesMax = 5000;
const lanesMax = 7;
/** The most rows that the diagram keeps. The page of a live cluster may stay open for days. */
const rowsMax = { store: 50_000, other: 600_000 };

interface StateOptions {
  /** Milliseconds since the epoch. */
  readonly now: () => number;
  /** Play a finished run when it opens? */
  readonly autoplay: boolean;
  /** True if the server runs commands on a cluster. */
  readonly canRun?: boolean;
}

export class State {
  eventStore = new EventStore();
  rates = new Rates();
  bands = new Bands();
  replicas = new ReplicaHistory();
  playhead = new Playhead();
  lines: EventLine[] = [];
  passages: PassageEvent[] = [];
  diagram = new Diagram();
  transactions = new Transactions();
  /** Excerpts of the user's code, by source location. */
  readonly sources = new Map<string, string>();
  verdict: VerdictEvent | null = null;
  /** The cause of a violation or an undecided run. Set once the timeline is complete. */
  cause: Cause | null = null;
  /** True if the health is known for any moment. */
  hasHealth = false;
  /** The times at which nobody watched the cluster. The last has no end until dsys has caught up. */
  gaps: Range[] = [];
  isRemoved = false;
  timeJumps = 0;
  connection: Connection = 'connecting';
  /** Changes with every batch of events. */
  version = 0;
  view: View = 'cluster';
  showsCauseOnly = false;
  query = '';
  hiddenKinds: readonly RowKind[] = [];
  tab: Tab = 'events';
  selected: string | null = null;
  key = '';
  readonly keyInputs = new KeyInputs();
  readonly #options: StateOptions;
  readonly #rowList = new RowList();
  /** When the server last responded, in milliseconds since the epoch. */
  #heardAt = 0;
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
    this.diagram = new Diagram();
    this.transactions = new Transactions();
    this.verdict = null;
    this.cause = null;
    this.gaps = [];
    this.isRemoved = false;
    this.#formatter = new EventFormatter();
    this.version += 1;
  }

  add(events: readonly TimelineEvent[]): void {
    const isFirst = this.eventStore.latest.opening === null;
    const { story } = this;
    for (const event of events) this.#add(event);
    this.version += 1;
    if (isFirst && events.length > 0) this.#begin();
    if (this.story !== story) this.#beginLesson();
  }

  /** Called with the outcome of every request for events. */
  become(connection: Connection): void {
    if (connection !== this.connection) this.version += 1;
    this.connection = connection;
    if (this.isConnected) this.#heardAt = this.#options.now();
  }

  /** Marks that no more events will come. A failed run opens at its violation. */
  complete(): void {
    const { verdict, cause, eventStore } = this;
    this.become('complete');
    if (!this.hasNodes || eventStore.latest.opening?.programs !== undefined) this.show('sequence');
    if (verdict === null || cause === null) return;
    this.showsCauseOnly = true;
    if (this.story === null) this.show('sequence');
    // The simulator has removed the faults that a program's failure does not need, so it begins at the first.
    const fault = cause.rows.find(({ kind, event }) => kind === 'fault' && event.kind === 'step');
    this.#goTo(fault ?? cause.failing.at(-1) ?? null, verdict.t);
  }

  /**
   * Are there nodes to draw? Histories of other databases have only operations, and many simulated programs
   * need no cluster.
   */
  get hasNodes(): boolean {
    return this.connection !== 'complete' || this.eventStore.latest.nodes.size > 0;
  }

  /** Is the placement known? Simulations, PBFT, etcd and users' programs have none to show. */
  get hasPlacement(): boolean {
    return this.eventStore.latest.partitions.size > 0;
  }

  /** True if the page would hear of a change in the cluster. */
  get isConnected(): boolean {
    return this.connection === 'open' && !this.isRemoved && !this.#isCatchingUp;
  }

  /** True if the page shows what a running cluster is doing now. */
  get isPresent(): boolean {
    return this.isLive && this.isConnected && this.playhead.isFollowing;
  }

  /** A command acts on the present, so no other state has buttons. */
  get canRun(): boolean {
    return this.#options.canRun === true && this.isPresent && !this.isAsking;
  }

  /** True if the page of a running cluster is paused, or plays an earlier moment. */
  get isPast(): boolean {
    return this.isLive && !this.playhead.isFollowing;
  }

  /** Why the state at the playhead is unknown, or null if it is known. */
  get unknown(): Unknown | null {
    if (!this.isLive || !this.playhead.isFollowing) return this.#gap ? 'unobserved' : null;
    if (this.isRemoved) return 'removed';
    return this.isConnected ? null : 'disconnected';
  }

  /** The cluster at the moment of the playhead. If that is unknown, it has no nodes and no health. */
  get clusterState(): ClusterState {
    const { eventStore } = this;
    if (this.unknown !== null)
      return Object.assign(new ClusterState(), { opening: eventStore.latest.opening });
    // The playhead follows a little behind the present, so it may still be in a gap that has just ended.
    const t = this.#gap?.end ?? this.playhead.t;
    const clusterState = eventStore.clusterStateAt(t);
    if (this.hasHealth) clusterState.health ??= eventStore.healthAfter(t);
    return clusterState;
  }

  get #isCatchingUp(): boolean {
    return this.gaps.at(-1)?.end === Number.POSITIVE_INFINITY;
  }

  #onGap(t: number, phase: 'start' | 'end'): void {
    const start = this.#isCatchingUp ? this.gaps.pop()?.start : undefined;
    this.gaps.push({ start: start ?? t, end: phase === 'end' ? t : Number.POSITIVE_INFINITY });
  }

  get #gap(): Range | undefined {
    const { t } = this.playhead;
    return this.gaps.findLast(({ start, end }) => start <= t && t < end);
  }

  /** The rows of the sequence diagram that pass the filter. */
  get rows(): readonly Row[] {
    const { cause, diagram, query, hiddenKinds: hidden, selected: lane } = this;
    const source = cause !== null && this.showsCauseOnly ? cause.rows : diagram.rows;
    return this.#rowList.filter(source, { query, hidden, lane }, this.eventStore.latest.opening);
  }

  /** The position of the current row among `rows`; -1: the playhead is before all of them. */
  get rowIndex(): number {
    return this.rows.length === 0 ? -1 : this.#rowList.indexAt(this.playhead.t);
  }

  /**
   * The lanes of the diagram. While only the cause of a violation is shown, a run of programs or a large
   * cluster leaves out the lanes that have no part in it.
   */
  get lanes(): readonly string[] {
    const all = this.diagram.lanesOf(this.eventStore.latest);
    const keepsAll = all.length <= lanesMax && !this.eventStore.latest.opening?.programs;
    if (this.cause === null || !this.showsCauseOnly || keepsAll) return all;
    const used = new Set(this.cause.rows.flatMap(({ from, to }) => [from, to]));
    return all.filter((lane) => used.has(lane));
  }

  show(view: View): void {
    this.view = view;
    if (view === 'sequence' && this.tab !== 'story') this.tab = 'details';
    if (view !== 'sequence' && this.tab === 'details') this.tab = 'events';
    if (view === 'data' && this.tab === 'events') this.tab = 'nodes';
  }

  /** Selects the node and opens its commands, or clears the selection if the node has it already. */
  toggleNode(name: string): void {
    this.selected = this.selected === name ? null : name;
    if (this.selected !== null) this.tab = 'nodes';
  }

  /** Sets the search text. A search covers the whole run, not only the cause. */
  search(query: string): void {
    this.query = query;
    this.showsCauseOnly &&= query === '';
  }

  toggleKind(kind: RowKind): void {
    const others = this.hiddenKinds.filter((each) => each !== kind);
    this.hiddenKinds = others.length < this.hiddenKinds.length ? others : [...others, kind];
  }

  chooseRow(at: number): void {
    const { rows } = this;
    const row = rows[Math.max(0, Math.min(rows.length - 1, at))];
    if (row !== undefined) this.#goTo(row, row.t);
  }

  /** Goes to a row, clearing any filters that hide it. Without a row, goes to the time. */
  showRow(row: Row | null, t: number): void {
    if (row !== null && !this.rows.includes(row))
      [this.query, this.hiddenKinds, this.selected] = ['', [], null];
    // A report may have left the row out of the whole diagram.
    if (row !== null && !this.rows.includes(row)) this.showsCauseOnly = true;
    this.#goTo(row, t);
  }

  /** Whether a lesson or a scenario is running on the cluster. Null if neither is. */
  get story(): TitlePassage['of'] | null {
    const first = this.passages[0]?.passage;
    return first?.kind === 'title' ? first.of : null;
  }

  /**
   * The page's title. For a lesson it is the lesson's name, because its cluster's name means nothing to the
   * learner.
   */
  get title(): string {
    const lesson = this.story === 'lesson' ? this.passages[0]?.passage.text : undefined;
    return lesson ?? this.eventStore.latest.opening?.cluster ?? 'dsys';
  }

  /** The passages up to the playhead, so that no answer is given away early. */
  get told(): readonly Passage[] {
    const until = this.playhead.isFollowing ? Number.POSITIVE_INFINITY : this.playhead.t;
    return this.passages
      .filter(({ t }, at) => at === 0 || t <= until)
      .map(({ passage }) => passage);
  }

  /** The key of the latest step, question or task that has one. */
  get storyKey(): string | undefined {
    return this.told
      .map((passage) => ('key' in passage ? passage.key : undefined))
      .findLast(Boolean);
  }

  /** True while a lesson is asking its questions. The lesson controls the cluster until its task begins. */
  get isAsking(): boolean {
    return this.story === 'lesson' && !this.passages.some(({ passage }) => passage.kind === 'task');
  }

  /**
   * True while a finished run is loading. It is drawn only when complete, because its verdict decides what
   * comes first.
   */
  get isLoading(): boolean {
    const source = this.eventStore.latest.opening?.source ?? 'live';
    return source !== 'live' && this.connection === 'open';
  }

  /** A test becomes a recorded run when it ends. A cluster does not, because its present is then unknown. */
  get isLive(): boolean {
    const isOver = this.connection === 'complete' && !this.#options.canRun;
    return this.eventStore.latest.opening?.source === 'live' && !isOver;
  }

  /** The time range of the timeline. For a live cluster, it also grows while nothing happens. */
  get range(): Range {
    const { start, end, latest } = this.eventStore;
    const epochMs = latest.opening?.epochMs ?? null;
    if (!this.isLive || epochMs === null) return { start, end };
    const now = this.isConnected ? this.#options.now() : this.#heardAt;
    return { start, end: Math.max(end, now - epochMs) };
  }

  /** What the timeline shows: everything, or the latest part of a live cluster. */
  get window(): Range {
    const { start, end } = this.range;
    if (!this.isLive) return { start, end };
    const { t, isFollowing } = this.playhead;
    // The window stands still while the user looks at the past.
    this.#windowEnd = isFollowing ? end : Math.max(this.#windowEnd, t);
    const from = Math.max(start, Math.min(t, this.#windowEnd - liveWindowMs));
    return { start: from, end: Math.max(this.#windowEnd, from + liveWindowMsMin) };
  }

  seek(t: number): void {
    this.playhead.seek(t, this.range);
  }

  /** Moves to the next or previous row of the diagram if that is shown, or else of the event list. */
  step(direction: 1 | -1): void {
    const { lines, playhead } = this;
    const { t } = playhead;
    playhead.isPlaying = false;
    if (this.view === 'sequence') {
      this.chooseRow(this.rowIndex + direction);
      return;
    }
    const next =
      direction === 1 ? lines.find((line) => line.t > t) : lines.findLast((line) => line.t < t);
    if (next !== undefined) this.seek(next.t);
  }

  #goTo(row: Row | null, t: number): void {
    this.#rowList.chosen = row;
    this.playhead.isPlaying = false;
    this.seek(row?.t ?? t);
  }

  /**
   * Sets the initial playhead. It follows a live cluster, and starts a finished run at its first election, or
   * where dsys began to watch.
   */
  #begin(): void {
    if (this.isLive) {
      this.playhead.follow();
      return;
    }
    const election = this.lines.find(({ event }) => isElection(event));
    this.playhead.t = this.gaps[0]?.end ?? election?.t ?? this.range.start;
    this.playhead.isPlaying = this.#options.autoplay;
  }

  /**
   * Opens the lesson tab. A finished scenario pauses at its title, because it would play faster than anyone
   * can read.
   */
  #beginLesson(): void {
    this.tab = 'story';
    if (this.isLive) return;
    this.playhead.isPlaying = false;
    this.seek(this.passages[0]?.t ?? 0);
  }

  /**
   * In a PBFT cluster, divides a node's rate by the number of running nodes. Every node responds to every
   * operation there, so their sum would count each operation several times.
   */
  #shared(rate: RateEvent): RateEvent {
    const { isPbft, nodes } = this.eventStore.latest;
    if (!isPbft || rate.node === null) return rate;
    const running = [...nodes.values()].filter(({ condition }) => condition === 'up').length;
    const share = 1 / Math.max(1, running);
    return { ...rate, done: rate.done * share, failed: rate.failed * share };
  }

  #add(given: TimelineEvent): void {
    const { latest } = this.eventStore;
    // Move an event that arrives out of order to the time of the latest event.
    const event = given.t < latest.t ? { ...given, t: latest.t } : given;
    const line = 'isInitial' in event ? null : this.#formatter.describe(event, latest);
    if (line !== null) this.lines.push(line);
    if (this.lines.length > linesMax * 1.2) this.lines = this.lines.slice(-linesMax);
    this.bands.add(event);
    this.#addRow(event);
    this.replicas.add(event);
    this.transactions.add(event);
    this.eventStore.add(event);
    if (event.kind === 'health') this.hasHealth = true;
    if (event.kind === 'gap') this.#onGap(event.t, event.phase);
    if (event.kind === 'removal') this.isRemoved = true;
    if (event.kind === 'note' && event.isTimeJump) this.timeJumps += 1;
    if (event.kind === 'fault' && event.effect?.kind === 'skew') this.timeJumps += 1;
    if (event.kind === 'source') this.sources.set(event.place, event.code);
    if (event.kind === 'passage') this.passages.push(event);
    if (given.kind === 'verdict') this.verdict = given;
    if (event.kind === 'cause') this.cause = parseCause(event.json, this.diagram.rows);
    if (event.kind === 'rate') this.rates.add(this.#shared(event));
    if (event.kind === 'operation') this.rates.add(event);
  }

  #addRow(event: TimelineEvent): void {
    const { diagram, eventStore, isLive } = this;
    diagram.add(event, eventStore.latest);
    const max = isLive && !eventStore.latest.isForeign ? rowsMax.store : rowsMax.other;
    if (diagram.rows.length > max * 1.2) diagram.rows = diagram.rows.slice(-max);
  }
}

function isElection(event: TimelineEvent): boolean {
  return event.kind === 'role' && event.group === 0 && event.role === 'leader';
}
