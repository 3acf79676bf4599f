// Plays a workload on servers of the user, through their adapter. Each client stays at one node, so a split
// has clients on both sides. A run that proves too little gets a doubt, and is then never valid.

import { seededRandom } from '../../core/model/random.ts';
import { DsysError } from '../../foundation/errors.ts';
import { missedAllFaults } from '../../verification/checkers/evidence.ts';
import type { FaultCounts } from '../../verification/faults/inject-fault.ts';
import type { Recorded, Recorder } from '../../verification/workloads/recorder.ts';
import {
  type LoadPlan,
  playWorkload,
  type Workload,
  WorkloadClient,
  type WorkloadName,
} from '../../verification/workloads/workloads.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { crashedNodes } from '../cluster/status/probe.ts';
import { type WaitProgress, waitUntil } from '../cluster/wait-until.ts';
import type { LoadedAdapter } from '../servers/adapters/adapter-thread.ts';
import {
  AdapterConnection,
  adapterOperations,
  clientNodes,
} from '../servers/adapters/connection.ts';
import { waitUntilFormed } from '../servers/adapters/roles.ts';
import { loseResponses } from './lost-responses.ts';
import { ServerSystem } from './server-system.ts';

/** An error that clients have got, with numbers replaced by N. */
export interface ClientError {
  readonly message: string;
  readonly outcome: 'failed' | 'unknown';
  readonly count: number;
}

export interface ServerRun {
  readonly faults: FaultCounts;
  readonly doubt: string | null;
  readonly warnings: readonly string[];
  /** The most frequent ones. */
  readonly errors: readonly ClientError[];
}

export interface ServerPlan extends LoadPlan {
  /** Responses to requests that contain this text are lost now and then. */
  readonly lose?: string | undefined;
}

export interface ServerWork {
  readonly cluster: Cluster;
  readonly adapter: LoadedAdapter;
  readonly workload: Workload;
  readonly plan: ServerPlan;
  readonly recorder: Recorder;
  readonly signal: AbortSignal;
  readonly progress: WaitProgress;
}

/** How long the cluster may take to recover, and then how long the final operation may take. */
const recoveryMsMax = 30_000;
const finalMsMax = 10_000;
const retryMs = 100;
const errorsKeptMax = 1000;
const errorsShown = 5;
const noFaults: FaultCounts = { injected: {}, effective: {} };

/** Throws `unsupported`. */
export function expectWorkload({ functions }: LoadedAdapter, workload: WorkloadName): void {
  const names = new Set(
    functions.filter((name) => name.includes('.')).map((name) => name.split('.')[0]),
  );
  if (names.has(workload)) return;
  const instead =
    names.size > 0 ? `use ${[...names].join(', ')}` : 'add `workloads` to the adapter';
  const message = `the adapter of these servers has no workload ${workload}`;
  throw new DsysError({ code: 'unsupported', message, hint: instead });
}

export async function playOnServers(work: ServerWork): Promise<ServerRun> {
  const { cluster, adapter, plan, recorder, signal, progress } = work;
  const system = new ServerSystem(cluster, adapter);
  const clients = new ServerClients(work);
  let [faults, problem]: [FaultCounts, string | null] = [noFaults, null];
  try {
    await clients.setUp(await system.leaderOrFirst());
    faults = await play(work, system, clients);
    progress.begin('waiting until the cluster has recovered');
    if (!signal.aborted && acknowledgedKinds(recorder.operations).has('write'))
      problem = await finish(work, system, clients);
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    problem = cause.message.split('\n')[0] ?? '';
  } finally {
    await clients.close();
    await system.close();
  }
  const { errors, nodes } = clients;
  const crash = crashedNodes(cluster).map(
    ({ name, crash }) => `${name} has crashed: ${crash?.message}`,
  )[0];
  const doubts = [
    adapter.thread.bug && `${adapter.thread.name} has a bug: ${adapter.thread.bug}`,
    signal.aborted && 'the workload was interrupted',
    crash,
    problem,
    lackOfEvidence(recorder.operations, errors),
    system.bypass,
    missedAllFaults({ requested: requestedFaults(plan), ...faults }) &&
      'none of the requested faults took effect',
  ];
  const idle = clientNodes(cluster, adapter).filter((node) => !nodes.includes(node));
  const warnings = [
    ...system.warnings(),
    ...(idle.length > 0 ? [`no client was at ${idle.join(', ')}`] : []),
  ];
  return { faults, doubt: doubts.find(Boolean) || null, warnings, errors };
}

export function requestedFaults({ faults, lose }: ServerPlan): readonly string[] {
  return lose === undefined ? faults : [...faults, 'lose'];
}

async function play(
  work: ServerWork,
  system: ServerSystem,
  clients: ServerClients,
): Promise<FaultCounts> {
  const { cluster, plan } = work;
  const over = new AbortController();
  const playing = playWorkload({ ...work, system, clients: clients.all }).finally(() =>
    over.abort(),
  );
  const losing = plan.lose === undefined ? 0 : loseResponses(cluster, plan.lose, over.signal);
  // Both end before an error is thrown.
  await Promise.allSettled([playing, losing]);
  const [{ faults, steps }, lose] = await Promise.all([playing, losing]);
  clients.steps = steps;
  if (lose === 0) return faults;
  return { injected: { ...faults.injected, lose }, effective: { ...faults.effective, lose } };
}

/** A deposed leader may still have writes that it is about to lose. Returns why it has failed, or null. */
async function finish(work: ServerWork, system: ServerSystem, clients: ServerClients) {
  const { cluster, adapter, signal } = work;
  const missing = await waitUntilFormed(cluster, adapter, { timeoutMs: recoveryMsMax, signal });
  if (missing !== null) return `the cluster has not recovered after its faults: ${missing}`;
  const ask = async () =>
    (await clients.finish(await system.leaderOrFirst())) || adapter.thread.bug !== null || null;
  if (await waitUntil({ ask, everyMs: retryMs, timeoutMs: finalMsMax, signal })) return null;
  return `no operation succeeded after the workload and its faults had ended: ${clients.lastError}`;
}

function isAcknowledged({ outcome }: Recorded): boolean {
  return outcome === 'ok';
}

function acknowledgedKinds(operations: readonly Recorded[]): ReadonlySet<'read' | 'write'> {
  const stepsOf = ({ f, input }: Recorded) =>
    f === 'txn' && Array.isArray(input) ? input.map(([step]) => step) : [f];
  const steps = operations.filter(isAcknowledged).flatMap(stepsOf);
  return new Set(steps.map((f) => (f === 'r' || f === 'read' ? 'read' : 'write')));
}

function lackOfEvidence(
  operations: readonly Recorded[],
  [error]: readonly ClientError[],
): string | null {
  const done = operations.filter(isAcknowledged);
  const unknown = operations.filter(({ outcome }) => outcome === 'unknown');
  const kinds = acknowledgedKinds(operations);
  const lack = [
    done.length === 0 && 'no operation succeeded',
    !kinds.has('write') && 'no write succeeded',
    !kinds.has('read') && 'no read succeeded',
    unknown.length > done.length && 'more operations have an unknown outcome than have succeeded',
  ].find(Boolean);
  return lack
    ? `${lack}${error === undefined ? '' : `; the most frequent error: ${error.message}`}`
    : null;
}

class ServerClients {
  readonly all: readonly WorkloadClient[];
  /** Of each client. */
  readonly nodes: readonly string[];
  lastError = '';
  /** How many steps of the workload were made. */
  steps = 0;
  readonly #work: ServerWork;
  readonly #connections: AdapterConnection[] = [];
  readonly #errors = new Map<string, ClientError>();

  constructor(work: ServerWork) {
    this.#work = work;
    const nodes = clientNodes(work.cluster, work.adapter);
    if (nodes.length === 0)
      throw new DsysError({
        code: 'config-invalid',
        message: 'the clients of the workload have no server to connect to',
        hint: 'give the command of a service a {port}',
      });
    this.nodes = Array.from(
      { length: work.plan.clients },
      (_, at) => nodes[at % nodes.length] ?? '',
    );
    this.all = this.nodes.map((node, number) =>
      this.#clientAt(node, number, work.adapter.timeoutMs),
    );
  }

  get errors(): readonly ClientError[] {
    return [...this.#errors.values()].sort((a, b) => b.count - a.count).slice(0, errorsShown);
  }

  async setUp(node: string): Promise<void> {
    await this.#work.workload.setUp?.(this.#clientAt(node, 0, finalMsMax));
  }

  /** One more operation, by a new client at this node. Returns whether it has succeeded. */
  async finish(node: string): Promise<boolean> {
    const { workload, recorder, plan } = this.#work;
    const before = recorder.operations.length;
    const number = Math.max(
      ...this.all.map(({ process }) => process),
      recorder.operations.at(-1)?.client ?? 0,
    );
    // As for all clients, the remainder of its number says where it is.
    const own =
      (Math.floor(number / plan.clients) + 1) * plan.clients +
      Math.max(0, this.nodes.indexOf(node));
    const client = this.#clientAt(node, own, finalMsMax);
    await (workload.finish?.(client) ?? workload.step(client, this.steps++));
    await this.#connections.pop()?.close();
    return recorder.operations.slice(before).some(isAcknowledged);
  }

  async close(): Promise<void> {
    await Promise.all(this.#connections.map((connection) => connection.close()));
  }

  #clientAt(node: string, number: number, timeoutMs: number): WorkloadClient {
    const { cluster, adapter, plan, recorder } = this.#work;
    const connection = new AdapterConnection(adapter, cluster, node);
    this.#connections.push(connection);
    const operations = adapterOperations(
      adapter,
      <Result>(name: string, args: readonly unknown[]) =>
        connection.call<Result>(name, args, timeoutMs).catch((cause: DsysError) => {
          this.#count(cause);
          throw cause;
        }),
    );
    const random = seededRandom(plan.seed).stream(`client/${number}`);
    const options = { number, clients: plan.clients, recorder, random };
    return new WorkloadClient({ ...options, lastNode: () => node }, operations);
  }

  #count({ message: exact, outcome }: DsysError): void {
    this.lastError = exact;
    const message = exact.startsWith('no response')
      ? exact
      : exact.replaceAll(/\b\d[\d.:]*\b/g, 'N');
    const count = (this.#errors.get(message)?.count ?? 0) + 1;
    if (count > 1 || this.#errors.size < errorsKeptMax)
      this.#errors.set(message, { message, outcome, count });
  }
}
