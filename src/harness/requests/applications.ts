// Starts, kills and restores the applications of a search on real processes, and reads their logs.

import { createReadStream, existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Cluster } from '../../cluster/cluster.ts';
import { killProcess, liveProcess } from '../../cluster/processes/node-process.ts';
import { readPidFile } from '../../cluster/processes/processes.ts';
import { exitOf, waitForExitStatus } from '../../cluster/processes/server-exit.ts';
import { listens, nodesOfService, serviceOf, startOrder } from '../../cluster/services/layout.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../../cluster/wait-until.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { applicationNodes } from '../servers/application.ts';
import { dataDirectory, serversOf } from '../servers/endpoints.ts';
import { waitForServers } from '../servers/readiness.ts';
import { setupName, startServer } from '../servers/server-program.ts';
import type { Connections } from './connections.ts';
import { Directory, type Snapshot } from './directory.ts';
import { liveTuning } from './tuning.ts';

/** What the launcher prints. */
const refusal = /dsys launcher: refused a connection to (.+)/;

export class Applications {
  readonly nodes: readonly string[];
  readonly #cluster: Cluster;
  readonly #limit: WaitLimit;
  readonly #directories: readonly Directory[];
  readonly #connections: Connections;
  /** The workers that are ready once they have connected to something. */
  #workers: readonly string[];

  constructor(cluster: Cluster, limit: WaitLimit, connections: Connections) {
    this.#connections = connections;
    this.#workers = serversOf(cluster)
      .services.filter(
        (each) => each.isApplication && !listens(each) && each.readyCommand === undefined,
      )
      .flatMap(nodesOfService);
    this.nodes = applicationNodes(serversOf(cluster));
    this.#cluster = cluster;
    this.#limit = limit;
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
    return this.nodes.find((node) => liveProcess(this.#cluster.paths, node) === null);
  }

  async describeExit(node: string): Promise<string> {
    const paths = nodePaths(this.#cluster.paths, node);
    await waitForExitStatus(paths);
    return `${node} ${exitOf(paths).text}`;
  }

  async start(): Promise<void> {
    for (const services of startOrder(serversOf(this.#cluster))) {
      const nodes = services.filter(({ isApplication }) => isApplication).flatMap(nodesOfService);
      assertNotInterrupted(this.#limit);
      for (const node of nodes) await startServer(this.#cluster, node, this.#limit);
      await waitForServers(this.#cluster, nodes, this.#limit);
    }
    await this.#awaitWorkers();
  }

  async kill(): Promise<void> {
    const records = this.nodes.map((node) => readPidFile(nodePaths(this.#cluster.paths, node)));
    await Promise.all(records.map(killProcess));
  }

  saveFiles(): readonly Snapshot[] {
    return this.#directories.map((directory) => directory.takeSnapshot());
  }

  restoreFiles(snapshots: readonly Snapshot[]): void {
    for (const [at, snapshot] of snapshots.entries()) this.#directories[at]?.restore(snapshot);
  }

  /** The addresses to which the setup or an application has tried to connect in vain. */
  async listRefusals(): Promise<readonly string[]> {
    const logs = [setupName, ...this.nodes].map((node) => nodePaths(this.#cluster.paths, node).log);
    const addresses = new Set<string>();
    for (const log of logs.filter((each) => existsSync(each)))
      for await (const line of createInterface({ input: createReadStream(log) })) {
        const [, address] = refusal.exec(line) ?? [];
        if (address !== undefined) addresses.add(address);
      }
    return [...addresses];
  }

  async #awaitWorkers(): Promise<void> {
    const hasConnected = (node: string) => this.#connections.hasConnected(node);
    const ask = async () => {
      // This rejects if a worker has exited.
      await waitForServers(this.#cluster, this.#workers, this.#limit);
      return this.#workers.every(hasConnected) || null;
    };
    if (await waitUntil({ ...this.#limit, everyMs: liveTuning.quietMs, ask })) return;
    // A worker that connects only when it has a job must not cost the timeout at every start.
    this.#workers = this.#workers.filter(hasConnected);
  }
}
