// Starts nodes and waits, first until each one logs that it listens, then until the cluster is
// ready. If a node exits meanwhile, the error has its reason and its last log lines.

import { statSync } from 'node:fs';
import { majority } from '../../../core/model/configuration.ts';
import type { NodeStatus } from '../../../core/model/status.ts';
import type { Db } from '../../../database/client/api.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { nodePaths } from '../../../foundation/home/home.ts';
import { backendNodes } from '../../servers/application.ts';
import { forgetSyncs } from '../../servers/launcher/power-cuts.ts';
import { isServing, waitForServersDespiteFaults } from '../../servers/readiness.ts';
import { startServer } from '../../servers/server-program.ts';
import type { Cluster } from '../cluster.ts';
import { connectTo, withConnection } from '../connection.ts';
import { diagnosed } from '../faults/cluster-facts.ts';
import { faultsIfReadable, hasFaults } from '../faults/faults.ts';
import {
  clientDelayMs,
  hasSevereFaults,
  limitDuringFaults,
  nodesWithoutClients,
} from '../faults/start-limits.ts';
import { withStartLock } from '../lock-files.ts';
import { type GroupView, groupViews } from '../membership/pending-moves.ts';
import { assertPortsFree, portsOfAddresses } from '../ports/port-blocks.ts';
import { spawnEtcd } from '../processes/etcd-program.ts';
import { lastLines } from '../processes/logs.ts';
import { killLeftovers, killProcess, liveProcess, spawnNode } from '../processes/node-process.ts';
import {
  type ExitRecord,
  type PidRecord,
  readExitRecord,
  recordedProcess,
  writeLastAction,
} from '../processes/processes.ts';
import {
  hasProxy,
  namedPorts,
  proxyName,
  readProxyState,
  routesOf,
  startProxy,
  stopIdleProxy,
} from '../processes/proxy-process.ts';
import { Tail } from '../processes/tail.ts';
import { upstreamOf } from '../services/layout.ts';
import { exitReason, readableLines, reasonLines } from '../status/failed-operations.ts';
import { probeCluster } from '../status/probe.ts';
import type { ClusterReport } from '../status/report.ts';
import { assertNotInterrupted, notReady, type WaitLimit, waitUntil } from '../wait-until.ts';

export interface StartedNode {
  readonly name: string;
  readonly record: PidRecord;
  /** Log lines written since the start. */
  readonly tail: Tail;
  /** True if a fault has filled the node's disk, so it is expected to exit. */
  readonly hasFullDisk: boolean;
}

const pollMs = 10;
const shownLines = 8;
const initMsMax = 60_000;

/**
 * Spawns the nodes in parallel, and adds them to `started`, so that the caller has the others if one fails.
 * `limit` applies to the init steps of servers.
 */
export function startNodes(
  cluster: Cluster,
  names: readonly string[],
  started: StartedNode[],
  limit: WaitLimit = { timeoutMs: initMsMax },
): Promise<void> {
  return withStartLock(cluster.paths, () => spawnAll(cluster, names, started, limit));
}

async function spawnAll(
  cluster: Cluster,
  names: readonly string[],
  started: StartedNode[],
  limit: WaitLimit,
): Promise<void> {
  const running = names.filter((name) => liveProcess(cluster.paths, name) !== null);
  if (running.length > 0) throw alreadyStarted(running);
  await killLeftovers(cluster.paths, names);
  await startProxy(cluster);
  const own = names.filter((name) => upstreamOf(cluster, name) === null);
  const spawned = await Promise.allSettled(own.map((name) => startNode(cluster, name, limit)));
  started.push(...spawned.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])));
  const failed = spawned.find((one) => one.status === 'rejected');
  if (failed !== undefined) throw failed.reason;
}

async function startNode(cluster: Cluster, name: string, limit: WaitLimit): Promise<StartedNode> {
  const path = nodePaths(cluster.paths, name).log;
  const offset = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const { etcd, servers } = cluster.file;
  const hasFullDisk = faultsIfReadable(cluster).some(
    ({ effect }) => effect.kind === 'disk-full' && effect.node === name,
  );
  const record = servers
    ? await startServer(cluster, name, limit)
    : await (etcd ? spawnEtcd(cluster, name) : spawnNode(cluster.paths, name));
  return { name, record, tail: new Tail({ name, path }, offset), hasFullDisk };
}

/** Resolves when every node has logged that it started or, for etcd, has responded. */
export async function waitUntilListening(
  cluster: Cluster,
  nodes: readonly StartedNode[],
  limit: WaitLimit,
): Promise<void> {
  const pending = new Set(cluster.file.etcd === undefined ? nodes : []);
  const done = await waitUntil({
    ...limit,
    everyMs: pollMs,
    ask: () => {
      for (const node of pending) if (hasStarted(node) || isGone(node)) pending.delete(node);
      return pending.size === 0 || null;
    },
  });
  assertAlive(cluster, nodes);
  if (done !== null) return;
  const names = [...pending].map((node) => node.name);
  throw notReady(limit, [`${names.join(', ')} are not listening`], { reason: 'not-listening' });
}

/**
 * Resolves to the nodes' statuses when the cluster is ready. Nodes that turn out to have been removed from
 * the cluster are ignored. While faults may prevent readiness, it resolves after a short time in any case.
 */
export async function waitUntilReady(
  cluster: Cluster,
  options: { readonly db: Db; readonly started: readonly StartedNode[]; readonly limit: WaitLimit },
): Promise<{ readonly answers: readonly NodeStatus[]; readonly isReady: boolean }> {
  const { db, started, limit } = options;
  const { partitions } = cluster.file.settings;
  const readiness = new Readiness({ nodes: cluster.nodes, partitions });
  const shortLimit = limitDuringFaults(cluster, limit);
  const isSevere = hasSevereFaults(cluster);
  // A node that exited because a fault filled its disk stays down, even if that fault has since expired.
  const hasLostNode = () => started.some((node) => hasExitedForFullDisk(cluster, node));
  let answers: readonly NodeStatus[] = [];
  let missing: string[] = [];
  const ask = async (): Promise<true | null> => {
    assertAlive(cluster, started);
    answers = await liveStatuses(cluster, db);
    missing = readiness.missing(answers, removedAtStart(cluster, started));
    if (hasLostNode() && shortLimit === null) return true;
    // During a severe fault, wait only until every group has a leader.
    return (isSevere ? readiness.leaderless(answers) : missing.length) === 0 || null;
  };
  await waitUntil({ ...(shortLimit ?? limit), everyMs: pollMs, ask });
  assertNotInterrupted(limit);
  if (hasLostNode()) return { answers, isReady: false };
  if (missing.length === 0) return { answers, isReady: !hasSevereFaults(cluster) };
  if (shortLimit === null) throw notReady(limit, missing);
  const haveFaultsEnded = limitDuringFaults(cluster, limit) === null;
  return haveFaultsEnded ? waitUntilReady(cluster, options) : { answers, isReady: false };
}

/** True if a dsys node or an etcd server failed for a reason of its own, such as its disk. */
export function isFailureOfOneNode(cause: unknown): boolean {
  if (!(cause instanceof DsysError)) return false;
  const { code, details } = cause;
  return code === 'storage-wiped' || (code === 'start-failed' && 'exit' in details);
}

/** Undoes a start. The nodes that were still running then count as stopped, not as crashed. */
export async function killStarted(
  { paths }: Cluster,
  nodes: readonly StartedNode[],
): Promise<void> {
  for (const { name, record } of nodes.filter((node) => !isGone(node)))
    writeLastAction(nodePaths(paths, name), record, { action: 'stop', signal: 'SIGKILL' });
  await Promise.all(nodes.map(({ record }) => killProcess(record)));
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

function isGone({ record }: StartedNode): boolean {
  return recordedProcess(record).condition === 'gone';
}

/** The exit record, if this process wrote it. */
function exitOf({ paths }: Cluster, { name, record }: StartedNode): ExitRecord | null {
  const exit = readExitRecord(nodePaths(paths, name));
  return exit?.pid === record.pid ? exit : null;
}

function assertAlive(cluster: Cluster, nodes: readonly StartedNode[]): void {
  const ended = nodes.find((node) => isGone(node) && !hasExitedAsExpected(cluster, node));
  if (ended !== undefined) throw startFailed(cluster, ended);
}

function alreadyStarted(names: readonly string[]): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `another command has already started ${names.join(', ')}`,
    hint: advice`nothing else to do; see ${dsys`status`}`,
    details: { nodes: names },
  });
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

/** Starts nodes and waits until they respond. Returns their pids. */
export async function bringUp(
  cluster: Cluster,
  names: readonly string[],
  timeoutMs: number,
): Promise<ReadonlyMap<string, number>> {
  await killLeftovers(cluster.paths, names);
  await assertPortsFree(names.flatMap((name) => portsOf(cluster, name)));
  const started: StartedNode[] = [];
  try {
    await startNodes(cluster, names, started);
    await waitUntilBack(cluster, started, timeoutMs);
  } catch (cause) {
    const failure = diagnosed(cluster, cause);
    if (!isFailureOfOneNode(cause)) await killStarted(cluster, started);
    await stopIdleProxy(cluster);
    throw failure;
  }
  return new Map(started.map(({ name, record }) => [name, record.pid]));
}

/**
 * Waits until restarted nodes are back. A server may be unable to become ready without its peers. So if a
 * peer is down or a fault is active, this only waits until the server listens.
 */
async function waitUntilBack(
  cluster: Cluster,
  started: readonly StartedNode[],
  timeoutMs: number,
): Promise<void> {
  const { file, nodes } = cluster;
  const isDisturbed = hasProxy(cluster) && hasFaults(cluster);
  if (file.servers === undefined && !isDisturbed) {
    await waitUntilListening(cluster, started, { timeoutMs });
    return waitUntilResponding(cluster, started, timeoutMs);
  }
  const needed = file.servers === undefined ? nodes : backendNodes(file.servers);
  const isWhole = !isDisturbed && needed.every((node) => isServing(cluster, node));
  const names = started.map(({ name }) => name);
  await waitForServersDespiteFaults(cluster, names, { timeoutMs }, isWhole ? 'ready' : 'listening');
  if (file.servers?.hasPowerCuts) forgetSyncs(cluster, names);
}

/** The ports that must be free before the node starts. */
export function portsOf(cluster: Cluster, name: string): number[] {
  if (upstreamOf(cluster, name) !== null) return [];
  if (liveProcess(cluster.paths, proxyName) !== null) {
    const own = namedPorts(cluster, name).map((port) => port.own);
    const isClosed = readProxyState(cluster.paths)?.down.some((node) => node === name);
    const routes = isClosed ? routesOf(cluster).filter(({ to }) => to === name) : [];
    return [...own, ...routes.map(({ port }) => port)];
  }
  const member = cluster.file.members.find(({ node }) => node === name);
  return member === undefined ? [] : portsOfAddresses(member.addresses);
}

/**
 * Waits until the nodes respond. Skips nodes that were removed, nodes that a fault stops or hides from
 * clients, and etcd servers without a majority.
 */
async function waitUntilResponding(
  cluster: Cluster,
  started: readonly StartedNode[],
  timeoutMs: number,
): Promise<void> {
  const live = cluster.nodes.filter((node) => liveProcess(cluster.paths, node) !== null);
  const isMute = cluster.file.etcd !== undefined && live.length < majority(cluster.nodes.length);
  if (started.length === 0 || isMute) return;
  const db = await connectTo(cluster);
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
      for (const status of await liveStatuses(cluster, db)) answered.add(status.node);
      return silentNodes().length === 0 || null;
    };
    if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs })) !== null) return;
  } finally {
    await db.close();
  }
  const silent = silentNodes().join(', ');
  throw new DsysError({
    code: 'not-ready',
    message: `${silent} did not answer within ${timeoutMs / 1000} s`,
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

async function liveStatuses(cluster: Cluster, db: Db): Promise<NodeStatus[]> {
  const answers = await db.status({ timeoutMs: responseMs + clientDelayMs(cluster) });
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
  if (cluster.file.servers) return waitForServersDespiteFaults(cluster, cluster.nodes, limit);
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
    ...(data.unavailable > 0 ? [`${data.unavailable} partitions have no leader`] : []),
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
