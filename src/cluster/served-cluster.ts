// A cluster as a server sees it: its files are read once, and all requests share one open client.
//
// A request must behave like a command, which starts with no beliefs about the nodes. Right after `dsys start
// node2`, an old client would still consider node2 down, and after `dsys rm` and `dsys up` it would have the
// wrong keys. So the client is replaced whenever a command has changed the cluster.

import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Db } from '../database/client/api.ts';
import { openSharedClient, type SharedClient } from '../database/client/open-client.ts';
import { cachedBriefly } from '../database/client/recording-client.ts';
import { ignoreFailure } from '../foundation/errors.ts';
import { type ClusterPaths, clusterPaths } from '../foundation/home/home.ts';
import { type Cluster, openCluster } from './cluster.ts';

/** An open client, which is closed when it has no more users. */
interface Connection {
  readonly client: Promise<SharedClient>;
  /** The requests that use it, plus one until it is replaced. */
  users: number;
}

export class ServedCluster {
  readonly #paths: ClusterPaths;
  readonly #readVersion: () => string;
  #known: { readonly version: string; readonly cluster: Cluster } | null = null;
  /** Includes those that were replaced, but still have users. */
  readonly #connections = new Set<Connection>();
  #current: Connection | null = null;

  constructor(name: string) {
    this.#paths = clusterPaths(name);
    // Every command that changes a cluster adds to its events.
    const files = [this.#paths.clusterFile, this.#paths.events];
    this.#readVersion = cachedBriefly(() => files.map(fileVersion).join());
  }

  /** Returns the cluster as it is now. Rejects like `openCluster`. */
  async open(): Promise<Cluster> {
    const version = this.#readVersion();
    if (version === this.#known?.version) return this.#known.cluster;
    if (this.#current !== null) this.#release(this.#current);
    this.#current = null;
    const cluster = { ...(await openCluster(this.#paths.name)), connect: () => this.#connect() };
    this.#known = { version, cluster };
    return cluster;
  }

  /** Closes all clients, which rejects their pending calls. */
  async close(): Promise<void> {
    await Promise.all([...this.#connections].map((connection) => this.#close(connection)));
  }

  async #connect(): Promise<Db> {
    const { name: cluster, root } = this.#paths;
    this.#current ??= {
      client: openSharedClient({ cluster, home: dirname(root), name: 'dsys' }),
      users: 1,
    };
    const connection = this.#current;
    this.#connections.add(connection);
    connection.users += 1;
    try {
      return (await connection.client).forCaller(async () => this.#release(connection));
    } catch (cause) {
      await this.#close(connection);
      throw cause;
    }
  }

  #release(connection: Connection): void {
    connection.users -= 1;
    if (connection.users === 0) void this.#close(connection);
  }

  async #close(connection: Connection): Promise<void> {
    if (this.#current === connection) this.#current = null;
    if (this.#connections.delete(connection))
      await connection.client.then(({ close }) => close(), ignoreFailure);
  }
}

function fileVersion(path: string): string {
  const file = statSync(path, { throwIfNoEntry: false });
  return `${file?.ino} ${file?.size} ${file?.mtimeMs}`;
}
