// A running cluster in the hands of a test.

import { existsSync } from 'node:fs';
import type { ConnectOptions, Db } from '../../database/client/api.ts';
import { can, expectCapability } from '../../database/client/capabilities.ts';
import { connect } from '../../database/client/connect.ts';
import { anObject } from '../../database/client/validation/arguments.ts';
import { forCaller } from '../../database/client/validation/caller-errors.ts';
import type { LiveEffect } from '../../database/faults/fault.ts';
import type { FaultWarning } from '../../database/faults/warning.ts';
import { DsysError } from '../../foundation/errors.ts';
import { clusterPaths } from '../../foundation/home/home.ts';
import { type Cluster, kindOf, readCluster } from '../cluster/cluster.ts';
import { deleteAllKeys } from '../cluster/data/delete-keys.ts';
import { advanceTime } from '../cluster/faults/advance.ts';
import { clientFaults, lossRule } from '../cluster/faults/client-faults.ts';
import { faultWarnings } from '../cluster/faults/fault-warnings.ts';
import { endFaults, faultReport, lostBy, startFaults } from '../cluster/faults/faults.ts';
import { linksOf, partitionOf, selectNodes } from '../cluster/faults/target.ts';
import type { Reaper } from '../cluster/processes/child-process.ts';
import { actOnNodes, type NodeAction } from '../cluster/processes/node-actions.ts';
import { gatewayOf, runningGateway } from '../cluster/processes/redis-gateway.ts';
import { type WaitGoal, waitForGoal } from '../cluster/status/probe.ts';
import { clientAddress } from '../servers/server-program.ts';
import type {
  CheckedCalls,
  CheckOptions,
  ClientFault,
  ClientFaultOptions,
  LoseAnswerOptions,
  LostAnswers,
  TestCluster,
} from './api.ts';
import { checks, delayOf } from './parameters.ts';
import { TestHistory } from './test-history.ts';

const actionMsMax = 60_000;
const waitMsDefault = 30_000;

/** No node is down, or none is paused. */
function noneIfUnfit(cause: unknown): readonly string[] {
  if (cause instanceof DsysError && ['not-running', 'still-running'].includes(cause.code))
    return [];
  throw cause;
}

export class LiveTestCluster implements TestCluster {
  readonly home: string;
  readonly #name: string;
  readonly #reaper: Reaper;
  readonly #connections = new Set<Db>();
  readonly #rules: (LostAnswers & { readonly summary: string })[] = [];
  readonly #warned = new Set<string>();
  /** null for servers of the user, whose clients dsys does not see. */
  readonly #history: TestHistory | null;

  constructor(options: { readonly home: string; readonly name: string; readonly reaper: Reaper }) {
    this.home = options.home;
    this.#name = options.name;
    this.#reaper = options.reaper;
    const cluster = this.#cluster;
    this.#history = can(kindOf(cluster), 'store') ? new TestHistory(cluster) : null;
  }

  get redisUrl(): string | null {
    const gateway = runningGateway(this.#cluster.paths);
    return gateway === null ? null : `redis://127.0.0.1:${gateway.port}`;
  }

  get nodes(): readonly string[] {
    return this.#cluster.nodes;
  }

  get addresses(): readonly string[] {
    const cluster = this.#cluster;
    return cluster.nodes.map((node) => clientAddress(cluster, node));
  }

  async connect(options: Pick<ConnectOptions, 'name'> = {}): Promise<Db> {
    anObject(options, 'options', 'connect');
    const db = await connect({ ...options, cluster: this.#name, home: this.home });
    this.#connections.add(db);
    return db;
  }

  async kill(target: string, options: { loseUnsynced?: boolean } = {}): Promise<readonly string[]> {
    checks.target(target, 'target', 'kill');
    checks.killOptions(options, 'options', 'kill');
    return this.#act('kill', target, options.loseUnsynced);
  }

  async pause(target: string): Promise<readonly string[]> {
    checks.target(target, 'target', 'pause');
    const nodes = await this.#act('pause', target);
    this.#warn('started');
    return nodes;
  }

  async start(target = 'all'): Promise<readonly string[]> {
    checks.target(target, 'target', 'start');
    const changed: string[] = [];
    // One by one, because a list is refused as a whole if one of its nodes does not fit.
    for (const action of ['start', 'resume'] as const)
      for (const word of target.split(','))
        changed.push(...(await this.#act(action, word).catch(noneIfUnfit)));
    return changed.sort();
  }

  async partition(...groups: readonly (string | readonly string[])[]): Promise<void> {
    for (const group of groups) checks.group(group, 'each group', 'partition');
    const cluster = this.#cluster;
    const { sets } = await selectNodes(cluster, groups.map(String));
    await this.#inject(partitionOf(sets, { nodes: cluster.nodes, oneWay: false, breaks: false }));
  }

  async slow(target: string | readonly [string, string], delay: number | string): Promise<void> {
    for (const each of [target].flat()) checks.target(each, 'target', 'slow');
    const delayMs = delayOf(delay);
    const { sets } = await selectNodes(this.#cluster, [target].flat());
    await this.#inject({ kind: 'slow', ...linksOf(sets, false), delayMs, jitterMs: 0 });
  }

  async clients(how: ClientFault, target: string, options: ClientFaultOptions = {}): Promise<void> {
    checks.target(target, 'target', 'clients');
    checks.clientOptions(options, 'options', 'clients');
    const effects = clientFaults(await this.#serversOf([target]), {
      delayMs: 100,
      ...options,
      how,
    });
    await startFaults(this.#cluster, effects, null);
    this.#warn('started');
  }

  async loseAnswer(given: LoseAnswerOptions = {}): Promise<LostAnswers> {
    checks.lossOptions(given, 'options', 'loseAnswer');
    const { target, ...options } = given;
    const cluster = this.#cluster;
    const rule = lossRule(
      cluster,
      await this.#serversOf(target === undefined ? [] : [target]),
      options,
    );
    const { started } = await startFaults(cluster, [rule], null);
    const lost = {
      summary: started.map((fault) => faultReport(fault).summary).join(),
      get count() {
        return lostBy(cluster, rule);
      },
    };
    this.#rules.push(lost);
    return lost;
  }

  /** Nodes, or the Redis gateway. */
  async #serversOf(targets: readonly string[]) {
    const cluster = this.#cluster;
    return (await selectNodes(cluster, targets, undefined, gatewayOf(cluster.paths))).sets.flat();
  }

  async heal(): Promise<void> {
    this.#warn('ending');
    await endFaults(this.#cluster, null);
  }

  async warnings(): Promise<readonly FaultWarning[]> {
    return faultWarnings(this.#cluster);
  }

  /** Emits each warning once. A fault that has just started may still get its traffic. */
  #warn(faults: 'started' | 'ending'): void {
    for (const { kind, message, hint } of faultWarnings(this.#cluster)) {
      if (this.#warned.has(message) || (faults === 'started' && kind === 'no-traffic')) continue;
      this.#warned.add(message);
      process.emitWarning(message, { type: 'DsysWarning', code: kind, detail: hint });
    }
  }

  async waitFor(goal: WaitGoal, options: { timeoutMs?: number } = {}): Promise<void> {
    checks.goal(goal, 'goal', 'waitFor');
    checks.waitOptions(options, 'options', 'waitFor');
    await forCaller(waitForGoal(this.#cluster, goal, options.timeoutMs ?? waitMsDefault));
  }

  async advance(
    time: string | number,
    options: { timeoutMs?: number } = {},
  ): ReturnType<TestCluster['advance']> {
    checks.time(time, 'time', 'advance');
    checks.waitOptions(options, 'options', 'advance');
    return advanceTime(this.#cluster, time, options.timeoutMs ?? waitMsDefault);
  }

  async reset(): Promise<void> {
    const db = await connect({ cluster: this.#name, home: this.home });
    try {
      await (this.#history as TestHistory).reset(this.#cluster, () => deleteAllKeys(db));
    } finally {
      await db.close();
    }
  }

  async check(options: CheckOptions = {}): Promise<CheckedCalls> {
    checks.checkOptions(options, 'options', 'check');
    expectCapability(kindOf(this.#cluster), 'store');
    return (this.#history as TestHistory).check(this.#cluster, options);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#connections].map((db) => db.close()));
    const unmatched = this.#rules.splice(0).filter(({ count }) => count === 0);
    try {
      if (existsSync(clusterPaths(this.#name, this.home).clusterFile)) this.#warn('ending');
    } finally {
      await this.#reaper.end();
    }
    if (unmatched.length === 0) return;
    throw new DsysError({
      code: 'not-as-expected',
      message: `no operation has matched ${unmatched.map(({ summary }) => summary).join('; ')}`,
      hint: 'check the key and the operation of loseAnswer, and await it before the operation',
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Read each time, because members may change. */
  get #cluster(): Cluster {
    return readCluster(clusterPaths(this.#name, this.home));
  }

  async #act(
    action: NodeAction,
    target: string,
    losesUnsynced = false,
  ): Promise<readonly string[]> {
    const { nodes } = await actOnNodes(this.#cluster, {
      action,
      words: [target],
      signal: 'SIGKILL',
      losesUnsynced,
      timeoutMs: actionMsMax,
      warn: () => undefined,
    });
    return nodes.filter(({ changed }) => changed).map(({ name }) => name);
  }

  async #inject(effect: LiveEffect): Promise<void> {
    await startFaults(this.#cluster, [effect], null);
    this.#warn('started');
  }
}
