// `dsys up` creates or resumes a cluster and returns when it is ready. Faults outlast `dsys down`; if they
// keep the cluster from getting ready, it is enough that the nodes run. If `up` fails, it kills the processes
// that it started and deletes a new cluster. But if one node of an existing cluster cannot start, the others
// keep running, because they are needed to repair it.

import type { Db } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { clusterPaths } from '../../../foundation/home/home.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { applicationNodes } from '../../servers/application.ts';
import { waitForServersDespiteFaults } from '../../servers/readiness.ts';
import { setUpServers, startInOrder } from '../../servers/start-services.ts';
import { type Cluster, moveCluster, readCluster } from '../cluster.ts';
import { connectTo } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { diagnosed } from '../faults/cluster-facts.ts';
import { withStartLock, withUpLock } from '../lock-files.ts';
import { tryToRecoverWrites } from '../membership/leave.ts';
import { blockSize } from '../ports/port-blocks.ts';
import { withKeptLogs } from '../processes/kept-logs.ts';
import { liveProcess } from '../processes/node-process.ts';
import { hasProxy, stopIdleProxy } from '../processes/proxy-process.ts';
import { gatewayReport, startGateway } from '../processes/redis-gateway.ts';
import { probeCluster, reportOfResponses } from '../status/probe.ts';
import type { ClusterReport } from '../status/report.ts';
import type { WaitProgress } from '../wait-until.ts';
import { createCluster, makeHome, removeCluster } from './create.ts';
import {
  isFailureOfOneNode,
  killStarted,
  removedAtStart,
  type StartedNode,
  startNodes,
  waitUntilListening,
  waitUntilReady,
} from './start.ts';
import { nameAndConfig, planUp, type UpOptions, type UpPlan } from './up-plan.ts';

export interface UpResult {
  readonly plan: UpPlan;
  readonly pids: Readonly<Record<string, number>>;
  readonly elapsedMs: number;
  /** Nodes that the control group removed while they were down. */
  readonly removed: readonly string[];
  /** The cluster's status, or null if the command did not wait for it to become ready. */
  readonly report: ClusterReport | null;
  /** False if the command did not wait, or if faults keep the cluster from becoming ready. */
  readonly isReady: boolean;
}

type Reached = Pick<UpResult, 'report' | 'isReady'>;

const notAwaited: Reached = { report: null, isReady: false };

const triesMax = 3;

/**
 * Runs `work` with a plan while holding the cluster's `up` lock. A second `up` waits for the first
 * and then plans with its result.
 */
export async function withPlan<Result>(
  options: UpOptions,
  work: (plan: UpPlan) => Promise<Result>,
): Promise<Result> {
  const { name } = await nameAndConfig(options);
  const paths = clusterPaths(name);
  makeHome(paths);
  // Pass the name that was resolved above, so that the plan is for the cluster whose lock we hold. Resolving
  // it again could give another name, if another command has created a cluster meanwhile.
  const plan = () => planUp({ ...options, name });
  return withUpLock(paths, options.limit, async () => work(await plan()));
}

/**
 * Executes the plan. If another cluster has taken the ports meanwhile, tries the next free block,
 * unless the user chose the ports.
 */
export async function executePlan(
  plan: UpPlan,
  {
    options,
    progress,
    again = () => planUp({ ...options, name: plan.name }),
  }: {
    readonly options: UpOptions;
    readonly progress: WaitProgress;
    /** Creates a new plan for another attempt. */
    readonly again?: () => Promise<UpPlan>;
  },
): Promise<UpResult> {
  let current = plan;
  for (let tries = 1; ; tries++) {
    try {
      return await tryUp(current, options, progress);
    } catch (cause) {
      const mayMove = plan.create !== null && options.basePort === undefined && tries < triesMax;
      if (!mayMove || !lostPortRace(cause)) throw cause;
      current = await again();
    }
  }
}

async function tryUp(plan: UpPlan, options: UpOptions, progress: WaitProgress): Promise<UpResult> {
  const startedAt = monotonicMs();
  progress.done(portsLine(plan));
  const attempt = { plan, cluster: await clusterFor(plan), progress, startedAt, ...options };
  return startAndWait(attempt);
}

async function clusterFor({ name, create, isMove, basePort }: UpPlan): Promise<Cluster> {
  if (create !== null) return createCluster(create);
  const paths = clusterPaths(name);
  return isMove ? moveCluster(paths, basePort) : readCluster(paths);
}

interface Attempt extends UpOptions {
  readonly plan: UpPlan;
  readonly cluster: Cluster;
  readonly progress: WaitProgress;
  readonly startedAt: number;
}

async function startAndWait(attempt: Attempt): Promise<UpResult> {
  const { plan, cluster, limit, progress } = attempt;
  const started: StartedNode[] = [];
  try {
    progress.begin(`starting ${nodesText(plan.start.length)}`);
    const start = (nodes: readonly string[]) => startNodes(cluster, nodes, started, limit);
    await (cluster.file.servers
      ? startInOrder(cluster, { nodes: plan.start, isNew: plan.create !== null }, limit, start)
      : start(plan.start));
    const pids = Object.fromEntries(started.map(({ name, record }) => [name, record.pid]));
    const shown = Object.values(pids).join(' ');
    const isOnlyProxy = started.length === 0 && hasProxy(cluster);
    const spawned = `${nodesText(started.length)} spawned (pids ${shown})`;
    progress.done(timed(isOnlyProxy ? 'the proxy runs' : spawned, attempt));
    recordEvent(cluster.paths, { kind: plan.create ? 'up' : 'resume', detail: { pids } });
    const { report, isReady } = await waitFor(attempt, started);
    await serveRedis(attempt);
    const elapsedMs = monotonicMs() - attempt.startedAt;
    // Find the nodes that were removed from the cluster. Prefer the report, because `removedAtStart` only
    // sees nodes that have already exited.
    const without = report?.membership.removed ?? removedAtStart(cluster, started);
    await Promise.all(without.map((node) => tryToRecoverWrites(cluster, node, progress.warn)));
    const redis = gatewayReport(cluster.paths);
    return {
      plan,
      pids,
      elapsedMs,
      removed: without,
      report: report && { ...report, redis },
      isReady,
    };
  } catch (cause) {
    const diagnosis = diagnosed(cluster, cause);
    const keepsRunning = plan.create === null && !attempt.foreground && isFailureOfOneNode(cause);
    if (!keepsRunning) await killStarted(cluster, started);
    await stopIdleProxy(cluster);
    if (plan.create === null) throw diagnosis;
    const failure = cluster.file.servers ? withKeptLogs(cluster, cause) : cause;
    await removeUnused(cluster);
    throw failure;
  }
}

async function serveRedis(attempt: Attempt): Promise<void> {
  const { plan, cluster, progress } = attempt;
  if (plan.redis === null) return;
  progress.begin('starting the Redis gateway');
  const { port } = await startGateway(cluster, plan.redis);
  progress.done(timed(`Redis clients can use 127.0.0.1:${port}`, attempt));
}

/** Deletes the cluster, unless another command has started its nodes meanwhile. */
async function removeUnused(cluster: Cluster): Promise<void> {
  const { paths, nodes } = cluster;
  const remove = async (): Promise<void> => {
    if (nodes.every((node) => liveProcess(paths, node) === null)) removeCluster(paths);
  };
  // On a full disk the lock cannot be created; delete the cluster anyway.
  await withStartLock(paths, remove).catch(remove);
}

async function waitFor(attempt: Attempt, started: readonly StartedNode[]): Promise<Reached> {
  const { cluster, limit, progress } = attempt;
  if (attempt.wait === 'none') return notAwaited;
  progress.begin('waiting for the nodes to listen');
  if (cluster.file.servers !== undefined) {
    const isReady = await waitForServersDespiteFaults(cluster, cluster.nodes, limit);
    // A cluster with an application was set up before that started.
    if (attempt.plan.create !== null && applicationNodes(cluster.file.servers).length === 0)
      await setUpServers(cluster, limit);
    progress.done(
      timed(`${nodesText(cluster.nodes.length)} ${isReady ? 'ready' : 'running'}`, attempt),
    );
    return { report: await probeCluster(cluster, null), isReady };
  }
  // Connect now, so that the client library loads while the nodes are still starting.
  const db = await connectTo(cluster);
  try {
    await waitUntilListening(cluster, started, limit);
    if (attempt.wait === 'listening') return notAwaited;
    progress.begin('waiting for leaders');
    return await waitForLeaders(attempt, started, db);
  } finally {
    await db.close();
  }
}

async function waitForLeaders(
  attempt: Attempt,
  started: readonly StartedNode[],
  db: Db,
): Promise<Reached> {
  const { cluster, limit, progress } = attempt;
  const { answers, isReady } = await waitUntilReady(cluster, { db, started, limit });
  const report = await reportOfResponses(cluster, db, answers);
  const { algorithm, control, partitions } = report.consensus;
  const led = partitions.filter((partition) => partition.leader !== null).length;
  const share = `${led} ${led === 1 ? 'partition' : 'partitions'} led`;
  const done =
    algorithm === 'pbft'
      ? `primary ${control.leader} (view ${control.term})`
      : `leader ${control.leader} (term ${control.term}), ${share}`;
  if (control.leader !== null) progress.done(timed(done, attempt));
  else progress.warn(timed(`no ${algorithm === 'pbft' ? 'primary' : 'leader'} responds`, attempt));
  return { report, isReady };
}

/** Did the start fail because another program took a port after it was checked? */
function lostPortRace(cause: unknown): boolean {
  if (!(cause instanceof DsysError) || cause.code !== 'start-failed') return false;
  const { exit } = cause.details;
  return typeof exit === 'object' && exit !== null && 'code' in exit && exit.code === 'port-busy';
}

/** Says which ports were found free. The ports of nodes that were already running are not checked. */
function portsLine({ basePort, nodes, start }: UpPlan): string {
  if (start.length < nodes) return `ports of ${start.join(', ')} free`;
  return `ports ${basePort}–${basePort + blockSize(nodes) - 1} free`;
}

function nodesText(count: number): string {
  return count === 1 ? '1 node' : `${count} nodes`;
}

function timed(text: string, attempt: Attempt): string {
  const seconds = ((monotonicMs() - attempt.startedAt) / 1000).toFixed(1);
  return `${text.padEnd(46)} ${seconds} s`;
}
