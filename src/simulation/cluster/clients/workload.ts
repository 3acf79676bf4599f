// The clients of a run: each runs its part of the plan through the client library and records what
// it is told.
//
//   plan ─► PlannedClient (a session, a few operations at once) ─► OperationRun ─► Db (src/database/client)
//                                                                      └─► ClientRecorder ─► history
//
// In the recovery phase every operation must complete. When the members no longer change, every key is read
// once more at quorum, and at all when the replicas are equal: these last reads must contain what
// was acknowledged. Their ids are negative, unlike those of the plan.

import { hasFeature } from '../../../core/model/control-row.ts';
import { compareIds, tick } from '../../../core/model/ids.ts';
import type { Random } from '../../../core/model/random.ts';
import type { Db } from '../../../database/client/api.ts';
import { type Capability, can } from '../../../database/client/capabilities.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';
import { hasPrefix, isObject } from '../plans/generate-operations.ts';
import type { Plan, PlannedOperation } from '../plans/plan.ts';
import type { EventLoop, SimulatedClients } from './clients.ts';
import { makeLibraryCalls } from './library-calls.ts';
import type { OperationContext } from './operation-context.ts';
import { OperationRun } from './operation-run.ts';
import { ClientRecorder, type Recorded } from './recorder.ts';

/** The consistency levels at which every key is read at the end of the run. */
export type LastLevel = 'quorum' | 'all';

interface WorkloadOptions {
  readonly plan: Plan;
  readonly clients: SimulatedClients;
  readonly random: Random;
  /** In the recovery phase: must a last read at this level succeed now? */
  readonly mayReadLast: (level: LastLevel) => boolean;
}

/** The most operations that one client has in flight. Each client picks its own limit, up to this one. */
const inFlightMax = 6;
/** Share of the clients that are closed and opened again during the run. */
const reopenedShare = 0.25;
const lastReadTicks = 400;
/** The maximum number of ticks between two unplanned library calls (library-calls.ts). */
const useTicksMax = 1500;

export class Workload {
  readonly #options: WorkloadOptions;
  readonly #recorder = new ClientRecorder();
  readonly #clients: readonly PlannedClient[];
  /** A new client for the final reads, because all members that the other clients knew may have left. */
  #reader: PlannedClient | null = null;
  /** Operations that have not been issued yet, in reverse order. */
  readonly #planned: PlannedOperation[];
  readonly #keys: readonly string[];
  #isRecovering = false;
  #now = 0;
  /** The consistency levels at which the final reads have yet to be made. */
  #levels: readonly LastLevel[];
  #lastReads = 0;
  /** The final reads that have not been repeated, by their ids. */
  readonly #repeatable = new Map<number, PlannedOperation>();

  constructor(options: WorkloadOptions) {
    const { operations } = options.plan;
    this.#options = options;
    this.#levels = this.#can('all') ? ['quorum', 'all'] : ['quorum'];
    const keys = operations
      .filter((each) => !hasPrefix(each))
      .flatMap(({ key }) => key.split(' '))
      .filter(isObject);
    this.#keys = [...new Set(keys)].sort(compareIds);
    this.#planned = [...operations].sort((a, b) => b.at - a.at || b.id - a.id);
    const count = Math.max(0, ...operations.map(({ client }) => client));
    this.#clients = Array.from({ length: count }, (_, at) => this.#newClient(at + 1));
  }

  /** Is every operation of the plan and every last read complete? */
  get isDone(): boolean {
    const hasRead = this.#levels.length === 0 && this.#reader?.isIdle !== false;
    return this.#isPlanDone && hasRead && this.#findShedRead() === undefined;
  }

  onTick(now: number): void {
    this.#now = now;
    for (let next = this.#planned.at(-1); next && next.at <= now; next = this.#planned.at(-1)) {
      this.#planned.pop();
      this.#clients[next.client - 1]?.add(next);
    }
    // While the faults last, queued operations wait. The small limits of a plan would otherwise let them
    // crowd out the requests whose time is checked.
    if (now > this.#options.plan.ticks && !this.#isRecovering) return;
    for (const client of this.#clients) client.onTick(now);
    if (!this.#isRecovering || !this.#isPlanDone) return;
    const due = this.#levels.filter((level) => this.#options.mayReadLast(level));
    if (due.length > 0) this.#issueLastReads(due);
    const shed = this.#reader?.isIdle ? this.#findShedRead() : undefined;
    if (shed !== undefined) {
      this.#repeatable.delete(shed.id);
      this.#reader?.add(shed);
    }
    this.#reader?.onTick(now);
  }

  onRecovery(): void {
    this.#isRecovering = true;
    for (const client of this.#clients) client.onRecovery();
  }

  /** Describes the unfinished operations, for the error message of a run that makes no progress. */
  openOperations(): readonly string[] {
    return this.#open.map(nameOf);
  }

  firstOpenKey(): string | undefined {
    return this.#open[0]?.key;
  }

  recorded(): readonly Recorded[] {
    return this.#recorder.operations;
  }

  history(): readonly Operation[] {
    return this.#recorder.history();
  }

  get recorder(): Pick<ClientRecorder, 'transactions' | 'watches' | 'scans' | 'holds' | 'flaws'> {
    return this.#recorder;
  }

  get #open(): readonly PlannedOperation[] {
    const clients = this.#reader === null ? this.#clients : [...this.#clients, this.#reader];
    return clients.flatMap((client) => client.open);
  }

  get #isPlanDone(): boolean {
    return this.#planned.length === 0 && this.#clients.every((client) => client.isIdle);
  }

  #newClient(number: number, operationsMax?: number): PlannedClient {
    const { clients, plan } = this.#options;
    const random = this.#options.random.stream(`client${number}`);
    const openDb = (name: string): Db =>
      clients.open({
        name,
        clockOffMs: plan.clocks.clientsOffMs[number - 1] ?? 0,
        knowsPartitions: number % 3 !== 0,
      });
    return new PlannedClient({
      name: `client${number}`,
      openDb,
      operationsMax: operationsMax ?? random.stream('in flight').between(1, inFlightMax),
      reopenAt: random.chance(reopenedShare) ? random.between(1, plan.ticks) : null,
      loop: clients.loop,
      random,
      partitions: plan.partitions,
      wallMs: clients.wallMs,
      context: {
        recorder: this.#recorder,
        keys: this.#keys,
        memory: new Map(),
        now: () => this.#now,
        isRecovering: () => this.#isRecovering,
        sleep: (ms) => clients.loop.sleep(ms),
        loop: clients.loop,
        hasWriteOptions: this.#can('expiry') && this.#can('contexts'),
        isUpgraded: hasFeature(plan.featureLevel, 'keyspace'),
      },
    });
  }

  #can(capability: Capability): boolean {
    return can(this.#options.plan.pbft === undefined ? 'raft' : 'pbft', capability);
  }

  /**
   * The final reads are sent at once, but a plan may let only one read wait at a leader. The leader rightly
   * refuses the others, and one at `all` may be refused until its timeout. Between zones, it may also be
   * accepted with less than a round trip left. It must then succeed on its own.
   */
  #findShedRead(): PlannedOperation | undefined {
    const { limits, latencies } = this.#options.plan;
    if (limits.pendingReadsMax === undefined) return undefined;
    const isShed = (failure: unknown) =>
      failure === 'overloaded' || (failure === 'timeout' && latencies !== undefined);
    const shed = this.recorded().find(
      ({ planned, consistency, failure }) =>
        isShed(failure) && consistency === 'all' && this.#repeatable.has(planned),
    );
    return shed && this.#repeatable.get(shed.planned);
  }

  #issueLastReads(levels: readonly LastLevel[]): void {
    this.#levels = this.#levels.filter((level) => !levels.includes(level));
    const client = this.#clients.length + 1;
    this.#reader ??= this.#newClient(client, 2 * this.#keys.length);
    for (const key of this.#keys) {
      for (const consistency of levels) {
        this.#lastReads += 1;
        const read: PlannedOperation = {
          id: -this.#lastReads,
          at: tick(this.#now),
          client,
          via: 'leader',
          kind: 'read',
          key,
          value: null,
          consistency,
          timeoutTicks: lastReadTicks,
        };
        this.#repeatable.set(read.id, read);
        this.#reader.add(read);
      }
    }
  }
}

interface PlannedClientOptions {
  readonly name: string;
  readonly openDb: (name: string) => Db;
  readonly operationsMax: number;
  /** When the client is closed and opened again; null: never. */
  readonly reopenAt: number | null;
  readonly loop: EventLoop;
  readonly random: Random;
  readonly partitions: number;
  readonly wallMs: () => number;
  readonly context: Omit<OperationContext, 'db' | 'clientName' | 'random' | 'openDb'>;
}

class PlannedClient {
  readonly #options: PlannedClientOptions;
  readonly #waiting: PlannedOperation[] = [];
  readonly #running = new Set<PlannedOperation>();
  #clientName: string;
  #db: Db;
  /** The number of extra clients that were opened by operations that need their own. */
  #sideClients = 0;
  #useAt: number;

  constructor(options: PlannedClientOptions) {
    this.#options = options;
    this.#clientName = options.name;
    this.#db = options.openDb(options.name);
    this.#useAt = options.random.stream('queries').between(1, useTicksMax);
  }

  get isIdle(): boolean {
    return this.#waiting.length + this.#running.size === 0;
  }

  get open(): readonly PlannedOperation[] {
    return [...this.#running, ...this.#waiting];
  }

  add(planned: PlannedOperation): void {
    this.#waiting.push(planned);
  }

  /**
   * Drops the queued operations at level `all` when the recovery phase begins. If a replica is gone for good,
   * they can never complete, and would block the operations that are queued behind them.
   */
  onRecovery(): void {
    const kept = this.#waiting.filter(({ consistency }) => consistency !== 'all');
    this.#waiting.splice(0, this.#waiting.length, ...kept);
  }

  onTick(now: number): void {
    const { random, operationsMax, reopenAt, context } = this.#options;
    if (now === reopenAt) this.#reopen();
    while (this.#running.size < operationsMax) {
      const planned = this.#waiting.shift();
      if (planned === undefined) break;
      this.#start(planned);
    }
    if (now < this.#useAt || context.isRecovering()) return;
    const stream = random.stream(`query/${now}`);
    this.#useAt = now + stream.between(1, useTicksMax);
    this.#use(stream);
  }

  /** Closes the client, which ends its pending operations, and opens a new one with a new session. */
  #reopen(): void {
    const { loop, name, openDb } = this.#options;
    const db = this.#db;
    loop.start(() => db.close());
    this.#clientName = `${name}b`;
    this.#db = openDb(this.#clientName);
  }

  #start(planned: PlannedOperation): void {
    const { loop, random, context } = this.#options;
    const run = new OperationRun(planned, {
      db: this.#db,
      ...context,
      clientName: this.#clientName,
      random: random.stream(`operation/${planned.id}`),
      openDb: () => {
        this.#sideClients += 1;
        return this.#options.openDb(`${this.#options.name}s${this.#sideClients}`);
      },
    });
    this.#running.add(planned);
    loop.start(async () => {
      await run.run();
      this.#running.delete(planned);
    });
  }

  #use(random: Random): void {
    const db = this.#db;
    const { loop, partitions, wallMs } = this.#options;
    loop.start(() => makeLibraryCalls({ db, random, partitions, wallMs }));
  }
}

function nameOf({ id, kind, key, client, consistency }: PlannedOperation): string {
  return `operation ${id}: ${kind} ${key} at ${consistency} by client${client}`;
}
