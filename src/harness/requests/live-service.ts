// The service of a search on real processes: PostgreSQL, Redis, the mocks, the applications, and dsys's
// proxies. These take the place of the cluster's proxy, so every address in a placeholder leads through them.

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import type { Cluster } from '../../cluster/cluster.ts';
import {
  choosePorts,
  ownPorts,
  type Route,
  routesOf,
} from '../../cluster/processes/proxy-process.ts';
import { listens, serviceOf } from '../../cluster/services/layout.ts';
import { host } from '../../cluster/services/placeholders.ts';
import { admitsTo } from '../../cluster/services/private-sockets.ts';
import type { WaitLimit } from '../../cluster/wait-until.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { RowSecurity } from '../../verification/postgres/row-security.ts';
import type { OutsideObservations } from '../../verification/requests/runs/observations.ts';
import { serveSocketPorts } from '../proxy/socket-ports.ts';
import { backendNodes } from '../servers/application.ts';
import { serversOf } from '../servers/endpoints.ts';
import { installLauncher } from '../servers/launcher/launcher.ts';
import { prepareForNobody } from '../servers/nobody-directory.ts';
import { runSetup } from '../servers/server-program.ts';
import { withLogLine } from '../servers/start-failure.ts';
import { Applications } from './applications.ts';
import { Connections } from './connections.ts';
import { Database, type DatabaseState } from './database.ts';
import type { Snapshot } from './directory.ts';
import { HttpProxy, relay } from './http-proxy.ts';
import { Mocks } from './mocks.ts';
import { Programs } from './programs.ts';
import { Redis } from './redis.ts';
import { type Observer, ServerProxy } from './server-proxy.ts';
import { type AllowedServers, databaseNode, redisNode } from './servers.ts';
import type { Login } from './sessions.ts';
import { Startup } from './startup.ts';
import { leastPatience, Traffic } from './traffic.ts';
import { liveTuning } from './tuning.ts';

/** The state that is saved by copying it: the files of the applications, and the keys of Redis. */
export interface Copies {
  readonly files: readonly Snapshot[];
  readonly keys: Buffer | undefined;
}

export type ServiceState = DatabaseState & Copies;

export type Limit = WaitLimit & { readonly signal: AbortSignal };

const stores = [databaseNode, redisNode];
const undoTriesMax = 5;

export class LiveService {
  readonly cluster: Cluster;
  readonly limit: Limit;
  /** The application that gets the requests of the path. */
  readonly entry: string;
  readonly applications: Applications;
  readonly mocks: Mocks;
  readonly database: Database;
  redis: Redis | null = null;
  readonly http: HttpProxy;
  readonly proxy: ServerProxy;
  readonly traffic: Traffic;
  readonly connections: Connections;
  readonly startup: Startup;
  /** Gets the statements that belong neither to the routine nor to a start. */
  rowSecurity = new RowSecurity();
  /** Sees the statements during a trial. */
  observer: Observer | null = null;
  readonly #listeners: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #setup: Copies = { files: [], keys: undefined };
  #mockFiles: readonly Snapshot[] = [];
  #tables: readonly string[] = [];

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
    const login = loginOf(cluster, databaseNode);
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
    const others = backendNodes(serversOf(cluster)).filter((node) => !stores.includes(node));
    this.mocks = new Mocks(cluster, limit, others);
    this.database = new Database(login, limit.signal);
    this.http = new HttpProxy(ownPorts(cluster, this.entry).client, limit.signal);
    this.proxy = new ServerProxy(login, scratch);
    this.traffic = new Traffic(this.proxy.links, limit.signal);
    this.startup = new Startup(this.traffic, limit.timeoutMs);
    this.proxy.observer = (message, link) => {
      const { workCount } = this.traffic;
      this.traffic.onMessage(message, link);
      if (this.traffic.workCount > workCount) this.rowSecurity.onMessage(message);
      if (message.mail) this.mocks.effects.onMail(link.callee.peer, message.mail);
      if (link.callee.kind === 'postgres')
        this.database.onMessage(
          message.role !== 'request' && link.conversation.transactionSinceMs === null,
        );
      return this.observer?.(message, link) ?? null;
    };
  }

  /** The names under which the calls to the mocks are compared. */
  get hosts(): readonly string[] {
    return [...new Set(this.mocks.nodes.map((node) => this.#nameMock(node)))];
  }

  /** The path may send no mail at all, although a fault makes the service mail its administrators. */
  get mailServers(): readonly string[] {
    const declared = this.mocks.nodes.filter((node) =>
      serviceOf(this.cluster, node)?.ports.includes('smtp'),
    );
    return [
      ...new Set([
        ...declared.map((node) => this.#nameMock(node)),
        ...this.mocks.effects.mailServers,
      ]),
    ];
  }

  /** Runs the setup. An application may create its tables when it first starts, so that is part of it. */
  async setUp(settleMs: number): Promise<void> {
    const { cluster, limit, applications, database, mocks } = this;
    await this.#listen();
    await new Programs(cluster, limit, backendNodes(serversOf(cluster))).start();
    if (cluster.nodes.includes(redisNode) && !applications.nodes.includes(redisNode))
      this.redis = await Redis.connect(loginOf(cluster, redisNode));
    await database.open();
    await runSetup(cluster, serversOf(cluster).setup, limit);
    await this.restart();
    await this.#awaitFirstWrites(settleMs);
    await applications.kill();
    this.#setup = await this.takeCopies();
    this.#mockFiles = mocks.saveFiles();
    await database.keepAsTemplates();
    if (mocks.nodes.length > 0) await database.renew();
    this.#tables = database.log.listTables(false).map(({ table }) => table);
  }

  /** Kills the applications, restarts the mocks, and gives all of them the data of the setup. */
  async renew(): Promise<void> {
    const { applications, database, mocks } = this;
    await applications.kill();
    await this.expectMocks();
    await mocks.kill();
    mocks.restoreFiles(this.#mockFiles);
    await mocks.start();
    await database.renew();
    await this.#restoreCopies(this.#setup);
  }

  /** Without its mock, a request would fail in the same way in all runs, or seem to have a bug. */
  async expectMocks(): Promise<void> {
    const { missing } = this.mocks;
    if (missing === undefined) return;
    throw new DsysError({
      code: 'not-running',
      message: withLogLine(
        this.cluster,
        `the mock ${await this.mocks.describeExit(missing)}`,
        missing,
      ),
      hint: 'a mock must survive repeated calls and broken connections; a worker needs `application: true`',
    });
  }

  async takeCopies(): Promise<Copies> {
    return { files: this.applications.saveFiles(), keys: await this.redis?.save() };
  }

  /** Returns the rows, calls and mails since the previous call. `times` is how often `cause` was sent. */
  async readEffects(cause: string, times = 1): Promise<OutsideObservations> {
    const own = await this.database.read(cause, times);
    const { writes, exclusions, reusedKey } = await this.mocks.effects.take();
    return {
      writes: [...own.writes, ...writes],
      exclusions: [...own.exclusions, ...exclusions],
      reusedKey,
    };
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
      this.proxy.gate = restored.catch(() => undefined);
      const isRestored = await restored;
      if (isRestored !== null) return isRestored;
      await this.traffic.settle(leastPatience, liveTuning.holdMsMax);
    }
    return false;
  }

  close(): void {
    this.database.close();
    this.redis?.close();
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
    const links = [...this.proxy.links];
    const isIdle = () => !links.some(({ isRunning }) => isRunning);
    await this.traffic.waitFor(isIdle, liveTuning.quietMs);
    await this.#restoreCopies(state);
    return this.database.restore(state).catch((error) => {
      if (error instanceof DsysError && error.code === 'unavailable') return null;
      throw error;
    });
  }

  async #restoreCopies({ files, keys }: Copies): Promise<void> {
    this.applications.restoreFiles(files);
    if (keys !== undefined) await this.redis?.restore(keys);
  }

  /** The calls to a mock `payments` must not be mixed with the rows of a table of that name. */
  #nameMock(node: string): string {
    const name = String(serviceOf(this.cluster, node)?.name);
    return this.#tables.includes(name) ? `${name}-mock` : name;
  }

  async #accept(socket: Socket, { to, target: port }: Route): Promise<void> {
    const { applications, cluster, entry, mocks, proxy } = this;
    if (!(await admitsTo(cluster, to, socket))) return void socket.destroy();
    if (port === ownPorts(cluster, entry).client) return this.http.accept(socket);
    if (applications.nodes.includes(to)) {
      this.http.relayed.add(`calls to ${to}, which is an application and not a mock`);
      return relay(socket, port);
    }
    if (to === databaseNode) return proxy.accept(socket);
    if (to === redisNode)
      return proxy.accept(socket, {
        kind: 'redis',
        peer: 'redis',
        port,
        worker: applications.findWorker(socket),
      });
    const onBytes = mocks.onBytes.bind(mocks);
    return proxy.accept(socket, { kind: 'mock', peer: this.#nameMock(to), port, onBytes });
  }

  async #listen(): Promise<void> {
    for (const route of routesOf(this.cluster)) {
      const { port } = route;
      const listener = createServer({ noDelay: true }, (socket) => {
        this.#sockets.add(socket);
        socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
        this.#accept(socket, route).catch(() => socket.destroy());
      });
      await this.#addListener(listener.listen(port, host));
    }
    await Promise.all(serveSocketPorts(this.cluster).map((each) => this.#addListener(each)));
  }

  async #addListener(listener: Server): Promise<void> {
    this.#listeners.push(listener);
    await once(listener, 'listening').catch((cause) => {
      const message = `another program has taken port ${cause.port}`;
      throw new DsysError({ code: 'port-busy', message, hint: 'try again', cause });
    });
  }
}

function loginOf(cluster: Cluster, node: string): Login {
  return { port: ownPorts(cluster, node).client, password: serversOf(cluster).password ?? '' };
}
