// The client that a simulated program gets. Each call becomes a step of the story, and a moment for faults.

import { inspect } from 'node:util';
import type { BatchOperation, Db, Lock, PutOptions, Transaction } from '../client/api.ts';

export interface Act<Result> {
  readonly method: string;
  /** For example `put cart "milk"`. That of a transaction grows while it runs. */
  readonly text: () => string;
  readonly role: 'read' | 'write';
  /** Calls `send` before the request that decides the outcome, which a fault may then lose. */
  readonly work: (send: () => void) => Promise<Result>;
  readonly shown: (result: Result) => string;
}

export type Perform = <Result>(act: Act<Result>) => Promise<Result>;

const ok = (): string => 'ok';

export function narratedDb(db: Db, perform: Perform): Db {
  const single =
    (role: Act<unknown>['role']) =>
    <Result>(text: string, work: () => Promise<Result>, shown: (result: Result) => string = ok) => {
      const sent = (send: () => void): Promise<Result> => {
        send();
        return work();
      };
      return perform({
        method: text.split(' ')[0] ?? '',
        text: () => text,
        role,
        shown,
        work: sent,
      });
    };
  const [read, write] = [single('read'), single('write')];
  const held = async <Held extends Lock>(
    text: string,
    work: () => Promise<Held>,
  ): Promise<Held> => {
    const lock = await write(text, work, ({ token }) => `token ${token}`);
    const release = lock.release.bind(lock);
    return Object.assign(lock, { release: () => write(`release ${lock.name}`, release) });
  };
  const each = <Item, Items>(
    text: string,
    items: Items & AsyncIterable<Item>,
    shown: (item: Item) => string,
  ): Items => {
    // The iterables of the library are their own iterators.
    const iterator = items[Symbol.asyncIterator]();
    const next = iterator.next.bind(iterator);
    iterator.next = () => read(text, next, ({ done, value }) => (done ? 'end' : shown(value)));
    return items;
  };
  return {
    ...db,
    get: (key, options) => read(`get ${key}${howOf(options)}`, () => db.get(key, options), foundOf),
    put: (key, value, options) =>
      write(`put ${key} ${shownValue(value)}${howOf(options)}`, () => db.put(key, value, options)),
    del: (key, options) => write(`del ${key}${howOf(options)}`, () => db.del(key, options)),
    incr: (key, delta, options) =>
      write(
        `incr ${key}${byOf(delta)}${howOf(options)}`,
        () => db.incr(key, delta, options),
        ({ value }) => String(value),
      ),
    batch: (operations, options) =>
      write(`batch [${operations.map(partOf).join(', ')}]`, () => db.batch(operations, options)),
    transaction: (callback, options) => perform(transactionAct(db, callback, options)),
    lock: (name, options) => held(`lock ${name}`, () => db.lock(name, options)),
    elect: (name, value, options) => held(`elect ${name}`, () => db.elect(name, value, options)),
    scan: (options) => each(`scan ${options?.prefix ?? ''}*`, db.scan(options), entryOf),
    watch: (options) =>
      each(`watch ${options?.key ?? `${options?.prefix ?? ''}*`}`, db.watch(options), entryOf),
    observe: (name, options) =>
      each(`observe ${name}`, db.observe(name, options), (holder: { value: string } | null) =>
        shownValue(holder?.value ?? null),
      ),
  };
}

/** Tells the last attempt, which is the one that counts. */
function transactionAct<Result>(
  db: Db,
  callback: (tx: Transaction) => Promise<Result> | Result,
  options: Parameters<Db['transaction']>[1],
): Act<Result> {
  let parts: string[] = [];
  const work = (send: () => void) =>
    db.transaction(async (tx) => {
      parts = [];
      const result = await callback(narratedTransaction(tx, parts));
      send();
      return result;
    }, options);
  const text = () => `transaction [${parts.join(', ')}]`;
  return { method: 'transaction', text, role: 'write', work, shown: ok };
}

function narratedTransaction(tx: Transaction, parts: string[]): Transaction {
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
