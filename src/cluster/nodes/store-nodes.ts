// The nodes that the client library can talk to: those of dsys, and etcd servers.

import { majority } from '../../core/model/configuration.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { connectTo } from '../connection.ts';
import { hasFaults } from '../faults/faults.ts';
import { spawnEtcd } from '../processes/etcd-program.ts';
import { cutPower, liveProcess, spawnNode } from '../processes/node-process.ts';
import type { PidRecord } from '../processes/processes.ts';
import { findLeader, probeCluster } from '../status/probe.ts';
import type { ClusterReport } from '../status/report.ts';
import type { WaitLimit } from '../wait-until.ts';
import type {
  NodeManager,
  NodeRoles,
  PowerCuts,
  Reached,
  ReadyOptions,
  StartedNode,
} from './node-manager.ts';
import {
  assertAlive,
  waitForLeaders,
  waitForOwnPorts,
  waitUntilAvailable,
  waitUntilListening,
  waitUntilResponding,
} from './store-readiness.ts';

export function storeManagerOf(cluster: Cluster): NodeManager {
  expectCapability(kindOf(cluster), 'store');
  return cluster.file.etcd ? new EtcdNodes(cluster) : new DsysNodes(cluster);
}

abstract class StoreNodes implements NodeManager {
  readonly cluster: Cluster;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  abstract spawn(node: string): Promise<PidRecord>;
  abstract waitUntilBack(started: readonly StartedNode[], limit: WaitLimit): Promise<void>;
  abstract waitUntilStarted(started: readonly StartedNode[], limit: WaitLimit): Promise<void>;

  async *groupsToStart(nodes: readonly string[]): AsyncIterable<readonly string[]> {
    if (nodes.length > 0) yield nodes;
  }

  async waitUntilReady(
    started: readonly StartedNode[],
    { wait, limit, progress }: ReadyOptions,
  ): Promise<Reached> {
    const { cluster } = this;
    // A cluster that was already running may have paused nodes, so a quorum is enough.
    if (started.length === 0)
      return { report: null, isReady: await waitUntilAvailable(cluster, limit) };
    // Connect now, so that the client library loads while the nodes are still starting.
    await using db = await connectTo(cluster);
    await this.waitUntilStarted(started, { ...limit, onProgress: progress.begin });
    if (wait === 'listening') return { report: null, isReady: false };
    progress.begin('waiting for leaders');
    const isReady = await waitForLeaders(cluster, { db, started, limit });
    const report = await probeCluster(cluster, db);
    announceLeader(report, progress);
    return { report, isReady };
  }

  async cutPower(nodes: readonly string[]): Promise<PowerCuts> {
    const cut = async (node: string) => [node, await cutPower(this.cluster, node)] as const;
    return { pids: new Map(await Promise.all(nodes.map(cut))), losses: new Map() };
  }

  async roles(): Promise<NodeRoles> {
    const leader = await findLeader(this.cluster);
    return { leaders: leader === null ? [] : [leader] };
  }
}

class DsysNodes extends StoreNodes {
  spawn(node: string): Promise<PidRecord> {
    return spawnNode(this.cluster.paths, node);
  }

  async waitUntilBack(started: readonly StartedNode[], limit: WaitLimit): Promise<void> {
    await this.waitUntilStarted(started, limit);
    await waitUntilResponding(this.cluster, started, limit.timeoutMs);
  }

  waitUntilStarted(started: readonly StartedNode[], limit: WaitLimit): Promise<void> {
    return waitUntilListening(this.cluster, started, limit);
  }
}

class EtcdNodes extends StoreNodes {
  spawn(node: string): Promise<PidRecord> {
    return spawnEtcd(this.cluster, node);
  }

  /** etcd responds only once it has reached a majority. */
  async waitUntilBack(started: readonly StartedNode[], limit: WaitLimit): Promise<void> {
    const { cluster } = this;
    if (hasFaults(cluster)) return waitForOwnPorts(cluster, started, limit);
    await this.waitUntilStarted(started);
    const live = cluster.nodes.filter((node) => liveProcess(cluster.paths, node) !== null);
    if (live.length >= majority(cluster.nodes.length))
      await waitUntilResponding(cluster, started, limit.timeoutMs);
  }

  /** The proxy listens for them, so they only have to run. */
  async waitUntilStarted(started: readonly StartedNode[]): Promise<void> {
    assertAlive(this.cluster, started);
  }
}

function announceLeader(report: ClusterReport, progress: ReadyOptions['progress']): void {
  const { algorithm, control, partitions } = report.consensus;
  const led = partitions.filter((partition) => partition.leader !== null).length;
  const share = `${led} ${led === 1 ? 'partition' : 'partitions'} led`;
  const done =
    algorithm === 'pbft'
      ? `primary ${control.leader} (view ${control.term})`
      : `leader ${control.leader} (term ${control.term}), ${share}`;
  if (control.leader !== null) progress.done(done);
  else progress.warn(`no ${algorithm === 'pbft' ? 'primary' : 'leader'} responds`);
}
