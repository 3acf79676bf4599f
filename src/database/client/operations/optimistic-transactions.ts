// Client-side transactions with optimistic concurrency control (Kung and Robinson 1981). Reads are
// remembered with their versions, writes are buffered, and both are sent at the end. The nodes commit if
// nothing that was read has changed. Otherwise the transaction queues for the contended key, and the
// callback runs again, with new values of all keys that it read before.

import { AsyncLocalStorage } from 'node:async_hooks';
import { types } from 'node:util';
import { type GroupId, logIndex } from '../../../core/model/ids.ts';
import type {
  AbortCause,
  GroupPart,
  Part,
  ReadValue,
  TransactionRead,
  TransactionWrite,
} from '../../../core/model/transaction.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import type {
  BatchOperation,
  BatchResult,
  TransactionDeleteOptions,
  TransactionOptions,
} from '../api.ts';
import {
  asFence,
  checkKey,
  checkSize,
  checkValue,
  expectKind,
  invalid,
  type Requests,
  type ResultOf,
} from '../dispatch/requests.ts';
import { withJson } from '../json-values.ts';
import { checkWritable } from '../validation/reserved-keys.ts';
import { checkExpiry } from './key-leases.ts';
import {
  Attempt,
  expectedVersion,
  fieldsOf,
  type Snapshot,
  versionOf,
} from './transaction-attempt.ts';
import { budgetMs, fenced, Retries } from './transaction-retries.ts';

/** What is sent to the nodes. */
interface Content {
  readonly reads: readonly TransactionRead[];
  readonly writes: readonly TransactionWrite[];
  readonly awaitsVersions?: boolean;
}

/** Gets the response with the versions of the writes. */
type OnCommitted = (result: ResultOf<'transacted'>) => void;

type Callback<Result> = (tx: Attempt) => Promise<Result> | Result;
type Ended<Result> = { readonly value: Result } | { readonly error: unknown };

/** Set inside a transaction's callback, to reject nested transactions: a retry would repeat them. */
const current = new AsyncLocalStorage<Attempt>();
const running = new Set<Attempt | undefined>();

export class OptimisticTransactions {
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async run<Result>(
    callback: Callback<Result>,
    options: TransactionOptions,
    onCommitted?: OnCommitted,
  ): Promise<Result> {
    this.#assertPossible();
    const retries = new Retries(this.#requests, options);
    let seen: readonly Snapshot[] = [];
    let turn: ReadValue | null = null;
    let ended: Ended<Result>;
    try {
      for (;;) {
        const requests = this.#requests;
        const attempt = new Attempt({ requests, seen, options, leftMs: () => retries.leftMs });
        running.add(attempt);
        ended = await retries
          .race(current.run(attempt, () => settle(callback, attempt)))
          .finally(() => end(attempt));
        if (attempt.failure !== null) throw attempt.failure;
        const writes = 'error' in ended ? [] : attempt.writes;
        const why = await this.#commit(attempt, writes, retries, onCommitted);
        if (why === null) {
          if (turn !== null && attempt.id === null) this.#endTurn(turn, retries);
          break;
        }
        turn = await retries.next(why, attempt.writes.length > 0);
        // A snapshot of several partitions locks its keys, which aborts their writers. If writers took such
        // snapshots, each could abort the one before it, forever. A snapshot of one partition locks nothing.
        const groups =
          writes.length > 0 ? await this.#byPartition(attempt, retries) : [attempt.keys];
        seen = await Promise.all(groups.map((keys) => this.#valuesOf(keys, turn, retries)));
      }
    } catch (error) {
      throw retries.explain(error);
    }
    return resultOf(ended);
  }

  async batch(
    operations: readonly BatchOperation[],
    options: TransactionOptions,
  ): Promise<BatchResult> {
    this.#assertPossible();
    const content = contentOf(this.#requests, operations);
    if (operations.some((each) => 'incr' in each))
      return this.#batchWithSums(operations, content, options);
    const retries = new Retries(this.#requests, options);
    try {
      for (;;) {
        const result = await this.#send(content, retries);
        const { txn, why, values } = result;
        if (why?.reason === 'changed') throw conditionFailed(why.name);
        const isComplete = values.length === content.reads.filter(isOpenRead).length;
        if (why === null && isComplete)
          return {
            ...(await this.#writtenBy(content, result)),
            values: valuesOf(operations, values),
            sums: [],
          };
        // The batch committed but its values are missing: a node that gets a request again remembers only the
        // outcome. A batch with writes must not run twice, so it fails; one that only reads is retried.
        if (why === null && content.writes.length > 0) throw valuesLost(txn);
        await retries.next(why ?? repeated, content.writes.length > 0);
      }
    } catch (error) {
      throw retries.explain(error);
    }
  }

  /** An increment has to read its key, so the batch runs like a callback, again after each conflict. */
  async #batchWithSums(
    operations: readonly BatchOperation[],
    content: Content,
    options: TransactionOptions,
  ): Promise<BatchResult> {
    let committed: Pick<ResultOf<'transacted'>, 'txn' | 'written'> = { txn: '' };
    const callback = async (tx: Attempt) => {
      const increments = operations.filter((each) => 'incr' in each);
      const keys = [...content.reads.map(({ key }) => key), ...increments.map(({ incr }) => incr)];
      const found = await Promise.all(keys.map(async (key) => ({ key, ...(await tx.get(key)) })));
      for (const [at, { key, version }] of content.reads.entries())
        if (version !== null && version !== (found[at]?.version?.index ?? 0))
          throw conditionFailed(key);
      const sums = await Promise.all(
        increments.map(({ incr, by, ...ttl }) => tx.incr(incr, by, ttl)),
      );
      const summed = new Set(increments.map(({ incr }) => incr));
      for (const write of content.writes) if (!summed.has(write.key)) tx.add(write);
      const gets = operations.filter((each) => 'get' in each);
      const byKey = new Map(found.map((each) => [each.key, withJson(each.key, each)]));
      return { sums, values: gets.flatMap(({ get }) => byKey.get(get) ?? []) };
    };
    const results = await this.run(callback, options, (result) => {
      committed = result;
    });
    return { ...(await this.#writtenBy(content, committed)), ...results };
  }

  async #writtenBy(
    { writes }: Content,
    { txn, written = [] }: Pick<ResultOf<'transacted'>, 'txn' | 'written'>,
  ) {
    const partitions = await this.#requests.partitions();
    const versions = new Map(written.map(({ group, index }) => [group, { index }]));
    return {
      id: txn,
      versions: writes.map(({ key }) => versions.get(groupOfKey(key, partitions)) ?? null),
    };
  }

  /** Throws if no transaction can start here. Called before the callback runs. */
  #assertPossible(): void {
    if (running.has(current.getStore()))
      throw invalid(
        'a transaction cannot start inside the callback of another one; use its tx instead',
      );
    this.#requests.engine.assertSupported?.({ operation: { kind: 'transact', parts: [] } });
  }

  /**
   * Commits an attempt. Returns why the callback must run again, or null if its result stands. If the
   * callback threw, its reads are still validated, because inconsistent values may have caused the error.
   */
  async #commit(
    attempt: Attempt,
    writes: readonly TransactionWrite[],
    retries: Retries,
    onCommitted: OnCommitted | undefined,
  ): Promise<AbortCause | null> {
    if (writes.length === 0 && attempt.hasSeenOneMoment) return null;
    retries.assertTime();
    const awaitsVersions = onCommitted !== undefined;
    const result = await this.#send({ reads: attempt.reads, writes, awaitsVersions }, retries);
    if (result.why !== null || writes.length === 0) return result.why;
    attempt.id = result.txn;
    onCommitted?.(result);
    return null;
  }

  /**
   * Called if a transaction had its turn with a contended key but wrote nothing. Ends the turn, so that
   * other clients need not wait for it to expire.
   */
  #endTurn(turn: ReadValue, retries: Retries): void {
    const reads = [{ key: turn.key, version: versionOf(turn) }];
    this.#send({ reads, writes: [] }, retries).catch(() => undefined);
  }

  /** The keys that the attempt has read, grouped by partition. */
  async #byPartition({ reads }: Attempt, retries: Retries): Promise<readonly string[][]> {
    const partitions = await this.#requests.partitions(retries.leftMs);
    const parts = partsOf({ reads, writes: [] }, {}, (key) => groupOfKey(key, partitions));
    return parts.map(({ part }) => part.reads.map(({ key }) => key));
  }

  /** Reads a consistent snapshot of the keys. Returns an empty list if it cannot get one soon. */
  async #valuesOf(
    keys: readonly string[],
    turn: ReadValue | null,
    retries: Retries,
  ): Promise<Snapshot> {
    if (turn !== null && keys.every((key) => key === turn.key)) return [turn];
    if (keys.length === 0) return [];
    const reads = keys.map((key) => ({ key, version: null }));
    const { why, values } = await this.#send({ reads, writes: [] }, retries);
    if (why?.reason === 'fenced') throw fenced(why);
    return why === null ? values : [];
  }

  async #send(content: Content, { leftMs, options }: Retries): Promise<ResultOf<'transacted'>> {
    checkSize(content);
    for (const { key, value } of content.writes) if (value !== null) checkWritable(key);
    const partitions = await this.#requests.partitions(leftMs);
    const parts = partsOf(content, options, (key) => groupOfKey(key, partitions));
    const [anchor] = parts;
    if (anchor === undefined) throw invalid('the transaction is empty');
    const { signal } = options;
    const request = { group: anchor.group, timeoutMs: leftMs, ...(signal && { signal }) };
    const result = await this.#requests.run(
      { kind: 'transact', parts, ...(content.awaitsVersions && { awaitsVersions: true }) },
      request,
      budgetMs,
    );
    return expectKind(result, 'transacted');
  }
}

async function settle<Result>(
  callback: Callback<Result>,
  attempt: Attempt,
): Promise<Ended<Result>> {
  try {
    const value = await callback(attempt);
    if (types.isGeneratorObject(value))
      throw invalid('transaction: the callback returned a generator; use an async function');
    if (attempt.needsFinish) await attempt.finish();
    return { value };
  } catch (error) {
    return { error };
  }
}

function end(attempt: Attempt): void {
  attempt.end();
  running.delete(attempt);
  // An enabled storage slows down all promises of the process.
  if (running.size === 0) current.disable();
}

function resultOf<Result>(ended: Ended<Result>): Result {
  if ('error' in ended) throw ended.error;
  return ended.value;
}

/** Splits the reads and writes by partition. The partition of the first part decides the outcome. */
function partsOf(
  { reads, writes }: Content,
  { fence }: TransactionOptions,
  groupOf: (key: string) => GroupId,
): readonly GroupPart[] {
  const parts = new Map<GroupId, { reads: TransactionRead[]; writes: TransactionWrite[] }>();
  const partOf = (key: string) => {
    const group = groupOf(key);
    const part = parts.get(group) ?? { reads: [], writes: [] };
    parts.set(group, part);
    return part;
  };
  for (const read of reads) partOf(read.key).reads.push(read);
  for (const write of writes) partOf(write.key).writes.push(write);
  const fences: Part['fences'] = fence === undefined ? [] : [asFence(fence)];
  return [...parts]
    .sort(([a], [b]) => a - b)
    .map(([group, part]) => ({ group, part: { ...part, fences } }));
}

function contentOf(requests: Requests, operations: readonly BatchOperation[]): Content {
  const reads = new Map<string, TransactionRead>();
  const writes = new Map<string, TransactionWrite>();
  const addRead = (read: TransactionRead) => {
    checkKey(read.key);
    const known = reads.get(read.key);
    if (read.version !== null && known?.version === read.version) return;
    if (known !== undefined) throw invalid(`the batch reads or checks ${read.key} twice`);
    reads.set(read.key, read);
  };
  const addWrite = (write: TransactionWrite, options: TransactionDeleteOptions) => {
    checkKey(write.key);
    const version = expectedVersion(options);
    if (version !== null) addRead({ key: write.key, version });
    if (writes.has(write.key)) throw invalid(`the batch writes ${write.key} twice`);
    writes.set(write.key, write);
  };
  for (const each of operations) {
    if ('get' in each) addRead({ key: each.get, version: null });
    else if ('check' in each) addRead({ key: each.check, version: logIndex(each.version) });
    else if ('put' in each)
      addWrite(
        { key: each.put, value: checkValue(each.value), ...checkExpiry(requests, each.put, each) },
        each,
      );
    // The sum is not known yet.
    else if ('incr' in each) addWrite({ key: each.incr, value: null, ttlMs: null }, {});
    else addWrite({ key: each.del, value: null, ttlMs: 0 }, each);
  }
  return {
    reads: [...reads.values()],
    writes: [...writes.values()],
    awaitsVersions: writes.size > 0,
  };
}

const isOpenRead = ({ version }: TransactionRead): boolean => version === null;

function valuesOf(
  operations: readonly BatchOperation[],
  values: readonly ReadValue[],
): BatchResult['values'] {
  const reads = new Map(values.map((read) => [read.key, read]));
  return operations.flatMap((each) => {
    if (!('get' in each)) return [];
    const key = each.get;
    const read = reads.get(key) ?? { value: null, version: null };
    return [withJson(key, { key, ...fieldsOf(key, read), version: read.version })];
  });
}

/**
 * The reason for a retry when the node returned a remembered result, which lacks the values that were read.
 */
const repeated: AbortCause = { reason: 'timeout', name: '', issueAfter: null };

function valuesLost(txn: string): DsysError {
  return new DsysError({
    code: 'outcome-unknown',
    outcome: 'unknown',
    message: `batch: it was committed once, as ${txn}, but the response with its values was lost`,
    hint: 'read the keys again; do not repeat the batch',
    details: { committed: true },
  });
}

function conditionFailed(name: string): DsysError {
  return new DsysError({
    code: 'condition-failed',
    message: `batch: ${name} does not have the expected version`,
    hint: 'nothing was changed: read the key again and decide with its new version',
    details: { key: name },
  });
}
