// The client that a simulated program gets. Each call becomes a step of the trace, and an injection point.

import type {
  Db,
  Holder,
  Lease,
  Lock,
  LockOptions,
  Transaction,
  Value,
} from '../../../../database/client/api.ts';
import { encodeIfValid, encodeValue } from '../../../../database/client/json-values.ts';
import { ttlMsDefault } from '../../../../database/client/operations/renewed-lease.ts';
import type { Call, CallResult, InnerCall } from '../../../../verification/trace/steps.ts';

export interface TracedCall<Result> {
  /** Describes the call so far. The description of a transaction grows while it runs. */
  readonly call: () => Call;
  /** Calls `onSend` before the request that decides the outcome, which a fault may then lose. */
  readonly execute: (onSend: () => void) => Promise<Result>;
  readonly resultOf: (result: Result) => CallResult;
}

/** Wraps a call. `lockMs` is the longest TTL of the locks that the client believes it holds, or 0. */
type Intercept = <Result>(call: TracedCall<Result>, lockMs: number) => Promise<Result>;

const ok = (): CallResult => ({ kind: 'ok' });
const numberOf = (value: number): CallResult => ({ kind: 'number', value });
const tokenOf = ({ token }: Lock): CallResult => ({ kind: 'token', value: token });

export function tracedDb(db: Db, intercept: Intercept): Db {
  const tracer = new CallTracer(intercept);
  return {
    ...db,
    get: (key, options) =>
      tracer.call(
        { method: 'get', key, options: { ...options } },
        () => db.get(key, options),
        foundOf,
      ),
    put: (key, value, options) =>
      tracer.call({ method: 'put', key, value: excerpt(value), options: { ...options } }, () =>
        db.put(key, value, options),
      ),
    del: (key, options) =>
      tracer.call({ method: 'del', key, options: { ...options } }, () => db.del(key, options)),
    incr: (key, delta, options) =>
      tracer.call(
        { method: 'incr', key, delta: delta ?? 1, options: { ...options } },
        () => db.incr(key, delta, options),
        ({ value }) => numberOf(value),
      ),
    batch(given, options) {
      const operations = given.map((each) =>
        'put' in each ? { ...each, value: excerpt(each.value) } : { ...each },
      );
      return tracer.call({ method: 'batch', operations }, () => db.batch(given, options));
    },
    transaction: (callback, options) => tracer.trace(transactionCall(db, callback, options)),
    lock: (name, options) =>
      tracer.hold({ method: 'lock', name }, options, () => db.lock(name, options), tokenOf),
    elect: (name, value, options) =>
      tracer.hold(
        { method: 'elect', name },
        options,
        () => db.elect(name, value, options),
        tokenOf,
      ),
    scan: (options) =>
      tracer.each({ method: 'scan', ...rangeOf(options) }, db.scan(options), entryOf),
    count: (options) =>
      tracer.call({ method: 'count', ...rangeOf(options) }, () => db.count(options), numberOf),
    deleteRange: (options) =>
      tracer.call(
        { method: 'deleteRange', ...rangeOf(options) },
        () => db.deleteRange(options),
        numberOf,
      ),
    lease: (options) =>
      tracer.hold({ method: 'lease', name: 'of keys' }, options, () => db.lease(options)),
    watch: (options) =>
      tracer.each({ method: 'watch', ...rangeOf(options) }, db.watch(options), entryOf),
    observe: (name, options) =>
      tracer.each({ method: 'observe', name }, db.observe(name, options), holderOf),
  };
}

class CallTracer {
  readonly #intercept: Intercept;
  /** The locks and leases that the client holds, with their TTLs. */
  readonly #locks = new Map<Lock | Lease, number>();

  constructor(intercept: Intercept) {
    this.#intercept = intercept;
  }

  trace<Result>(call: TracedCall<Result>): Promise<Result> {
    return this.#intercept(call, Math.max(0, ...this.#locks.values()));
  }

  call<Result>(
    call: Call,
    request: () => Promise<Result>,
    resultOf: TracedCall<Result>['resultOf'] = ok,
  ): Promise<Result> {
    const execute = (onSend: () => void): Promise<Result> => {
      onSend();
      return request();
    };
    return this.trace({ call: () => call, execute, resultOf });
  }

  async hold<Held extends Lock | Lease>(
    call: Call & { readonly name: string },
    options: LockOptions | undefined,
    request: () => Promise<Held>,
    resultOf: (held: Held) => CallResult = ok,
  ): Promise<Held> {
    const lock = await this.call(call, request, resultOf);
    this.#locks.set(lock, options?.ttlMs ?? ttlMsDefault);
    const traced = (end: () => PromiseLike<void>) => () => {
      this.#locks.delete(lock);
      return this.call({ method: 'release', name: call.name }, async () => end.call(lock));
    };
    return Object.assign(lock, {
      release: traced(lock.release),
      [Symbol.asyncDispose]: traced(lock[Symbol.asyncDispose]),
    });
  }

  /**
   * Traces each step of an iteration by replacing the iterator's `next` method. That works because the
   * library's iterables are their own iterators.
   */
  each<Item, Items>(
    call: Call,
    items: Items & AsyncIterable<Item>,
    resultOf: (item: Item) => CallResult,
  ): Items {
    const iterator = items[Symbol.asyncIterator]();
    const next = iterator.next.bind(iterator);
    iterator.next = () =>
      this.call(call, next, ({ done, value }) => (done ? { kind: 'end' } : resultOf(value)));
    return items;
  }
}

/** Traces the last attempt, which is the one that counts. */
function transactionCall<Result>(
  db: Db,
  callback: (tx: Transaction) => Promise<Result> | Result,
  options: Parameters<Db['transaction']>[1],
): TracedCall<Result> {
  let calls: InnerCall[] = [];
  const execute = (onSend: () => void) =>
    db.transaction(async (tx) => {
      calls = [];
      const result = await callback(tracedTransaction(tx, calls));
      onSend();
      return result;
    }, options);
  return { call: () => ({ method: 'transaction', calls: [...calls] }), execute, resultOf: ok };
}

function tracedTransaction(tx: Transaction, calls: InnerCall[]): Transaction {
  return {
    get id() {
      return tx.id;
    },
    get: (key, ...rest) =>
      tx.get(key, ...rest).then((found) => {
        calls.push({ call: { method: 'get', key }, result: foundOf(found) });
        return found;
      }),
    put(key, given, options) {
      const value = encodeIfValid(given);
      tx.put(key, value, options);
      calls.push({ call: { method: 'put', key, value: excerpt(value) } });
    },
    del(key, options) {
      tx.del(key, options);
      calls.push({ call: { method: 'del', key } });
    },
    incr(key, delta, ...rest) {
      const result = tx.incr(key, delta, ...rest);
      // Arguments of the wrong type reject the promise, but get here first.
      calls.push({ call: { method: 'incr', key: String(key), delta: Number(delta ?? 1) } });
      return result;
    },
  };
}

function rangeOf({ key, prefix = '' }: { key?: string; prefix?: string } = {}) {
  return { key: key ?? prefix, isPrefix: key === undefined };
}

interface Found {
  readonly text: string | null;
  readonly value: Uint8Array | null;
}

function foundOf({ text, value }: Found) {
  const found = text ?? value;
  return { kind: 'value', value: found === null ? null : excerpt(found) } as const;
}

function entryOf(entry: Found & { readonly key: string }): CallResult {
  return { ...foundOf(entry), key: entry.key };
}

function holderOf(holder: Holder | null): CallResult {
  return foundOf({ text: holder?.value ?? null, value: null });
}

const valueLengthMax = 1000;

/** Copies the beginning of a value, because the program may change its bytes later. */
function excerpt(given: Value): string | Uint8Array {
  const value = encodeValue(given);
  if (typeof value === 'string') return value.slice(0, valueLengthMax);
  return new Uint8Array(value.subarray(0, valueLengthMax));
}
