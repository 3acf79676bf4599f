// Counts the failovers of a run. A cluster with `{leader.address}` is there to test them, so a run that
// should have caused one, and has not, proves too little.

import type { Cluster } from '../../cluster/cluster.ts';
import { readProxyState } from '../../cluster/processes/proxy-process.ts';
import { leaderTarget, outages } from '../../verification/faults/random-faults.ts';
import type { ServerPlan } from './workloads/server-work.ts';

export class Failovers {
  readonly #cluster: Cluster;
  readonly #movesBefore: number;
  readonly #isExpected: boolean;

  /** Counts from now on. `failoverMs` is that of the adapter. */
  constructor(cluster: Cluster, plan: Pick<ServerPlan, 'faults' | 'targets'>, failoverMs: number) {
    const { faults, targets = cluster.nodes } = plan;
    const { node = '', moves = 0 } = readProxyState(cluster.paths)?.leader ?? {};
    this.#cluster = cluster;
    this.#movesBefore = moves;
    this.#isExpected =
      failoverMs > 0 &&
      (targets.includes(node) || targets.includes(leaderTarget)) &&
      faults.some((kind) => outages.includes(kind));
  }

  /** Undefined if the cluster has no address that follows its leader. */
  get count(): number | undefined {
    const leader = readProxyState(this.#cluster.paths)?.leader;
    return leader && leader.moves - this.#movesBefore;
  }

  /** The node to which that address leads. */
  get leader(): string | undefined {
    return readProxyState(this.#cluster.paths)?.leader?.node;
  }

  /** True if the faults should have caused a failover, but there was none. */
  get isMissing(): boolean {
    return this.#isExpected && this.count === 0;
  }
}
