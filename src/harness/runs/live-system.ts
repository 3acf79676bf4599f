// A live cluster as a system under test for scenarios and workloads. Afterwards their faults are over,
// and all nodes run again.

import { type Cluster, kindOf, readCluster } from '../../cluster/cluster.ts';
import { connectTo, withConnection } from '../../cluster/connection.ts';
import { joinNodes } from '../../cluster/membership/join.ts';
import { assertNotInterrupted, noProgress } from '../../cluster/wait-until.ts';
import type { Db } from '../../database/client/api.ts';
import {
  type Capability,
  can,
  expectCapability,
  unsupported,
} from '../../database/client/capabilities.ts';
import { capabilitiesFor } from '../../verification/scenarios/player.ts';
import type { Step } from '../../verification/scenarios/scenario.ts';
import type { StoreUnderTest, SystemUnderTest } from '../../verification/system-under-test.ts';
import { type LoadedAdapter, withAdapter } from '../servers/adapters/adapter-thread.ts';
import { hasAdapter } from '../servers/adapters/roles.ts';
import { serversOf } from '../servers/endpoints.ts';
import { ProcessSystem } from './process-system.ts';
import { ServerSystem } from './server-system.ts';

interface LiveSystemOptions {
  /** Aborts the clients' operations, and with them the work. */
  readonly signal?: AbortSignal | undefined;
  /** Faults stay active afterwards, and nodes stay down. */
  readonly leavesFaults?: boolean;
}

export function withLiveStore<Result>(
  cluster: Cluster,
  work: (system: StoreUnderTest) => Promise<Result>,
  { signal, leavesFaults = false }: LiveSystemOptions = {},
): Promise<Result> {
  return withConnection(cluster, async (db) => {
    const system = new LiveSystem(cluster, db, signal);
    const disconnect = (): void => void system.disconnect();
    signal?.addEventListener('abort', disconnect);
    try {
      return await work(system);
    } catch (cause) {
      assertNotInterrupted({ signal });
      throw cause;
    } finally {
      signal?.removeEventListener('abort', disconnect);
      await system.disconnect();
      if (!leavesFaults) await system.repair();
    }
  });
}

/** Like `withLiveStore`, but also for servers of the user. */
export async function withLiveSystem<Result>(
  cluster: Cluster,
  work: (system: SystemUnderTest) => Promise<Result>,
  options: Pick<LiveSystemOptions, 'signal'>,
): Promise<Result> {
  if (can(kindOf(cluster), 'store')) return withLiveStore(cluster, work, options);
  const play = async (adapter: LoadedAdapter | null): Promise<Result> => {
    const system = new ServerSystem(cluster, adapter);
    try {
      return await work(system);
    } finally {
      await system.close();
    }
  };
  return hasAdapter(cluster) ? withAdapter(serversOf(cluster), play) : play(null);
}

/**
 * Throws `unsupported` if the cluster cannot run these steps. For a user's servers, that depends on the
 * adapter's functions.
 */
export async function expectPlayable(cluster: Cluster, steps: readonly Step[]): Promise<void> {
  const kind = kindOf(cluster);
  const functions = hasAdapter(cluster)
    ? await withAdapter(serversOf(cluster), (each) => [
        ...each.functions,
        ...(each.roleAdapter?.functions.filter((name) => name === 'isLeader') ?? []),
      ])
    : [];
  const isPossible = (capability: Capability): boolean =>
    can(kind, capability) ||
    (capability === 'unsynced writes' && cluster.file.servers?.hasPowerCuts === true) ||
    functions.includes(adapterFunctions[capability] ?? '');
  for (const step of steps) {
    const missing = capabilitiesFor(step).find((capability) => !isPossible(capability));
    if (missing === 'store' && functions.length > 0)
      throw unsupported(
        kind,
        `the step on line ${step.line}, which needs a dsys store`,
        'an adapter allows put and get with value, via, expect and within; and load, check and role',
      );
    if (missing !== undefined) expectCapability(kind, missing);
  }
}

const adapterFunctions: Readonly<Partial<Record<Capability, string>>> = {
  roles: 'isLeader',
  registers: 'register.read',
  convergence: 'open',
};

class LiveSystem extends ProcessSystem implements StoreUnderTest {
  readonly db: Db;
  readonly #signal: AbortSignal | undefined;
  readonly #connections: Db[] = [];

  constructor(cluster: Cluster, db: Db, signal: AbortSignal | undefined) {
    super(cluster);
    this.db = db;
    this.#signal = signal;
  }

  async connect(): Promise<Db> {
    const db = await connectTo(this.cluster);
    this.#connections.push(db);
    return db;
  }

  async join(name: string): Promise<void> {
    const limit = { timeoutMs: this.actionTimeoutMs, signal: this.#signal };
    await joinNodes(this.cluster, { names: [name], labels: {}, wait: 'ready', limit }, noProgress);
    this.cluster = readCluster(this.cluster.paths);
  }

  async disconnect(): Promise<void> {
    await Promise.all([this.db, ...this.#connections].map((db) => db.close()));
  }
}
