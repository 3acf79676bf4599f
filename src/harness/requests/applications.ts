// The applications of a search on real processes. Those without ports are workers.

import { createReadStream, existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { Cluster } from '../../cluster/cluster.ts';
import { listSockets, readText } from '../../cluster/ports/port-occupant.ts';
import { nodesByPid } from '../../cluster/processes/node-process.ts';
import { listens, nodesOfService, serviceOf } from '../../cluster/services/layout.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../../cluster/wait-until.ts';
import { listDirectory } from '../../foundation/atomic-files.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { timeOf } from '../../foundation/units.ts';
import { applicationNodes, backendNodes } from '../servers/application.ts';
import { serversOf } from '../servers/endpoints.ts';
import { waitForServers } from '../servers/readiness.ts';
import { setupName } from '../servers/server-program.ts';
import { startFailure } from '../servers/start-failure.ts';
import type { Connections } from './connections.ts';
import { Programs } from './programs.ts';
import { redisNode } from './servers.ts';
import { liveTuning } from './tuning.ts';

/** What the launcher prints. */
const refusal = /dsys launcher: refused a connection to (.+)/;

export class Applications extends Programs {
  readonly workers: readonly string[];
  readonly #connections: Connections;
  /** The workers that are ready once they have connected to something. */
  #awaited: readonly string[];
  #silent: readonly string[] = [];

  constructor(cluster: Cluster, limit: WaitLimit, connections: Connections) {
    super(cluster, limit, applicationNodes(serversOf(cluster)));
    this.#connections = connections;
    this.workers = serversOf(cluster)
      .services.filter((each) => each.isApplication && !listens(each))
      .flatMap(nodesOfService);
    this.#awaited = this.workers.filter((node) => !serviceOf(cluster, node)?.readyCommand);
  }

  override async start(): Promise<void> {
    await super.start();
    await this.#awaitWorkers();
  }

  /** Returns the workers that have connected neither at a start, nor before any call of this method. */
  listSilentWorkers(): readonly string[] {
    this.#silent = this.#silent.filter((node) => !this.#connections.hasConnected(node));
    return this.#silent;
  }

  /** Returns the worker that has opened this connection to the proxy, if it is one. */
  findWorker({ localPort, remotePort }: Socket): string | undefined {
    if (this.workers.length === 0) return undefined;
    const { sockets } = listSockets(nodesByPid(this.cluster), ['tcp']);
    const { owner } =
      sockets.find(({ local, remote }) => local === remotePort && remote === localPort) ?? {};
    return this.workers.find((node) => node === owner);
  }

  /** True if a thread of a worker is running, or waits for a processor. Its job may then still write. */
  isWorkerBusy(): boolean {
    const isRunnable = (pid: number, thread: string) =>
      /\) R [^)]*$/.test(readText(`/proc/${pid}/task/${thread}/stat`));
    return [...nodesByPid(this.cluster)].some(
      ([pid, node]) =>
        this.workers.includes(node) &&
        listDirectory(`/proc/${pid}/task`).some((thread) => isRunnable(pid, thread)),
    );
  }

  /** The addresses to which the setup or an application has tried to connect in vain. */
  async listRefusals(): Promise<readonly string[]> {
    const logs = [setupName, ...this.cluster.nodes].map(
      (node) => nodePaths(this.cluster.paths, node).log,
    );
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
      await waitForServers(this.cluster, this.#awaited, this.limit);
      return this.#awaited.every(hasConnected) || null;
    };
    if (await waitUntil({ ...this.limit, everyMs: liveTuning.quietMs, ask })) return;
    assertNotInterrupted(this.limit);
    this.#silent = [...this.#silent, ...this.#awaited].filter((each) => !hasConnected(each));
    const [node] = this.#silent;
    if (node !== undefined && backendNodes(serversOf(this.cluster)).includes(redisNode))
      throw startFailure(this.cluster, 'not-ready', {
        node,
        what: `has not connected to any server after ${timeOf(this.limit.timeoutMs)}`,
        hint: 'let it use REDIS_URL, give it a `ready` command, or allow more time with --timeout',
      });
    // A worker that connects only when it has a job must not cost the timeout at every start.
    this.#awaited = this.#awaited.filter(hasConnected);
  }
}
