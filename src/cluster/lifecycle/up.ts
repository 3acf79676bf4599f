// `dsys up` creates or resumes a cluster and returns when it is ready. Faults outlast `dsys down`; if they
// keep the cluster from getting ready, it is enough that the nodes run. If `up` fails, it kills the processes
// that it started and deletes a new cluster. But if one node of an existing cluster cannot start, the others
// keep running, because they are needed to repair it. So do nodes that only need more time.

import { isDeepStrictEqual } from 'node:util';
import { DsysError, dsys } from '../../foundation/errors.ts';
import type { EtcdSettings } from '../../foundation/home/etcd-settings.ts';
import { clusterPaths } from '../../foundation/home/home.ts';
import { count } from '../../foundation/phrases.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { type Cluster, changeCluster, moveCluster, readCluster } from '../cluster.ts';
import { recordEvent } from '../events.ts';
import { diagnosed } from '../faults/cluster-facts.ts';
import { withStartLock, withUpLock } from '../lock-files.ts';
import { tryToRecoverWrites } from '../membership/removed-nodes.ts';
import type { NodeManager, Occasion, Reached, StartedNode } from '../nodes/node-manager.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import { removedAtStart } from '../nodes/store-readiness.ts';
import { blockSize } from '../ports/port-blocks.ts';
import { gatewayReports, startGateway, stopGateway } from '../processes/gateways.ts';
import { withKeptLogs } from '../processes/kept-logs.ts';
import { liveProcess } from '../processes/node-process.ts';
import { hasProxy, stopIdleProxy } from '../processes/proxy-process.ts';
import { protocolTitles } from '../processes/sidecar.ts';
import type { WaitProgress } from '../wait-until.ts';
import { createCluster, makeHome, removeAbandonedScratch, removeCluster } from './create.ts';
import { killStarted, nodesToUndo, noteStillStarting, startNodes } from './start.ts';
import { keepsAddresses, nameAndConfig, planUp, type UpOptions, type UpPlan } from './up-plan.ts';

export interface UpResult extends Reached {
  readonly plan: UpPlan;
  readonly pids: Readonly<Record<string, number>>;
  readonly elapsedMs: number;
  /** Nodes that the control group removed while they were down. */
  readonly removed: readonly string[];
}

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
  return withUpLock(paths, options.limit, async () => {
    await removeAbandonedScratch();
    return work(await plan());
  });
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
  for (const variable of plan.etcd?.ignored ?? [])
    progress.warn(`${variable} is not a setting of etcd, so it is ignored`);
  const before = await clusterFor(plan);
  const cluster = await withEtcdSettings(before, plan.etcd?.settings);
  if (plan.isMove && cluster.file.servers && keepsAddresses(cluster))
    progress.warn('servers that have stored their old addresses may not find each other');
  const manager = (options.managerOf ?? storeManagerOf)(cluster);
  try {
    return await startAndWait({ plan, cluster, manager, progress, startedAt, ...options });
  } catch (cause) {
    // etcd refuses some settings only when it starts. They must not keep the cluster from starting again.
    const isRefused = cause instanceof DsysError && cause.code === 'start-failed';
    if (isRefused && plan.create === null)
      await withEtcdSettings(cluster, before.file.etcd?.settings ?? {});
    throw cause;
  }
}

async function clusterFor({ name, create, isMove, basePort }: UpPlan): Promise<Cluster> {
  if (create !== null) return createCluster(create);
  const paths = clusterPaths(name);
  return isMove ? moveCluster(paths, basePort) : readCluster(paths);
}

async function withEtcdSettings(
  cluster: Cluster,
  settings: EtcdSettings | undefined,
): Promise<Cluster> {
  const { etcd } = cluster.file;
  if (!etcd || !settings || isDeepStrictEqual(settings, etcd.settings ?? {})) return cluster;
  return changeCluster(cluster.paths, (file) => ({
    ...file,
    etcd: { ...etcd, settings },
  }));
}

interface Attempt extends UpOptions {
  readonly plan: UpPlan;
  readonly cluster: Cluster;
  readonly manager: NodeManager;
  readonly progress: WaitProgress;
  readonly startedAt: number;
}

async function startAndWait(attempt: Attempt): Promise<UpResult> {
  const { plan, cluster, manager, limit, progress } = attempt;
  const started: StartedNode[] = [];
  try {
    await attempt.prepare?.(cluster);
    progress.begin(`starting ${count(plan.start.length, 'node')}`);
    for await (const group of manager.groupsToStart(plan.start, occasionOf(plan), limit))
      await startNodes(manager, group, started, limit);
    const pids = Object.fromEntries(started.map(({ name, record }) => [name, record.pid]));
    const shown = Object.values(pids).join(' ');
    const isOnlyProxy = started.length === 0 && hasProxy(cluster);
    const spawned = `${count(started.length, 'node')} spawned (pids ${shown})`;
    progress.done(timed(isOnlyProxy ? 'the proxy runs' : spawned, attempt));
    recordEvent(cluster.paths, { kind: plan.create ? 'up' : 'resume', detail: { pids } });
    const { report, isReady } = await waitFor(attempt, started);
    await startGateways(attempt);
    const elapsedMs = monotonicMs() - attempt.startedAt;
    // Find the nodes that were removed from the cluster. Prefer the report, because `removedAtStart` only
    // sees nodes that have already exited.
    const without = report?.membership.removed ?? removedAtStart(cluster, started);
    await Promise.all(without.map((node) => tryToRecoverWrites(cluster, node, progress.warn)));
    return {
      plan,
      pids,
      elapsedMs,
      removed: without,
      report: report && { ...report, ...gatewayReports(cluster.paths) },
      isReady,
    };
  } catch (cause) {
    const diagnosis = diagnosed(cluster, cause);
    const keepsRunning = plan.create === null && !attempt.foreground;
    await killStarted(cluster, keepsRunning ? nodesToUndo(cluster, started, cause) : started);
    await stopIdleProxy(cluster);
    if (plan.create === null)
      throw noteStillStarting(cluster, started, diagnosis, dsys`up --timeout 10m`);
    const failure = cluster.file.servers ? withKeptLogs(cluster, cause) : cause;
    for (const [protocol] of plan.gateways) await stopGateway(cluster.paths, protocol);
    await removeUnused(cluster);
    throw failure;
  }
}

async function startGateways(attempt: Attempt): Promise<void> {
  const { plan, cluster, progress } = attempt;
  for (const [protocol, port] of plan.gateways) {
    progress.begin(`starting the ${protocolTitles[protocol]} gateway`);
    await startGateway(cluster, protocol, port);
    progress.done(timed(`${protocolTitles[protocol]} clients can use 127.0.0.1:${port}`, attempt));
  }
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
  const { manager, plan, wait, limit, progress } = attempt;
  if (wait === 'none') return { report: null, isReady: false };
  progress.begin('waiting for the nodes to listen');
  return manager.waitUntilReady(started, {
    occasion: occasionOf(plan),
    wait,
    limit,
    progress: {
      begin: (text) => progress.begin(text),
      done: (text) => progress.done(timed(text, attempt)),
      warn: (text) => progress.warn(timed(text, attempt)),
    },
  });
}

function occasionOf({ create }: UpPlan): Occasion {
  return create === null ? 'resume' : 'create';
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

function timed(text: string, attempt: Attempt): string {
  return `${text.padEnd(46)} ${formatDuration(monotonicMs() - attempt.startedAt)}`;
}
