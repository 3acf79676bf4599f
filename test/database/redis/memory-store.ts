// A store in memory for tests of the gateway: it can be told not to answer, and counts what it is asked.

import type { ReadResult, Transaction } from '../../../src/database/client/api.ts';
import type { Store } from '../../../src/database/redis/keyspace.ts';
import { inProtocol, type Reply, type Words } from '../../../src/database/redis/resp.ts';
import { type Gateway, Session } from '../../../src/database/redis/session.ts';

const version = { index: 1, term: 1, vector: {}, hlc: { wall: 0, logical: 0 } } as never;

export class MemoryStore implements Store {
  readonly values = new Map<string, Uint8Array>();
  /** What was asked, in its order, such as `get a`. */
  readonly asked: string[] = [];
  /** The number of keys of each transaction. */
  readonly transactionKeys: number[] = [];
  /** Requests wait for it. */
  gate: Promise<unknown> = Promise.resolve();

  async get(key: string): Promise<ReadResult> {
    await this.#ask(`get ${key}`);
    const value = this.values.get(key) ?? null;
    const text = value === null ? null : new TextDecoder().decode(value);
    return { found: value !== null, value, text, version, via: 'node1' };
  }

  async put(key: string, value: string | Uint8Array) {
    await this.#ask(`put ${key}`);
    this.values.set(key, Buffer.from(value));
    return { version, acks: [], via: 'node1' };
  }

  async incr(key: string, delta = 1) {
    await this.#ask(`incr ${key}`);
    const value = Number(new TextDecoder().decode(this.values.get(key))) + delta;
    this.values.set(key, Buffer.from(String(value)));
    return { value, version, acks: [], via: 'node1' };
  }

  async *scan({ prefix = '', after = '', limit = Number.POSITIVE_INFINITY } = {}) {
    await this.#ask(`scan ${prefix}`);
    const keys = [...this.values.keys()].filter((key) => key.startsWith(prefix) && key > after);
    for (const key of keys.sort().slice(0, limit))
      yield { key, value: this.values.get(key) ?? Buffer.of(), text: null, version };
  }

  async transaction<Result>(
    callback: (tx: Transaction) => Promise<Result> | Result,
  ): Promise<Result> {
    const keys = new Set<string>();
    const noted = (key: string): string => {
      keys.add(key);
      return key;
    };
    const tx: Transaction = {
      id: null,
      get: (key) => this.get(noted(key)),
      put: (key, value) => void this.values.set(noted(key), Buffer.from(value)),
      del: (key) => void this.values.delete(noted(key)),
      incr: async (key, delta) => (await this.incr(noted(key), delta)).value,
    };
    await this.#ask('transaction');
    const result = await callback(tx);
    this.transactionKeys.push(keys.size);
    return result;
  }

  async #ask(what: string): Promise<void> {
    this.asked.push(what);
    await this.gate;
  }
}

/** A client that sends words, or lines of them. Replies are shown without their types. */
export function clientOf(gateway: Gateway, pushed: unknown[] = []) {
  const push = (message: Reply) => pushed.push(plain(message));
  const session: Session = new Session(gateway, {
    address: '',
    localAddress: '',
    push,
    end: () => session.close(),
  });
  return async (line: string | Words): Promise<unknown> => {
    while (session.barrier !== null) await session.barrier;
    return plain(await session.execute(typeof line === 'string' ? line.split(' ') : line));
  };
}

function plain(given: Reply): unknown {
  const reply = inProtocol(given, 2);
  if (reply === null || typeof reply !== 'object')
    return typeof reply === 'bigint' ? Number(reply) : reply;
  if ('length' in reply) return reply.map(plain);
  if ('status' in reply) return reply.status;
  return 'error' in reply ? reply.error : null;
}
