// The client library against a simulated cluster: real nodes and a real client in virtual time. A test that
// waits for a lock to expire takes milliseconds.

import { expect } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import type { Db } from '../../../src/database/client/api.ts';
import type { Database } from '../../../src/database/client/database.ts';
import type { Fault } from '../../../src/foundation/faults/fault.ts';
import type { Checks } from '../../../src/simulation/cluster/checks/checks.ts';
import type { Workload } from '../../../src/simulation/cluster/clients/workload.ts';
import { Environment } from '../../../src/simulation/cluster/environment.ts';
import type { Plan } from '../../../src/simulation/cluster/plans/plan.ts';
import { ClusterSimulation } from '../../../src/simulation/cluster/simulator.ts';
import { planWith } from '../../simulation/cluster/plans.ts';

export interface Simulated {
  /** Opens another client. */
  readonly open: (name?: string) => Db;
  /** Opens a client with the methods that only commands use. */
  readonly openDatabase: (options?: { isShared: boolean }) => Database;
  readonly sleep: (ms: number) => Promise<void>;
  /** The virtual time. */
  readonly now: () => number;
}

/** Until then, every partition has a leader. */
const readyTicks = 100;

/** Runs `test` in a cluster of three nodes. Faults start at ticks of 10 ms. */
export async function inCluster(
  test: (db: Db, cluster: Simulated) => Promise<void>,
  {
    faults = [],
    ...changes
  }: { readonly faults?: readonly Fault[] } & Omit<Partial<Plan>, 'faults'> = {},
): Promise<void> {
  const plan = planWith(faults, { operations: [], ticks: 2000, ...changes });
  const world = new Environment({ plan, random: seededRandom('test'), observers: [] });
  const { loop } = world.clients;
  let clients = 0;
  const open = (name = 'client') => {
    clients += 1;
    const afterMicrotasks = () => new Promise<void>((resolve) => process.nextTick(resolve));
    return world.clients.open({
      name: `${name}${clients}`,
      adapt: (platform) => ({ ...platform, afterMicrotasks }),
    });
  };
  const openDatabase = (options = {}) =>
    world.clients.openDatabase({
      ...options,
      name: `command${++clients}`,
      adapt: (platform) => ({ ...platform, uniqueId: () => `command${++clients}` }),
    });
  let unfinished: readonly string[] = ['the test'];
  let failure: { readonly error: unknown } | null = null;
  const start = async (): Promise<void> => {
    const sleep = (ms: number) => loop.sleep(ms);
    try {
      await test(open(), { open, openDatabase, sleep, now: () => loop.nowMs });
    } catch (error) {
      failure = { error };
    }
    unfinished = [];
  };
  const workload: Pick<Workload, 'onTick' | 'onRecovery' | 'openOperations' | 'isDone'> = {
    onTick: (now) => {
      if (now === readyTicks) loop.start(start);
    },
    onRecovery: () => undefined,
    openOperations: () => unfinished,
    isDone: true,
  };
  const checks: Pick<Checks, 'openWork' | 'checkEnd'> = {
    openWork: () => null,
    checkEnd: () => undefined,
  };
  const simulation = new ClusterSimulation({
    environment: world,
    ticks: plan.ticks,
    workload: workload as Workload,
    checks: checks as Checks,
  });
  const ended = await simulation.run();
  if (failure !== null) throw (failure as { error: unknown }).error;
  expect(ended).toBeNull();
}
