// `dsys rolling-restart` restarts the nodes one at a time, the leader of the control group last.
// Each node must have caught up before the next one is stopped. The command stops at the first
// failure, so at most one node is down.

import type { Db } from '../../database/client/api.ts';
import { groupViews } from '../../database/status/group-views.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { count } from '../../foundation/phrases.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { Cluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { diagnosed } from '../faults/cluster-facts.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import { liveProcess, stopNode } from '../processes/node-process.ts';
import { probeCluster, surveyCluster } from '../status/probe.ts';
import { recoverySteps } from '../status/recovery.ts';
import type { ClusterReport } from '../status/report.ts';
import {
  assertNotInterrupted,
  type WaitLimit,
  type WaitProgress,
  waitFailed,
  waitUntil,
} from '../wait-until.ts';
import { bringUp } from './start.ts';

interface RollingOptions {
  /**
   * Number of nodes to restart before watching the cluster and calling `confirm`; 0 to skip this.
   */
  readonly canary: number;
  /** Wait until the cluster is healthy instead of failing. */
  readonly waitHealthy: boolean;
  /** Applies to each node. */
  readonly limit: WaitLimit;
  /** Called after the canary nodes have been restarted. If it rejects, the command ends. */
  readonly confirm: (done: readonly string[]) => Promise<void>;
}

interface RestartedNode {
  readonly node: string;
  readonly pid: number;
  /** Time from the stop signal until the node responded, and until it had caught up. */
  readonly downMs: number;
  readonly caughtUpMs: number;
}

/** The poll interval is long, because every poll asks every node about every group. */
const pollMs = 150;
const watchMs = 5000;
const statusMs = 1500;
/** How long the cluster may be unhealthy before the restart fails. This allows for an election. */
const unhealthyMsMax = 3000;

export async function restartRolling(
  cluster: Cluster,
  options: RollingOptions,
  progress: WaitProgress,
): Promise<readonly RestartedNode[]> {
  const done: RestartedNode[] = [];
  const nodes = await inOrder(cluster);
  try {
    for (const [index, node] of nodes.entries()) {
      if (options.canary > 0 && index === options.canary) {
        await watchCanaries(cluster, options, progress);
        await options.confirm(done.map((one) => one.node));
      }
      progress.count(`nodes restarted, ${node} next`, index, nodes.length);
      await expectHealthy(cluster, options);
      done.push(await restart(cluster, node, options.limit));
      const { downMs, caughtUpMs } = done.at(-1) ?? { downMs: 0, caughtUpMs: 0 };
      progress.done(
        `${node} restarted: down ${formatDuration(downMs)}, caught up after ${formatDuration(caughtUpMs)}`,
      );
    }
  } catch (cause) {
    throw stopped(diagnosed(cluster, cause), done, nodes);
  }
  return done;
}

/** Restarts the leader of the control group last, so that leadership moves only once. */
async function inOrder(cluster: Cluster): Promise<string[]> {
  const report = await withConnection(cluster, (db) => surveyCluster(cluster, db));
  const { leader } = report.consensus.control;
  return [...cluster.nodes].sort((a, b) => Number(a === leader) - Number(b === leader));
}

async function restart(cluster: Cluster, node: string, limit: WaitLimit): Promise<RestartedNode> {
  const startedAt = monotonicMs();
  assertNotInterrupted(limit);
  recordEvent(cluster.paths, { kind: 'rolling-restart', node });
  if (liveProcess(cluster.paths, node) !== null) await stopNode(cluster, node, limit.timeoutMs);
  const pid =
    (await bringUp(storeManagerOf(cluster), [node], { timeoutMs: limit.timeoutMs })).get(node) ?? 0;
  const downMs = Math.round(monotonicMs() - startedAt);
  await withConnection(cluster, (db) => waitUntilCaughtUp({ cluster, db, node, limit }));
  return { node, pid, downMs, caughtUpMs: Math.round(monotonicMs() - startedAt) };
}

/**
 * Waits until the node has applied everything that was committed when it came back, and the cluster
 * is healthy again.
 */
async function waitUntilCaughtUp(options: {
  readonly cluster: Cluster;
  readonly db: Db;
  readonly node: string;
  readonly limit: WaitLimit;
}): Promise<void> {
  const { cluster, db, node, limit } = options;
  const goals = await committed(cluster, db);
  let missing: string[] = [];
  const ask = async (): Promise<true | null> => {
    const behind = await groupsBehind(db, node, goals);
    if (behind > 0) missing = [`${behind} groups of ${node} are behind`];
    else missing = unhealthy(await probeCluster(cluster, db));
    return missing.length === 0 || null;
  };
  if ((await waitUntil({ ...limit, everyMs: pollMs, ask })) !== null) return;
  throw waitFailed(limit, {
    message: `${node} has not caught up: ${missing.join(', ')}`,
    hint: advice`see ${dsys`status`}; --timeout waits longer`,
  });
}

/** Current commit index of each group. */
async function committed(cluster: Cluster, db: Db): Promise<readonly number[]> {
  const answers = await db.nodes({ timeoutMs: statusMs });
  const statuses = answers.flatMap((answer) => (answer.ok ? [answer.answer] : []));
  const groups = cluster.file.settings.partitions + 1;
  return groupViews(statuses, groups).map((view) => view.commitIndex);
}

async function groupsBehind(db: Db, node: string, goals: readonly number[]): Promise<number> {
  const answers = await db.nodes({ timeoutMs: statusMs });
  const own = answers.find((answer) => answer.node === node);
  if (own === undefined || !own.ok) return goals.length;
  return own.answer.groups.filter(({ group, appliedIndex }) => appliedIndex < (goals[group] ?? 0))
    .length;
}

/** Reasons why the cluster is not healthy; empty if it is. */
function unhealthy({ nodes, data, consensus }: ClusterReport): string[] {
  const others = nodes.filter((node) => node.state !== 'up');
  return [
    ...others.map((node) => `${node.name} is ${node.state}`),
    ...(consensus.control.leader === null ? ['the control group has no leader'] : []),
    ...(data.unavailable > 0
      ? [`${count(data.unavailable, 'partition is', 'partitions are')} unavailable`]
      : []),
    ...(data.underReplicated > 0
      ? [`${count(data.underReplicated, 'partition is', 'partitions are')} under-replicated`]
      : []),
  ];
}

/** A node whose directory was deleted works until it stops. */
function assertHasDisks(report: ClusterReport): void {
  const { diskLoss } = report;
  if (diskLoss === undefined) return;
  throw new DsysError({
    code: 'storage-wiped',
    message: `without a disk, ${diskLoss.lost.join(', ')} could not start again`,
    hint: recoverySteps(report)[0] ?? '',
    details: { lost: diskLoss.lost },
  });
}

async function expectHealthy(cluster: Cluster, options: RollingOptions): Promise<void> {
  const { waitHealthy, limit } = options;
  let missing: string[] = [];
  await withConnection(cluster, async (db) => {
    const ask = async (): Promise<true | null> => {
      const report = await probeCluster(cluster, db);
      missing = unhealthy(report);
      if (missing.length === 0) assertHasDisks(report);
      return missing.length === 0 || null;
    };
    const timeoutMs = waitHealthy ? limit.timeoutMs : unhealthyMsMax;
    await waitUntil({ ...limit, timeoutMs, everyMs: pollMs, ask });
  });
  assertNotInterrupted(limit);
  if (missing.length === 0) return;
  const start = advice`start the nodes that are down: ${dsys`start all`}`;
  throw new DsysError({
    code: 'not-ready',
    message: `the cluster is not healthy: ${missing.join(', ')}`,
    hint: waitHealthy
      ? advice`see ${dsys`status`}; --timeout waits longer`
      : advice`${start}; then ${dsys`wait --for converged`}, or use --wait-healthy`,
    details: { missing },
  });
}

/** Watches the cluster for some seconds after the first nodes have been restarted. */
async function watchCanaries(
  cluster: Cluster,
  options: RollingOptions,
  progress: WaitProgress,
): Promise<void> {
  progress.begin(`watching for ${formatDuration(watchMs)}`);
  await withConnection(cluster, async (db) => {
    let missing: string[] = [];
    const watch = new CanaryWatch({ watchMs, unhealthyMsMax }, monotonicMs());
    const ask = async (): Promise<'healthy' | 'unhealthy' | null> => {
      missing = unhealthy(await probeCluster(cluster, db));
      return watch.onProbe(missing.length === 0, monotonicMs());
    };
    const timeoutMs = watchMs + 2 * unhealthyMsMax;
    const result = await waitUntil({ ...options.limit, timeoutMs, everyMs: pollMs, ask });
    assertNotInterrupted(options.limit);
    if (result === 'healthy') return;
    throw new DsysError({
      code: 'not-ready',
      message: `the cluster became unhealthy after the first restarts: ${missing.join(', ')}`,
      hint: advice`${dsys`status`} and ${dsys`logs`} show why`,
      details: { missing },
    });
  });
  progress.done(`healthy for ${formatDuration(watchMs)}`);
}

/** Adds to the error which nodes were restarted. */
function stopped(
  cause: unknown,
  done: readonly RestartedNode[],
  nodes: readonly string[],
): unknown {
  if (!(cause instanceof DsysError)) return cause;
  const restarted = done.map((one) => one.node);
  const [at = null, ...untouched] = nodes.slice(done.length);
  const { message, details } = cause;
  const doneText = restarted.length === 0 ? 'none' : restarted.join(', ');
  const rest = untouched.length === 0 ? '' : `; unchanged: ${untouched.join(', ')}`;
  return cause.with({
    message: `stopped at ${at}: ${message} (restarted: ${doneText}${rest})`,
    details: { ...details, restarted, stoppedAt: at, untouched },
  });
}

interface CanaryLimits {
  /** How long to watch. */
  readonly watchMs: number;
  /** How long the cluster may be unhealthy, even past the end of the watch. */
  readonly unhealthyMsMax: number;
}

export class CanaryWatch {
  readonly #limits: CanaryLimits;
  readonly #sinceMs: number;
  #unhealthySinceMs: number | null = null;

  constructor(limits: CanaryLimits, nowMs: number) {
    this.#limits = limits;
    this.#sinceMs = nowMs;
  }

  /** Records the result of a probe. Returns the verdict, or null if it is still undecided. */
  onProbe(isHealthy: boolean, nowMs: number): 'healthy' | 'unhealthy' | null {
    const { watchMs, unhealthyMsMax } = this.#limits;
    if (isHealthy) {
      this.#unhealthySinceMs = null;
      return nowMs - this.#sinceMs >= watchMs ? 'healthy' : null;
    }
    this.#unhealthySinceMs ??= nowMs;
    return nowMs - this.#unhealthySinceMs > unhealthyMsMax ? 'unhealthy' : null;
  }
}
