// The database object that `connect` returns: turns each operation into a call, and its result into
// plain values. Values are copied out of the received frame, so the caller owns them.

import type { Leaver } from '../../core/model/cluster-change.ts';
import type { Member } from '../../core/model/control-row.ts';
import {
  controlGroup,
  type GroupId,
  logIndex,
  logOrigin,
  type NodeId,
  nodeId,
  storageId,
} from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { LockStatus } from '../../core/model/lock-operation.ts';
import type {
  AdminOperation,
  ConflictingWrite,
  NodeQuery,
  Operation,
  Records,
  TentativeWrite,
  Topology,
} from '../../core/model/operation.ts';
import { excerptBytes, type ReplicaState } from '../../core/model/replica-view.ts';
import { needsResizing } from '../../core/model/request-needs.ts';
import type { NodeStatus, ReplicaHash } from '../../core/model/status.ts';
import { DsysError, ignoreFailure } from '../../foundation/errors.ts';
import type { NodeSets } from '../../foundation/home/labels.ts';
import { checkGroups } from '../status/group-checks.ts';
import { assessHealth, crowdedNodes, type HealthFacts } from '../status/health.ts';
import type {
  AdministerOptions,
  AllNodesOptions,
  BatchOperation,
  BatchResult,
  Changes,
  ConfigureOptions,
  Conflict,
  ConflictOptions,
  ControlState,
  Db,
  DeleteOptions,
  DeleteRangeOptions,
  Entries,
  Holder,
  IncrementOptions,
  IncrementResult,
  Lease,
  LeaseOptions,
  LeaveOptions,
  Lock,
  LockInfo,
  LockOptions,
  NodeAnswer,
  Office,
  PutOptions,
  QueryOptions,
  ReadOptions,
  ReadResult,
  ReplicasOptions,
  ScanOptions,
  StatusResult,
  Transaction,
  TransactionOptions,
  Value,
  WatchOptions,
  WriteResult,
} from './api.ts';
import type { CallOptions, Engine, Success } from './dispatch/call.ts';
import {
  checkCondition,
  checkDelta,
  checkedContext,
  checkKey,
  checkTimeout,
  checkTtl,
  checkValue,
  expectKind,
  invalid,
  ownValue,
  Requests,
  type ResultOf,
} from './dispatch/requests.ts';
import type { RoutingTable } from './dispatch/routing.ts';
import { withJson } from './json-values.ts';
import { beginKeyLease, checkExpiry } from './operations/key-leases.ts';
import { LeasedLocks } from './operations/leased-locks.ts';
import { MonotonicReads, readMs } from './operations/monotonic-reads.ts';
import { OptimisticTransactions } from './operations/optimistic-transactions.ts';
import { optionalReadFields, Ranges } from './operations/ranges.ts';
import { readSnapshot, type SnapshotOptions } from './operations/snapshots.ts';
import { Watch } from './operations/watch.ts';
import type { ClientPlatform } from './platform/platform.ts';
import { replicaStateOf } from './replica-text.ts';
import { checkWritable } from './validation/reserved-keys.ts';

export const writeMs = 2000;
export const queryMs = 250;
const administerMs = 5000;

export interface DatabaseOptions {
  readonly engine: Engine;
  readonly platform: ClientPlatform;
  readonly routing: RoutingTable;
  /** The unique id of this client. */
  readonly id: string;
  readonly scanEntriesMax: number;
  readonly readLabels?: (() => NodeSets) | undefined;
  /** What is known about the cluster without asking its nodes. */
  readonly readFacts: () => Partial<HealthFacts>;
}

/** The client whose connections a caller uses. */
interface Owner {
  readonly requests: Requests;
  readonly onClose: () => Promise<void>;
}

export class Database implements Db {
  readonly #requests: Requests;
  readonly #transactions: OptimisticTransactions;
  readonly #locks: LeasedLocks;
  readonly #ranges: Ranges;
  readonly #engine: Engine;
  readonly #reads: MonotonicReads;
  readonly #options: DatabaseOptions;
  readonly #owner: Owner | undefined;
  #snapshots = 0;

  constructor(options: DatabaseOptions, owner?: Owner) {
    const { engine, platform, routing, id } = options;
    this.#options = options;
    this.#owner = owner;
    this.#engine = engine;
    this.#requests = owner?.requests ?? new Requests(platform, engine, routing, options.readLabels);
    this.#reads = new MonotonicReads(this.#requests);
    this.#transactions = new OptimisticTransactions(this.#requests);
    this.#locks = new LeasedLocks(this.#requests, id);
    this.#ranges = new Ranges(this.#requests, options.scanEntriesMax);
  }

  /**
   * Returns a client that uses the connections of this one, but knows nothing of what it has read or written,
   * and holds locks under its own name. Closing it only calls `onClose`.
   */
  forCaller(caller: number, onClose: Owner['onClose']): Db {
    const options = { ...this.#options, id: `${this.#options.id}/${caller}` };
    return new Database(options, { requests: this.#requests, onClose });
  }

  async put(key: string, value: Value, options: PutOptions = {}): Promise<WriteResult> {
    const bytes = checkValue(value);
    const { ifVersion, context } = conditionOf(key, options);
    checkWritable(key);
    const { ttlMs, lease } = checkExpiry(this.#requests, key, options);
    const put = { kind: 'put', key, value: bytes, ifVersion, context } as const;
    const expiry = lease ? { lease } : ttlMs === null ? { keepsTtl: true } : ttlMs > 0 && { ttlMs };
    return this.#write(expiry ? { ...put, ...expiry } : put, options);
  }

  async get(key: string, options: ReadOptions = {}): Promise<ReadResult> {
    checkKey(key);
    const result = await this.#reads.get(key, options);
    const { value, version, via } = result;
    return withJson(key, {
      found: value !== null,
      ...ownValue(value),
      version,
      via,
      ...optionalReadFields(key, result),
    });
  }

  async del(key: string, options: DeleteOptions = {}): Promise<WriteResult> {
    const { ifVersion, context } = conditionOf(key, options);
    return this.#write({ kind: 'delete', key, ifVersion, context }, options);
  }

  async incr(key: string, delta = 1, options: IncrementOptions = {}): Promise<IncrementResult> {
    checkKey(key);
    checkWritable(key);
    checkDelta(delta);
    const ttlMs = checkTtl(options);
    const operation = { kind: 'increment', key, delta, ...(ttlMs && { ttlMs }) } as const;
    const result = await this.#requests.run(operation, options, writeMs);
    const { version, acks, via, number } = expectKind(result, 'written');
    this.#reads.seen.note(key, version);
    return { version, acks, via, value: number ?? Number.NaN };
  }

  scan(options: ScanOptions = {}): Entries {
    return this.#ranges.scan(options);
  }

  count(options: ScanOptions = {}): Promise<number> {
    return this.#ranges.count(options);
  }

  deleteRange(options: DeleteRangeOptions = {}): Promise<number> {
    return this.#ranges.delete(options);
  }

  lease(options: LeaseOptions = {}): Promise<Lease> {
    return beginKeyLease(this.#requests, this.#options.id, options);
  }

  /** Lets `read` scan one point in time (`readSnapshot`). This is for commands, and not part of `Db`. */
  snapshot(
    options: SnapshotOptions,
    read: (view: Pick<Db, 'scan'>) => Promise<void>,
  ): Promise<string | null> {
    const name = `${this.#requests.platform.uniqueId()}/${++this.#snapshots}`;
    return readSnapshot(this.#requests, { ...options, name }, (fetchPinned) =>
      read({ scan: (range = {}) => this.#ranges.scan(range, fetchPinned) }),
    );
  }

  transaction<Result>(
    callback: (tx: Transaction) => Promise<Result> | Result,
    options: TransactionOptions = {},
  ): Promise<Result> {
    return this.#transactions.run(callback, options);
  }

  batch(
    operations: readonly BatchOperation[],
    options: TransactionOptions = {},
  ): Promise<BatchResult> {
    return this.#transactions.batch(operations, options);
  }

  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#locks.acquire(name, '', options);
  }

  elect(name: string, value: string, options: LockOptions = {}): Promise<Office> {
    return this.#locks.acquire(name, value, options);
  }

  observe(
    name: string,
    options: Pick<ReadOptions, 'signal'> = {},
  ): AsyncGenerator<Holder | null, void, undefined> {
    return this.#locks.observe(name, options);
  }

  watch(options: WatchOptions = {}): Changes {
    // A watch reads as far ahead of its caller as a scan does.
    return new Watch(this.#requests, options, this.#options.scanEntriesMax);
  }

  async conflicts(options: ConflictOptions = {}): Promise<Conflict[]> {
    const { key } = options;
    if (key !== undefined) checkKey(key);
    const groups =
      key === undefined
        ? await this.#requests.allPartitions()
        : [await this.#requests.partitionOf(key)];
    const found = await Promise.all(groups.map((group) => this.#fetchConflicts(group, options)));
    return found.flat().filter((conflict) => key === undefined || conflict.key === key);
  }

  async status(given: AllNodesOptions = {}): Promise<StatusResult> {
    const timeoutMs = checkTimeout(given, writeMs);
    const options = { ...given, timeoutMs };
    const [first, control] = await Promise.all([
      this.nodes(options),
      this.control(options).catch(ignoreFailure),
    ]);
    const known = { ...this.#options.readFacts(), control: control?.row ?? null };
    const facts = toHealthFacts(first, known, options);
    // A node that leads nothing gets no check, but clients may ask it too.
    const hasSlowNode = first.some((each) => each.ok && each.tookMs > timeoutMs / 2);
    const checks = (await checkGroups({ requests: this.#requests, facts, timeoutMs })).map(
      (check) => (hasSlowNode ? { ...check, isSlow: true } : check),
    );
    // If the requests have met a problem, the nodes may have noticed it meanwhile and elected other leaders.
    const silent = facts.nodes.filter(({ state }) => state !== 'up').map(({ name }) => name);
    const isSettled = checks.every(({ isEverywhere, isSlow }) => isEverywhere && !isSlow);
    const later = isSettled ? [] : await this.nodes({ timeoutMs, except: silent });
    const responses = first.map((each) => later.find(({ node }) => node === each.node) ?? each);
    const { health, healthReason } = assessHealth({
      ...toHealthFacts(responses, known, options),
      checks,
    });
    // The properties are not enumerable, so that the result still equals a plain array of the responses.
    for (const [name, value] of Object.entries({ health, healthReason, checks, control }))
      Object.defineProperty(responses, name, { value });
    return responses as StatusResult;
  }

  nodes(options: AllNodesOptions = {}): Promise<NodeAnswer<NodeStatus>[]> {
    return this.#askAll(
      { kind: 'status' },
      options,
      (result) => expectKind(result, 'status').status,
    );
  }

  hashes(options: AllNodesOptions = {}): Promise<NodeAnswer<readonly ReplicaHash[]>[]> {
    return this.#askAll(
      { kind: 'hashes' },
      options,
      (result) => expectKind(result, 'hashes').hashes,
    );
  }

  async replicas(
    key: string,
    options: ReplicasOptions = {},
  ): Promise<NodeAnswer<ReplicaState | null>[]> {
    checkKey(key);
    const valueBytesMax = options.truncate ? excerptBytes : limits.valueBytesMax;
    const group = await this.#requests.partitionOf(key);
    const query = { kind: 'replica', group, ofKey: key, valueBytesMax } as const;
    return this.#askAll(query, options, (result) => {
      const { view } = expectKind(result, 'replica');
      return view === null ? null : replicaStateOf(view);
    });
  }

  records(since: number, options: AllNodesOptions = {}): Promise<NodeAnswer<Records>[]> {
    return this.#askAll(
      { kind: 'records', since },
      options,
      (result) => expectKind(result, 'records').records,
    );
  }

  topology(options: QueryOptions = {}): Promise<Topology> {
    return this.#requests.topology(options, readMs);
  }

  async control(options: AllNodesOptions = {}): Promise<ControlState> {
    const answers = await this.#askAll({ kind: 'control' }, options, (result) =>
      expectKind(result, 'control'),
    );
    const states = answers.flatMap((one) => (one.ok ? [{ ...one.answer, from: one.node }] : []));
    const [newest] = states.sort((a, b) => b.index - a.index);
    if (newest === undefined) throw firstError(answers);
    const { kind, locks, ...state } = newest;
    // Only the leader knows when a lease ends, and another node may have applied as much.
    const timed = states.flatMap((state) => state.locks).filter((lock) => 'freeInMs' in lock);
    const infos = locks.map((lock) => {
      const isSame = ({ name, holder }: LockStatus) =>
        name === lock.name && holder?.token === lock.holder?.token;
      return lockInfo({ ...timed.find(isSame), ...lock }, this.#requests);
    });
    return { ...state, locks: infos };
  }

  async join(
    members: Member | readonly Member[],
    options: AdministerOptions = {},
  ): Promise<{ index: number }> {
    const [member, ...others] = [members].flat();
    if (member === undefined) throw invalid('the list of members is empty');
    return this.#administer(
      { kind: 'join', member, ...(others.length > 0 && { others }) },
      options,
    );
  }

  leave(node: string, options: LeaveOptions = {}): Promise<{ index: number }> {
    const { force = false, others = [], keepsPlace } = options;
    const change = {
      ...toLeaver({ ...options, node }),
      force,
      ...(others.length > 0 && { others: others.map(toLeaver) }),
      ...(keepsPlace && { keepsPlace }),
    };
    return this.#administer({ kind: 'leave', ...change }, options);
  }

  configure(options: ConfigureOptions): Promise<{ index: number }> {
    const { replicationFactor = null, deadNodeTimeoutMs = null, leaders } = options;
    const settings = { replicationFactor, deadNodeTimeoutMs, ...(leaders && { leaders }) };
    return this.#administer({ kind: 'configure', ...settings }, options);
  }

  async handIn(write: TentativeWrite, options: AdministerOptions = {}): Promise<void> {
    const result = await this.#engine.submit({
      operation: { kind: 'hand-in', write },
      consistency: 'quorum',
      group: null,
      via: null,
      timeoutMs: checkTimeout(options, administerMs),
    });
    expectKind(result, 'handed-in');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  close(): Promise<void> {
    return this.#owner?.onClose() ?? this.#engine.close();
  }

  async #write(
    operation: Operation & { readonly key: string },
    options: PutOptions,
  ): Promise<WriteResult> {
    const result = await this.#requests.run(operation, options, writeMs);
    const { version, acks, via } = expectKind(result, 'written');
    this.#reads.seen.note(operation.key, version);
    return { version, acks, via };
  }

  async #administer(
    operation: AdminOperation,
    options: AdministerOptions,
  ): Promise<{ index: number }> {
    const timeoutMs = checkTimeout(options, administerMs);
    if (needsResizing(operation))
      await this.#requests.expectUpgraded({ timeoutMs }, timeoutMs, 'resizing');
    const result = await this.#engine.submit({
      operation,
      consistency: 'quorum',
      group: controlGroup,
      via: null,
      timeoutMs,
    });
    return { index: expectKind(result, 'administered').index };
  }

  async #fetchConflicts(group: GroupId, options: ConflictOptions): Promise<Conflict[]> {
    const conflicts: Conflict[] = [];
    for (let after: number | null = 0; after !== null;) {
      const result = await this.#requests.run({ kind: 'conflicts', group, after }, options, readMs);
      const page: ResultOf<'conflicts'> = expectKind(result, 'conflicts');
      for (const { key, winner, loser, isOverwritten } of page.conflicts)
        conflicts.push({
          key,
          winner: toConflictingWrite(key, winner),
          loser: toConflictingWrite(key, loser),
          isOverwritten,
        });
      after = page.next;
    }
    return conflicts;
  }

  /**
   * Queries all members. Nodes that joined since the client last fetched the members are queried
   * afterwards.
   */
  async #askAll<What>(
    query: NodeQuery,
    options: AllNodesOptions,
    answerOf: (result: Success) => What,
  ): Promise<NodeAnswer<What>[]> {
    const { nowMs } = this.#requests.platform;
    const engine = this.#engine;
    const end = nowMs() + checkTimeout(options, queryMs);
    const ask = async (node: NodeId): Promise<NodeAnswer<What>> => {
      const start = nowMs();
      const timeoutMs = Math.max(1, end - start);
      try {
        const result = await this.#engine.submit(queryCall(query, node, timeoutMs));
        return { node, ok: true, answer: answerOf(result), tookMs: nowMs() - start };
      } catch (error) {
        if (error instanceof DsysError) return { node, ok: false, error };
        throw error;
      }
    };
    const wanted = () => engine.nodes.filter((node) => !options.except?.includes(node));
    const asked = new Map(wanted().map((node) => [node, ask(node)]));
    if (asked.size > 0) await engine.refreshNodes(Math.max(1, end - nowMs()));
    return Promise.all(wanted().map((node) => asked.get(node) ?? ask(node)));
  }
}

function toHealthFacts(
  responses: readonly NodeAnswer<NodeStatus>[],
  known: Partial<HealthFacts>,
  { except = [] }: AllNodesOptions,
): HealthFacts {
  const nodes = [
    ...responses.map(({ node, ok }) => ({ name: node, state: ok ? 'up' : 'unreachable' }) as const),
    ...except.map((name) => ({ name, state: 'stopped' }) as const),
  ];
  return {
    partitions: known.control?.settings.partitions ?? 1,
    ...known,
    nodes,
    answers: responses.flatMap((each) => (each.ok ? each.answer : [])),
    crowded: crowdedNodes(responses),
    // The state of etcd comes from a read that needs a quorum.
    hasQuorum: known.isEtcd === true && known.control !== null,
  };
}

/** The value is copied out of the received frame. */
function toConflictingWrite(key: string, { value, dot, hlc }: ConflictingWrite): Conflict['loser'] {
  const index = logIndex(dot?.origin === logOrigin ? dot.counter : 0);
  return withJson(key, { ...ownValue(value), version: { index, hlc } });
}

function toLeaver(named: NonNullable<LeaveOptions['others']>[number]): Leaver {
  const { node, how = 'leaving', storageId: id } = named;
  return { node: nodeId(node), how, ...(id !== undefined && { storageId: storageId(id) }) };
}

function queryCall(operation: NodeQuery, via: NodeId | null, timeoutMs: number): CallOptions {
  return { operation, consistency: 'one', group: null, via, timeoutMs };
}

/** The error to report when no node responded: that of the first node. */
function firstError(answers: readonly NodeAnswer<unknown>[]): DsysError {
  for (const answer of answers) if (!answer.ok) return answer.error;
  return new DsysError({ code: 'not-running', message: 'the cluster has no known node' });
}

function conditionOf(key: string, options: DeleteOptions) {
  checkKey(key);
  checkCondition(options);
  const { ifVersion } = options;
  const context = checkedContext(options);
  return { ifVersion: ifVersion === undefined ? null : logIndex(ifVersion), context };
}

function lockInfo(lock: LockStatus, { platform }: Requests): LockInfo {
  const { name, holder, client, waiting, freeInMs = null } = lock;
  if (holder === null) return { name, holder, token: null, ageMs: null, waiting, freeInMs };
  const { value, token, since } = holder;
  const ageMs = since === 0 ? null : Math.max(0, platform.wallMs() - since);
  return { name, holder: { client, value }, token, ageMs, waiting, freeInMs };
}
