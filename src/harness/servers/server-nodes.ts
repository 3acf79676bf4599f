// A user's servers as the nodes of a cluster.

import type { Cluster } from '../../cluster/cluster.ts';
import type {
  NodeManager,
  NodeRoles,
  Occasion,
  PowerCuts,
  Reached,
  ReadyOptions,
  StartedNode,
} from '../../cluster/nodes/node-manager.ts';
import type { PidRecord } from '../../cluster/processes/processes.ts';
import type { WaitLimit } from '../../cluster/wait-until.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { askRoles } from './adapters/roles.ts';
import { serversOf } from './endpoints.ts';
import { cutPowerOfServers, forgetSyncs } from './launcher/power-cuts.ts';
import { waitForServersDespiteFaults } from './readiness.ts';
import { startServer } from './server-program.ts';
import { probeServers } from './server-report.ts';
import { finishSetup, groupsOfServices, groupsToRestart, isWhole } from './start-services.ts';

export class ServerNodes implements NodeManager {
  readonly cluster: Cluster;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  groupsToStart(
    nodes: readonly string[],
    occasion: Occasion,
    limit: WaitLimit,
  ): AsyncIterable<readonly string[]> {
    return occasion === 'restart'
      ? groupsToRestart(this.cluster, nodes, limit)
      : groupsOfServices(this.cluster, { nodes, isNew: occasion === 'create' }, limit);
  }

  spawn(node: string, limit: WaitLimit): Promise<PidRecord> {
    return startServer(this.cluster, node, limit);
  }

  async waitUntilReady(
    _started: readonly StartedNode[],
    { occasion, limit, progress }: ReadyOptions,
  ): Promise<Reached> {
    const { cluster } = this;
    const isReady = await waitForServersDespiteFaults(cluster, cluster.nodes, limit);
    if (occasion === 'create') await finishSetup(cluster, limit);
    const { length } = cluster.nodes;
    progress.done(`${length} ${length === 1 ? 'node' : 'nodes'} ${isReady ? 'ready' : 'running'}`);
    return { report: await probeServers(cluster), isReady };
  }

  /** A server may need its peers to become ready, so without them it only has to listen. */
  async waitUntilBack(started: readonly StartedNode[], limit: WaitLimit): Promise<void> {
    const { cluster } = this;
    const names = started.map(({ name }) => name);
    await waitForServersDespiteFaults(
      cluster,
      names,
      limit,
      isWhole(cluster) ? 'ready' : 'listening',
    );
    if (serversOf(cluster).hasPowerCuts) forgetSyncs(cluster, names);
  }

  cutPower(nodes: readonly string[]): Promise<PowerCuts> {
    return cutPowerOfServers(this.cluster, nodes);
  }

  async roles(): Promise<NodeRoles> {
    const roles = await askRoles(this.cluster);
    if (roles === null) expectCapability('servers', 'roles');
    return roles ?? { leaders: [] };
  }
}
