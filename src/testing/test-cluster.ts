// A running cluster in the hands of a test.

import { existsSync, rmSync } from 'node:fs';
import { checkText } from '../checkers/check.ts';
import type { Operation } from '../checkers/history.ts';
import { expectAbility } from '../client/abilities.ts';
import type { ConnectOptions, Db } from '../client/api.ts';
import { connect } from '../client/connect.ts';
import { nowMicros, type RecordedCall, recordedDb } from '../client/recording-client.ts';
import { advanceTime } from '../cluster/advance.ts';
import type { Guard } from '../cluster/child-process.ts';
import { clientFaults, lossRule } from '../cluster/client-faults.ts';
import { type Cluster, consensusOf, kindOf, readCluster } from '../cluster/cluster.ts';
import { deleteAllKeys } from '../cluster/emptying.ts';
import { readEvents } from '../cluster/events.ts';
import { faultWarnings } from '../cluster/fault-warnings.ts';
import { endFaults, faultReport, lostBy, startFaults } from '../cluster/faults.ts';
import { actOnNodes, type NodeAction } from '../cluster/node-actions.ts';
import { type WaitGoal, waitForGoal } from '../cluster/probe.ts';
import { gatewayOf, runningGateway } from '../cluster/redis-gateway.ts';
import { historyOf, type RecordingStart, readRecording, startRecording } from '../cluster/runs.ts';
import { clientAddress } from '../cluster/server-program.ts';
import { drawNodes, linksOf, partitionOf } from '../cluster/target.ts';
import { DsysError } from '../errors.ts';
import type { LiveEffect } from '../faults/fault.ts';
import type { FaultWarning } from '../faults/warning.ts';
import { clusterPaths } from '../home/home.ts';
import { monotonicMs, wallMs } from '../real-time.ts';
import { judgeable } from '../world/recorded-calls.ts';
import type {
  CheckedCalls,
  ClientFault,
  ClientFaultOptions,
  LoseAnswerOptions,
  LostAnswers,
  TestCluster,
} from './api.ts';
import type { Reproduction } from './reproduction.ts';

const actionMsMax = 60_000;
const waitMsDefault = 30_000;
const simulateMsDefault = 3000;
const checkMsMax = 30_000;
const memoryBytesMax = 400_000_000;

/** No node is down, or none is paused. */
function noneIfUnfit(cause: unknown): readonly string[] {
  if (cause instanceof DsysError && ['not-running', 'still-running'].includes(cause.code))
    return [];
  throw cause;
}

export class LiveTestCluster implements TestCluster {
  readonly home: string;
  readonly #name: string;
  readonly #guard: Guard;
  readonly #connections = new Set<Db>();
  readonly #servesRedis: boolean;
  readonly #rules: (LostAnswers & { readonly summary: string })[] = [];
  readonly #warned = new Set<string>();
  #calls: RecordedCall[] = [];
  #start: RecordingStart = { at: wallMs(), micros: nowMicros() };

  constructor(options: { readonly home: string; readonly name: string; readonly guard: Guard }) {
    this.home = options.home;
    this.#name = options.name;
    this.#guard = options.guard;
    this.#servesRedis = this.redisUrl !== null;
    this.#recordRedisClients();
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
    const db = await connect({ ...options, cluster: this.#name, home: this.home });
    this.#connections.add(db);
    const client = String(this.#connections.size);
    return recordedDb(db, { client, write: (call) => void this.#calls.push(call) });
  }

  async kill(target: string, { loseUnsynced = false } = {}): Promise<readonly string[]> {
    return this.#act('kill', target, loseUnsynced);
  }

  async pause(target: string): Promise<readonly string[]> {
    const nodes = await this.#act('pause', target);
    this.#warn('started');
    return nodes;
  }

  async start(target = 'all'): Promise<readonly string[]> {
    const changed: string[] = [];
    // One by one, because a list is refused as a whole if one of its nodes does not fit.
    for (const action of ['start', 'resume'] as const)
      for (const word of target.split(','))
        changed.push(...(await this.#act(action, word).catch(noneIfUnfit)));
    return changed.sort();
  }

  async partition(...groups: readonly (string | readonly string[])[]): Promise<void> {
    const cluster = this.#cluster;
    const { sets } = await drawNodes(cluster, groups.map(String));
    await this.#disturb(partitionOf(sets, { nodes: cluster.nodes, oneWay: false, breaks: false }));
  }

  async slow(target: string | readonly [string, string], delayMs: number): Promise<void> {
    const { sets } = await drawNodes(this.#cluster, [target].flat());
    await this.#disturb({ kind: 'slow', ...linksOf(sets, false), delayMs, jitterMs: 0 });
  }

  async clients(how: ClientFault, target: string, options: ClientFaultOptions = {}): Promise<void> {
    const effects = clientFaults(await this.#serversOf([target]), {
      delayMs: 100,
      ...options,
      how,
    });
    await startFaults(this.#cluster, effects, null);
    this.#warn('started');
  }

  async loseAnswer({ target, ...options }: LoseAnswerOptions = {}): Promise<LostAnswers> {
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
    return (await drawNodes(cluster, targets, undefined, gatewayOf(cluster.paths))).sets.flat();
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

  async waitFor(goal: WaitGoal, { timeoutMs = waitMsDefault } = {}): Promise<void> {
    await waitForGoal(this.#cluster, goal, timeoutMs);
  }

  async advance(
    time: string | number,
    { timeoutMs = waitMsDefault } = {},
  ): ReturnType<TestCluster['advance']> {
    return advanceTime(this.#cluster, time, timeoutMs);
  }

  async reset(): Promise<void> {
    const db = await connect({ cluster: this.#name, home: this.home });
    try {
      await deleteAllKeys(db);
    } finally {
      await db.close();
    }
    this.#calls = [];
    this.#start = { at: wallMs(), micros: nowMicros() };
    this.#recordRedisClients();
  }

  /** Their calls are those of the gateway. */
  #recordRedisClients(): void {
    const { paths } = this.#cluster;
    if (!this.#servesRedis) return;
    rmSync(paths.recording, { recursive: true, force: true });
    startRecording({ paths });
  }

  #callsOfRedisClients(): readonly RecordedCall[] {
    if (!this.#servesRedis) return [];
    const { calls } = readRecording(this.#cluster);
    const own = `${process.pid}/`;
    return calls.filter((call) => 'excluded' in call || !call.client.startsWith(own));
  }

  async check({ simulateMs = simulateMsDefault } = {}): Promise<CheckedCalls> {
    expectAbility(kindOf(this.#cluster), 'store');
    const events = readEvents(this.#cluster.paths);
    const calls = [...this.#calls, ...this.#callsOfRedisClients()];
    const { history, ...facts } = historyOf(calls, { start: this.#start, events });
    const endsAt = monotonicMs() + checkMsMax;
    const budget = { memoryBytesMax, isOver: () => monotonicMs() > endsAt };
    const result = checkText(history, { budget, model: 'register' });
    if ('verdict' in result && result.verdict === 'valid') return facts;
    const { why = 'the check ran out of time', ...details } = 'verdict' in result ? result : {};
    const witness = 'verdict' in result ? (result.witness ?? []) : [];
    const { text, ...found } = await this.#reproduce(calls, witness, simulateMs);
    throw new DsysError({
      code: 'not-as-expected',
      message: `what the clients saw is not linearizable: ${why}${text === undefined ? '' : `\n${text}`}`,
      hint: 'details has the operations',
      details: { ...details, ...found },
    });
  }

  /** Whatever goes wrong here must not hide the verdict. */
  async #reproduce(
    recorded: readonly RecordedCall[],
    witness: readonly Operation[],
    timeMs: number,
  ): Promise<Partial<Reproduction>> {
    if (witness.length === 0) return {};
    const [cluster, start] = [this.#cluster, this.#start];
    const end =
      start.micros + witness.reduce((last, { times }) => Math.max(last, times[1] ?? times[0]), 0);
    const keys = new Set(witness.map(({ key }) => key));
    const calls = judgeable(recorded).calls.filter(({ key, call }) => keys.has(key) && call <= end);
    const { nodes, paths } = cluster;
    const happened = {
      nodes,
      consensus: consensusOf(cluster),
      start,
      events: readEvents(paths),
      calls,
    };
    const { reproduce } = await import('./reproduction.ts');
    return reproduce(cluster, happened, timeMs).catch((cause) => ({
      text: `it cannot be simulated: ${cause}`,
    }));
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#connections].map((db) => db.close()));
    const unmatched = this.#rules.splice(0).filter(({ count }) => count === 0);
    try {
      if (existsSync(clusterPaths(this.#name, this.home).clusterFile)) this.#warn('ending');
    } finally {
      await this.#guard.end();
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

  async #disturb(effect: LiveEffect): Promise<void> {
    await startFaults(this.#cluster, [effect], null);
    this.#warn('started');
  }
}
