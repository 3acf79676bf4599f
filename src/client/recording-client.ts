// Records what a client does to single keys, so that it can be judged: for `dsys record`, whose clients
// append to one file, and for tests.

import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DsysError } from '../errors.ts';
import { monotonicMs } from '../real-time.ts';
import type { Db, ReadOptions, Transaction } from './api.ts';

/** A line of the file. */
export type RecordedCall =
  /** Nothing can be said about the key, because of how it was written. */
  | { readonly key: string; readonly excluded: true }
  | {
      readonly client: string;
      readonly key: string;
      readonly f: 'read' | 'write' | 'delete';
      readonly value: string | null;
      /** Microseconds of the machine's monotonic clock. */
      readonly call: number;
      readonly return: number;
      /** `unknown`: it may act at any later time. */
      readonly outcome: 'ok' | 'unknown';
      /** As the caller has given them. */
      readonly via?: string | undefined;
      readonly consistency?: ReadOptions['consistency'];
    };

/** Of the directory of a recording. */
export const recordingFiles = {
  calls: 'calls.jsonl',
  /** Removed by a client that cannot write: the recording has a gap. */
  start: 'start.json',
} as const;

/** Kept, because tests may replace it (see real-time.ts). */
const machineTime = process.hrtime.bigint;

/** Of a longer value, only the beginning and the length are compared. */
const charsMax = 200;

export type Write = (call: RecordedCall) => void;

/** Appends to the recording in this directory. */
export function recordTo(directory: string): Write {
  return (call) => {
    try {
      appendFileSync(join(directory, recordingFiles.calls), `${JSON.stringify(call)}\n`);
    } catch {
      // The program must not notice. If the recording has ended, there is no such file.
      rmSync(join(directory, recordingFiles.start), { force: true });
    }
  };
}

interface RecorderOptions {
  /** The name of this client in the recording. */
  readonly client: string;
  readonly write: Write;
  /** Asked before each call. Default: always. */
  readonly isOn?: () => boolean;
}

export function recordedDb(db: Db, { client, write, isOn = () => true }: RecorderOptions): Db {
  const recorded: Partial<Db> = recordedMethods(db, { write, client });
  return new Proxy(db, {
    get(target, property) {
      if (property in recorded && isOn()) return recorded[property as keyof Db];
      const value: unknown = Reflect.get(target, property);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

const burstMsMax = 1;

/**
 * Calls that begin together share one answer, because asking the file system takes a tenth of the time of a
 * call. The answer is forgotten as soon as the program has waited for anything, also synchronously.
 */
export function oncePerBurst(ask: () => boolean, nowMs = monotonicMs): () => boolean {
  let last: { readonly answer: boolean; readonly atMs: number } | null = null;
  const forget = (): void => {
    last = null;
  };
  return () => {
    const atMs = nowMs();
    if (last === null) void Promise.resolve().then(forget);
    if (last === null || atMs - last.atMs > burstMsMax) last = { answer: ask(), atMs };
    return last.answer;
  };
}

function recordedMethods(db: Db, recorder: { write: Write; client: string }): Partial<Db> {
  const exclude = (key: string): void => recorder.write({ key, excluded: true });
  return {
    get: (key, options) =>
      observe({ ...recorder, key, f: 'read', options }, () => db.get(key, options), textOf),
    put(key, value, options) {
      if (options?.ttlMs !== undefined) exclude(key);
      const text = typeof value === 'string' ? value : new TextDecoder().decode(value);
      const put = () => db.put(key, value, options);
      return observe({ ...recorder, key, f: 'write', options, value: text }, put, () => text);
    },
    del(key, options) {
      const del = () => db.del(key, options);
      return observe({ ...recorder, key, f: 'delete', options, value: null }, del, () => null);
    },
    async incr(key, delta, options) {
      if (options?.consistency === 'one') exclude(key);
      const increment = () => db.incr(key, delta, options);
      try {
        const observed = { ...recorder, key, f: 'write', options } as const;
        return await observe(observed, increment, ({ value }) => String(value));
      } catch (cause) {
        // Nobody knows which number it may still write.
        if (isUnknown(cause)) exclude(key);
        throw cause;
      }
    },
    batch(operations, options) {
      for (const operation of operations) {
        if ('put' in operation) exclude(operation.put);
        if ('del' in operation) exclude(operation.del);
      }
      return db.batch(operations, options);
    },
    async transaction(callback, options) {
      const call = nowMicros();
      /** Of the last attempt, which is the one that counts. */
      const reads = new Map<string, string | null>();
      const result = await db.transaction((tx) => {
        reads.clear();
        return callback(observed(tx, exclude, reads));
      }, options);
      const times = { call, return: nowMicros() };
      for (const [key, value] of reads)
        recorder.write({ ...times, client: recorder.client, key, f: 'read', value, outcome: 'ok' });
      return result;
    },
  };
}

/**
 * What a transaction reads is true for each key. A history of single keys cannot judge its writes; that of
 * `dsys workload append` can.
 */
function observed(
  tx: Transaction,
  exclude: (key: string) => void,
  reads: Map<string, string | null>,
): Transaction {
  const noted =
    <Rest extends unknown[], Result>(write: (key: string, ...rest: Rest) => Result) =>
    (key: string, ...rest: Rest): Result => {
      exclude(key);
      return write.call(tx, key, ...rest);
    };
  return {
    get id() {
      return tx.id;
    },
    async get(key) {
      const read = await tx.get(key);
      reads.set(key, shortened(textOf(read)));
      return read;
    },
    put: noted(tx.put),
    del: noted(tx.del),
    incr: noted(tx.incr),
  };
}

interface Observed {
  readonly write: Write;
  readonly client: string;
  readonly key: string;
  readonly f: 'read' | 'write' | 'delete';
  readonly options: ReadOptions | undefined;
  /** Of a write, if it is known before. */
  readonly value?: string | null;
}

/** Runs `work` and records it, except reads that promise nothing: those at `one`, and failed ones. */
async function observe<Result>(
  { write, client, key, f, options, value }: Observed,
  work: () => Promise<Result>,
  valueIn: (result: Result) => string | null,
): Promise<Result> {
  const { via, consistency } = options ?? {};
  const isWeak = consistency === 'one';
  const call = nowMicros();
  const record = (found: string | null, outcome: 'ok' | 'unknown'): void =>
    write({
      client,
      key,
      f,
      value: shortened(found),
      call,
      return: nowMicros(),
      outcome,
      via,
      consistency,
    });
  try {
    const result = await work();
    if (!isWeak) record(valueIn(result), 'ok');
    else if (f !== 'read') record(valueIn(result), 'unknown');
    return result;
  } catch (cause) {
    if (isUnknown(cause) && value !== undefined) record(value, 'unknown');
    throw cause;
  }
}

function isUnknown(cause: unknown): boolean {
  return cause instanceof DsysError && cause.outcome === 'unknown';
}

function textOf({ value, text }: { value: Uint8Array | null; text: string | null }): string | null {
  return value === null ? null : (text ?? new TextDecoder().decode(value));
}

function shortened(text: string | null): string | null {
  return text === null || text.length <= charsMax
    ? text
    : `${text.slice(0, charsMax)}…${text.length}`;
}

/** The same for all processes of the machine. */
export function nowMicros(): number {
  return Math.floor(Number(machineTime() / 1000n));
}
