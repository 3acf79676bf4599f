// The workloads: what their clients do on a system under test, and which model checks the history.

import { assert } from '../../core/model/assert.ts';
import { pick, type Random, seededRandom } from '../../core/model/random.ts';
import { can } from '../../database/client/capabilities.ts';
import { DsysError } from '../../foundation/errors.ts';
import { isList, type Json } from '../checkers/history/json.ts';
import type { HistoryFormat } from '../checkers/history/write-history.ts';
import type { FaultCounts } from '../faults/inject-fault.ts';
import { injectRandomFaults, type RandomFaultKind } from '../faults/random-faults.ts';
import type { StoreUnderTest, SystemUnderTest } from '../system-under-test.ts';
import { writes } from './acknowledgments.ts';
import type { ListStep, Operations, Register } from './operations.ts';
import type { Invocation, Recorded, Recorder } from './recorder.ts';
import { type Consistency, storeOperations } from './store-operations.ts';

export interface BaseClientOptions {
  readonly random: Random;
  readonly number: number;
  /** The number of clients in the whole workload. */
  readonly clients: number;
  readonly recorder: Recorder;
  /** The node of the operation that has just ended, if it is known. */
  readonly lastNode?: () => string | undefined;
  /** If true, the history includes error messages and every failed operation. */
  readonly keepsErrors?: boolean;
  readonly onEnd?: (operation: Recorded) => void;
}

/** A client of a workload. It executes one operation after the other, and records each. */
export class BaseClient {
  readonly random: Random;
  readonly number: number;
  readonly #options: BaseClientOptions;
  #process: number;

  constructor(options: BaseClientOptions) {
    this.random = options.random;
    this.number = options.number;
    this.#options = options;
    this.#process = options.number;
  }

  /** The client's number in the history. It gets a new one after an operation with an unknown outcome. */
  get process(): number {
    return this.#process;
  }

  /**
   * Executes and records an operation, whose output `work` returns. Returns null if it did not
   * succeed.
   */
  async execute<Output extends Json>(
    asked: Pick<Invocation, 'f' | 'input' | 'isFinal'> & { readonly key?: string },
    work: () => Promise<Output>,
  ): Promise<{ readonly output: Output } | null> {
    const { recorder, lastNode, onEnd } = this.#options;
    let recorded = recorder.begin({ key: null, ...asked, client: this.#process });
    try {
      const output = await work();
      recorder.succeed(recorded, output);
      return { output };
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      recorded = this.#recordFailure(recorded, cause);
      return null;
    } finally {
      const node = lastNode?.();
      if (node !== undefined) recorded.node = node;
      onEnd?.(recorded);
    }
  }

  /** Records a failure, and returns the operation as recorded. A cas may become a read or a write. */
  #recordFailure(asked: Recorded, { code, outcome, message, details }: DsysError): Recorded {
    const { recorder, clients, keepsErrors } = this.#options;
    const { client, key, input, call } = asked;
    let recorded = asked;
    // A cas that found no key has seen the exact value, which only a read can express.
    if (details.isMissing === true) {
      recorder.forget(asked);
      recorded = recorder.begin({ client, f: 'read', key, input: null }, call);
      recorder.succeed(recorded, null);
      return recorded;
    }
    // In a history, a failed cas tells the checker that the key had another value. So a cas that failed for
    // any other reason must not be recorded as one. It is left out or, with `keepsErrors`, recorded as a
    // failed write.
    if (asked.f === 'cas' && outcome === 'failed' && code !== 'condition-failed') {
      recorder.forget(asked);
      if (!keepsErrors) return asked;
      const value = isList(input) ? (input[1] ?? null) : null;
      recorded = recorder.begin({ client, f: 'write', key, input: value }, call);
    }
    if (outcome === 'failed') recorder.fail(recorded);
    else {
      recorder.giveUp(recorded);
      this.#process += clients;
    }
    if (keepsErrors && code !== 'condition-failed') recorded.error = message;
    if (details.hadNoEffect === true && writes(recorded)) recorded.hadNoEffect = true;
    return recorded;
  }
}

export class WorkloadClient extends BaseClient {
  readonly operations: Operations;

  constructor(options: BaseClientOptions, operations: Operations) {
    super(options);
    this.operations = operations;
  }
}

export interface Workload<Client = WorkloadClient> {
  readonly format: HistoryFormat;
  /** The model that checks the history, as in `dsys check --model`. */
  readonly model: string;
  /** Runs before the clients start. */
  readonly setUp?: (client: Client) => Promise<unknown>;
  /** One operation of a client. `number` counts the operations of all clients. */
  readonly step: (client: Client, number: number) => Promise<unknown>;
  /** Reads at the end, when all faults are over. */
  readonly finish?: (client: Client) => Promise<unknown>;
}

/** A workload whose data can be compared between nodes. */
export interface ReadableWorkload extends Workload {
  /** Reads all that the workload can have written in `steps` steps. Stops at the first error. */
  readonly readAll: (client: WorkloadClient, steps: number) => Promise<unknown>;
  /** What `readAll` returns right after `setUp`. */
  readonly initial?: Json;
}

export const workloadNames = ['register', 'append', 'bank', 'lock', 'counter', 'set'] as const;
export type WorkloadName = (typeof workloadNames)[number];
/** The workloads that need neither transactions nor locks. */
export const singleKeyWorkloads: readonly WorkloadName[] = ['register', 'counter', 'set'];

/** `prefix` separates the keys of this run from all others. */
export function workloadNamed(name: WorkloadName, prefix: string): ReadableWorkload {
  return kinds[name](prefix);
}

const kinds: Readonly<Record<WorkloadName, (prefix: string) => ReadableWorkload>> = {
  register,
  append,
  bank,
  lock,
  counter,
  set,
};

/**
 * How many operations a key gets before a new one replaces it. Checking a key takes longer with every
 * operation.
 */
const operationsPerKey = 200;
const keysAtOnce = 4;

function keyAt(number: number, random: Random): string {
  return `${Math.floor(number / (operationsPerKey * keysAtOnce))}.${random.below(keysAtOnce)}`;
}

/** The keys of this many steps, grouped by the time at which they were in use. */
function keysOf(steps: number): readonly (readonly string[])[] {
  const groups = Math.max(1, Math.ceil(steps / (operationsPerKey * keysAtOnce)));
  return Array.from({ length: groups }, (_, group) =>
    Array.from({ length: keysAtOnce }, (_, at) => `${group}.${at}`),
  );
}

/** Reads, writes and compare-and-set of single keys. */
function register(prefix: string): ReadableWorkload {
  const step = async (client: WorkloadClient, number: number): Promise<void> => {
    const { read, write, cas } = client.operations.register;
    const key = `${prefix}${keyAt(number, client.random)}`;
    const value = String(number);
    const draw = client.random.below(10);
    if (draw < 4) await client.execute({ f: 'read', key, input: null }, () => read(key));
    else if (draw < 7 || cas === undefined)
      await client.execute({ f: 'write', key, input: value }, () =>
        giving(null, write(key, value)),
      );
    else await compareAndSet(client, cas, key, value);
  };
  const readAll = async (client: WorkloadClient, steps: number): Promise<void> => {
    for (const name of keysOf(steps).flat()) {
      const key = `${prefix}${name}`;
      const read = () => client.operations.register.read(key);
      if ((await client.execute({ f: 'read', key, input: null }, read)) === null) return;
    }
  };
  return { format: 'intervals', model: 'register', step, readAll };
}

async function compareAndSet(
  client: WorkloadClient,
  cas: NonNullable<Register['cas']>,
  key: string,
  value: string,
): Promise<void> {
  const read = await client.execute({ f: 'read', key, input: null }, () => cas.read(key));
  if (read === null) return;
  const swap = () => giving(null, cas.swap(key, read.output, value));
  await client.execute({ f: 'cas', key, input: [read.output, value] }, swap);
}

async function giving<Output>(output: Output, work: Promise<unknown>): Promise<Output> {
  await work;
  return output;
}

const stepsMax = 4;

/** Transactions that append to lists and read them. */
function append(prefix: string): ReadableWorkload {
  const withKey = (step: ListStep, key: string): ListStep =>
    step[0] === 'r' ? ['r', key, step[2]] : ['append', key, step[2]];
  const transact = (client: WorkloadClient, steps: readonly ListStep[]) =>
    client.execute({ f: 'txn', input: steps }, async () => {
      const sent = steps.map((each) => withKey(each, `${prefix}${each[1]}`));
      const done = await client.operations.append.transact(sent);
      return done.map((each) => withKey(each, each[1].slice(prefix.length)));
    });
  const step = (client: WorkloadClient, number: number): Promise<unknown> => {
    const { random } = client;
    const steps = Array.from({ length: random.between(1, stepsMax) }, (_, at): ListStep => {
      const key = keyAt(number, random);
      return random.chance(0.5) ? ['r', key, null] : ['append', key, number * stepsMax + at];
    });
    return transact(client, steps);
  };
  const readAll = async (client: WorkloadClient, steps: number): Promise<void> => {
    for (const keys of keysOf(steps)) {
      const reads = keys.map((key): ListStep => ['r', key, null]);
      if ((await transact(client, reads)) === null) return;
    }
  };
  return { format: 'events', model: 'list-append', step, readAll };
}

const accounts = Array.from({ length: 20 }, (_, number) => String(number));

/**
 * A transfer from an account without enough money does nothing, so it looks like a lost one, and leaves the
 * balance of its target uncertain too. Money therefore moves only within a group. The large accounts do not
 * run out, and show lost transfers. The small ones do, and show overdrafts.
 */
const smallAccounts = { names: accounts.slice(0, 4), balance: 100 };
const largeAccounts = { names: accounts.slice(4), balance: 10_000 };

const groupOf = (account: string) =>
  smallAccounts.names.includes(account) ? smallAccounts : largeAccounts;

/** Transfers between accounts, and reads of all accounts at one moment. */
function bank(prefix: string): ReadableWorkload {
  const read = (client: WorkloadClient): Promise<unknown> =>
    client.execute({ f: 'read', input: null }, () => client.operations.bank.read(prefix, accounts));
  const balances = Object.fromEntries(accounts.map((name) => [name, groupOf(name).balance]));
  return {
    format: 'events',
    model: 'bank',
    setUp: ({ operations }) => operations.bank.create(prefix, balances),
    async step(client) {
      const { operations, random } = client;
      if (random.chance(0.3)) return read(client);
      const from = pick(random, accounts);
      const to = pick(random, groupOf(from).names);
      const value = { from, to, amount: random.between(1, 5) };
      const transfer = () => giving(value, operations.bank.transfer(prefix, value));
      return client.execute({ f: 'transfer', input: value }, transfer);
    },
    finish: read,
    readAll: read,
    initial: balances,
  };
}

/** Reads a counter, and adds to it in two steps, while holding a lock. */
function lock(prefix: string): ReadableWorkload {
  const key = `${prefix}counter`;
  return {
    format: 'events',
    model: 'counter',
    async step(client) {
      const { lock: locks } = client.operations;
      assert(locks !== undefined, 'the system under test has locks');
      if (client.random.chance(0.3)) return readNumber(client, key);
      return client.execute({ f: 'add', input: 1 }, () =>
        giving(1, locks.increment(key, `${prefix}lock`)),
      );
    },
    finish: (client) => readNumber(client, key),
    readAll: (client) => readNumber(client, key),
  };
}

function counter(prefix: string): ReadableWorkload {
  const key = `${prefix}counter`;
  return {
    format: 'events',
    model: 'counter',
    async step(client) {
      if (client.random.chance(0.4)) return readNumber(client, key);
      const value = client.random.between(1, 5);
      const add = () => giving(value, client.operations.counter.add(key, value));
      return client.execute({ f: 'add', input: value }, add);
    },
    finish: (client) => readNumber(client, key),
    readAll: (client) => readNumber(client, key),
  };
}

function readNumber(client: WorkloadClient, key: string): Promise<unknown> {
  return client.execute({ f: 'read', input: null }, () => client.operations.counter.read(key));
}

/** Adds elements to a set. The steps never read, because a read takes longer with every element. */
function set(prefix: string): ReadableWorkload {
  const read = (client: WorkloadClient): Promise<unknown> =>
    client.execute({ f: 'read', input: null }, () => client.operations.set.read(prefix));
  return {
    format: 'events',
    model: 'set',
    step: (client, number) =>
      client.execute({ f: 'add', input: number }, () =>
        giving(number, client.operations.set.add(prefix, number)),
      ),
    finish: read,
    readAll: read,
  };
}

/** How long replicas may take to become equal. Without faults and load, they need only a few seconds. */
export const settleMsDefault = 30_000;

export interface WorkloadPlan extends LoadPlan {
  readonly consistency: Consistency;
}

export interface LoadPlan {
  /** How often a waiting client checks whether the workload is over. Default: 100. */
  readonly watchMs?: number;
  /** Operations per second of all clients together. */
  readonly rate: number;
  readonly clients: number;
  readonly timeMs: number;
  readonly faults: readonly RandomFaultKind[];
  /** The nodes that the faults may hit. Default: all. */
  readonly targets?: readonly string[] | undefined;
  /** The mean length of faults and of the time between them. Default: up to 3 s. */
  readonly faultIntervalMs?: number;
  readonly seed: string;
}

/** Connects the clients. They are closed with the system under test. */
export async function connectClients(
  system: StoreUnderTest,
  plan: WorkloadPlan,
  recorder: Recorder,
): Promise<readonly WorkloadClient[]> {
  const { clients, consistency, seed } = plan;
  const random = seededRandom(seed);
  const nodes = can(system.consensus, 'single nodes') ? system.nodes : [];
  const connected: WorkloadClient[] = [];
  for (let number = 0; number < clients; number++) {
    const db = await system.connect();
    const stream = random.stream(`client/${number}`);
    const responders: string[] = [];
    const lastNode = () => responders.splice(0).at(-1);
    const onResponse = (node: string) => responders.push(node);
    const operations = storeOperations({ db, consistency, nodes, random: stream, onResponse });
    connected.push(
      new WorkloadClient({ number, clients, recorder, random: stream, lastNode }, operations),
    );
  }
  return connected;
}

export interface PlayedWorkload {
  readonly faults: FaultCounts;
  /** How often `step` was called. */
  readonly steps: number;
  /** The planned time, or that of the first round of faults if it took longer. */
  readonly timeMs: number;
}

/** Runs the workload, ending early if `signal` aborts. All faults are healed afterwards. */
export async function runLoad<Client extends BaseClient>(options: {
  readonly system: SystemUnderTest;
  readonly workload: Workload<Client>;
  readonly clients: readonly Client[];
  readonly plan: LoadPlan;
  readonly signal: AbortSignal;
  /** The number of the first step. Default: 0. */
  readonly firstStep?: number;
}): Promise<PlayedWorkload> {
  const { system, workload, clients, plan, signal } = options;
  const startMs = system.nowMs();
  let hasFailed = false;
  const isCutOff = () => hasFailed || signal.aborted;
  const isOver = () => isCutOff() || system.nowMs() >= startMs + plan.timeMs;
  let timeMs = Number.POSITIVE_INFINITY;
  const onFirstRoundOver = (): void => {
    timeMs = Math.min(timeMs, Math.max(plan.timeMs, system.nowMs() - startMs));
  };
  const random = seededRandom(`${plan.seed}/faults`);
  const { watchMs = 100 } = plan;
  const everyMs = (1000 * plan.clients) / plan.rate;
  let number = options.firstStep ?? 0;
  const serve = async (client: Client): Promise<void> => {
    // The clients start at different times, so that their operations are spread evenly.
    let dueMs = system.nowMs() + (everyMs * client.number) / plan.clients;
    while (!isCutOff() && system.nowMs() < startMs + timeMs) {
      const waitMs = dueMs - system.nowMs();
      if (waitMs > 0) await system.sleep(Math.min(waitMs, watchMs));
      if (waitMs > watchMs) continue;
      // Vary the pause, because at an even pace the operations of different clients would never overlap.
      const pauseMs = (everyMs * client.random.between(0, 200)) / 100;
      dueMs = Math.max(dueMs + pauseMs, system.nowMs() - everyMs);
      await workload.step(client, number++);
    }
  };
  const { faults: kinds, targets, faultIntervalMs: intervalMs } = plan;
  const work = [
    injectRandomFaults({
      system,
      random,
      kinds,
      targets,
      intervalMs,
      isOver,
      isCutOff,
      onFirstRoundOver,
    }),
    ...clients.map(serve),
  ];
  // Wait for all tasks to end before throwing the error of any.
  for (const each of work) each.catch(() => (hasFailed = true));
  await Promise.allSettled(work);
  const [faults] = await Promise.all(work);
  return { faults: faults as FaultCounts, steps: number, timeMs };
}
