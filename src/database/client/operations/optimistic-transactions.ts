// Client-side transactions with optimistic concurrency control (Kung and Robinson 1981). Reads are
// remembered with their versions, writes are buffered, and both are sent at the end. The nodes commit if
// nothing that was read has changed. Otherwise the transaction queues for the contended key, and the
// callback runs again, with new values of all keys that it read before.

import { AsyncLocalStorage } from 'node:async_hooks';
import { type GroupId, type LogIndex, logIndex } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type {
  AbortCause,
  GroupPart,
  Part,
  ReadValue,
  TransactionRead,
  TransactionWrite,
} from '../../../core/model/transaction.ts';
import { partBytes } from '../../../core/model/transaction.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import type {
  BatchOperation,
  BatchResult,
  Transaction,
  TransactionOptions,
  TransactionPutOptions,
  TransactionValue,
} from '../api.ts';
import {
  asFence,
  checkDelta,
  checkKey,
  checkSize,
  checkTtl,
  checkValue,
  expectKind,
  expiryOf,
  invalid,
  ownValue,
  type Requests,
  type ResultOf,
  textOf,
} from '../dispatch/requests.ts';
import { budgetMs, fenced, Retries } from './transaction-retries.ts';

/** What is sent to the nodes. */
interface Content {
  readonly reads: readonly TransactionRead[];
  readonly writes: readonly TransactionWrite[];
}

/** Values that were read at one moment. */
type Snapshot = readonly ReadValue[];

type Callback<Result> = (tx: Attempt) => Promise<Result> | Result;
type Ended<Result> = { readonly value: Result } | { readonly error: unknown };

/** Set inside a transaction's callback, to reject nested transactions: a retry would repeat them. */
const running = new AsyncLocalStorage<true>();

export class OptimisticTransactions {
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async run<Result>(callback: Callback<Result>, options: TransactionOptions): Promise<Result> {
    this.#assertPossible();
    const retries = new Retries(this.#requests, options);
    let seen: readonly Snapshot[] = [];
    let turn: ReadValue | null = null;
    let ended: Ended<Result>;
    try {
      for (;;) {
        const requests = this.#requests;
        const attempt = new Attempt({ requests, seen, options, leftMs: () => retries.leftMs });
        ended = await retries
          .race(running.run(true, () => settle(callback, attempt)))
          .finally(() => attempt.end());
        if (attempt.failure !== null) throw attempt.failure;
        const writes = 'error' in ended ? [] : attempt.writes;
        const why = await this.#commit(attempt, writes, retries);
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
    const content = contentOf(operations);
    const retries = new Retries(this.#requests, options);
    try {
      for (;;) {
        const { txn, why, values } = await this.#send(content, retries);
        if (why?.reason === 'changed') throw conditionFailed(why);
        const isComplete = values.length === content.reads.filter(isOpenRead).length;
        if (why === null && isComplete) return { id: txn, values: valuesOf(operations, values) };
        // The batch committed but its values are missing: a node that gets a request again remembers only the
        // outcome. A batch with writes must not run twice, so it fails; one that only reads is retried.
        if (why === null && content.writes.length > 0) throw valuesLost(txn);
        await retries.next(why ?? repeated, content.writes.length > 0);
      }
    } catch (error) {
      throw retries.explain(error);
    }
  }

  /** Throws if no transaction can start here. Called before the callback runs. */
  #assertPossible(): void {
    if (running.getStore() !== undefined)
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
  ): Promise<AbortCause | null> {
    if (writes.length === 0 && attempt.hasSeenOneMoment) return null;
    retries.assertTime();
    const { txn, why } = await this.#send({ reads: attempt.reads, writes }, retries);
    if (why === null && writes.length > 0) attempt.id = txn;
    return why;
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
    const partitions = await this.#requests.partitions(leftMs);
    const parts = partsOf(content, options, (key) => groupOfKey(key, partitions));
    const [anchor] = parts;
    if (anchor === undefined) throw invalid('the transaction is empty');
    const { signal } = options;
    const request = { group: anchor.group, timeoutMs: leftMs, ...(signal && { signal }) };
    const result = await this.#requests.run({ kind: 'transact', parts }, request, budgetMs);
    return expectKind(result, 'transacted');
  }
}

async function settle<Result>(
  callback: Callback<Result>,
  attempt: Attempt,
): Promise<Ended<Result>> {
  try {
    const value = await callback(attempt);
    if (attempt.isReading) await attempt.awaitReads();
    return { value };
  } catch (error) {
    return { error };
  }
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

function contentOf(operations: readonly BatchOperation[]): Content {
  const reads = new Map<string, TransactionRead>();
  const writes = new Map<string, TransactionWrite>();
  const addRead = (read: TransactionRead) => {
    checkKey(read.key);
    if (reads.has(read.key)) throw invalid(`the batch reads or checks ${read.key} twice`);
    reads.set(read.key, read);
  };
  const addWrite = (write: TransactionWrite) => {
    checkKey(write.key);
    if (writes.has(write.key)) throw invalid(`the batch writes ${write.key} twice`);
    writes.set(write.key, write);
  };
  for (const each of operations) {
    if ('get' in each) addRead({ key: each.get, version: null });
    else if ('check' in each) addRead({ key: each.check, version: logIndex(each.version) });
    else if ('put' in each)
      addWrite({ key: each.put, value: checkValue(each.value), ttlMs: checkTtl(each) ?? 0 });
    else addWrite({ key: each.del, value: null, ttlMs: 0 });
  }
  return { reads: [...reads.values()], writes: [...writes.values()] };
}

const isOpenRead = ({ version }: TransactionRead): boolean => version === null;

function valuesOf(
  operations: readonly BatchOperation[],
  values: readonly ReadValue[],
): BatchResult['values'] {
  const byKey = new Map(values.map((value) => [value.key, value]));
  return operations.flatMap((each) => {
    if (!('get' in each)) return [];
    const read: Omit<ReadValue, 'key'> = byKey.get(each.get) ?? { value: null, version: null };
    const { value, version } = read;
    return [
      { key: each.get, found: value !== null, ...ownValue(value), version, ...expiryOf(read) },
    ];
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

function conditionFailed({ name }: AbortCause): DsysError {
  return new DsysError({
    code: 'condition-failed',
    message: `batch: ${name} does not have the expected version`,
    hint: 'nothing was changed: read the key again and decide with its new version',
    details: { key: name },
  });
}

interface AttemptOptions {
  readonly requests: Requests;
  /** New values of the keys that the previous attempt has read. */
  readonly seen: readonly Snapshot[];
  readonly options: TransactionOptions;
  readonly leftMs: () => number;
}

type Read = Omit<ReadValue, 'key'>;

const encoder = new TextEncoder();
const wholeNumber = /^-?\d+$/;

function bytesOf(write: TransactionWrite | undefined): number {
  return write === undefined ? 0 : partBytes({ reads: [], writes: [write], fences: [] });
}

/** 0 when the key does not exist, even if it was deleted. */
function versionOf({ value, version }: Read): LogIndex {
  return logIndex(value === null ? 0 : (version?.index ?? 0));
}

/**
 * The `Transaction` that the callback gets in one attempt. Reads are repeatable, and see the transaction's
 * own writes.
 */
class Attempt implements Transaction {
  id: string | null = null;
  /** The first failed read or late write. It ends the transaction even if the callback catches it. */
  failure: DsysError | null = null;
  readonly #options: AttemptOptions;
  readonly #seen: ReadonlyMap<string, Read>;
  /** By key. Concurrent reads of a key share one request. */
  readonly #reads = new Map<string, Promise<Read>>();
  readonly #versions = new Map<string, TransactionRead>();
  readonly #writes = new Map<string, TransactionWrite>();
  readonly #usedKeys = new Set<string>();
  #writtenBytes = 0;
  #openReads = 0;
  #hasReturned = false;
  #hasEnded = false;

  constructor(options: AttemptOptions) {
    this.#options = options;
    this.#seen = new Map(options.seen.flat().map(({ key, ...read }) => [key, read]));
  }

  get keys(): readonly string[] {
    return [...this.#versions.keys()];
  }

  get reads(): readonly TransactionRead[] {
    return [...this.#versions.values()];
  }

  get writes(): readonly TransactionWrite[] {
    return [...this.#writes.values()];
  }

  /** True if all values that were read belong to one consistent snapshot. */
  get hasSeenOneMoment(): boolean {
    if (this.#versions.size <= 1) return true;
    return this.#options.seen.length === 1 && this.keys.every((key) => this.#seen.has(key));
  }

  async get(key: string): Promise<TransactionValue> {
    this.#assertOpen();
    checkKey(key);
    const written = this.#writes.get(key);
    const read = written === undefined ? await this.#read(key) : await this.#pending(written);
    const { value, version } = read;
    const found = value !== null;
    return { found, ...ownValue(value), version: found ? version : null, ...expiryOf(read) };
  }

  put(
    key: string,
    value: string | Uint8Array,
    { ttlMs }: { ttlMs?: TransactionPutOptions['ttlMs'] } = {},
  ): void {
    const bytes = checkValue(value);
    const isKept = ttlMs === 'keep';
    const ttl = isKept ? this.#ttlOf(key) : checkTtl(ttlMs === undefined ? {} : { ttlMs });
    this.#write({ key, value: bytes, ttlMs: ttl === undefined ? 0 : ttl });
  }

  del(key: string): void {
    this.#write({ key, value: null, ttlMs: 0 });
  }

  async incr(key: string, delta = 1): Promise<number> {
    checkDelta(delta);
    this.#assertOpen();
    checkKey(key);
    const read = this.#writes.has(key) ? null : await this.#read(key);
    // Check the writes again: another increment of this key may have finished during the read.
    const { value } = this.#writes.get(key) ?? read ?? { value: null };
    const text = value === null ? null : textOf(value);
    const found = value !== null;
    const before = found && wholeNumber.test(text ?? '') ? Number(text) : found ? Number.NaN : 0;
    const sum = before + delta;
    if (!Number.isSafeInteger(before) || !Number.isSafeInteger(sum)) throw notANumber(key);
    this.#write({ key, value: encoder.encode(String(sum)), ttlMs: this.#ttlOf(key) });
    return sum;
  }

  get isReading(): boolean {
    return this.#openReads > 0;
  }

  /**
   * Waits for the reads that the callback has not awaited. One of them may lead to a write, as that of `incr`
   * does, and the transaction must not commit without it.
   */
  async awaitReads(): Promise<void> {
    this.#hasReturned = true;
    while (this.isReading) {
      await Promise.allSettled(this.#reads.values());
      // A timer fires only after all promise callbacks that follow from these reads.
      await this.#options.requests.sleep(0);
    }
  }

  /** Called when the callback has returned or timed out. */
  end(): void {
    this.#hasEnded = true;
  }

  /**
   * The TTL for a write with `ttlMs: 'keep'`: that of this transaction's earlier write to the key. Without
   * one it is null, which tells the node to keep the stored value's TTL.
   */
  #ttlOf(key: string): number | null {
    return this.#writes.get(key)?.ttlMs ?? null;
  }

  /** The result of reading a key that this transaction has written. */
  async #pending({ key, value, ttlMs }: TransactionWrite): Promise<Read> {
    const written = { value, version: null };
    if (ttlMs === 0) return written;
    if (ttlMs !== null)
      return { ...written, expiresAt: this.#options.requests.platform.wallMs() + ttlMs };
    const { expiresAt } = await this.#read(key);
    return expiresAt === undefined ? written : { ...written, expiresAt };
  }

  #write(write: TransactionWrite): void {
    this.#assertOpen();
    checkKey(write.key);
    if (this.#hasReturned) {
      this.failure ??= notAwaited(write.key);
      return;
    }
    this.#writtenBytes += bytesOf(write) - bytesOf(this.#writes.get(write.key));
    this.#writes.set(write.key, write);
    this.#count(write.key);
  }

  #read(key: string): Promise<Read> {
    const known = this.#reads.get(key);
    if (known !== undefined) return known;
    const read = this.#fetch(key);
    this.#reads.set(key, read);
    return read;
  }

  async #fetch(key: string): Promise<Read> {
    const read = this.#seen.get(key) ?? (await this.#ask(key));
    this.#versions.set(key, { key, version: versionOf(read) });
    this.#count(key);
    return read;
  }

  /** Enforces the size limits early. The full check runs only once the cheap counters exceed a limit. */
  #count(key: string): void {
    const hasTooManyKeys = this.#usedKeys.add(key).size > limits.transactionKeysMax;
    if (hasTooManyKeys || this.#writtenBytes > limits.transactionBytesMax) checkSize(this);
  }

  async #ask(key: string): Promise<Read> {
    const { requests, options, leftMs } = this.#options;
    const { fence, signal } = options;
    const timeoutMs = leftMs();
    const request = { timeoutMs, ...(fence && { fence }), ...(signal && { signal }) };
    this.#openReads += 1;
    try {
      return expectKind(await requests.run({ kind: 'get', key }, request, timeoutMs), 'read');
    } catch (error) {
      if (error instanceof DsysError) this.failure ??= error;
      throw error;
    } finally {
      this.#openReads -= 1;
    }
  }

  #assertOpen(): void {
    if (this.#hasEnded)
      throw invalid('the transaction has ended; await everything in its callback');
  }
}

function notAwaited(key: string): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `transaction: ${key} was written after the callback had returned`,
    hint: 'nothing was changed: await every tx.get and tx.incr in the callback',
    details: { key },
  });
}

function notANumber(key: string): DsysError {
  return new DsysError({
    code: 'not-a-number',
    message: `incr: the value of ${key} is not a whole number, or it or the sum is beyond ±(2^53 - 1)`,
    hint: 'put a whole number before you increment it',
    details: { key },
  });
}
