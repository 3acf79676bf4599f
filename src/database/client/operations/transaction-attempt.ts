// The `tx` that a transaction's callback gets. It buffers the writes and remembers the versions of the
// reads. It also follows the calls that the callback has not awaited, so that the transaction never commits
// without a write that one of them leads to.

import { type LogIndex, logIndex } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import {
  type ExactExpiry,
  exactExpiry,
  partBytes,
  type ReadValue,
  type TransactionRead,
  type TransactionWrite,
} from '../../../core/model/transaction.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { isObject } from '../../../foundation/input/arguments.ts';
import type {
  IncrementOptions,
  Transaction,
  TransactionDeleteOptions,
  TransactionOptions,
  TransactionPutOptions,
  TransactionValue,
  Value,
} from '../api.ts';
import {
  checkCondition,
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
  textOf,
} from '../dispatch/requests.ts';
import { withJson } from '../json-values.ts';
import { checkTxCall, type TxMethod, unusedTxOption } from '../validation/checked-client.ts';
import { checkExpiry } from './key-leases.ts';

/** Values that were read at one moment. */
export type Snapshot = readonly ReadValue[];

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
export function versionOf({ value, version }: Read): LogIndex {
  return logIndex(value === null ? 0 : (version?.index ?? 0));
}

/** What a program sees of a read. */
export function fieldsOf(key: string, read: Read) {
  const { value, version, siblings = [] } = read;
  const found = value !== null;
  return {
    found,
    ...ownValue(value),
    version: found ? version : null,
    ...expiryOf(read),
    ...(siblings.length > 0 && {
      siblings: [value, ...siblings].map((each) => withJson(key, ownValue(each))),
    }),
  };
}

/** The version that a write requires its key to have, or null if the write is unconditional. */
export function expectedVersion(options: TransactionDeleteOptions): LogIndex | null {
  const ifVersion = options.ifVersion ?? null;
  if (ifVersion === null) return null;
  checkCondition({ ifVersion });
  return logIndex(ifVersion);
}

/** The `tx` that the client's wrappers get. The program's own callback does not see `finish`. */
export interface OpenTransaction extends Transaction {
  finish(): Promise<void>;
}

/** One run of the callback. Reads are repeatable, and see the transaction's own writes. */
export class Attempt implements OpenTransaction {
  id: string | null = null;
  /**
   * The first failed read, refused option or late write. It ends the transaction even if the callback
   * catches it.
   */
  failure: DsysError | null = null;
  readonly #options: AttemptOptions;
  readonly #seen: Map<string, Read>;
  /** By key. Concurrent reads of a key share one request. */
  readonly #reads = new Map<string, Promise<Read>>();
  readonly #versions = new Map<string, TransactionRead>();
  readonly #writes = new Map<string, TransactionWrite>();
  readonly #usedKeys = new Set<string>();
  readonly #conditions: { readonly key: string; readonly version: LogIndex }[] = [];
  /** The errors of calls that the callback had no chance to catch. */
  readonly #uncaught = new Set<unknown>();
  #idle: Promise<void> | null = null;
  #writtenBytes = 0;
  #openReads = 0;
  /**
   * `returned`: the callback has returned, but code that waits for nothing may still write. `sealed`: a
   * write is too late, and fails the transaction. `ended`: a call can no longer change the outcome.
   */
  #phase: 'running' | 'returned' | 'sealed' | 'ended' = 'running';
  /** The keys that were put or deleted. That is immediate, so it can overtake a call that has to read. */
  readonly #replaced = new Set<string>();
  /** The results of the increments that had to read their key, for the calls that waited with them. */
  readonly #firstSums = new Map<string, TransactionWrite>();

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

  async get(key: string, options?: unknown): Promise<TransactionValue> {
    try {
      this.#checkCall('get', [key], options);
      const own = this.#writes.get(key);
      let read = await (own === undefined ? this.#read(key) : this.#pending(own));
      const sum = own === undefined ? this.#firstSums.get(key) : undefined;
      if (sum !== undefined) read = await this.#pending(sum);
      return withJson(key, fieldsOf(key, read));
    } catch (error) {
      if (this.failure === null) await this.#holdBack(error);
      throw error;
    }
  }

  put(key: string, value: Value, options: TransactionPutOptions & ExactExpiry = {}): void {
    try {
      this.#checkCall('put', [key, value, options], options);
      const { [exactExpiry]: expiresAt } = options;
      const bytes = checkValue(value, 'tx.put');
      const given = checkExpiry(this.#options.requests, key, options);
      const expiry = given.ttlMs === null ? this.#keptExpiry(key) : given;
      this.#addCondition(key, options);
      this.#replaced.add(key);
      const exact = expiresAt !== undefined && { expiresAt };
      this.#write({ key, value: bytes, ...expiry, ...exact });
    } catch (error) {
      this.#throw(error);
    }
  }

  del(key: string, options?: TransactionDeleteOptions): void {
    try {
      this.#checkCall('del', [key], options);
      this.#addCondition(key, options ?? {});
      this.#replaced.add(key);
      this.#write({ key, value: null, ttlMs: 0 });
    } catch (error) {
      this.#throw(error);
    }
  }

  async incr(key: string, delta = 1, options?: Pick<IncrementOptions, 'ttlMs'>): Promise<number> {
    try {
      this.#checkCall('incr', [key, delta], options);
      checkDelta(delta);
      const ttlMs = isObject(options) ? checkTtl(options) : undefined;
      const read = this.#writes.has(key) ? null : await this.#read(key);
      if (read?.siblings?.length) throw severalValues(key);
      // During the read, an earlier increment of this key may have finished, or a later call replaced it.
      const isReplaced = read !== null && this.#replaced.has(key);
      const { value } = (isReplaced ? this.#firstSums : this.#writes).get(key) ??
        read ?? { value: null };
      const text = value === null ? null : textOf(value);
      const found = value !== null;
      const before = found && wholeNumber.test(text ?? '') ? Number(text) : found ? Number.NaN : 0;
      const sum = before + delta;
      if (!Number.isSafeInteger(before) || !Number.isSafeInteger(sum)) throw notANumber(key);
      const expiry = found || ttlMs === undefined ? this.#keptExpiry(key) : { ttlMs };
      const write = { key, value: encoder.encode(String(sum)), ...expiry };
      if (read !== null) this.#firstSums.set(key, write);
      if (!isReplaced) this.#write(write);
      return sum;
    } catch (error) {
      if (this.failure === null) await this.#holdBack(error);
      throw error;
    }
  }

  /** For a write of a batch, which was checked already. */
  add(write: TransactionWrite): void {
    this.#write(write);
  }

  /** False if `finish` has nothing to do, which only a simulated cluster can know of its own clients. */
  get needsFinish(): boolean {
    const open = this.#openReads + this.#conditions.length + this.#uncaught.size;
    return open > 0 || this.#options.requests.platform.afterMicrotasks !== undefined;
  }

  /**
   * Called when the callback has returned. Waits for the calls that it has not awaited, and for the code that
   * follows them. Rejects if one of those calls has failed, or if an `ifVersion` does not match.
   */
  async finish(): Promise<void> {
    if (this.#phase === 'ended') return;
    if (this.#phase === 'running') this.#phase = 'returned';
    await this.#afterMicrotasks();
    if (this.#phase === 'returned') this.#phase = 'sealed';
    if (this.#openReads > 0) await this.#untilIdle();
    const [error] = this.#uncaught;
    if (this.#uncaught.size > 0) throw error;
    for (const { key, version } of this.#conditions) {
      const found = versionOf(await this.#read(key));
      if (found !== version) throw wrongVersion(key, version, found);
    }
  }

  /** Called when the attempt has finished, failed or timed out. */
  end(): void {
    this.#phase = 'ended';
  }

  #checkCall(method: TxMethod, args: readonly [string, ...unknown[]], options: unknown): void {
    this.#assertOpen();
    const unused = unusedTxOption(method, options);
    this.failure ??= unused;
    if (unused !== null) throw unused;
    checkTxCall(method, args, options);
    checkKey(args[0]);
  }

  /** The key is read like any other, so the commit fails if it changes after `finish` has compared it. */
  #addCondition(key: string, options: TransactionDeleteOptions): void {
    const version = expectedVersion(options);
    if (version === null) return;
    this.#conditions.push({ key, version });
    // `finish` awaits the same read, and reports its error.
    this.#read(key).catch(() => undefined);
  }

  /**
   * The callback may catch the error of a call and go on, but only if it awaits the call. To find out
   * whether it does, the error is held back until all other calls have ended. If the callback returns in the
   * meantime, it was not waiting for this one.
   */
  async #holdBack(error: unknown): Promise<void> {
    this.#uncaught.add(error);
    await this.#untilIdle();
    if (this.#phase === 'running') this.#uncaught.delete(error);
  }

  #throw(error: unknown): never {
    if (this.#phase !== 'running') this.#uncaught.add(error);
    throw error;
  }

  #afterMicrotasks(): Promise<void> {
    const { requests } = this.#options;
    return requests.platform.afterMicrotasks?.() ?? requests.sleep(0);
  }

  /** Resolves when no read is open, and all code that was waiting for one has run. */
  #untilIdle(): Promise<void> {
    const wait = async (): Promise<void> => {
      do {
        await Promise.allSettled(this.#reads.values());
        await this.#afterMicrotasks();
      } while (this.#openReads > 0);
      this.#idle = null;
    };
    this.#idle ??= wait();
    return this.#idle;
  }

  /**
   * The expiry for a write with `ttlMs: 'keep'`: that of this transaction's earlier write to the key. Without
   * one the TTL is null, which tells the node to keep the stored value's expiry.
   */
  #keptExpiry(key: string): Pick<TransactionWrite, 'ttlMs' | 'lease'> {
    const { ttlMs = null, lease } = this.#writes.get(key) ?? {};
    return lease === undefined ? { ttlMs } : { ttlMs, lease };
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
    if (this.#phase === 'sealed') {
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
      const result = await requests.run({ kind: 'get', key }, request, timeoutMs);
      // On a busy machine, the socket can have the response at once. That must not decide whether a call
      // that was not awaited is in time.
      if (this.#phase === 'returned') await this.#afterMicrotasks();
      return expectKind(result, 'read');
    } catch (error) {
      if (error instanceof DsysError) this.failure ??= error;
      throw error;
    } finally {
      this.#openReads -= 1;
    }
  }

  #assertOpen(): void {
    if (this.#phase === 'ended')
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

function wrongVersion(key: string, expected: LogIndex, found: LogIndex): DsysError {
  const state = found === 0 ? 'does not exist' : `has version ${found}`;
  return new DsysError({
    code: 'condition-failed',
    message: `transaction: ifVersion ${expected} does not match: ${key} ${state}`,
    hint: 'nothing was changed: read the key again and decide with its new version',
    details: { key },
  });
}

function severalValues(key: string): DsysError {
  return new DsysError({
    code: 'not-a-number',
    message: `incr: ${key} has concurrent values, and the sum would replace all of them`,
    hint: 'nothing was changed: read them, and put one whole number',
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
