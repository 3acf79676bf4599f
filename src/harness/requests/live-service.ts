// The service of a search on real processes: PostgreSQL, the applications, and dsys's proxies in front of
// both. These take the place of the cluster's proxy, so every address in a placeholder leads through them.

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import type { Cluster } from '../../cluster/cluster.ts';
import { choosePorts, ownPorts, routesOf } from '../../cluster/processes/proxy-process.ts';
import { listens, serviceOf } from '../../cluster/services/layout.ts';
import { host } from '../../cluster/services/placeholders.ts';
import type { WaitLimit } from '../../cluster/wait-until.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { RowSecurity } from '../../verification/postgres/row-security.ts';
import { serversOf } from '../servers/endpoints.ts';
import { installLauncher } from '../servers/launcher/launcher.ts';
import { prepareForNobody } from '../servers/nobody-directory.ts';
import { waitForServers } from '../servers/readiness.ts';
import { runSetup, startServer } from '../servers/server-program.ts';
import { Applications } from './applications.ts';
import { Connections } from './connections.ts';
import { Database, type DatabaseState } from './database.ts';
import type { Snapshot } from './directory.ts';
import { HttpProxy, relay } from './http-proxy.ts';
import type { AllowedServers } from './servers.ts';
import { type SqlObserver, SqlProxy } from './sql-proxy.ts';
import { Startup } from './startup.ts';
import { leastPatience, Traffic } from './traffic.ts';
import { liveTuning } from './tuning.ts';

export interface ServiceState extends DatabaseState {
  readonly files: readonly Snapshot[];
}

export type Limit = WaitLimit & { readonly signal: AbortSignal };

const databaseNode = 'primary1';
const undoTriesMax = 5;

export class LiveService {
  readonly cluster: Cluster;
  readonly limit: Limit;
  /** The application that gets the requests of the path. */
  readonly entry: string;
  readonly applications: Applications;
  readonly database: Database;
  readonly http: HttpProxy;
  readonly sql: SqlProxy;
  readonly traffic: Traffic;
  readonly connections: Connections;
  readonly startup: Startup;
  /** Gets the statements that belong neither to the routine nor to a start. */
  rowSecurity = new RowSecurity();
  /** Sees the statements during a trial. */
  observer: SqlObserver | null = null;
  readonly #listeners: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #setupFiles: readonly Snapshot[] = [];

  static async create(
    cluster: Cluster,
    limit: Limit,
    scratch: string,
    allowed: AllowedServers,
  ): Promise<LiveService> {
    prepareForNobody(cluster, serversOf(cluster));
    await installLauncher(cluster);
    await choosePorts(cluster);
    return new LiveService(cluster, limit, scratch, allowed);
  }

  constructor(cluster: Cluster, limit: Limit, scratch: string, allowed: AllowedServers) {
    const { client: port } = ownPorts(cluster, databaseNode);
    this.cluster = cluster;
    this.limit = limit;
    this.connections = new Connections(cluster, allowed);
    this.applications = new Applications(cluster, limit, this.connections);
    this.entry = String(
      this.applications.nodes.find((node) => {
        const service = serviceOf(cluster, node);
        return service && listens(service);
      }),
    );
    this.database = new Database(port, limit.signal);
    this.http = new HttpProxy(ownPorts(cluster, this.entry).client, limit.signal);
    this.sql = new SqlProxy(port, scratch);
    this.traffic = new Traffic(this.sql.links, limit.signal);
    this.startup = new Startup(this.traffic, limit.timeoutMs);
    this.sql.observer = (message, link) => {
      const { workCount } = this.traffic;
      this.traffic.onMessage(message);
      if (this.traffic.workCount > workCount) this.rowSecurity.onMessage(message);
      this.database.onMessage(
        message.role !== 'request' && link.conversation.transactionSinceMs === null,
      );
      return this.observer?.(message, link) ?? null;
    };
  }

  /** Runs the setup. An application may create its tables when it first starts, so that is part of it. */
  async setUp(settleMs: number): Promise<void> {
    const { cluster, limit, applications, database } = this;
    await this.#listen();
    await startServer(cluster, databaseNode, limit);
    await waitForServers(cluster, [databaseNode], limit);
    await database.open();
    await runSetup(cluster, serversOf(cluster).setup, limit);
    await this.restart();
    await this.#awaitFirstWrites(settleMs);
    await applications.kill();
    this.#setupFiles = applications.saveFiles();
    await database.keepAsTemplates();
  }

  /** Kills the applications, and gives them new databases and the files of the setup. */
  async renew(): Promise<void> {
    await this.applications.kill();
    await this.database.renew();
    this.applications.restoreFiles(this.#setupFiles);
  }

  async restart(): Promise<void> {
    const { applications, traffic, rowSecurity } = this;
    await applications.kill();
    traffic.seen.clear();
    this.rowSecurity = new RowSecurity();
    await this.connections.duringStart(async () => {
      await applications.start();
      traffic.startedMs = wallMs();
      await this.startup.wait();
      traffic.begin();
      traffic.onResponse();
      await traffic.settle(leastPatience, liveTuning.holdMsMax);
    });
    this.rowSecurity = rowSecurity;
  }

  /** Restores the data while the applications may be running. Returns false if that is not possible. */
  async restore(state: ServiceState): Promise<boolean> {
    for (let tries = 0; tries < undoTriesMax; tries++) {
      // A worker that commits meanwhile would make a write that no later undo knows about.
      const restored = this.#restoreWhenIdle(state);
      this.sql.gate = restored.catch(() => undefined);
      const isRestored = await restored;
      if (isRestored !== null) return isRestored;
      await this.traffic.settle(leastPatience, liveTuning.holdMsMax);
    }
    return false;
  }

  close(): void {
    this.database.close();
    for (const listener of this.#listeners) listener.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** A server may listen before it has created its tables. One that polls is never quiet, but only reads. */
  async #awaitFirstWrites(settleMs: number): Promise<void> {
    const { database, traffic } = this;
    const endMs = wallMs() + this.limit.timeoutMs;
    while (wallMs() < endMs) {
      const before = await database.readSnapshot();
      if (await traffic.settle({ ...leastPatience, quietMs: settleMs / 2 }, settleMs)) return;
      // The writes of an open transaction show only when it has ended.
      await traffic.settle({ ...leastPatience, quietMs: 0 }, endMs - wallMs());
      if (before === (await database.readSnapshot())) return;
    }
  }

  /** Returns null if PostgreSQL refuses it, as when a worker has locked a row. */
  async #restoreWhenIdle(state: ServiceState): Promise<boolean | null> {
    const links = [...this.sql.links];
    const isIdle = () => links.every(({ conversation }) => conversation.unanswered.length === 0);
    await this.traffic.waitFor(isIdle, liveTuning.quietMs);
    this.applications.restoreFiles(state.files);
    return this.database.restore(state).catch((error) => {
      if (error instanceof DsysError && error.code === 'unavailable') return null;
      throw error;
    });
  }

  async #listen(): Promise<void> {
    for (const { port, to, target } of routesOf(this.cluster)) {
      const isEntry = target === ownPorts(this.cluster, this.entry).client;
      const proxy = to === databaseNode ? this.sql : isEntry ? this.http : null;
      const listener = createServer({ noDelay: true }, (socket) => {
        this.#sockets.add(socket);
        socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
        if (proxy === null) relay(socket, target);
        else proxy.accept(socket).catch(() => socket.destroy());
      });
      this.#listeners.push(listener);
      await once(listener.listen(port, host), 'listening').catch((cause) => {
        const message = `another program has taken port ${port}`;
        throw new DsysError({ code: 'port-busy', message, hint: 'try again', cause });
      });
    }
  }
}
