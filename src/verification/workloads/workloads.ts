// The workloads: what their clients do on a system under test, and which model checks the history.

import { pick, type Random, seededRandom } from '../../core/model/random.ts';
import type { Db, Transaction } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Json } from '../checkers/history/json.ts';
import type { HistoryFormat } from '../checkers/history/write-history.ts';
import type { FaultCounts } from '../faults/inject-fault.ts';
import { injectRandomFaults, type RandomFaultKind } from '../faults/random-faults.ts';
import type { StoreUnderTest, SystemUnderTest } from '../system-under-test.ts';
import type { Invocation, Recorder } from './recorder.ts';

type Consistency = 'one' | 'quorum' | 'all';

export interface BaseClientOptions {
  readonly random: Random;
  readonly number: number;
  /** Of the whole workload. */
  readonly clients: number;
  readonly recorder: Recorder;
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

  /** Its number in the history. It gets a new one after an operation with unknown outcome. */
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
    const { recorder, clients } = this.#options;
    const recorded = recorder.begin({ key: null, ...asked, client: this.#process });
    try {
      const output = await work();
      recorder.succeed(recorded, output);
      return { output };
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      if (cause.outcome === 'unknown') {
        recorder.giveUp(recorded);
        this.#process += clients;
      } else if (asked.f !== 'cas' || cause.code === 'condition-failed') recorder.fail(recorded);
      // A failed cas says that the comparison was false, so other failures of a cas are left out.
      else recorder.forget(recorded);
      return null;
    }
  }
}

const viaShare = 0.25;

/** Uses the client library. */
class WorkloadClient extends BaseClient {
  readonly db: Db;
  readonly consistency: Consistency;
  readonly #nodes: readonly string[];

  /** `nodes`: those that may be asked alone. */
  constructor(
    options: BaseClientOptions,
    db: Db,
    consistency: Consistency,
    nodes: readonly string[],
  ) {
    super(options);
    this.db = db;
    this.consistency = consistency;
    this.#nodes = nodes;
  }

  /** Some requests go through a random node, because it may not know what the others know. */
  via(): { readonly via?: string } {
    const isNamed = this.#nodes.length > 0 && this.random.chance(viaShare);
    return isNamed ? { via: pick(this.random, this.#nodes) } : {};
  }
}

export interface Workload<Client = WorkloadClient> {
  readonly format: HistoryFormat;
  /** For `dsys check --model`. */
  readonly model: string;
  /** Before the clients start. */
  readonly setUp?: (db: Db) => Promise<void>;
  /** One operation of a client. `number` counts the operations of all clients. */
  readonly step: (client: Client, number: number) => Promise<unknown>;
  /** Reads at the end, when all faults are over. */
  readonly finish?: (client: Client) => Promise<unknown>;
}

export const workloadNames = ['register', 'append', 'bank', 'lock', 'counter', 'set'] as const;
export type WorkloadName = (typeof workloadNames)[number];
/** These need neither transactions nor locks. */
export const singleKeyWorkloads: readonly WorkloadName[] = ['register', 'counter', 'set'];

/** `prefix` separates the keys of this run from all others. */
export function workloadNamed(name: WorkloadName, prefix: string): Workload {
  return kinds[name](prefix);
}

const kinds: Readonly<Record<WorkloadName, (prefix: string) => Workload>> = {
  register,
  append,
  bank,
  lock,
  counter,
  set,
};

/** Checking a key takes longer with every operation, so new keys replace the old ones. */
const operationsPerKey = 200;
const keysAtOnce = 4;

function keyAt(number: number, random: Random): string {
  return `${Math.floor(number / (operationsPerKey * keysAtOnce))}.${random.below(keysAtOnce)}`;
}

/** Reads, writes and compare-and-set of single keys. */
function register(prefix: string): Workload {
  const step = async (client: WorkloadClient, number: number): Promise<void> => {
    const { db, random, consistency } = client;
    const key = `${prefix}${keyAt(number, random)}`;
    const value = String(number);
    const read = async () => db.get(key, { consistency, ...client.via() });
    const draw = random.below(10);
    if (draw < 4)
      await client.execute({ f: 'read', key, input: null }, async () => (await read()).text);
    else if (draw < 7 || consistency === 'one') {
      await client.execute({ f: 'write', key, input: value }, async () => {
        await db.put(key, value, { consistency });
        return null;
      });
    } else await compareAndSet(client, key, value);
  };
  return { format: 'intervals', model: 'register', step };
}

/** The version stands for the value, because every value is written once. */
async function compareAndSet(client: WorkloadClient, key: string, value: string): Promise<void> {
  const { db, consistency } = client;
  const found: { version: number } = { version: 0 };
  const read = await client.execute({ f: 'read', key, input: null }, async () => {
    const { text, version } = await db.get(key, { consistency });
    found.version = text === null ? 0 : (version?.index ?? 0);
    return text;
  });
  if (read === null) return;
  await client.execute({ f: 'cas', key, input: [read.output, value] }, async () => {
    await db.put(key, value, { consistency, ifVersion: found.version });
    return null;
  });
}

const stepsMax = 4;

/** Transactions that append to lists and read them. */
function append(prefix: string): Workload {
  const step = async (client: WorkloadClient, number: number): Promise<void> => {
    const { db, random } = client;
    const steps = Array.from({ length: random.between(1, stepsMax) }, (_, at): Json[] => {
      const key = keyAt(number, random);
      return random.chance(0.5) ? ['r', key, null] : ['append', key, number * stepsMax + at];
    });
    const [[f, key] = []] = steps;
    await client.execute({ f: 'txn', input: steps }, async () => {
      // A plain read must fit among the transactions, too.
      if (f === 'r' && steps.length === 1)
        return [['r', key ?? null, await readList(db, `${prefix}${key}`)]];
      return db.transaction(async (tx) => {
        const done: Json[] = [];
        for (const each of steps) done.push(await listStep(tx, prefix, each));
        return done;
      });
    });
  };
  return { format: 'events', model: 'list-append', step };
}

async function listStep(tx: Transaction, prefix: string, step: readonly Json[]): Promise<Json> {
  const [f = null, key = null, element = null] = step;
  const list = await readList(tx, `${prefix}${key}`);
  if (f === 'r') return [f, key, list];
  tx.put(`${prefix}${key}`, JSON.stringify([...list, element]));
  return [...step];
}

async function readList(source: Transaction | Db, key: string): Promise<readonly Json[]> {
  const { text } = await source.get(key);
  return text === null ? [] : (JSON.parse(text) as Json[]);
}

const accounts = Array.from({ length: 20 }, (_, number) => String(number));
const firstBalance = 100;

/** Transfers between accounts, and reads of all accounts at one moment. */
function bank(prefix: string): Workload {
  const accountKey = (account: string) => `${prefix}${account}`;
  const read = async (client: WorkloadClient): Promise<unknown> =>
    client.execute({ f: 'read', input: null }, () =>
      client.db.transaction(async (tx) => {
        const values = await Promise.all(accounts.map((account) => tx.get(accountKey(account))));
        return Object.fromEntries(
          accounts.map((account, at) => [account, Number(values[at]?.text)]),
        );
      }),
    );
  return {
    format: 'events',
    model: 'bank',
    async setUp(db) {
      const put = (account: string) => ({ put: accountKey(account), value: String(firstBalance) });
      await db.batch(accounts.map(put), { timeoutMs: 10_000 });
    },
    async step(client) {
      const { random } = client;
      if (random.chance(0.3)) return read(client);
      const [from = '', to = ''] = [accounts[random.below(20)], accounts[random.below(20)]];
      const amount = random.between(1, 5);
      const value = { from, to, amount };
      return client.execute({ f: 'transfer', input: value }, async () => {
        await client.db.transaction(async (tx) => {
          const balance = Number((await tx.get(accountKey(from))).text);
          if (balance < amount || from === to) return;
          await tx.incr(accountKey(from), -amount);
          await tx.incr(accountKey(to), amount);
        });
        return value;
      });
    },
    finish: read,
  };
}

/** Reads a counter, and adds to it in two steps, while holding a lock. */
function lock(prefix: string): Workload {
  const key = `${prefix}counter`;
  return {
    format: 'events',
    model: 'counter',
    async step(client) {
      if (client.random.chance(0.3)) return readNumber(client, key);
      return client.execute({ f: 'add', input: 1 }, async () => {
        const held = await client.db.lock(`${prefix}lock`, { ttlMs: 1000, waitMs: 2000 });
        try {
          const { text } = await client.db.get(key, { fence: held });
          await client.db.put(key, String(Number(text ?? 0) + 1), { fence: held });
        } finally {
          // If the lock was lost, the fence has protected the counter.
          await held.release().catch(() => undefined);
        }
        return 1;
      });
    },
    finish: (client) => readNumber(client, key),
  };
}

function counter(prefix: string): Workload {
  const key = `${prefix}counter`;
  return {
    format: 'events',
    model: 'counter',
    async step(client) {
      if (client.random.chance(0.4)) return readNumber(client, key);
      const value = client.random.between(1, 5);
      return client.execute({ f: 'add', input: value }, async () => {
        await client.db.incr(key, value);
        return value;
      });
    },
    finish: (client) => readNumber(client, key),
  };
}

function readNumber(client: WorkloadClient, key: string): Promise<unknown> {
  return client.execute({ f: 'read', input: null }, async () => {
    const { text } = await client.db.get(key, { consistency: client.consistency });
    return Number(text ?? 0);
  });
}

/** Every element has a key of its own. All of them are read at the end. */
function set(prefix: string): Workload {
  return {
    format: 'events',
    model: 'set',
    step: (client, number) =>
      client.execute({ f: 'add', input: number }, async () => {
        await client.db.put(`${prefix}${number}`, '', { consistency: client.consistency });
        return number;
      }),
    finish: (client) =>
      client.execute({ f: 'read', input: null }, async () => {
        const elements: number[] = [];
        for await (const { key } of client.db.scan({ prefix, timeoutMs: 30_000 }))
          elements.push(Number(key.slice(prefix.length)));
        return elements;
      }),
  };
}

export interface WorkloadPlan extends LoadPlan {
  readonly consistency: Consistency;
}

export interface LoadPlan {
  /** Operations per second of all clients together. */
  readonly rate: number;
  readonly clients: number;
  readonly timeMs: number;
  readonly faults: readonly RandomFaultKind[];
  /** The mean length of faults and of the time between them. Default: up to 3 s. */
  readonly faultIntervalMs?: number;
  readonly seed: string;
}

/** A client that waits looks this often whether the workload is over. */
const watchMs = 100;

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
    const options = { number, clients, recorder, random: stream };
    connected.push(new WorkloadClient(options, db, consistency, nodes));
  }
  return connected;
}

export interface PlayedWorkload {
  readonly faults: FaultCounts;
  /** How often `step` was called. */
  readonly steps: number;
}

/** Ends early when `signal` aborts. All faults are over afterwards. */
export async function playWorkload<Client extends BaseClient>(options: {
  readonly system: SystemUnderTest;
  readonly workload: Workload<Client>;
  readonly clients: readonly Client[];
  readonly plan: LoadPlan;
  readonly signal: AbortSignal;
}): Promise<PlayedWorkload> {
  const { system, workload, clients, plan, signal } = options;
  const endMs = system.nowMs() + plan.timeMs;
  let hasFailed = false;
  const isOver = () => hasFailed || signal.aborted || system.nowMs() >= endMs;
  const random = seededRandom(`${plan.seed}/faults`);
  const everyMs = (1000 * plan.clients) / plan.rate;
  let number = 0;
  const serve = async (client: Client): Promise<void> => {
    // The clients start at different times, so that their operations are spread evenly.
    let dueMs = system.nowMs() + (everyMs * client.number) / plan.clients;
    while (!isOver()) {
      const waitMs = dueMs - system.nowMs();
      if (waitMs > 0) await system.sleep(Math.min(waitMs, watchMs));
      if (waitMs > watchMs) continue;
      // At an even pace, the operations of different clients would never overlap.
      const pauseMs = (everyMs * client.random.between(0, 200)) / 100;
      dueMs = Math.max(dueMs + pauseMs, system.nowMs() - everyMs);
      await workload.step(client, number++);
    }
  };
  const { faults: kinds, faultIntervalMs: intervalMs } = plan;
  const work = [
    injectRandomFaults({ system, random, kinds, intervalMs, isOver }),
    ...clients.map(serve),
  ];
  // The others end before the error is thrown.
  for (const each of work) each.catch(() => (hasFailed = true));
  await Promise.allSettled(work);
  const [faults] = await Promise.all(work);
  return { faults: faults as FaultCounts, steps: number };
}
