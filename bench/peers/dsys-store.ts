// dsys in the comparison with etcd. Uses only the public client library and the command line.

import { type BenchCluster, killNow } from '../lib/cluster.ts';
import { firstPut, type Session, type Store, smallValue } from '../lib/store.ts';

export class DsysStore implements Store {
  readonly name: string;
  readonly #cluster: BenchCluster;
  #pids: readonly number[] = [];

  constructor(name: string, cluster: BenchCluster) {
    this.name = name;
    this.#cluster = cluster;
  }

  async start(): Promise<void> {
    this.#pids = await this.#cluster.up();
    const session = await this.connect();
    await session.put('first', smallValue);
    await session.close();
  }

  async connect(): Promise<Session> {
    const db = await this.#cluster.connect();
    return {
      put: (key, value) => db.put(key, value, { timeoutMs: 10_000 }),
      get: async (key) => (await db.get(key, { timeoutMs: 10_000 })).found,
      setPaused: (isPaused) => {
        for (const pid of this.#pids) process.kill(pid, isPaused ? 'SIGSTOP' : 'SIGCONT');
      },
      close: () => db.close(),
    };
  }

  async failOver(key: string): Promise<number> {
    const db = await this.#cluster.connect();
    const session = await this.connect();
    await session.put(key, smallValue);
    const leader = (await db.get(key)).via;
    killNow(await this.#cluster.pids(), leader);
    const killedAt = performance.now();
    await firstPut(() => session.put(key, smallValue));
    const tookMs = performance.now() - killedAt;
    await Promise.all([session.close(), db.close()]);
    await this.#cluster.start(leader);
    return tookMs;
  }

  stop(): Promise<void> {
    return this.#cluster.close();
  }
}
