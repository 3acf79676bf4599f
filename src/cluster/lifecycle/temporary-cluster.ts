// A cluster for a short while: for a test, a scenario, a lesson or the demo. It takes any free ports,
// whatever dsys.yaml says, and is removed with all its processes when the work ends, however that
// happens.

import { randomBytes } from 'node:crypto';
import { DsysError } from '../../foundation/errors.ts';
import { type ClusterPaths, clusterPaths } from '../../foundation/home/home.ts';
import type { ClusterConfig } from '../../foundation/home/settings.ts';
import { type Cluster, readCluster } from '../cluster.ts';
import { blockSize, randomBlock } from '../ports/port-blocks.ts';
import { releasePorts } from '../ports/reservations.ts';
import { type Reaper, spawnReaper } from '../processes/child-process.ts';
import { serverNodes } from '../services/layout.ts';
import { noProgress, type WaitProgress } from '../wait-until.ts';
import { executePlan, type UpResult } from './up.ts';
import { nodesOf, planCreate, type UpOptions, type UpPlan } from './up-plan.ts';

const triesMax = 10;

export interface TemporaryClusterOptions
  extends Pick<
    UpOptions,
    'basePort' | 'servers' | 'managerOf' | 'home' | 'seed' | 'bug' | 'limit' | 'isTemporary'
  > {
  readonly servesRedis?: boolean | undefined;
  readonly progress?: WaitProgress;
}

export function temporaryName(purpose: string): string {
  return `${purpose}-${randomBytes(3).toString('hex')}`;
}

/**
 * Runs `work` on a temporary cluster whose name begins with `purpose`. `startedMs` is how long the start
 * took.
 */
export async function withTemporaryCluster<Result>(
  purpose: string,
  wanted: ClusterConfig,
  options: TemporaryClusterOptions,
  work: (cluster: Cluster, startedMs: number) => Promise<Result>,
): Promise<Result> {
  const paths = clusterPaths(temporaryName(purpose));
  const reaper = reapOnExit(paths);
  try {
    const { elapsedMs } = await startTemporaryCluster(paths.name, wanted, {
      ...options,
      isTemporary: true,
    });
    return await work(readCluster(paths), elapsedMs);
  } finally {
    await reaper.end();
  }
}

/** Resolves when every partition has a leader. */
export async function startTemporaryCluster(
  name: string,
  config: ClusterConfig,
  { progress = noProgress, ...given }: TemporaryClusterOptions,
): Promise<UpResult> {
  const plan = () => planTemporaryCluster(name, config, given);
  return executePlan(await plan(), { options: { ...given, wait: 'ready' }, progress, again: plan });
}

export function planTemporaryCluster(
  name: string,
  config: ClusterConfig,
  { servesRedis, ...given }: Omit<TemporaryClusterOptions, 'progress'>,
): Promise<UpPlan> {
  const wanted = given.servers ? { ...config, nodes: serverNodes(given.servers).length } : config;
  const options = { ...given, wait: 'ready' } as const;
  const owner = clusterPaths(name, given.home).root;
  const plan = async (tries = 1): Promise<UpPlan> => {
    const size = blockSize(nodesOf(wanted));
    const basePort = given.basePort ?? (await randomBlock(size + 1, { owner }));
    const port = servesRedis ? { redis: basePort + size } : {};
    try {
      return await planCreate(name, { ...wanted, basePort, ...port }, options);
    } catch (cause) {
      // Retry if the ports are busy, because another program may have picked the same ones at the same
      // moment.
      const isBusy = cause instanceof DsysError && cause.code === 'port-busy';
      if (!isBusy || tries === triesMax) throw cause;
      return plan(tries + 1);
    }
  };
  return plan();
}

/**
 * Starts a reaper that kills the nodes in this directory and deletes it when this process, or the reaper,
 * ends.
 */
export function reapOnExit({ root }: Pick<ClusterPaths, 'root'>): Reaper {
  const reaper = spawnReaper();
  reaper.watchDirectory(root);
  return { ...reaper, end: () => reaper.end().finally(() => releasePorts(root)) };
}

export function destroyCluster(paths: ClusterPaths): Promise<void> {
  return reapOnExit(paths).end();
}
