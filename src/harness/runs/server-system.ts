// The servers of `dsys run` as a system under test.

import type { Cluster } from '../../cluster/cluster.ts';
import { nodesOfService, serviceOf, startOrder } from '../../cluster/services/layout.ts';
import { unsupported } from '../../database/client/capabilities.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Adapted } from '../../verification/system-under-test.ts';
import type { Register } from '../../verification/workloads/operations.ts';
import type { LoadedAdapter } from '../servers/adapters/adapter-thread.ts';
import {
  AdapterConnection,
  adaptedNodes,
  adapterOperations,
} from '../servers/adapters/connection.ts';
import { askRoles, missingInAny } from '../servers/adapters/roles.ts';
import { serversOf } from '../servers/endpoints.ts';
import { readyServers, waitForServersDespiteFaults } from '../servers/readiness.ts';
import { ProcessSystem } from './process-system.ts';

export class ServerSystem extends ProcessSystem {
  readonly adapter?: Adapted;
  readonly #loaded: LoadedAdapter | null;
  readonly #connections: AdapterConnection[] = [];

  constructor(cluster: Cluster, loaded: LoadedAdapter | null, actionTimeoutMs?: number) {
    super(cluster, actionTimeoutMs);
    this.#loaded = loaded;
    if (loaded === null) return;
    this.adapter = {
      leaders: async () => (await askRoles(cluster))?.leaders ?? [],
      followers: async () => (await askRoles(cluster))?.followers ?? [],
      missing: () => missingInAny(cluster),
      failoverMs: loaded.failoverMs,
      register: (node) => this.#register(loaded, node),
    };
  }

  ready(): Promise<readonly string[]> {
    return readyServers(this.cluster);
  }

  async cutPower(nodes: readonly string[]): Promise<() => Promise<void>> {
    await this.act('power-cut', nodes.join());
    return async () => {
      // A server may exit at once if a service that it depends on is not ready yet.
      for (const services of startOrder(serversOf(this.cluster))) {
        const group = services.flatMap(nodesOfService).filter((node) => nodes.includes(node));
        if (group.length === 0) continue;
        const needed = group.flatMap((node) => serviceOf(this.cluster, node)?.dependsOn ?? []);
        await this.#waitUntilReady(
          nodes.filter((node) => needed.includes(serviceOf(this.cluster, node)?.name ?? '')),
        );
        await this.act('start', group.join());
      }
    };
  }

  async #waitUntilReady(nodes: readonly string[]): Promise<void> {
    try {
      await waitForServersDespiteFaults(this.cluster, nodes, { timeoutMs: this.actionTimeoutMs });
    } catch (cause) {
      // The other nodes must start anyway. The run reports a server that has not recovered by its end.
      if (!(cause instanceof DsysError)) throw cause;
    }
  }

  /** Returns the node for a client that is not tied to one: the leader, or else the first suitable node. */
  async leaderOrFirst(): Promise<string> {
    const nodes = this.#loaded === null ? this.nodes : adaptedNodes(this.cluster, this.#loaded);
    const leader = (await this.adapter?.leaders())?.find((node) => nodes.includes(node));
    const ready = leader === undefined ? await this.ready() : [];
    return leader ?? nodes.find((node) => ready.includes(node)) ?? nodes[0] ?? '';
  }

  /** Closes its clients and ends its faults. */
  async close(): Promise<void> {
    await Promise.all(this.#connections.map((connection) => connection.close()));
    await this.repair();
  }

  #register(loaded: LoadedAdapter, node: string | undefined): Register {
    if (node !== undefined && !adaptedNodes(this.cluster, loaded).includes(node))
      throw unsupported(
        'servers',
        `clients at ${node}`,
        'add its service to `services` in the adapter',
      );
    let connection: AdapterConnection | null = null;
    const call = async <Result>(name: string, args: readonly unknown[]): Promise<Result> => {
      if (connection === null) {
        connection = new AdapterConnection(
          loaded,
          this.cluster,
          node ?? (await this.leaderOrFirst()),
        );
        this.#connections.push(connection);
      }
      try {
        return await connection.call<Result>(name, args);
      } catch (cause) {
        const { bug, name: file } = loaded.thread;
        if (bug !== null)
          throw new DsysError({ code: 'config-invalid', message: `${file} has a bug: ${bug}` });
        void connection.close(false);
        connection = null;
        throw cause;
      }
    };
    return adapterOperations(loaded, call).register;
  }
}
