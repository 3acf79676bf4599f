// Follows the changes of one or all partitions. Each partition is asked for what comes after the last index
// that it has reported, so nothing is missed when its leader changes.
//
//   one request per leading node ─► pages ─► order ─► queue ─► the caller
//   a round: which changes are missing? ──────┘       └─ full: the partitions wait, unless a round needs them
//
// A partition that such a request does not serve is asked on its own, with all retries. Once it is no
// longer busy, it shares the request for its leader again.

import { type GroupId, type LogIndex, logIndex, type NodeId } from '../../../core/model/ids.ts';
import type { GroupChangeList, WatchOperation } from '../../../core/model/operation.ts';
import { DsysError, ignoreFailure } from '../../../foundation/errors.ts';
import type { Change, Changes, WatchOptions } from '../api.ts';
import { onAbort } from '../dispatch/call.ts';
import {
  checkKey,
  checkPrefix,
  expectKind,
  invalid,
  type Requests,
  type ResultOf,
  textOf,
} from '../dispatch/requests.ts';
import { withJson } from '../json-values.ts';
import { parseCursor, WatchPositions } from './watch-cursor.ts';
import { type Reported, WatchOrder } from './watch-order.ts';

/** The timeout of a request. A node responds a second before it, even if there are no changes. */
const pollMs = 2500;
/** How long the watch keeps retrying while a partition has no leader that responds. */
const silenceMsMax = 15_000;
/** The same, while a majority has no leader, or an overloaded one. With slow disks, both can last long. */
const electionMsMax = 60_000;
const retryMs = 50;
/**
 * A watch reads no further ahead of its caller than this, plus what a page or a round has for each partition.
 */
const queuedBytesMax = 4 << 20;

/** What a request asks for: the next changes, the present index, or the index of the last missing change. */
type Question = 'changes' | 'present' | 'missing';

export class Watch implements Changes {
  readonly ready: Promise<void>;
  readonly #requests: Requests;
  readonly #options: WatchOptions;
  readonly #abort = new AbortController();
  #groups: readonly GroupId[] = [];
  readonly #positions = new WatchPositions();
  /** Unused with a single partition, whose log has the right order. */
  readonly #order = new WatchOrder();
  #isSettling = false;
  /** How far the partitions must report before the present round ends. */
  #targets: ReadonlyMap<GroupId, LogIndex> = new Map();
  /** The partitions in the open request for each leader. */
  readonly #shared = new Map<NodeId | null, readonly GroupId[]>();
  /** The partitions that were asked alone, and will be added to these requests. */
  readonly #returning: GroupId[] = [];
  /** False with a single partition, and with nodes that serve only one in each request. */
  #isSharing = false;
  #queue: Reported[] = [];
  readonly #queueMax: number;
  /** These two include the changes that wait for a round. */
  #queued = 0;
  #queuedBytes = 0;
  /** The next items to deliver, in reverse order, because removing the first item of a long array is slow. */
  #head: Reported[] = [];
  /** Readers wait for new pages, and writers wait for room in the queue. */
  #wakeReaders: (() => void)[] = [];
  #wakeWriters: (() => void)[] = [];
  #failure: unknown = null;

  constructor(requests: Requests, options: WatchOptions, queueMax: number) {
    this.#queueMax = queueMax;
    this.#requests = requests;
    this.#options = options;
    const { key, prefix, signal } = options;
    if (key !== undefined && prefix !== undefined)
      throw invalid('watch a key or a prefix, not both');
    if (key !== undefined) checkKey(key);
    if (signal?.aborted) this.#fail(interrupted());
    // The caller's signal may outlive many watches, and must not keep them in memory.
    else if (signal !== undefined)
      onAbort(
        this.#abort.signal,
        onAbort(signal, () => this.#fail(interrupted())),
      );
    this.ready = this.#start();
    // The caller gets the error when it reads the next change.
    this.ready.catch((error: unknown) => this.#fail(error));
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Change, undefined>> {
    for (;;) {
      if (this.#head.length === 0) this.#head = this.#queue.splice(0).reverse();
      const item = this.#head.pop();
      if (item === undefined) {
        if (this.#failure !== null) throw this.#failure;
        if (this.#abort.signal.aborted) return { done: true, value: undefined };
        await new Promise<void>((resolve) => this.#wakeReaders.push(resolve));
        continue;
      }
      return { done: false, value: this.#deliver(item) };
    }
  }

  #deliver({ group, change, isLast }: Reported): Change {
    const { key, value, version, txn } = change;
    this.#positions.deliver(group, change, isLast, this.#head.at(-1)?.change.txn === txn);
    this.#queued -= 1;
    this.#queuedBytes -= value?.length ?? 0;
    if (!this.#isFull || !this.#hasReady) wakeAll(this.#wakeWriters);
    const own = {
      key,
      value,
      text: value && textOf(value),
      version,
      partition: group,
      cursor: this.cursor,
    };
    return withJson(key, txn === null ? own : { ...own, txn });
  }

  async return(): Promise<IteratorResult<Change, undefined>> {
    this.#stop();
    return { done: true, value: undefined };
  }

  async #start(): Promise<void> {
    const { key, prefix, from } = this.#options;
    checkPrefix(prefix);
    const groups =
      key === undefined
        ? await this.#requests.allPartitions()
        : [await this.#requests.partitionOf(key)];
    const { engine } = this.#requests;
    if (from !== undefined && engine.clusterId === null) await engine.refreshNodes(pollMs);
    const known = from === undefined ? null : parseCursor(from, engine.clusterId, groups.length);
    this.#isSharing = groups.length > 1;
    this.#groups = groups;
    const present = known === null ? await this.#findIndexes('present') : null;
    const positions = groups.map((group) => ({
      upTo: present?.get(group) ?? logIndex(0),
      ahead: new Map(),
    }));
    this.#positions.begin(groups, known ?? { positions });
    this.#order.resumed = known?.txn;
    this.#follow(groups);
  }

  /** Asks the leaders of all partitions, which confirm their leadership and wait for open transactions. */
  async #findIndexes(question: Question): Promise<Map<GroupId, LogIndex>> {
    const indexes = new Map<GroupId, LogIndex>();
    const askAlone = async (group: GroupId) =>
      indexes.set(group, (await this.#ask(group, question)).upTo);
    const askLeader = async (led: readonly GroupId[]) => {
      const { pages, unserved } = await this.#askTogether(led, question);
      for (const { group, upTo } of pages) indexes.set(group, upTo);
      await Promise.all(unserved.map(askAlone));
    };
    await Promise.all(Array.from(this.#requests.byLeader(this.#groups).values(), askLeader));
    return indexes;
  }

  /** Runs rounds until all changes are in the queue. */
  async #settle(): Promise<void> {
    if (this.#isSettling) return;
    this.#isSettling = true;
    const round = async () => {
      this.#targets = await this.#findIndexes('missing');
      wakeAll(this.#wakeWriters);
      await this.#waitWhile(this.#wakeReaders, () => this.#isAwaited(this.#targets.keys()));
    };
    while (!this.#order.isEmpty && !this.#abort.signal.aborted) {
      const settled = await this.#order.settle(round);
      if (!this.#abort.signal.aborted) this.#queue = this.#queue.concat(settled);
      wakeAll(this.#wakeReaders);
      if (this.#isFull)
        await this.#waitWhile(this.#wakeWriters, () => this.#isFull && this.#hasReady);
    }
    this.#isSettling = false;
  }

  /** True if the present round lacks changes of one of these partitions. */
  #isAwaited(groups: Iterable<GroupId>): boolean {
    const isBehind = (group: GroupId) =>
      this.#positions.reportedOf(group) < (this.#targets.get(group) ?? 0);
    return Iterator.from(groups).some(isBehind);
  }

  async #waitWhile(waiting: (() => void)[], holds: () => boolean): Promise<void> {
    while (holds() && !this.#abort.signal.aborted)
      await new Promise<void>((resolve) => waiting.push(resolve));
  }

  /** An open request for the same leader is replaced, so that partitions come together after a failover. */
  #follow(groups: readonly GroupId[]): void {
    if (this.#abort.signal.aborted) return;
    const fail = (error: unknown) => this.#fail(error);
    if (!this.#isSharing) for (const group of groups) this.#followAlone(group).catch(fail);
    else
      for (const [leader, led] of this.#requests.byLeader(groups))
        this.#followTogether(leader, led.concat(this.#shared.get(leader) ?? [])).catch(fail);
  }

  async #followTogether(leader: NodeId | null, groups: readonly GroupId[]): Promise<void> {
    this.#shared.set(leader, groups);
    const { pages, unserved } = await this.#askTogether(groups, 'changes');
    if (this.#shared.get(leader) !== groups || this.#abort.signal.aborted) return;
    this.#shared.delete(leader);
    // In a bulk write, one response cannot hold all changes, and the node may drop them before it is asked
    // again. With more changes than partitions, a request for each costs less than the changes do.
    const isBulk =
      pages.reduce((sum, { changes }) => sum + changes.length, 0) > this.#groups.length;
    const alone = isBulk ? groups : unserved;
    await this.#enqueue(pages, groups);
    for (const group of alone) this.#followAlone(group).catch((error) => this.#fail(error));
    this.#follow(groups.filter((group) => !alone.includes(group)));
  }

  async #followAlone(group: GroupId): Promise<void> {
    for (let isAlone = true; isAlone && !this.#abort.signal.aborted;) {
      const { upTo, changes } = await this.#ask(group, 'changes');
      await this.#enqueue([{ group, upTo, changes }], [group]);
      isAlone = !this.#isSharing || changes.length > 1;
    }
    // Many return in the same turn, and each on its own would replace the leader's request.
    if (this.#returning.push(group) === 1)
      this.#requests.platform.nextTurn(() => this.#follow(this.#returning.splice(0)));
  }

  /** Resolves when the partitions `asked` may be asked again. */
  async #enqueue(pages: readonly GroupChangeList[], asked: readonly GroupId[]): Promise<void> {
    for (const page of pages) {
      const changes = this.#positions.report(page);
      for (const [at, { key, value, version, txn }] of changes.entries()) {
        this.#queued += 1;
        this.#queuedBytes += value?.length ?? 0;
        const change = { key, value: value && new Uint8Array(value), version, txn };
        const isLast = changes[at + 1]?.version.index !== version.index;
        if (this.#groups.length === 1) this.#queue.push({ group: page.group, change, isLast });
        else this.#order.add({ group: page.group, change, isLast });
      }
    }
    this.#settle().catch((error: unknown) => this.#fail(error));
    wakeAll(this.#wakeReaders);
    if (this.#isFull)
      await this.#waitWhile(this.#wakeWriters, () => this.#isFull && !this.#isAwaited(asked));
  }

  /**
   * If the request fails, it is repeated once its first partition responds. A request for each partition
   * would overload a node that has many watchers and has only been slow for a moment.
   */
  async #askTogether(groups: readonly GroupId[], question: Question) {
    const [group, ...others] = groups;
    if (group === undefined || !this.#isSharing) return { pages: [], unserved: groups };
    const operation = this.#operation(group, question, others);
    const send = () => this.#request(operation, undefined).catch(ignoreFailure);
    const attempt = () =>
      question === 'missing' ? sendOnce(this.#requests, operation, send) : send();
    const result = (await attempt()) ?? (await this.#ask(group, 'present').then(attempt));
    if (result === null) return { pages: [], unserved: groups };
    if (result.unserved === undefined) this.#isSharing = false;
    const { upTo, changes, others: pages = [], unserved = others } = result;
    return { pages: [{ group, upTo, changes }, ...pages], unserved };
  }

  #operation(group: GroupId, question: Question, others?: readonly GroupId[]): WatchOperation {
    const { key, prefix = '' } = this.#options;
    const what = key === undefined ? 'prefix' : 'key';
    const own = {
      kind: 'watch',
      group,
      what,
      text: key ?? prefix,
      after: null,
      ...(others && { others }),
    } as const;
    const after = this.#positions.reportedOf(group);
    const afters = others?.map((each) => this.#positions.reportedOf(each));
    if (question === 'changes') return { ...own, after, ...(afters && { afters }) };
    return question === 'missing' ? { ...own, known: [after, ...(afters ?? [])] } : own;
  }

  /** Asks one partition, and retries until a replica responds. */
  async #ask(group: GroupId, question: Question): Promise<ResultOf<'changes'>> {
    const operation = this.#operation(group, question);
    const { platform } = this.#requests;
    const startedAt = platform.nowMs();
    let givesUpAt = startedAt + silenceMsMax;
    for (;;) {
      try {
        return await this.#request(operation, undefined);
      } catch (error) {
        if (!(error instanceof DsysError) || this.#abort.signal.aborted) throw error;
        if (error.details.reason === 'no-leader' || error.code === 'overloaded')
          givesUpAt = Math.min(platform.nowMs() + silenceMsMax, startedAt + electionMsMax);
        // Only the leader knows the present. Another replica could present old changes as new.
        const mayBeElsewhere =
          question === 'changes' && ['compacted', 'unavailable'].includes(error.code);
        const other = mayBeElsewhere ? await this.#askReplicas(operation) : null;
        if (other !== null) return other;
        // A replica that does not respond may still have the changes, but it may also never return.
        const isCompacted = error.code === 'compacted';
        const isLate = platform.nowMs() > (isCompacted ? startedAt + pollMs : givesUpAt);
        if (isLate || !(error.retryable || isCompacted)) throw error;
        await this.#requests.sleep(retryMs);
      }
    }
  }

  /**
   * Asks all replicas, if there is no leader or it lacks the changes: a replica keeps them only since its
   * last start. Returns null if none has anything new, and throws `compacted` if all of them say so.
   */
  async #askReplicas(operation: WatchOperation): Promise<ResultOf<'changes'> | null> {
    const topology = await this.#requests.topology({}, pollMs).catch(() => null);
    const pages = (topology?.groups[operation.group]?.replicas ?? []).map(async (node) => {
      const page = await this.#request(operation, node);
      // Only the leader can tell that nothing has changed.
      return page.upTo === operation.after ? Promise.reject(null) : page;
    });
    return Promise.any(pages).catch(({ errors }: AggregateError) => {
      const isCompacted = (error: unknown) =>
        error instanceof DsysError && error.code === 'compacted';
      if (errors.length > 0 && errors.every(isCompacted)) throw errors[0];
      return null;
    });
  }

  async #request(operation: WatchOperation, via: string | undefined): Promise<ResultOf<'changes'>> {
    const { signal } = this.#abort;
    const options = via === undefined ? { signal } : ({ signal, via, consistency: 'one' } as const);
    return expectKind(await this.#requests.run(operation, options, pollMs), 'changes');
  }

  get #isFull(): boolean {
    return this.#queued >= this.#queueMax || this.#queuedBytes >= queuedBytesMax;
  }

  get #hasReady(): boolean {
    return this.#head.length + this.#queue.length > 0;
  }

  /** The cursor has one position when watching a key, and one per partition when watching a prefix. */
  get cursor(): string {
    return this.#positions.format(this.#requests.engine.clusterId);
  }

  #fail(error: unknown): void {
    if (!this.#abort.signal.aborted) this.#failure ??= error;
    this.#stop();
  }

  #stop(): void {
    this.#abort.abort();
    wakeAll(this.#wakeReaders);
    wakeAll(this.#wakeWriters);
  }
}

/** The requests of rounds that each client will send in its next turn. */
const unsent = new WeakMap<Requests, Map<string, Promise<ResultOf<'changes'> | null>>>();

/**
 * One write makes all watches of its prefix begin a round, so they share equal requests. A request that was
 * sent is not shared, because it may be older than the write.
 */
function sendOnce(
  requests: Requests,
  operation: WatchOperation,
  send: () => Promise<ResultOf<'changes'> | null>,
) {
  const waiting = unsent.getOrInsertComputed(requests, () => new Map());
  return waiting.getOrInsertComputed(JSON.stringify(operation), async (name) => {
    await new Promise<void>((done) => requests.platform.nextTurn(done));
    waiting.delete(name);
    return send();
  });
}

function wakeAll(waiting: (() => void)[]): void {
  for (const wake of waiting.splice(0)) wake();
}

function interrupted(): DsysError {
  return new DsysError({
    code: 'interrupted',
    message: 'watch was aborted by its AbortSignal',
    hint: 'continue with the cursor of the last change',
  });
}
