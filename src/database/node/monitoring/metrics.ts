// The metrics of a node, built from counters that it keeps anyway. The default metrics of prom-client are
// not used, because they start a timer that would wake idle nodes a hundred times a second.

import { Counter, Gauge, type Histogram, Registry } from 'prom-client';
import { controlGroup, type GroupId, type NodeId } from '../../../core/model/ids.ts';
import type { GroupStatus, NodeStatus } from '../../../core/model/status.ts';
import type { Node } from '../../../core/node.ts';
import { type Activity, durationBoundsMs, timedShare } from '../../events/operations.ts';
import type { Recorder } from '../../events/recorder.ts';
import type { Loop } from '../loop.ts';

export function metricsOf({
  machine,
  recorder,
  loop,
}: MonitoredNode): readonly (Metric | HistogramMetric)[] {
  const status = machine.status();
  return [
    ...requestMetrics(recorder.activity),
    ...groupMetrics(status.groups, recorder.leaderChanges),
    ...dataMetrics(status),
    ...peerMetrics(status),
    ...costMetrics(loop),
    ...processMetrics(status),
  ];
}

function requestMetrics({ requests, results, durations }: Activity) {
  const { count, sumMs, upTo } = durations;
  return [
    counter('dsys_requests_total', 'Requests of clients, by operation.', by('operation', requests)),
    counter(
      'dsys_results_total',
      'Answers to clients: "ok", or the reason why the request was refused.',
      by('result', results),
    ),
    {
      name: 'dsys_request_duration_seconds',
      help: `Time until the response, of a sample of 1 in ${timedShare} requests.`,
      type: 'histogram',
      count,
      sum: sumMs / 1000,
      upTo: durationBoundsMs.map((ms, at) => [ms / 1000, upTo[at] ?? 0] as const),
    } as const,
  ];
}

const roles = ['leader', 'follower', 'candidate', 'pre-candidate', 'learner'] as const;

/** The control group has the label `control`; partitions have their number. */
function groupMetrics(groups: readonly GroupStatus[], leaderChanges: number): Metric[] {
  const each = (value: (group: GroupStatus) => number): Sample[] =>
    groups.map((status) => {
      const group = status.group === controlGroup ? 'control' : String(status.group);
      return { labels: { group }, value: value(status) };
    });
  const rolesHeld = roles.map((role) => {
    return [role, groups.filter((group) => group.role === role).length] as const;
  });
  const leaderless = groups.filter(({ leader }) => leader === null).length;
  return [
    gauge('dsys_replicas', 'Replicas on this node, by their role in Raft.', by('role', rolesHeld)),
    gauge('dsys_leaderless_replicas', 'Replicas on this node that know no leader.', leaderless),
    counter(
      'dsys_leader_changes_total',
      'How often a replica on this node has had a change of leader.',
      leaderChanges,
    ),
    gauge(
      'dsys_highest_term',
      'Highest Raft term of the groups on this node. Every election increases the term of a group.',
      Math.max(0, ...groups.map(({ term }) => term)),
    ),
    gauge(
      'dsys_commit_index',
      'Index of the last log entry that this node knows to be committed, by group.',
      each(({ commitIndex }) => commitIndex),
    ),
    gauge(
      'dsys_applied_index',
      'Index of the last log entry that this node has applied, by group.',
      each(({ appliedIndex }) => appliedIndex),
    ),
  ];
}

function dataMetrics({ keys, conflicts, pendingOneWrites, transactions }: NodeStatus): Metric[] {
  return [
    gauge('dsys_keys', 'Keys in the replicas on this node.', keys),
    gauge(
      'dsys_conflicts',
      'Concurrent writes with consistency "one", in the replicas on this node.',
      conflicts,
    ),
    gauge(
      'dsys_pending_one_writes',
      'Writes with consistency "one" that this node has accepted and no quorum has yet.',
      pendingOneWrites,
    ),
    gauge(
      'dsys_open_transactions',
      'Transactions that hold locks in partitions led by this node.',
      transactions.length,
    ),
  ];
}

function peerMetrics({ peers, counters }: NodeStatus): Metric[] {
  return [
    gauge(
      'dsys_peer_connected',
      '1 if this node is connected to the other node, else 0.',
      peers.map(({ node: peer, connected }) => ({ labels: { peer }, value: Number(connected) })),
    ),
    gauge(
      'dsys_peer_belief',
      '1 for what this node believes about the other node: alive, suspect, dead, left or unknown.',
      peers.map(({ node: peer, belief }) => ({ labels: { peer, belief }, value: 1 })),
    ),
    counter(
      'dsys_dropped_frames_total',
      'Frames and connections that this node has rejected, by reason.',
      by('reason', Object.entries(counters)),
    ),
  ];
}

function costMetrics({ sent, logWrites }: MonitoredNode['loop']): Metric[] {
  const each = (unit: 'frames' | 'bytes') =>
    by(
      'to',
      Object.entries(sent).map(([to, counts]) => [to, counts[unit]]),
    );
  return [
    counter('dsys_sent_frames_total', 'Frames sent to other nodes and to clients.', each('frames')),
    counter('dsys_sent_bytes_total', 'Size of these frames.', each('bytes')),
    counter(
      'dsys_log_writes_total',
      'Synced writes of the log. Continues after a restart.',
      logWrites,
    ),
  ];
}

/**
 * Metrics without the `dsys_` prefix have the usual names of Node.js programs, so that existing dashboards
 * work.
 */
function processMetrics({ incarnation, uptimeMs }: NodeStatus): Metric[] {
  const { user, system } = process.cpuUsage();
  const { rss, heapUsed } = process.memoryUsage();
  const { active } = performance.eventLoopUtilization();
  return [
    gauge('dsys_incarnation', 'How often this node has been started.', incarnation),
    gauge('dsys_uptime_seconds', 'Time since the start of the node.', uptimeMs / 1000),
    counter(
      'dsys_event_loop_active_seconds_total',
      'Time in which the event loop was not idle.',
      active / 1000,
    ),
    counter('process_cpu_seconds_total', 'CPU time of the process.', (user + system) / 1e6),
    gauge('process_resident_memory_bytes', 'Resident memory of the process.', rss),
    gauge('nodejs_heap_size_used_bytes', 'Used part of the JavaScript heap.', heapUsed),
  ];
}

type Values = number | readonly Sample[];

const counter = (name: string, help: string, values: Values): Metric => {
  return { name, help, type: 'counter', samples: samplesOf(values) };
};

const gauge = (name: string, help: string, values: Values): Metric => {
  return { name, help, type: 'gauge', samples: samplesOf(values) };
};

function samplesOf(values: Values): readonly Sample[] {
  return typeof values === 'number' ? [{ labels: {}, value: values }] : values;
}

/** One sample for each pair. */
function by(label: string, pairs: Iterable<readonly [string, number]>): Sample[] {
  return [...pairs].map(([name, value]) => ({ labels: { [label]: name }, value }));
}

interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

interface Metric {
  /** The name includes the unit, such as `_seconds`. The names of counters end in `_total`. */
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge';
  readonly samples: readonly Sample[];
}

interface HistogramMetric {
  readonly name: string;
  readonly help: string;
  readonly type: 'histogram';
  readonly count: number;
  readonly sum: number;
  /** For each bound, the number of values that are not larger. */
  readonly upTo: readonly (readonly [bound: number, count: number])[];
}

/**
 * Formats metrics in the text format of Prometheus. The node keeps its own counters, so the prom-client
 * objects are created anew for each request.
 */
export async function formatMetrics(
  metrics: readonly (Metric | HistogramMetric)[],
): Promise<{ readonly text: string; readonly type: string }> {
  const registry = new Registry();
  for (const metric of metrics) {
    if (metric.type === 'histogram') registry.registerMetric(histogramOf(metric));
    else add(registry, metric);
  }
  return { text: await registry.metrics(), type: registry.contentType };
}

function add(registry: Registry, { name, help, type, samples }: Metric): void {
  // If there are no samples, declare a dummy label. prom-client prints a value of 0 for a metric that has no
  // labels.
  const labelNames = Object.keys(samples[0]?.labels ?? { none: '' });
  const options = { name, help, labelNames, registers: [registry] };
  const metric = type === 'counter' ? new Counter(options) : new Gauge(options);
  for (const { labels, value } of samples) metric.inc(labels, value);
}

/**
 * Builds a histogram from buckets that are already counted. prom-client's `Histogram` class only accepts
 * single observations, so this returns a plain object with `get`, which is all that the registry needs.
 */
function histogramOf({ name, help, type, count, sum, upTo }: HistogramMetric): Histogram {
  const buckets = [...upTo, ['+Inf', count] as const];
  const values = [
    ...buckets.map(([le, value]) => ({ metricName: `${name}_bucket`, labels: { le }, value })),
    { metricName: `${name}_sum`, labels: {}, value: sum },
    { metricName: `${name}_count`, labels: {}, value: count },
  ];
  const get = async () => ({ name, help, type, values, aggregator: 'sum' });
  return { name, get } as unknown as Histogram;
}

/** What the monitoring of a node reads. Nothing is computed unless there is a request. */
export interface MonitoredNode {
  readonly machine: Pick<Node, 'status'> & {
    replica(group: GroupId): { hasLeftGroup: boolean; isCopy(self: NodeId): boolean } | undefined;
  };
  readonly recorder: Pick<Recorder, 'activity' | 'leaderChanges'>;
  readonly loop: Pick<Loop, 'phase' | 'sent' | 'logWrites'>;
}
