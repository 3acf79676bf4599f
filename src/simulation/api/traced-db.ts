// The client that a simulated program gets. Each call becomes a step of the story, and a moment for faults.

import { inspect } from 'node:util';
import type {
  BatchOperation,
  Db,
  Holder,
  Lock,
  LockOptions,
  PutOptions,
  Transaction,
} from '../../database/client/api.ts';
import { ttlMsDefault } from '../../database/client/operations/leased-locks.ts';

export interface TracedCall<Result> {
  readonly method: string;
  /** For example `put cart "milk"`. That of a transaction grows while it runs. */
  readonly text: () => string;
  readonly role: 'read' | 'write';
  /** Calls `send` before the request that decides the outcome, which a fault may then lose. */
  readonly work: (send: () => void) => Promise<Result>;
  readonly shown: (result: Result) => string;
}

/** `lockMs`: the longest duration of the locks that the client believes to hold; 0: none. */
type Perform = <Result>(act: TracedCall<Result>, lockMs: number) => Promise<Result>;

const ok = (): string => 'ok';

export function tracedDb(db: Db, perform: Perform): Db {
  const told = new CallTracer(perform);
  return {
    ...db,
    get: (key, how) =>
      told.call('read', `get ${key}${howOf(how)}`, () => db.get(key, how), foundOf),
    put: (key, value, how) =>
      told.call('write', `put ${key} ${shownValue(value)}${howOf(how)}`, () =>
        db.put(key, value, how),
      ),
    del: (key, how) => told.call('write', `del ${key}${howOf(how)}`, () => db.del(key, how)),
    incr(key, delta, how) {
      const text = `incr ${key}${byOf(delta)}${howOf(how)}`;
      return told.call(
        'write',
        text,
        () => db.incr(key, delta, how),
        ({ value }) => String(value),
      );
    },
    batch: (parts, how) =>
      told.call('write', `batch [${parts.map(partOf).join(', ')}]`, () => db.batch(parts, how)),
    transaction: (callback, how) => told.act(transactionCall(db, callback, how)),
    lock: (name, how) => told.lock(`lock ${name}`, how, () => db.lock(name, how)),
    elect: (name, value, how) => told.lock(`elect ${name}`, how, () => db.elect(name, value, how)),
    scan: (how) => told.each(`scan ${how?.prefix ?? ''}*`, db.scan(how), entryOf),
    watch: (how) =>
      told.each(`watch ${how?.key ?? `${how?.prefix ?? ''}*`}`, db.watch(how), entryOf),
    observe: (name, how) =>
      told.each(`observe ${name}`, db.observe(name, how), (holder: Holder | null) =>
        shownValue(holder?.value ?? null),
      ),
  };
}

class CallTracer {
  readonly #perform: Perform;
  /** With their durations. */
  readonly #locks = new Map<Lock, number>();

  constructor(perform: Perform) {
    this.#perform = perform;
  }

  act<Result>(act: TracedCall<Result>): Promise<Result> {
    return this.#perform(act, Math.max(0, ...this.#locks.values()));
  }

  call<Result>(
    role: TracedCall<Result>['role'],
    text: string,
    request: () => Promise<Result>,
    shown: TracedCall<Result>['shown'] = ok,
  ): Promise<Result> {
    const work = (send: () => void): Promise<Result> => {
      send();
      return request();
    };
    return this.act({ method: text.split(' ')[0] ?? '', text: () => text, role, shown, work });
  }

  async lock<Held extends Lock>(
    text: string,
    options: LockOptions | undefined,
    request: () => Promise<Held>,
  ): Promise<Held> {
    const lock = await this.call('write', text, request, ({ token }) => `token ${token}`);
    this.#locks.set(lock, options?.ttlMs ?? ttlMsDefault);
    const told = (end: () => PromiseLike<void>) => () => {
      this.#locks.delete(lock);
      return this.call('write', `release ${lock.name}`, async () => end.call(lock));
    };
    return Object.assign(lock, {
      release: told(lock.release),
      [Symbol.asyncDispose]: told(lock[Symbol.asyncDispose]),
    });
  }

  /** The iterables of the library are their own iterators. */
  each<Item, Items>(
    text: string,
    items: Items & AsyncIterable<Item>,
    shown: (item: Item) => string,
  ): Items {
    const iterator = items[Symbol.asyncIterator]();
    const next = iterator.next.bind(iterator);
    iterator.next = () =>
      this.call('read', text, next, ({ done, value }) => (done ? 'end' : shown(value)));
    return items;
  }
}

/** Tells the last attempt, which is the one that counts. */
function transactionCall<Result>(
  db: Db,
  callback: (tx: Transaction) => Promise<Result> | Result,
  options: Parameters<Db['transaction']>[1],
): TracedCall<Result> {
  let parts: string[] = [];
  const work = (send: () => void) =>
    db.transaction(async (tx) => {
      parts = [];
      const result = await callback(tracedTransaction(tx, parts));
      send();
      return result;
    }, options);
  const text = () => `transaction [${parts.join(', ')}]`;
  return { method: 'transaction', text, role: 'write', work, shown: ok };
}

function tracedTransaction(tx: Transaction, parts: string[]): Transaction {
  const noted = <Result>(part: string, result: Result): Result => {
    parts.push(part);
    return result;
  };
  return {
    get id() {
      return tx.id;
    },
    get: (key) => tx.get(key).then((found) => noted(`get ${key} → ${foundOf(found)}`, found)),
    put: (key, value, options) => noted(partOf({ put: key, value }), tx.put(key, value, options)),
    del: (key) => noted(`del ${key}`, tx.del(key)),
    incr: (key, delta) => noted(`incr ${key}${byOf(delta)}`, tx.incr(key, delta)),
  };
}

function partOf(operation: BatchOperation): string {
  if ('put' in operation) return `put ${operation.put} ${shownValue(operation.value)}`;
  return Object.entries(operation).flat().join(' ');
}

function howOf({ ifVersion, fence, ttlMs, consistency }: PutOptions = {}): string {
  const parts = [
    ifVersion !== undefined && (ifVersion === 0 ? ' if new' : ` if version ${ifVersion}`),
    fence && ` with token ${fence.token}`,
    ttlMs && ` for ${ttlMs} ms`,
    consistency && ` at ${consistency}`,
  ];
  return parts.filter(Boolean).join('');
}

function byOf(delta = 1): string {
  return delta === 1 ? '' : ` by ${delta}`;
}

interface Found {
  readonly text: string | null;
  readonly value: Uint8Array | null;
}

function entryOf(entry: Found & { readonly key: string }): string {
  return `${entry.key} ${foundOf(entry)}`;
}

function foundOf({ text, value }: Found): string {
  return shownValue(text ?? value);
}

const valueLengthMax = 1000;

function shownValue(value: unknown): string {
  if (typeof value === 'string') return `"${value.slice(0, valueLengthMax)}"`;
  if (value instanceof Uint8Array)
    return `0x${Buffer.from(value.subarray(0, valueLengthMax)).toString('hex')}`;
  return value === null ? 'nothing' : inspect(value);
}
