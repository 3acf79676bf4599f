// The timeline of a running cluster. In short intervals, it asks the nodes for what they have recorded, and
// compares the result with their status: a node that was restarted, or too busy to respond, may have left a
// gap. For a page or a recording, it also samples the replicas of some keys.

import { appendFileSync } from 'node:fs';
import { type Cluster, consensusOf, kindOf, rereadCluster } from '../../cluster/cluster.ts';
import { connectIfStore } from '../../cluster/connection.ts';
import { parseEvent } from '../../cluster/events.ts';
import { isRunning } from '../../cluster/processes/node-process.ts';
import { Tail, wholeLine } from '../../cluster/processes/tail.ts';
import { ClusterEvents, conditionOf, serverRoles } from '../../cluster/status/cluster-events.ts';
import { LoadTracker } from '../../cluster/status/load-tracker.ts';
import { probeWithStatuses } from '../../cluster/status/probe.ts';
import { recoverySteps } from '../../cluster/status/recovery.ts';
import type { ClusterReport } from '../../cluster/status/report.ts';
import { pause } from '../../cluster/wait-until.ts';
import type { Records } from '../../core/model/operation.ts';
import type { NodeStatus } from '../../core/model/status.ts';
import type { Db, NodeAnswer } from '../../database/client/api.ts';
import { type NodeRecord, rounded } from '../../database/events/node-events.ts';
import { monotonicMs } from '../../database/node/clock.ts';
import { isDown, type NodeState } from '../../database/status/reachability.ts';
import { isMissing } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import type { ClusterPaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import {
  ClusterState,
  clusterStateAt,
  eventsOfState,
  outdatesHealth,
} from '../../timeline/cluster-state.ts';
import { formatEvents, parseEvents, type TimelineEvent } from '../../timeline/event.ts';
import type { Passage } from '../../timeline/passage.ts';
import type { ReplicaEvent } from '../../timeline/replica-event.ts';
import { ReplicaSampler } from '../../timeline/replica-sampler.ts';
import { PlacementTracker } from './placement-tracker.ts';
import { readStatus } from './status.ts';

const roundMs = 250;
/** Unless a node or a fault changes, the status is fetched once in this many rounds, because it is costly. */
const roundsPerStatus = 8;
const silentMsMax = 5000;
/** The timeout of a second attempt, for running nodes that were slow to respond on a busy machine. */
const retryMs = 1500;

interface FollowOptions {
  /** If true, an empty batch is yielded for each round in which nothing has happened. */
  readonly isPaced?: boolean;
  /** Samples what the replicas hold. Without a sampler, the timeline does not show their contents. */
  readonly sampler?: ReplicaSampler;
  /** Default true. The check takes seconds if the cluster is unavailable. */
  readonly checksHealth?: boolean;
  /** If true, `gap` events enclose the past, and any time for which this process was suspended. */
  readonly marksGaps?: boolean;
}

interface Probed {
  readonly report: ClusterReport;
  readonly answers: readonly NodeStatus[];
  readonly hasHealth: boolean;
}

/**
 * Yields what is known of the past, then what happens, until `signal` aborts or the cluster is removed.
 * The events of a batch are in order, and none is earlier than those before.
 */
export async function* followTimeline(
  cluster: Cluster,
  signal: AbortSignal,
  { isPaced = false, ...options }: FollowOptions = {},
): AsyncGenerator<readonly TimelineEvent[], void> {
  const db = await connectIfStore(cluster);
  try {
    const follower = new Follower(cluster, db, options, new LoadTracker());
    while (!signal.aborted) {
      const events = await follower.next();
      if (events === null) {
        yield follower.removal();
        return;
      }
      if (events.length > 0 || isPaced) yield events;
      await pause(roundMs);
    }
  } finally {
    await db?.close();
  }
}

/** Returns the events that the nodes still have in memory, and the cluster's event history. */
export async function pastEventsOf(cluster: Cluster): Promise<readonly TimelineEvent[]> {
  const { signal } = new AbortController();
  for await (const events of followTimeline(cluster, signal, { checksHealth: false }))
    return events;
  throw new DsysError({
    code: 'cluster-not-found',
    message: `cluster ${cluster.paths.name} was removed`,
    hint: advice`${dsys`ls`} shows the clusters`,
  });
}

/** Returns the past events, plus what the replicas of the most recently used keys hold now. */
export async function pastWithReplicasOf(cluster: Cluster): Promise<readonly TimelineEvent[]> {
  await using db = await connectIfStore(cluster);
  const options = { sampler: new ReplicaSampler(), marksGaps: true };
  const events = await new Follower(cluster, db, options).catchUp();
  // Add an event at the current time, so that the page's timeline extends to now. Otherwise it would end at
  // the last change, and a fault that has ended would look as if it were still active.
  return [...events, { t: timelineMs(), kind: 'note', node: null, text: 'This page was written' }];
}

/** Adds a passage of a lesson to the timeline, for any viewer that is following it. */
export function recordPassage({ passages }: ClusterPaths, passage: Passage): void {
  const line = formatEvents([{ t: timelineMs(), kind: 'passage', passage }]);
  try {
    appendFileSync(passages, line, { mode: 0o600 });
  } catch (cause) {
    // The cluster was removed, so nobody follows it.
    if (!isMissing(cause)) throw cause;
  }
}

/** Collects a timeline for the web UI. It does nothing until `begin` is called. */
export class TimelineCollector {
  readonly events: TimelineEvent[] = [];
  #db: Db | null = null;
  #follower: Follower | null = null;

  /** Starts collecting. Past events are reduced to the state that they led to. */
  async begin(cluster: Cluster): Promise<void> {
    this.#db = await connectIfStore(cluster);
    this.#follower = new Follower(cluster, this.#db, { sampler: new ReplicaSampler() });
    const now = clusterStateAt((await this.#follower.next()) ?? [], Number.POSITIVE_INFINITY);
    now.t = timelineMs();
    this.events.push(...initialEvents(now));
  }

  /**
   * Fetches the nodes' new events. Call this after every step of a scenario or lesson, because the nodes keep
   * their events in memory and lose them when they are killed.
   */
  async catchUp(passage?: Passage): Promise<void> {
    if (this.#follower === null) return;
    for (const event of await this.#follower.catchUp()) this.events.push(event);
    if (passage !== undefined) this.events.push({ t: timelineMs(), kind: 'passage', passage });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#db?.close();
  }
}

/** Returns events that describe the state at the start of a recording, marked as initial. */
export function initialEvents(state: ClusterState): readonly TimelineEvent[] {
  return eventsOfState(state).map(asInitial);
}

function asInitial(event: TimelineEvent): TimelineEvent {
  return event.kind === 'opening' || event.kind === 'replica'
    ? event
    : { ...event, isInitial: true };
}

class Follower {
  #cluster: Cluster;
  readonly #db: Db | null;
  readonly #sampler: ReplicaSampler | undefined;
  readonly #began = timelineMs();
  readonly #clusterState = new ClusterState();
  readonly #placement = new PlacementTracker();
  /** Absent if the rounds are not regular, because a rate would then stay on display after it has ended. */
  readonly #load: LoadTracker | undefined;
  readonly #clusterEvents: ClusterEvents;
  readonly #file: Tail;
  readonly #passages: Tail;
  readonly #epochMs = wallMs() - timelineMs();
  /** For each node, the time up to which its records have been fetched. */
  readonly #until = new Map<string, number>();
  /**
   * Where the timeline differed from the last status. A difference is corrected only if the next status still
   * shows it, because records that arrive in between may explain it.
   */
  #differences: ReadonlySet<string> = new Set();
  /** The nodes that were removed. They go on reporting for a moment, which must not bring them back. */
  readonly #removed = new Set<string>();
  #lastAt = Number.NEGATIVE_INFINITY;
  /** When the last round ended. */
  #watchedAt = Number.NEGATIVE_INFINITY;
  /** True until a status has shown what happened while nobody was watching. */
  #isInGap = false;
  #round = 0;
  #statusRound = 0;
  /** Rounds go on during a probe, because it takes seconds if requests fail. */
  #probe: { readonly result: Promise<Probed>; hasEnded: boolean } | null = null;
  readonly #checksHealth: boolean;
  readonly #marksGaps: boolean;

  constructor(cluster: Cluster, db: Db | null, options: FollowOptions, load?: LoadTracker) {
    this.#load = load;
    this.#sampler = options.sampler;
    this.#checksHealth = options.checksHealth ?? true;
    this.#marksGaps = options.marksGaps ?? false;
    this.#cluster = cluster;
    this.#db = db;
    const { paths, nodes } = cluster;
    this.#clusterEvents = new ClusterEvents({
      epochMs: this.#epochMs,
      nodes,
      hasServers: cluster.file.servers !== undefined,
      isEtcd: cluster.file.etcd !== undefined,
    });
    this.#file = new Tail({ name: '', path: paths.events });
    this.#passages = new Tail({ name: '', path: paths.passages });
  }

  /** Runs one round and returns the new events, or null if the cluster was removed. */
  async next({ isOnly = false } = {}): Promise<readonly TimelineEvent[] | null> {
    const isFirst = this.#round === 0;
    const needsStatus = this.#probe === null && this.#round >= this.#statusRound;
    this.#round += 1;
    // Sample the replicas before fetching the nodes' events. The events then reach past the time of the
    // samples, so both can be merged in time order.
    const samples = await this.#sampleReplicas();
    const records = await this.#askForRecords(needsStatus);
    const lines = [...this.#file.newLines()].map(wholeLine);
    // Check after reading the lines, because they may belong to a new cluster with the same name.
    if ((needsStatus || lines.length > 0) && !this.#readAgain()) return null;
    const passages = [...this.#passages.newLines()].flatMap((line) => parseEvents(wholeLine(line)));
    const happened = [
      ...this.#recordsIn(records),
      ...this.#translate(lines),
      ...passages,
      ...samples,
    ]
      .map((event) => this.#inOrder(event))
      .sort((a, b) => a.t - b.t);
    const startsAt = happened[0]?.t ?? timelineMs();
    const opening = isFirst ? [this.#openingAt(startsAt)] : [];
    const gap = this.#findGap(isFirst ? startsAt : Math.min(startsAt, this.#watchedAt));
    const events = [...opening, ...gap, ...happened].filter((event) => this.#isNews(event));
    // What a probe has seen before a gap, or before a node or a fault changed, is out of date.
    if (gap.length > 0 || events.some(outdatesHealth)) {
      this.#probe = null;
      this.#statusRound = 0;
    }
    // The first round waits for its probe, which gets the time of its start. Otherwise all that happens
    // meanwhile would be moved to its end. A check of the health would make that time untrue.
    const t = Math.max(timelineMs(), events.at(-1)?.t ?? this.#lastAt);
    if (needsStatus) this.#startProbe(this.#checksHealth && (isOnly || !isFirst));
    const probed = await this.#takeProbe(isFirst);
    if (probed !== null) events.push(...this.#corrections(probed, t, isFirst));
    this.#lastAt = events.at(-1)?.t ?? this.#lastAt;
    this.#watchedAt = timelineMs();
    for (const event of events) this.#sampler?.onEvent(event);
    return events;
  }

  /** Runs one round, and a second one if the first found keys whose replicas have not been sampled yet. */
  async catchUp(): Promise<readonly TimelineEvent[]> {
    const events = (await this.next({ isOnly: true })) ?? [];
    return this.#sampler?.hasNewKeys ? [...events, ...((await this.next()) ?? [])] : events;
  }

  /**
   * Returns the final events for a cluster that was deleted. Its event history was deleted with it, so every
   * node that was not already down is reported as stopped now.
   */
  removal(): readonly TimelineEvent[] {
    const t = timelineMs();
    const stopped = this.#clusterState.sortedNodes
      .filter(({ condition }) => !['stopped', 'killed', 'crashed'].includes(condition))
      .map(({ name }) => conditionOf(t, name, 'stopped'));
    return [...stopped, { t, kind: 'removal' }];
  }

  /** Begins a gap at `t` if this is the first round, or if the process was suspended since the last one. */
  #findGap(t: number): readonly TimelineEvent[] {
    if (!this.#marksGaps || timelineMs() < this.#watchedAt + silentMsMax) return [];
    this.#isInGap = true;
    return [{ t, kind: 'gap', phase: 'start' }];
  }

  /** With `isPatient`, the running nodes get a second attempt. */
  async #askForRecords(isPatient: boolean): Promise<readonly NodeAnswer<Records>[]> {
    const db = this.#db;
    if (db === null) return [];
    const since = this.#since;
    const first = await db.records(since);
    const isLate = ({ ok, node }: NodeAnswer<Records>) =>
      !ok && isRunning(this.#cluster.paths, node);
    if (!isPatient || !first.some(isLate)) return first;
    const second = await db.records(since, { timeoutMs: retryMs });
    return first.map((each) => second.find(({ ok, node }) => ok && node === each.node) ?? each);
  }

  #startProbe(hasHealth: boolean): void {
    const asked =
      this.#db === null
        ? readStatus(this.#cluster).then((report) => ({ report, answers: [] }))
        : probeWithStatuses(this.#cluster, this.#db, hasHealth);
    const result = asked.then((found) => ({ ...found, hasHealth }));
    const probe = { result, hasEnded: false };
    const end = () => {
      probe.hasEnded = true;
    };
    result.then(end, end);
    this.#probe = probe;
    this.#statusRound = this.#round + (hasHealth === this.#checksHealth ? roundsPerStatus : 0);
  }

  async #takeProbe(waits: boolean): Promise<Probed | null> {
    const probe = this.#probe;
    if (probe === null || !(waits || probe.hasEnded)) return null;
    this.#probe = null;
    return probe.result;
  }

  /** Samples the replicas. A node that does not respond keeps its last sample. */
  async #sampleReplicas(): Promise<readonly ReplicaEvent[]> {
    const db = this.#db;
    const sampler = this.#sampler;
    if (db === null || sampler === undefined) return [];
    const t = timelineMs();
    const ended = sampler.chooseKeys(t);
    const samples = sampler.keys.map(async (key) =>
      (await db.replicas(key, { truncate: true })).flatMap((each) =>
        each.ok ? sampler.onSample(rounded(t + each.tookMs), each.node, key, each.answer) : [],
      ),
    );
    return [...ended, ...(await Promise.all(samples)).flat()];
  }

  #openingAt(t: number): TimelineEvent {
    const { name, settings, etcd } = this.#cluster.file;
    const partitions = this.#db === null ? 0 : settings.partitions;
    return {
      t,
      kind: 'opening',
      source: 'live',
      cluster: name,
      epochMs: this.#epochMs,
      partitions,
      consensus: consensusOf(this.#cluster),
      ...(etcd && { etcd: etcd.isAttached ? 'attached' : 'started' }),
    };
  }

  /**
   * The time from which to request events: the oldest point up to which some node's events were fetched.
   * Nodes that have been silent for long are ignored, or we would fetch the same old events again and again.
   */
  get #since(): number {
    const known = this.#cluster.nodes.map((node) => this.#untilOf(node));
    const latest = Math.max(...known);
    return Math.min(...known.filter((until) => until >= latest - silentMsMax));
  }

  /** Clamps an event's time to keep the order, because events arrive late and clocks may be ahead. */
  #inOrder(event: TimelineEvent): TimelineEvent {
    const t = Math.min(Math.max(event.t, this.#lastAt), timelineMs());
    return t === event.t ? event : { ...event, t };
  }

  /**
   * Returns the time up to which a node's events have been fetched. For a node that first responds after the
   * first round, older events are skipped, because the timeline would show them as happening now.
   */
  #untilOf(node: string): number {
    return this.#until.get(node) ?? (this.#round > 1 ? this.#began : 0);
  }

  #recordsIn(answers: readonly NodeAnswer<{ until: number; text: string }>[]): TimelineEvent[] {
    return answers.flatMap((answer) => {
      if (!answer.ok) return [];
      const since = this.#untilOf(answer.node);
      const { until, text } = answer.answer;
      this.#until.set(answer.node, until);
      return parseEvents(text).filter(({ t }) => t >= since);
    });
  }

  #translate(lines: readonly string[]): TimelineEvent[] {
    // Recompute the offset each time, because the wall clock may have been changed.
    this.#clusterEvents.epochMs = wallMs() - timelineMs();
    const events = lines.flatMap((line) => parseEvent(line) ?? []);
    const happened = events.flatMap((event) => this.#clusterEvents.translate(event));
    return [...happened, ...this.#clusterEvents.expire(timelineMs())];
  }

  /** Rereads cluster.json, because members may change. Returns false if the cluster is gone. */
  #readAgain(): boolean {
    try {
      this.#cluster = rereadCluster(this.#cluster);
    } catch (cause) {
      if (cause instanceof DsysError && cause.code === 'cluster-not-found') return false;
      throw cause;
    }
    this.#clusterEvents.nodes = this.#cluster.nodes;
    return true;
  }

  /** Events that make the cluster state equal to the status. */
  #corrections(
    { report, answers, hasHealth }: Probed,
    t: number,
    isFirst: boolean,
  ): readonly TimelineEvent[] {
    const { nodes, redis } = report;
    const events = [
      ...nodes.map(({ name, state }) => conditionOf(t, name, this.#refine(name, state))),
      ...answers.flatMap((status) => eventsOf(status, t)),
      ...serverRoles(nodes, t),
      this.#gatewayEvent(redis, t),
    ].filter((event) => !this.#clusterState.shows(event));
    const before = this.#differences;
    const nameOf = (event: TimelineEvent): string => JSON.stringify({ ...event, t: 0 });
    this.#differences = new Set(events.map(nameOf));
    const hasRecords = this.#db !== null;
    const isCatchingUp = isFirst || this.#isInGap;
    const lasting = events.filter(
      (event) =>
        isCatchingUp ||
        before.has(nameOf(event)) ||
        (!hasRecords && event.kind === 'role') ||
        this.#endsSilence(event),
    );
    // For a user's servers, the health would only repeat the conditions of the nodes.
    if (hasRecords && hasHealth) lasting.push(healthEvent(report, t));
    if (hasRecords) lasting.push(...memberEvents(report, t));
    if (kindOf(this.#cluster) === 'raft') {
      const running = nodes.filter(({ state }) => !isDown(state)).map(({ name }) => name);
      lasting.push(...this.#placement.onReport(report, t));
      lasting.push(...(this.#load?.onStatuses(answers, running, t) ?? []));
    }
    const news = lasting.filter((event) => this.#isNews(event));
    const end = this.#isInGap ? [{ t, kind: 'gap', phase: 'end' } as const] : [];
    this.#isInGap = false;
    return [...(isFirst ? news.map(asInitial) : news), ...end];
  }

  /** No record will tell that an unreachable node responds again, so there is nothing to wait for. */
  #endsSilence(event: TimelineEvent): boolean {
    if (event.kind !== 'condition' || event.condition !== 'up') return false;
    return this.#clusterState.nodes.get(event.node)?.condition === 'unreachable';
  }

  /** A status takes a young process that is silent for a starting one, but here it was seen to run. */
  #refine(node: string, state: NodeState): NodeState {
    const before = this.#clusterState.nodes.get(node)?.condition;
    return state === 'starting' && (before === 'up' || before === 'unreachable')
      ? 'unreachable'
      : state;
  }

  #gatewayEvent(redis: ClusterReport['redis'], t: number): TimelineEvent {
    const address = redis?.address ?? this.#clusterState.gateway?.address ?? '';
    return { t, kind: 'gateway', address, condition: redis?.state ?? 'stopped' };
  }

  /** Applies the event, or returns false if the state already has it, as when two sources report it. */
  #isNews(event: TimelineEvent): boolean {
    if (event.kind === 'condition' && event.condition === 'up') this.#removed.delete(event.node);
    // A report that began before a node had left still lists it as a member.
    const node = event.kind === 'member' ? event.name : 'node' in event ? event.node : null;
    if (this.#removed.has(node ?? '') || this.#clusterState.shows(event)) return false;
    if (event.kind === 'condition' && event.condition === 'removed') this.#removed.add(event.node);
    this.#clusterState.apply(event);
    return true;
  }
}

function healthEvent(report: ClusterReport, t: number): TimelineEvent {
  const { health, healthReason, nodes } = report;
  const crashHints = nodes.flatMap(({ name, crash }) =>
    crash?.hint ? `${name}: ${crash.hint}` : [],
  );
  const steps = recoverySteps(report);
  return { t, kind: 'health', health, healthReason, steps: steps.length > 0 ? steps : crashHints };
}

function memberEvents({ nodes, consensus }: ClusterReport, t: number): TimelineEvent[] {
  return nodes.map(({ name, address, labels, keys }) => {
    const lag = consensus.nodes.find((each) => each.name === name)?.lag ?? null;
    return { t, kind: 'member', name, address, labels, keys, lag };
  });
}

/** Everything that a status says, as events. */
function eventsOf({ node, groups, peers }: NodeStatus, t: number): readonly NodeRecord[] {
  return [
    ...groups.map(
      ({ group, role, term, leader }) =>
        ({ t, kind: 'role', node, group, role, term, leader }) as const,
    ),
    ...peers.flatMap(({ node: peer, belief, connected: isConnected }): NodeRecord[] => [
      { t, kind: 'belief', node, peer, belief },
      { t, kind: 'link', node, peer, isConnected },
    ]),
  ];
}

/** The current time, on the clock that the nodes use for their events. */
export function timelineMs(): number {
  return rounded(monotonicMs());
}
