// Records what a client does to keys, so that it can be checked: for `dsys record` and for the clusters of
// tests, whose clients append to one file, and for scenarios. A write is recorded before it is sent and
// again when it has ended, so the history also knows the writes of a program that was killed.

import { createHash } from 'node:crypto';
import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type {
  BatchOperation,
  Db,
  DeleteRangeOptions,
  Entry,
  ExpiryOptions,
  IncrementOptions,
  PutOptions,
  ReadOptions,
  ReadResult,
  ScanOptions,
  Transaction,
  TransactionPutOptions,
  Value,
} from './api.ts';
import { textOf } from './dispatch/requests.ts';
import { encodeIfValid } from './json-values.ts';
import { checkRangeDelete, deleteSingly } from './operations/range-deletes.ts';
import type { OpenTransaction } from './operations/transaction-attempt.ts';
import { withCursor } from './scan-pages.ts';

/** What a call did to one key. Values are text; see `recordedValue`. */
export interface KeyAccess {
  readonly key: string;
  readonly read?: string | null;
  /** null: a delete. */
  readonly write?: string | null;
  /** The amount of an increment. `write` is then its result. */
  readonly delta?: number;
  readonly ifVersion?: number | undefined;
  /** The log index of the value that was read or written. */
  readonly version?: number | undefined;
  /** `keep`: the value has the TTL that an earlier write has set. */
  readonly ttlMs?: number | 'keep' | undefined;
  /** Why nothing about this key can be checked. */
  readonly excluded?: string | undefined;
  /** True if `key` is a prefix, all of whose keys are excluded. */
  readonly isPrefix?: boolean;
}

/** A line of the file. It replaces an earlier one with the same `client` and `id`. */
export interface RecordedCall {
  readonly client: string;
  readonly id: string;
  readonly f: 'read' | 'write' | 'incr' | 'txn' | 'lock' | 'watch' | 'advance';
  readonly accesses: readonly KeyAccess[];
  /** Microseconds of the machine's monotonic clock. */
  readonly call: number;
  /** null: it has not ended. */
  readonly return: number | null;
  /** `unknown`: it may act at any later time. `conflict`: `ifVersion` did not match. */
  readonly outcome: 'ok' | 'failed' | 'conflict' | 'unknown';
  /** `via` and `consistency` are the options that the caller passed. */
  readonly via?: string | undefined;
  readonly consistency?: ReadOptions['consistency'];
  /** The node that has responded. */
  readonly node?: string | undefined;
  /** For `advance`: how far the time has jumped. */
  readonly byMs?: number;
  /** Set in the last line of a scan. Its entries are the lines with the same `client` and `call`. */
  readonly scanned?: ScannedRange;
}

/** A scan has returned all keys in this range. */
export interface ScannedRange {
  readonly prefix: string;
  readonly after: string | null;
  /** The range ends below this key, which the scan may have returned too. */
  readonly upTo: string | null;
}

/** The files in the directory of a recording. */
export const recordingFiles = {
  calls: 'calls.jsonl',
  /** A client that cannot append to the recording deletes this file, to mark the recording as incomplete. */
  start: 'start.json',
} as const;

/** Captured here, because fake timers may replace it (see real-time.ts). */
const machineTime = process.hrtime.bigint;

export type Write = (call: RecordedCall) => void;

/**
 * Returns a function that appends to the recording in this directory. Calls that begin or end together
 * share one write, which happens before their requests are sent and before their callers continue.
 */
export function recordTo(directory: string): Write {
  const lines: string[] = [];
  const flush = (): void => {
    try {
      appendFileSync(join(directory, recordingFiles.calls), lines.splice(0).join(''));
    } catch (cause) {
      // Never fail the program, but mark the gap. If the directory is gone, the recording has simply ended.
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT')
        rmSync(join(directory, recordingFiles.start), { force: true });
    }
  };
  return (call) => {
    if (lines.push(`${JSON.stringify(call)}\n`) === 1) void Promise.resolve().then(flush);
  };
}

interface RecorderOptions {
  /** The name of this client in the recording. */
  readonly client: string;
  readonly write: Write;
  /** Whether recording is on; checked before each line. Default: always on. */
  readonly isOn?: () => boolean;
}

/** Calls of these methods are tracked even while recording is off, because it may start during the call. */
const writingMethods: readonly PropertyKey[] = [
  'put',
  'del',
  'incr',
  'batch',
  'transaction',
  'deleteRange',
];

export function recordedDb(db: Db, { client, write, isOn = () => true }: RecorderOptions): Db {
  const begin: Begin = (f, options) => new CallRecord({ client, write, isOn, f, options });
  const deleteRange: Db['deleteRange'] = async (options = {}) => {
    if (!isOn()) return deleteRangeUnrecorded(db, options, begin('write'));
    // A recording needs the keys, so they are deleted one by one.
    checkRangeDelete(options);
    return deleteSingly(proxy, proxy.scan(options), options);
  };
  const recorded = { ...recordedMethods(db, begin), deleteRange };
  const proxy: Db = new Proxy(db, {
    get(target, property) {
      if (writingMethods.includes(property) || (Object.hasOwn(recorded, property) && isOn()))
        return recorded[property as keyof Db];
      const value: unknown = Reflect.get(target, property);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  return proxy;
}

/** How long a client may take to notice that a recording has started or ended. */
export const noticeMsMax = 2;

/** Caches the result briefly, because checking the file system takes a tenth of the time of a call. */
export function cachedBriefly<Answer>(ask: () => Answer, nowMs = monotonicMs): () => Answer {
  let answer: Answer;
  let askedMs = Number.NEGATIVE_INFINITY;
  return () => {
    const atMs = nowMs();
    if (atMs - askedMs >= noticeMsMax) [answer, askedMs] = [ask(), atMs];
    return answer;
  };
}

/**
 * A prefix that keeps call ids unique. The counter alone is not enough, because each thread and each copy of
 * this module has its own.
 */
const idPrefix = nowMicros().toString(36);
let lastId = 0;

interface CallFacts extends RecorderOptions, Pick<RecordedCall, 'f' | 'byMs'> {
  readonly options?: ReadOptions | undefined;
}

/** One call of a client, from its start to its end. Its accesses are only computed for a recording. */
export class CallRecord {
  readonly #given: CallFacts;
  readonly #number = ++lastId;
  #accesses: () => readonly KeyAccess[] = () => [];
  #call = nowMicros();
  #node: string | undefined;
  #scanned: Pick<RecordedCall, 'scanned'> | undefined;

  constructor(given: CallFacts) {
    this.#given = given;
  }

  /** Called just before the request is sent, which is the earliest time at which it can take effect. */
  send(accesses: () => readonly KeyAccess[]): this {
    this.#accesses = accesses;
    this.#call = nowMicros();
    if (this.#isOn()) this.#record(this.#number, null, 'unknown', accesses());
    return this;
  }

  /** Records one result of a call that yields several, such as a scan. */
  addResult(accesses: readonly KeyAccess[]): void {
    if (this.#isOn()) this.#record(++lastId, nowMicros(), 'ok', accesses);
  }

  end(outcome: RecordedCall['outcome'], accesses = this.#accesses): void {
    if (this.#isOn()) this.#record(this.#number, nowMicros(), outcome, accesses());
  }

  endScan(scanned: ScannedRange): void {
    this.#scanned = { scanned };
    this.end('ok');
  }

  /** Runs the call and records its outcome. `accessesOf` derives the accessed keys from the result. */
  async observe<Result>(
    work: () => Promise<Result>,
    accessesOf?: (result: Result) => readonly KeyAccess[],
  ): Promise<Result> {
    try {
      const result = await work();
      this.#node = (result as Partial<ReadResult> | undefined)?.via;
      this.end('ok', accessesOf && (() => accessesOf(result)));
      return result;
    } catch (cause) {
      this.end(outcomeOf(cause));
      throw cause;
    }
  }

  #isOn(): boolean {
    return this.#given.isOn?.() ?? true;
  }

  #record(
    number: number,
    end: number | null,
    outcome: RecordedCall['outcome'],
    accesses: readonly KeyAccess[],
  ): void {
    const { write, isOn, options, ...fields } = this.#given;
    const id = `${idPrefix}.${number}`;
    const via = options?.via;
    const consistency = options?.consistency;
    const times = { call: this.#call, return: end };
    write({
      ...fields,
      ...this.#scanned,
      id,
      via,
      consistency,
      accesses,
      ...times,
      outcome,
      node: this.#node,
    });
  }
}

function outcomeOf(cause: unknown): RecordedCall['outcome'] {
  if (!(cause instanceof DsysError)) return 'failed';
  return cause.code === 'condition-failed' ? 'conflict' : cause.outcome;
}

type Begin = (f: RecordedCall['f'], options?: ReadOptions) => CallRecord;

function recordedMethods(db: Db, begin: Begin): Partial<Db> {
  const write = (key: string, value: Value | null, options: PutOptions | undefined) => {
    const { ifVersion } = options ?? {};
    // Convert the value only once, because the caller may reuse its buffer.
    let access: KeyAccess | undefined;
    const accessOf = () =>
      (access ??= { key, write: recordedValue(value), ifVersion, ...expiryOf(options) });
    return (work: () => ReturnType<Db['put']>) =>
      begin('write', options)
        .send(() => [accessOf()])
        .observe(work, ({ version }) => [{ ...accessOf(), version: version.index }]);
  };
  return {
    get: (key, options) =>
      begin('read', options).observe(
        () => db.get(key, options),
        (result) => [readOf(key, result)],
      ),
    put: (key, value, options) => write(key, value, options)(() => db.put(key, value, options)),
    del: (key, options) => write(key, null, options)(() => db.del(key, options)),
    incr: (key, delta = 1, options = {}) =>
      begin('incr', options)
        .send(() => [{ key, delta, ...expiryOfSum(options) }])
        .observe(
          () => db.incr(key, delta, options),
          ({ value, version }) => [
            { key, delta, write: String(value), version: version.index, ...expiryOfSum(options) },
          ],
        ),
    scan(options) {
      const entries = db.scan(options);
      return withCursor(recordedScan(entries, options, begin), entries);
    },
    batch(operations, options) {
      let accesses: readonly KeyAccess[] | undefined;
      const asked = () =>
        (accesses ??= Array.isArray(operations) ? operations.flatMap(accessOfBatch) : []);
      return begin('txn')
        .send(asked)
        .observe(
          () => db.batch(operations, options),
          ({ values }) => [...values.map((each) => readOf(each.key, each)), ...asked()],
        );
    },
    transaction: (callback, options) =>
      recordedTransaction(db, { callback, options }, begin('txn')),
    lock: (name, options) => begin('lock').observe(() => db.lock(name, options)),
    elect: (name, value, options) => begin('lock').observe(() => db.elect(name, value, options)),
    watch(options) {
      begin('watch').end('ok');
      return db.watch(options);
    },
  };
}

/** If a recording starts during the delete, it cannot tell which keys were deleted when. */
function deleteRangeUnrecorded(
  db: Db,
  options: DeleteRangeOptions,
  record: CallRecord,
): Promise<number> {
  const excluded = 'keys of a bulk delete that began before the recording';
  const exclude = () =>
    record.send(() => [{ key: options.prefix ?? '', isPrefix: true, excluded }]);
  const onDeleted = (count: number) => {
    exclude();
    options.onDeleted?.(count);
  };
  return db.deleteRange({ ...options, onDeleted }).finally(exclude);
}

/** Each entry is a read of its key, at some time since the scan began. */
async function* recordedScan(
  entries: AsyncIterable<Entry>,
  options: ScanOptions | undefined,
  begin: Begin,
): AsyncGenerator<Entry> {
  const scan = begin('read', options);
  const {
    prefix = '',
    after = null,
    before = null,
    limit = Number.POSITIVE_INFINITY,
  } = options ?? {};
  let last: string | null = '';
  let count = 0;
  try {
    for await (const entry of entries) {
      scan.addResult([readOf(entry.key, entry)]);
      last = entry.key;
      count += 1;
      yield entry;
    }
    if (count < limit) last = null;
  } finally {
    const range = options?.reverse
      ? { after: last ?? after, upTo: before }
      : { after, upTo: last ?? before };
    if (last !== '' && options?.consistency !== 'one') scan.endScan({ prefix, ...range });
  }
}

function expiryOf({ ttlMs, lease }: ExpiryOptions = {}): Pick<KeyAccess, 'ttlMs' | 'excluded'> {
  return lease === undefined ? { ttlMs } : { excluded: 'keys of a lease' };
}

/** A history cannot say that a TTL applies only if the key is missing. */
function expiryOfSum(options: IncrementOptions | undefined): Pick<KeyAccess, 'excluded'> {
  return options?.ttlMs === undefined ? {} : { excluded: 'keys that were incremented with a TTL' };
}

function accessOfBatch(operation: BatchOperation): readonly KeyAccess[] {
  if (typeof operation !== 'object' || operation === null || 'get' in operation) return [];
  if ('check' in operation) return [{ key: operation.check, ifVersion: operation.version }];
  if ('incr' in operation)
    return [
      {
        key: operation.incr,
        delta: operation.by ?? 1,
        excluded: 'keys that a batch has incremented',
      },
    ];
  const { ifVersion } = operation;
  if ('del' in operation) return [{ key: operation.del, write: null, ifVersion }];
  const { put: key, value } = operation;
  return [{ key, write: recordedValue(value), ...expiryOf(operation), ifVersion }];
}

/** The last attempt is the one that counts. An attempt that writes is recorded before its commit is sent. */
function recordedTransaction<Result>(
  db: Db,
  given: {
    readonly callback: (tx: Transaction) => Promise<Result> | Result;
    readonly options: Parameters<Db['transaction']>[1];
  },
  record: CallRecord,
): Promise<Result> {
  const { callback, options } = given;
  if (typeof callback !== 'function') return db.transaction(callback, options);
  let attempt: RecordedAttempt | undefined;
  let isOver = false;
  const work = () =>
    db.transaction(async (tx) => {
      const own = new RecordedAttempt(tx as OpenTransaction);
      attempt = own;
      const result = await callback(own);
      // After a timeout, the callback keeps running, but nothing is committed, so nothing is recorded.
      if (own.writesAny && !isOver) record.send(() => own.accesses);
      return result;
    }, options);
  return record
    .observe(work, () => attempt?.accesses ?? [])
    .finally(() => {
      isOver = true;
    });
}

/** Notes what an attempt reads from the store, and what it finally writes. */
class RecordedAttempt implements OpenTransaction {
  readonly #tx: OpenTransaction;
  readonly #reads = new Map<string, KeyAccess>();
  readonly #writes = new Map<string, KeyAccess>();
  /** How often each key was put or deleted. */
  readonly #replacements = new Map<string, number>();

  constructor(tx: OpenTransaction) {
    this.#tx = tx;
  }

  get id(): string | null {
    return this.#tx.id;
  }

  get accesses(): readonly KeyAccess[] {
    return [...this.#reads.values(), ...this.#writes.values()];
  }

  get writesAny(): boolean {
    return this.#writes.size > 0;
  }

  finish(): Promise<void> {
    return this.#tx.finish();
  }

  readonly get: Transaction['get'] = async (key, ...rest) => {
    const isOwnWrite = this.#writes.has(key);
    const result = await this.#tx.get(key, ...rest);
    if (!isOwnWrite && !this.#reads.has(key)) this.#reads.set(key, readOf(key, result));
    return result;
  };

  readonly put: Transaction['put'] = (key, given, options) => {
    const value = encodeIfValid(given);
    this.#tx.put(key, value, options);
    this.#noteReplacement(key, recordedValue(value), options);
  };

  readonly del: Transaction['del'] = (key, options) => {
    this.#tx.del(key, options);
    this.#noteReplacement(key, null, options);
  };

  readonly incr: Transaction['incr'] = async (key, ...rest) => {
    // An increment also reads the key, so record a read. Its error can be ignored here, because `incr` below
    // shares the same request and reports it.
    this.get(key).catch(() => undefined);
    const replacements = this.#replacements.get(key);
    const sum = await this.#tx.incr(key, ...rest);
    // A put that was called in the meantime comes after the increment.
    if (this.#replacements.get(key) === replacements)
      this.#noteWrite(key, String(sum), { ttlMs: 'keep' }, expiryOfSum(rest[1]));
    return sum;
  };

  #noteReplacement(
    key: string,
    write: string | null,
    options: TransactionPutOptions | undefined,
  ): void {
    this.#replacements.set(key, (this.#replacements.get(key) ?? 0) + 1);
    this.#noteWrite(key, write, options);
  }

  #noteWrite(
    key: string,
    write: string | null,
    options: TransactionPutOptions | undefined,
    given = expiryOf(options),
  ): void {
    const before = this.#writes.get(key);
    const ttlMs = options?.ttlMs;
    const ifVersion = options?.ifVersion ?? before?.ifVersion;
    const isOwnTtl = ttlMs === 'keep' && before !== undefined;
    const excluded = given.excluded ?? before?.excluded;
    this.#writes.set(key, {
      key,
      write,
      ifVersion,
      ttlMs: isOwnTtl ? before.ttlMs : ttlMs,
      excluded,
    });
  }
}

type Found = Pick<ReadResult, 'value' | 'version' | 'expiresAt' | 'siblings'>;

function readOf(key: string, { value, version, expiresAt, siblings }: Found): KeyAccess {
  return {
    key,
    read: recordedValue(value),
    version: value === null ? undefined : version?.index,
    ttlMs: expiresAt === undefined ? undefined : 'keep',
    excluded: siblings === undefined ? undefined : 'keys with siblings',
  };
}

const textBytesMax = 200;
const shownBytes = 40;

/**
 * Returns short text unchanged. Other values become their start, length and hash, so that they stay
 * distinguishable.
 */
function recordedValue(given: Value | null): string | null {
  const value = given && encodeIfValid(given);
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;
  if (!(bytes instanceof Uint8Array)) return null;
  const text = bytes.length <= textBytesMax ? textOf(bytes) : null;
  if (text !== null) return text;
  const start = Buffer.from(bytes.subarray(0, shownBytes)).toString();
  const hash = createHash('sha256').update(bytes).digest('hex').slice(0, 16);
  return `${start}… (${bytes.length} bytes, hash ${hash})`;
}

/** Reads the monotonic clock, which is the same for all processes of the machine. */
export function nowMicros(): number {
  return Math.floor(Number(machineTime() / 1000n));
}
