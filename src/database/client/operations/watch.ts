// Follows the changes of one or all partitions. Each partition is asked for what comes after the last index
// that it has reported, so nothing is missed when its leader changes.
//
//   one request per leading node ─► pages ─► queue ─► the caller
//                                            └─ full: the partitions wait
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
  ownValue,
  type Requests,
  type ResultOf,
} from '../dispatch/requests.ts';
import { withJson } from '../json-values.ts';
import { nameOfKey, parseCursor, type WatchPosition, WatchPositions } from './watch-cursor.ts';

/** The timeout of a request. A node responds a second before it, even if there are no changes. */
const pollMs = 2500;
/** How long the watch keeps retrying while a partition has no leader that responds. */
const silenceMsMax = 15_000;
/** The same, while a majority is reachable but has no leader. With slow disks, an election takes long. */
const electionMsMax = 60_000;
const retryMs = 50;
/** A watch reads no further ahead of its caller than this, plus one page for each partition. */
const queuedBytesMax = 4 << 20;

/** A change, or only a notice that a partition's position has advanced. */
interface Item {
  readonly group: GroupId;
  readonly change: Omit<Change, 'cursor' | 'json'> | null;
  /** Where to continue after this item. */
  readonly position: WatchPosition;
}

export class Watch implements Changes {
  readonly ready: Promise<void>;
  readonly #requests: Requests;
  readonly #options: WatchOptions;
  readonly #abort = new AbortController();
  /** How far the caller has read in each partition, in the order of the partitions. */
  readonly #positions = new WatchPositions();
  /** How far the nodes have reported each partition. */
  readonly #reported = new Map<GroupId, LogIndex>();
  /** Where the watch began in each partition. */
  readonly #starts = new Map<GroupId, WatchPosition>();
  /** The partitions in the open request for each leader. */
  readonly #shared = new Map<NodeId | null, readonly GroupId[]>();
  /** The partitions that were asked alone, and will be added to these requests. */
  readonly #returning: GroupId[] = [];
  /** False with a single partition, and with nodes that serve only one in each request. */
  #isSharing = false;
  readonly #queue: Item[] = [];
  readonly #queueMax: number;
  #queuedBytes = 0;
  /** The next items to deliver, in reverse order, because removing the first item of a long array is slow. */
  #head: Item[] = [];
  /** Readers wait for new items, and writers wait for room in the queue. */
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
      this.#positions.set(item.group, item.position);
      this.#queuedBytes -= item.change?.value?.length ?? 0;
      if (!this.#isFull) for (const wake of this.#wakeWriters.splice(0)) wake();
      if (item.change !== null)
        return {
          done: false,
          value: withJson(item.change.key, { ...item.change, cursor: this.cursor }),
        };
    }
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
    const present = new Map<GroupId, LogIndex>();
    const byLeader = known === null ? [...this.#requests.byLeader(groups).values()] : [];
    await Promise.all(byLeader.map((led) => this.#findPresent(led, present)));
    for (const [at, group] of groups.entries()) {
      const position = known?.[at] ?? after(present.get(group) ?? logIndex(0));
      this.#positions.set(group, position);
      this.#starts.set(group, position);
      // The cursor may point into the middle of a transaction. Then request the whole transaction again, and
      // skip the changes that were already delivered.
      this.#reported.set(group, logIndex(position.index - (position.key === null ? 0 : 1)));
    }
    this.#follow(groups);
  }

  async #findPresent(groups: readonly GroupId[], present: Map<GroupId, LogIndex>): Promise<void> {
    const { pages, unserved } = await this.#askTogether(groups, null);
    for (const { group, upTo } of pages) present.set(group, upTo);
    const askAlone = async (group: GroupId) =>
      present.set(group, (await this.#ask(group, null)).upTo);
    await Promise.all(unserved.map(askAlone));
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
    const afters = groups.map((group) => this.#reportedOf(group));
    const { pages, unserved } = await this.#askTogether(groups, afters);
    if (this.#shared.get(leader) !== groups || this.#abort.signal.aborted) return;
    this.#shared.delete(leader);
    // In a bulk write, one response cannot hold all changes, and the node may drop them before it is asked
    // again. With more changes than partitions, a request for each costs less than the changes do.
    const isBulk = pages.reduce((sum, { changes }) => sum + changes.length, 0) > this.#starts.size;
    const alone = isBulk ? groups : unserved;
    await this.#enqueue(pages);
    for (const group of alone) this.#followAlone(group).catch((error) => this.#fail(error));
    this.#follow(groups.filter((group) => !alone.includes(group)));
  }

  async #followAlone(group: GroupId): Promise<void> {
    for (let isAlone = true; isAlone && !this.#abort.signal.aborted;) {
      const { upTo, changes } = await this.#ask(group, this.#reportedOf(group));
      await this.#enqueue([{ group, upTo, changes }]);
      isAlone = !this.#isSharing || changes.length > 1;
    }
    // Many return in the same turn, and each on its own would replace the leader's request.
    if (this.#returning.push(group) === 1)
      this.#requests.platform.nextTurn(() => this.#follow(this.#returning.splice(0)));
  }

  #reportedOf(group: GroupId): LogIndex {
    return this.#reported.get(group) ?? logIndex(0);
  }

  /** Resolves when the queue has room for more. */
  async #enqueue(pages: readonly GroupChangeList[]): Promise<void> {
    for (const { group, upTo, changes } of pages) {
      const from = this.#starts.get(group) ?? after(logIndex(0));
      const skipped = deliveredBefore(changes, from);
      for (const [at, { key, value, version, txn }] of changes.entries()) {
        if (at < skipped) continue;
        this.#queuedBytes += value?.length ?? 0;
        const isLast = changes[at + 1]?.version.index !== version.index;
        const position = { index: version.index, key: isLast ? null : nameOfKey(key) };
        const change = { key, ...ownValue(value), version, partition: group };
        this.#queue.push({ group, position, change: txn === null ? change : { ...change, txn } });
      }
      this.#reported.set(group, upTo);
      // A replica that is behind must not move the cursor back to before that transaction.
      if (upTo >= from.index) this.#queue.push({ group, position: after(upTo), change: null });
    }
    for (const wake of this.#wakeReaders.splice(0)) wake();
    if (this.#isFull) await new Promise<void>((resolve) => this.#wakeWriters.push(resolve));
  }

  /** One attempt for all of these partitions. `indexes` are where they continue; null for the present. */
  async #askTogether(groups: readonly GroupId[], indexes: readonly LogIndex[] | null) {
    const [group, ...others] = groups;
    if (group === undefined || !this.#isSharing) return { pages: [], unserved: groups };
    const own = this.#operation(group, indexes?.[0] ?? null);
    const operation = { ...own, others, ...(indexes && { afters: indexes.slice(1) }) };
    const result = await this.#request(operation, undefined).catch(ignoreFailure);
    if (result === null) return { pages: [], unserved: groups };
    if (result.unserved === undefined) this.#isSharing = false;
    const { upTo, changes, others: pages = [], unserved = others } = result;
    return { pages: [{ group, upTo, changes }, ...pages], unserved };
  }

  #operation(group: GroupId, after: LogIndex | null): WatchOperation {
    const { key, prefix = '' } = this.#options;
    const what = key === undefined ? 'prefix' : 'key';
    return { kind: 'watch', group, what, text: key ?? prefix, after };
  }

  /** Requests the changes after an index, and retries until a replica responds. */
  async #ask(group: GroupId, after: LogIndex | null): Promise<ResultOf<'changes'>> {
    const operation = this.#operation(group, after);
    const { platform } = this.#requests;
    const startedAt = platform.nowMs();
    let givesUpAt = startedAt + silenceMsMax;
    for (;;) {
      try {
        return await this.#request(operation, undefined);
      } catch (error) {
        if (!(error instanceof DsysError) || this.#abort.signal.aborted) throw error;
        if (error.details.reason === 'no-leader')
          givesUpAt = Math.min(platform.nowMs() + silenceMsMax, startedAt + electionMsMax);
        // Only the leader knows where a new watch begins. Another replica could present old changes as new.
        const mayBeElsewhere = after !== null && ['compacted', 'unavailable'].includes(error.code);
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
    const items = this.#head.length + this.#queue.length;
    return items >= this.#queueMax || this.#queuedBytes >= queuedBytesMax;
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
    for (const wake of [...this.#wakeReaders.splice(0), ...this.#wakeWriters.splice(0)]) wake();
  }
}

function after(index: LogIndex): WatchPosition {
  return { index, key: null };
}

/** Counts the changes at the start of the list that the caller has already received. */
function deliveredBefore(
  changes: ResultOf<'changes'>['changes'],
  { index, key }: WatchPosition,
): number {
  if (key === null) return 0;
  return (
    1 + changes.findIndex((each) => each.version.index === index && nameOfKey(each.key) === key)
  );
}

function interrupted(): DsysError {
  return new DsysError({
    code: 'interrupted',
    message: 'watch was aborted by its AbortSignal',
    hint: 'continue with the cursor of the last change',
  });
}
