// Starts, kills and restores a group of services in a search on real processes.

import type { Cluster } from '../../cluster/cluster.ts';
import { killProcess, liveProcess } from '../../cluster/processes/node-process.ts';
import { dataDirectory } from '../../cluster/processes/open-directory.ts';
import { readPidFile } from '../../cluster/processes/processes.ts';
import { exitOf, waitForExitStatus } from '../../cluster/processes/server-exit.ts';
import { nodesOfService, serviceOf, startOrder } from '../../cluster/services/layout.ts';
import { assertNotInterrupted, type WaitLimit } from '../../cluster/wait-until.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { serversOf } from '../servers/endpoints.ts';
import { waitForServers } from '../servers/readiness.ts';
import { startServer } from '../servers/server-program.ts';
import { Directory, type Snapshot } from './directory.ts';

export class Programs {
  readonly nodes: readonly string[];
  readonly cluster: Cluster;
  readonly limit: WaitLimit;
  readonly #directories: readonly Directory[];

  constructor(cluster: Cluster, limit: WaitLimit, nodes: readonly string[]) {
    this.nodes = nodes;
    this.cluster = cluster;
    this.limit = limit;
    this.#directories = this.nodes.map(
      (node) =>
        new Directory(
          dataDirectory(cluster, node),
          serviceOf(cluster, node)?.runsAsNobody === true,
        ),
    );
  }

  /** A node that is not running, if there is one. */
  get missing(): string | undefined {
    return this.nodes.find((node) => liveProcess(this.cluster.paths, node) === null);
  }

  async describeExit(node: string): Promise<string> {
    const paths = nodePaths(this.cluster.paths, node);
    await waitForExitStatus(paths);
    return `${node} ${exitOf(paths).text}`;
  }

  async start(): Promise<void> {
    for (const services of startOrder(serversOf(this.cluster))) {
      const nodes = services.flatMap(nodesOfService).filter((node) => this.nodes.includes(node));
      assertNotInterrupted(this.limit);
      for (const node of nodes) await startServer(this.cluster, node, this.limit);
      await waitForServers(this.cluster, nodes, this.limit);
    }
  }

  async kill(): Promise<void> {
    const records = this.nodes.map((node) => readPidFile(nodePaths(this.cluster.paths, node)));
    await Promise.all(records.map(killProcess));
  }

  saveFiles(): readonly Snapshot[] {
    return this.#directories.map((directory) => directory.takeSnapshot());
  }

  restoreFiles(snapshots: readonly Snapshot[]): void {
    for (const [at, snapshot] of snapshots.entries()) this.#directories[at]?.restore(snapshot);
  }
}
