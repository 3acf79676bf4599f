// Waits for dsys nodes and etcd servers: until they listen, until they respond, and until the cluster is
// ready. If a node exits meanwhile, the error has its reason and its last log lines.

import type { NodeStatus } from '../../core/model/status.ts';
import type { Db } from '../../database/client/api.ts';
import { type GroupView, groupViews } from '../../database/status/group-views.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { count } from '../../foundation/phrases.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { Cluster } from '../cluster.ts';
import { connectTo, withConnection } from '../connection.ts';
import {
  clientDelayMs,
  hasSevereFaults,
  limitDuringFaults,
  nodesWithoutClients,
} from '../faults/start-limits.ts';
import { lastLines, loadedPercent } from '../processes/logs.ts';
import { type ExitRecord, readExitRecord, recordedProcess } from '../processes/processes.ts';
import { isListening } from '../processes/proxy-process.ts';
import { exitReason, readableLines, reasonLines } from '../status/failed-operations.ts';
import { assertNotRefused, probeCluster } from '../status/probe.ts';
import type { ClusterReport } from '../status/report.ts';
import {
  assertNotInterrupted,
  growingTimeout,
  notReady,
  type WaitLimit,
  waitUntil,
} from '../wait-until.ts';
import type { StartedNode } from './node-manager.ts';

const pollMs = 10;
const shownLines = 8;

/** Resolves when every node has logged that it started. */
export async function waitUntilListening(
  cluster: Cluster,
  nodes: readonly StartedNode[],
  limit: WaitLimit,
): Promise<void> {
  const pending = new Set(nodes);
  const shown = new Map<StartedNode, string>();
  const showLoading = (node: StartedNode): void => {
    const percent = loadedPercent(nodePaths(cluster.paths, node.name), node.record);
    const text = `${node.name} is loading its data: ${percent}%`;
    if (percent === null || shown.get(node) === text) return;
    shown.set(node, text);
    limit.onProgress?.(text);
  };
  const done = await waitUntil({
    ...limit,
    everyMs: pollMs,
    ask: () => {
      for (const node of pending) if (hasStarted(node) || isGone(node)) pending.delete(node);
      for (const node of pending) showLoading(node);
      return pending.size === 0 || null;
    },
  });
  assertAlive(cluster, nodes);
  if (done !== null) return;
  const missing = [...pending].map((node) => shown.get(node) ?? notListening(node.name));
  throw notReady(limit, missing, { reason: 'not-listening' });
}

/** Waits until etcd servers listen behind the proxy. A fault may prevent that, which is not an error. */
export async function waitForOwnPorts(
  cluster: Cluster,
  nodes: readonly StartedNode[],
  limit: WaitLimit,
): Promise<void> {
  const shortLimit = limitDuringFaults(cluster, limit);
  const pending = new Set(nodes.map(({ name }) => name));
  const ask = async (): Promise<true | null> => {
    for (const name of pending) if (await isListening(cluster, name)) pending.delete(name);
    assertAlive(cluster, nodes);
    return pending.size === 0 || null;
  };
  await waitUntil({ ...(shortLimit ?? limit), everyMs: pollMs, ask });
  if (pending.size > 0 && shortLimit === null)
    throw notReady(limit, [...pending].map(notListening), { reason: 'not-listening' });
}

function notListening(node: string): string {
  return `${node} is not listening`;
}

/**
 * Resolves to true when the cluster is ready. Nodes that turn out to have been removed from
 * the cluster are ignored. While faults may prevent readiness, it resolves after a short time in any case.
 */
export async function waitForLeaders(
  cluster: Cluster,
  options: { readonly db: Db; readonly started: readonly StartedNode[]; readonly limit: WaitLimit },
): Promise<boolean> {
  const { db, started, limit } = options;
  const { partitions } = cluster.file.settings;
  const readiness = new Readiness({ nodes: cluster.nodes, partitions });
  const shortLimit = limitDuringFaults(cluster, limit);
  const isSevere = hasSevereFaults(cluster);
  // A node that exited because a fault filled its disk stays down, even if that fault has since expired.
  const hasLostNode = () => started.some((node) => hasExitedForFullDisk(cluster, node));
  const queryMs = growingTimeout(responseMs, (shortLimit ?? limit).timeoutMs);
  let missing: string[] = [];
  const ask = async (): Promise<true | null> => {
    assertAlive(cluster, started);
    const answers = await liveStatuses(cluster, db, queryMs());
    missing = readiness.missing(answers, removedAtStart(cluster, started));
    if (hasLostNode() && shortLimit === null) return true;
    // During a severe fault, wait only until every group has a leader.
    return (isSevere ? readiness.leaderless(answers) : missing.length) === 0 || null;
  };
  await waitUntil({ ...(shortLimit ?? limit), everyMs: pollMs, ask });
  assertNotInterrupted(limit);
  if (hasLostNode()) return false;
  if (missing.length === 0) return !hasSevereFaults(cluster);
  if (shortLimit === null) throw notReady(limit, missing);
  const haveFaultsEnded = limitDuringFaults(cluster, limit) === null;
  return haveFaultsEnded && waitForLeaders(cluster, options);
}

function hasStarted({ record, tail }: StartedNode): boolean {
  const own = `"pid":${record.pid}`;
  for (const { line } of tail.newLines()) {
    if (line.includes(' node-started ') && line.includes(own)) return true;
  }
  return false;
}

/** Nodes that exited because they are no longer members. */
export function removedAtStart(cluster: Cluster, nodes: readonly StartedNode[]): string[] {
  return nodes.filter((node) => wasRemoved(cluster, node)).map(({ name }) => name);
}

function wasRemoved(cluster: Cluster, node: StartedNode): boolean {
  return isGone(node) && exitOf(cluster, node)?.code === 'member-removed';
}

function hasExitedAsExpected(cluster: Cluster, node: StartedNode): boolean {
  return wasRemoved(cluster, node) || hasExitedForFullDisk(cluster, node);
}

function hasExitedForFullDisk(cluster: Cluster, node: StartedNode): boolean {
  return node.hasFullDisk && isGone(node) && exitOf(cluster, node)?.code === 'disk-full';
}

export function isGone({ record }: StartedNode): boolean {
  return recordedProcess(record).condition === 'gone';
}

/** The exit record, if this process wrote it. */
function exitOf({ paths }: Cluster, { name, record }: StartedNode): ExitRecord | null {
  const exit = readExitRecord(nodePaths(paths, name));
  return exit?.pid === record.pid ? exit : null;
}

export function assertAlive(cluster: Cluster, nodes: readonly StartedNode[]): void {
  const ended = nodes.find((node) => isGone(node) && !hasExitedAsExpected(cluster, node));
  if (ended !== undefined) throw startFailed(cluster, ended);
}

function startFailed(cluster: Cluster, node: StartedNode): DsysError {
  const { name } = node;
  const paths = nodePaths(cluster.paths, name);
  const ending = lastLines(paths.log, reasonLines);
  const lines = readableLines(ending, shownLines);
  const exit = exitOf(cluster, node);
  const known = exit ?? exitReason(ending, paths.root);
  const reason = known?.message ?? 'its process exited without a message';
  const shown = lines.length === 0 ? [] : [`\n  last lines of ${paths.log}:`, ...lines];
  return new DsysError({
    code: 'start-failed',
    message: `${name} did not start: ${reason}${shown.join('\n    ')}`,
    hint: known?.hint || advice`${dsys`doctor`} checks this machine`,
    details: { node: name, exit, log: paths.log, lastLines: lines },
  });
}

/**
 * Waits until the nodes respond. Skips nodes that were removed, and nodes that a fault stops or hides from
 * clients.
 */
export async function waitUntilResponding(
  cluster: Cluster,
  started: readonly StartedNode[],
  timeoutMs: number,
): Promise<void> {
  const db = await connectTo(cluster);
  const queryMs = growingTimeout(responseMs, timeoutMs);
  const answered = new Set<string>();
  const silentNodes = (): string[] => {
    const hidden = nodesWithoutClients(cluster);
    return started
      .filter((node) => !hasExitedAsExpected(cluster, node))
      .map(({ name }) => name)
      .filter((name) => !answered.has(name) && !hidden.includes(name));
  };
  try {
    const ask = async (): Promise<true | null> => {
      assertAlive(cluster, started);
      for (const status of await liveStatuses(cluster, db, queryMs())) answered.add(status.node);
      return silentNodes().length === 0 || null;
    };
    if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs })) !== null) return;
  } finally {
    await db.close();
  }
  const silent = silentNodes().join(', ');
  throw new DsysError({
    code: 'not-ready',
    message: `${silent} did not answer within ${formatDuration(timeoutMs)}`,
    hint: advice`see its log: ${dsys`logs ${silentNodes()}`}`,
    details: { nodes: silentNodes() },
  });
}

// A cluster is ready when every node answers and is connected to all others, and every group has a
// leader that has committed the no-op entry of its term.

interface ReadinessPlan {
  readonly nodes: readonly string[];
  /** The number of partitions, not counting the control group. */
  readonly partitions: number;
}

export class Readiness {
  readonly #plan: ReadinessPlan;
  /**
   * For each group, the term and last log index of its leader when we first saw that leader. A new leader
   * begins its term with a no-op entry, which is committed once the commit index reaches this index.
   */
  readonly #noops = new Map<number, { readonly term: number; readonly index: number }>();

  constructor(plan: ReadinessPlan) {
    this.#plan = plan;
  }

  /** What is still missing according to these statuses; nodes in `without` are ignored. */
  missing(answers: readonly NodeStatus[], without: readonly string[] = []): string[] {
    const answered = new Set(answers.map((answer) => answer.node as string));
    const nodes = this.#plan.nodes.filter((node) => !without.includes(node));
    const silent = nodes.filter((node) => !answered.has(node));
    const groups = this.#plan.partitions + 1;
    const leaderless = this.leaderless(answers);
    return [
      ...silent.map((node) => `${node} is not answering`),
      ...answers.flatMap((answer) => lostPeers(answer, nodes)),
      ...(leaderless === 0 ? [] : [`${leaderless} of ${groups} groups have no leader`]),
    ];
  }

  /** The number of groups without a leader that has committed its no-op entry. */
  leaderless(answers: readonly NodeStatus[]): number {
    const views = groupViews(answers, this.#plan.partitions + 1);
    return views.filter((view, group) => !this.#hasCommitted(view, group)).length;
  }

  #hasCommitted(view: GroupView, group: number): boolean {
    const leading = view.leader === null ? undefined : view.reports.get(view.leader);
    if (leading === undefined) return false;
    const known = this.#noops.get(group);
    if (known?.term === leading.term) return leading.commitIndex >= known.index;
    this.#noops.set(group, { term: leading.term, index: leading.lastIndex });
    return leading.commitIndex >= leading.lastIndex;
  }
}

const responseMs = 100;

async function liveStatuses(cluster: Cluster, db: Db, queryMs: number): Promise<NodeStatus[]> {
  const answers = await db.nodes({ timeoutMs: queryMs + clientDelayMs(cluster) });
  // Waiting does not help if etcd wants a password.
  if (cluster.file.etcd && !answers.some(({ ok }) => ok)) assertNotRefused(answers);
  return answers.flatMap((answer) => (answer.ok ? [answer.answer] : []));
}

function lostPeers(status: NodeStatus, nodes: readonly string[]): string[] {
  return status.peers
    .filter((peer) => !peer.connected && nodes.includes(peer.node))
    .map((peer) => `${status.node} is not connected to ${peer.node}`);
}

const responsePollMs = 25;

/**
 * Resolves to true when no node is starting and every partition has a leader. While faults may prevent
 * that, it resolves to false after a short time.
 */
export async function waitUntilAvailable(cluster: Cluster, limit: WaitLimit): Promise<boolean> {
  const shortLimit = limitDuringFaults(cluster, limit);
  const isSevere = hasSevereFaults(cluster);
  return withConnection(cluster, async (db) => {
    let missing: string[] = [];
    const ask = async (): Promise<true | null> => {
      const report = await probeCluster(cluster, db);
      missing = missingIn(report);
      if (missing.length > 0) assertEnoughRun(report.nodes, report.consensus.quorum);
      return isSevere || missing.length === 0 || null;
    };
    await waitUntil({ ...(shortLimit ?? limit), everyMs: responsePollMs, ask });
    if (missing.length > 0 && shortLimit === null) throw notReady(limit, missing);
    assertNotInterrupted(limit);
    return missing.length === 0 && !isSevere;
  });
}

/** What prevents the cluster from being used. */
export function missingIn({ nodes, data }: ClusterReport): string[] {
  const starting = nodes.filter((node) => node.state === 'starting');
  return [
    ...starting.map((node) => `${node.name} is starting`),
    ...(data.unavailable > 0
      ? [`${count(data.unavailable, 'partition has', 'partitions have')} no leader`]
      : []),
  ];
}

/** Throws if so many nodes are paused that the others are not a quorum. */
export function assertEnoughRun(nodes: ClusterReport['nodes'], quorum: number): void {
  const paused = nodes.filter(({ state }) => state === 'paused').map(({ name }) => name);
  if (nodes.length - paused.length < quorum) throw nodesPaused(paused);
}

export function nodesPaused(names: readonly string[]): DsysError {
  return new DsysError({
    code: 'not-ready',
    message: `the cluster is not ready: ${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} paused`,
    hint: advice`resume ${names.length === 1 ? 'it' : 'them'}: ${dsys`resume ${names.join(',')}`}`,
    details: { paused: names },
  });
}
