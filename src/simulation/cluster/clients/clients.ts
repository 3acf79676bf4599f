// Creates simulated clients: the real client library (src/database/client) on simulated time, sockets and
// randomness.

import { isDecidedByLog } from '../../../core/calls/effects.ts';
import { connectionId, type NodeId, nodeId } from '../../../core/model/ids.ts';
import type { Limits } from '../../../core/model/limits.ts';
import { isOf, type Request, type Result } from '../../../core/model/operation.ts';
import type { Random } from '../../../core/model/random.ts';
import type {
  AdministerOptions,
  ConfigureOptions,
  ConflictOptions,
  Db,
  DeleteOptions,
  DeleteRangeOptions,
  IncrementOptions,
  LeaseOptions,
  LeaveOptions,
  LockOptions,
  NodeAddress,
  PutOptions,
  QueryOptions,
  RangeOptions,
  ReadOptions,
  ScanOptions,
  TransactionOptions,
  WatchOptions,
} from '../../../database/client/api.ts';
import type { Database } from '../../../database/client/database.ts';
import { openDatabase } from '../../../database/client/open-database.ts';
import type { ClientPlatform, SocketOptions } from '../../../database/client/platform/platform.ts';
import { setImmediate } from '../../../foundation/real-time.ts';
import {
  decodeReplies,
  decodeRequests,
  encodeReplies,
  encodeRequests,
} from '../../../foundation/wire/frame.ts';
import type { FabricClient } from '../machines/endpoint.ts';
import {
  simulatedCluster as clusterId,
  type SimulatedClusterFile,
  simulatedCluster,
} from '../machines/initial-cluster.ts';
import type { SimulatedNetwork } from '../machines/network.ts';
import { DefaultMap } from '../observers/observers.ts';
import type { Coverage } from '../outcome.ts';

interface ClientsOptions {
  readonly network: SimulatedNetwork;
  readonly file: SimulatedClusterFile;
  readonly random: Random;
  readonly limits: Limits;
  readonly partitions: number;
  /** The longest latency between two zones. */
  readonly latencyMs?: number;
  readonly pbft: boolean;
  /** The time of day of the simulated environment. */
  readonly wallMs: () => number;
}

interface ClientOptions {
  /** Unique; becomes the client id. */
  readonly name: string;
  /** The offset of the client's clock from the true time. */
  readonly clockOffMs?: number;
  /**
   * False: the client must ask a node for the number of partitions, as if it had no cluster.json.
   */
  readonly knowsPartitions?: boolean;
  /** Wraps the platform, for a client inside a process that can pause and crash. */
  readonly adapt?: (platform: ClientPlatform) => ClientPlatform;
}

const keys = { publicKey: '', secretKey: '' };

export class SimulatedClients {
  readonly loop = new EventLoop();
  readonly usage = new Usage();
  readonly #options: ClientsOptions;
  readonly #duplicates: Duplicates;

  constructor(options: ClientsOptions) {
    const { network, file, random } = options;
    this.#options = options;
    this.#duplicates = new Duplicates({
      network,
      random: random.stream('duplicates'),
      nodes: () => file.members.map(({ node }) => node),
    });
  }

  open(options: ClientOptions): Db {
    return this.usage.watch(this.openDatabase(options));
  }

  /** Opens a client with the methods that only commands use. */
  openDatabase({
    name,
    clockOffMs = 0,
    knowsPartitions = true,
    adapt = (same) => same,
    isShared = false,
  }: ClientOptions & { readonly isShared?: boolean }): Database {
    const { file, limits, partitions, pbft, wallMs } = this.#options;
    const readNodes = (): readonly NodeAddress[] =>
      file.members.map(({ node, addresses, publicKey }) => {
        return { node, address: addresses.client, publicKey };
      });
    return openDatabase({
      access: {
        clusterId: simulatedCluster,
        nodes: readNodes(),
        keys,
        partitions: knowsPartitions ? partitions : null,
        pbft,
        latencyMs: this.#options.latencyMs ?? 0,
        readNodes,
      },
      platform: adapt(this.#platform(name, () => wallMs() + clockOffMs)),
      bounds: limits,
      isShared,
    });
  }

  /** The time of day of the simulated environment. */
  get wallMs(): () => number {
    return this.#options.wallMs;
  }

  /** Called when the faults have ended. Stops duplicating requests. */
  onRecovery(): void {
    this.#duplicates.stop();
  }

  #platform(name: string, wallMs: () => number): ClientPlatform {
    const { loop } = this;
    const random = this.#options.random.stream(name);
    let sockets = 0;
    return {
      nowMs: () => loop.nowMs,
      wallMs,
      random: () => random.below(2 ** 32) / 2 ** 32,
      uniqueId: () => name,
      startTimer: (delayMs, callback) => loop.startTimer(delayMs, callback),
      nextTurn: (callback) => loop.nextTurn(callback),
      openSocket: (options) => {
        sockets += 1;
        return this.#openSocket(`${name}@${options.address.node}.${sockets}`, random, options);
      },
    };
  }

  #openSocket(name: string, random: Random, { address, events }: SocketOptions) {
    const duplicates = this.#duplicates;
    const socket = this.#options.network.clientSocket({
      name,
      node: nodeId(address.node),
      publicKey: address.publicKey,
      // Deliver most frames without delay, in the tick in which they are sent. The network between a client
      // and a node is fast compared with the time that the cluster needs for a request.
      delay: () => (random.chance(0.2) ? random.between(1, 3) : 0),
      events: {
        onUp: () => this.loop.run(events.onUp),
        onDown: (fault) => this.loop.run(() => events.onDown(fault)),
        onFrame: (frame) => this.loop.run(() => events.onFrame(duplicates.onReplies(name, frame))),
      },
    });
    return {
      send: (frame: Uint8Array) => {
        duplicates.onRequests(name, frame);
        return socket.send(frame);
      },
      close: () => socket.close(),
    };
  }
}

// The event loop of all simulated clients: timers on simulated time, and deferred callbacks. Clients use
// promises, which the simulator cannot run by hand. So whenever client code has run, the simulator waits
// until every promise has settled. The order is then the same in every run.

interface Timer {
  readonly dueMs: number;
  readonly callback: () => void;
}

export class EventLoop {
  readonly #timers = new Set<Timer>();
  #nextTurn: (() => void)[] = [];
  #hasWork = false;
  #failure: { readonly error: unknown } | null = null;
  #nowMs = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** True if no callback, promise or error is pending, so `settle` would do nothing. */
  get isSettled(): boolean {
    return !this.#hasWork && this.#failure === null;
  }

  /** Time has passed: runs the timers that are due. */
  advanceTo(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const timer of this.#timers) {
      if (timer.dueMs > nowMs) continue;
      this.#timers.delete(timer);
      this.run(timer.callback);
    }
  }

  /** Runs code of a client, which may settle promises. */
  run(callback: () => void): void {
    this.#hasWork = true;
    callback();
  }

  /** Starts asynchronous work. If it rejects, the simulation ends with that error. */
  start(work: () => Promise<void>): void {
    this.run(() => {
      work().catch((error: unknown) => {
        this.#failure ??= { error };
      });
    });
  }

  startTimer(delayMs: number, callback: () => void): () => void {
    const timer = { dueMs: this.#nowMs + delayMs, callback };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  nextTurn(callback: () => void): void {
    this.#nextTurn.push(callback);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.startTimer(delayMs, resolve);
    });
  }

  /** Resolves when no client can do anything before the next frame or timer. */
  async settle(): Promise<void> {
    while (this.#hasWork) {
      this.#hasWork = false;
      await microtasksDone();
      const callbacks = this.#nextTurn;
      this.#nextTurn = [];
      for (const callback of callbacks) this.run(callback);
    }
    if (this.#failure !== null) throw this.#failure.error;
  }
}

/** Node.js runs an immediate only when its queue of microtasks is empty. */
function microtasksDone(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

// Sends requests of clients a second time: to another node at the same time, or a while later.
// Sessions must keep such a write from being executed twice. Writes at `one` have no such
// protection and are never repeated.
//
// A copy may take effect although a node refused the original request. That refusal then no longer proves
// that the write had no effect, so the reply is changed to say that the outcome is unknown.

const sharesAtOnce = { write: 0.08, administration: 0.15 } as const;
const shareLater = 0.12;
const laterTicksMax = 600;

/** The sender of the copies, which ignores all replies. */
const sender: FabricClient = {
  id: connectionId('duplicates'),
  isClosed: false,
  reply: () => undefined,
  onLost: () => undefined,
};

interface DuplicatesOptions {
  readonly network: SimulatedNetwork;
  readonly random: Random;
  /** The nodes to which duplicates may be sent. */
  readonly nodes: () => readonly NodeId[];
}

class Duplicates {
  readonly #options: DuplicatesOptions;
  /** Requests that were repeated and not answered yet, by socket. */
  readonly #repeated = new DefaultMap<string, Set<number>>(() => new Set());
  #copies = 0;
  #isStopped = false;

  constructor(options: DuplicatesOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** `socket` names the socket that sends the frame. */
  onRequests(socket: string, frame: Uint8Array): void {
    if (this.#isStopped) return;
    const decoded = decodeRequests(frame, { clusterId });
    if (decoded.kind === 'dropped') return;
    for (const request of decoded.requests) {
      // Do not duplicate signed requests, which only PBFT clients send. A copy would need the client's
      // signature, and those clients already repeat their requests themselves.
      if (request.seal !== undefined) continue;
      const delays = this.#generateDelays(request);
      if (delays.length > 0) this.#repeated.get(socket).add(request.id);
      for (const ticks of delays) this.#sendCopy(request, ticks);
    }
  }

  /** Returns the frame that the client receives, with the refusals of duplicated requests changed. */
  onReplies(socket: string, frame: Uint8Array): Uint8Array {
    const repeated = this.#repeated.get(socket);
    if (repeated.size === 0) return frame;
    const decoded = decodeReplies(frame, { clusterId });
    if (decoded.kind === 'dropped') return frame;
    const replies = decoded.replies.map(({ id, result }) => {
      const isRepeated = repeated.delete(id);
      return { id, result: isRepeated ? withoutProof(result) : result };
    });
    const isChanged = replies.some(({ result }, at) => result !== decoded.replies[at]?.result);
    return isChanged ? encodeReplies({ clusterId, replies }) : frame;
  }

  #generateDelays({ operation, consistency }: Request): readonly number[] {
    const { random } = this.#options;
    if (isOf(operation, 'administration'))
      return random.chance(sharesAtOnce.administration) ? [0] : [];
    if (!isOf(operation, 'write', 'transaction') || consistency === 'one') return [];
    const delays = random.chance(sharesAtOnce.write) ? [0] : [];
    return random.chance(shareLater) ? [...delays, random.between(1, laterTicksMax)] : delays;
  }

  #sendCopy(request: Request, ticks: number): void {
    const { network, nodes, random } = this.#options;
    const names = nodes();
    const node = names[random.below(Math.max(1, names.length))];
    if (node === undefined) return;
    this.#copies += 1;
    const requests = [{ ...request, id: this.#copies, forward: true }];
    const frame = encodeRequests({ clusterId, requests });
    network.schedule(() => {
      const endpoint = network.endpoint(node);
      endpoint?.addClient(sender);
      endpoint?.onClientFrame(frame, sender);
    }, ticks);
  }
}

/**
 * Changes the `effect` of a refusal from `none` to `unknown`, because the duplicate of the refused request
 * may still take effect. A refusal that was decided when the log entry was applied is left unchanged, because
 * the duplicate gets the same refusal.
 */
function withoutProof(result: Result): Result {
  if (result.kind !== 'refused' || result.refusal.effect !== 'none') return result;
  const { refusal } = result;
  if (isDecidedByLog(refusal.reason)) return result;
  return { kind: 'refused', refusal: { ...refusal, effect: 'unknown' } };
}

// Counts which options of the client library a run has used, to reveal options that no run tests.

interface OptionsOf {
  readonly put: PutOptions;
  readonly get: ReadOptions;
  readonly del: DeleteOptions;
  readonly incr: IncrementOptions;
  readonly scan: ScanOptions;
  readonly count: RangeOptions;
  readonly deleteRange: DeleteRangeOptions;
  readonly lease: LeaseOptions;
  readonly transaction: TransactionOptions;
  readonly batch: TransactionOptions;
  readonly lock: LockOptions;
  readonly elect: LockOptions;
  readonly observe: Pick<ReadOptions, 'signal'>;
  readonly watch: WatchOptions;
  readonly conflicts: ConflictOptions;
  readonly nodes: QueryOptions;
  readonly hashes: QueryOptions;
  readonly records: QueryOptions;
  readonly topology: QueryOptions;
  readonly control: QueryOptions;
  readonly join: AdministerOptions;
  readonly leave: LeaveOptions;
  readonly configure: ConfigureOptions;
  readonly handIn: AdministerOptions;
}

/**
 * The methods of the client library whose options are counted. The compiler reports any that the table below
 * lacks. `replicas` is left out, because calling it would change what every existing seed does. `status`
 * is compared with real requests by test/database/status.
 */
type Method = Exclude<keyof Db, 'close' | 'replicas' | 'status' | symbol>;
type Names<Options> = Readonly<Record<keyof Options, true>>;

const read: Names<ReadOptions> = {
  consistency: true,
  timeoutMs: true,
  via: true,
  fence: true,
  signal: true,
};
const range: Names<RangeOptions> = { ...read, prefix: true, after: true, before: true };
const write: Names<DeleteOptions> = { ...read, ifVersion: true, context: true };
const transaction: Names<TransactionOptions> = {
  timeoutMs: true,
  attempts: true,
  fence: true,
  signal: true,
};
const lock: Names<LockOptions> = { ttlMs: true, waitMs: true, signal: true };
const query: Names<QueryOptions> = { timeoutMs: true };

const options: { readonly [Name in Method]: Names<OptionsOf[Name]> } = {
  put: { ...write, ttlMs: true, lease: true },
  get: read,
  del: write,
  incr: { ...read, ttlMs: true },
  scan: { ...range, reverse: true, limit: true, onUndecided: true },
  count: range,
  deleteRange: { ...range, onDeleted: true },
  lease: { ttlMs: true, signal: true },
  transaction,
  batch: transaction,
  lock,
  elect: lock,
  observe: { signal: true },
  watch: { key: true, prefix: true, from: true, signal: true },
  conflicts: { ...read, key: true },
  nodes: query,
  hashes: query,
  records: query,
  topology: query,
  control: query,
  join: query,
  leave: { ...query, how: true, force: true, storageId: true, others: true, keepsPlace: true },
  configure: { ...query, replicationFactor: true, deadNodeTimeoutMs: true, leaders: true },
  handIn: query,
};

const methods = Object.keys(options) as readonly Method[];

/** The options that must be used at least once in a few hundred runs. */
export const expectedUsage: readonly string[] = methods.flatMap((method) =>
  Object.keys(options[method]).map((option) => `library ${method} ${option}`),
);

class Usage {
  readonly #counts = new Map<string, number>();

  /** Wraps the client so that its calls are counted. */
  watch(db: Db): Db {
    const counted: Partial<Record<Method, unknown>> = {};
    for (const method of methods) {
      const call = db[method].bind(db) as (...given: readonly unknown[]) => unknown;
      counted[method] = (...given: readonly unknown[]) => {
        this.#count(method, given.at(-1));
        return call(...given);
      };
    }
    const close = () => db.close();
    const replicas = db.replicas.bind(db);
    const status = db.status.bind(db);
    return {
      ...counted,
      replicas,
      status,
      close,
      [Symbol.asyncDispose]: close,
    } as Db;
  }

  toCoverage(): Coverage {
    return Object.fromEntries([...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /** `given` is the last argument of the call: the options, or else a key or value. */
  #count(method: Method, given: unknown): void {
    if (typeof given !== 'object' || given === null) return;
    for (const option of Object.keys(options[method])) {
      if ((given as Readonly<Record<string, unknown>>)[option] === undefined) continue;
      const name = `library ${method} ${option}`;
      this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
    }
  }
}
