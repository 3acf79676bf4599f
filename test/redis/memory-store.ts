// A store in memory for tests of the gateway. Its transactions are optimistic, as those of a cluster. It can
// be told not to answer or to fail, and counts what it is asked.

import { EventEmitter, on } from 'node:events';
import type { Change, Changes, ReadResult, Transaction } from '../../src/database/client/api.ts';
import { encodeValue, withJson } from '../../src/database/client/json-values.ts';
import { withCursor } from '../../src/database/client/scan-pages.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import { type Store, timeOfDay } from '../../src/redis/keyspace.ts';
import { inProtocol, type Reply, type Words } from '../../src/redis/resp.ts';
import { type Gateway, Session } from '../../src/redis/session.ts';

interface Ttl {
  readonly ttlMs?: number | 'keep';
}

export class MemoryStore implements Store {
  readonly values = new Map<string, Uint8Array>();
  /** What was asked, in its order, such as `get a`. */
  readonly asked: string[] = [];
  /** The number of keys of each transaction. */
  readonly transactionKeys: number[] = [];
  writtenBytes = 0;
  /** Requests wait for it. */
  gate: Promise<unknown> = Promise.resolve();
  /** Every write passes it. It may fail, and call `write` before that, later, or never. */
  onWrite = async <Result>(write: () => Result, _keys: readonly string[]): Promise<Result> =>
    write();
  readonly #versions = new Map<string, number>();
  readonly #writtenAt = new Map<string, number>();
  readonly #ttls = new Map<string, { expiresAt: Date }>();
  readonly #changes = new EventEmitter();
  #index = 1;

  async get(key: string): Promise<ReadResult> {
    await this.#ask(`get ${key}`);
    const value = this.values.get(key) ?? null;
    const text = value === null ? null : new TextDecoder().decode(value);
    const version = this.#versionOf(key);
    const found = value !== null;
    return withJson(key, { found, value, text, version, via: 'node1', ...this.#ttls.get(key) });
  }

  async put(key: string, value: string | Uint8Array, options: Ttl = {}) {
    await this.#ask(`put ${key}`);
    return this.onWrite(() => this.#write(key, Buffer.from(value), options), [key]);
  }

  async del(key: string) {
    await this.#ask(`del ${key}`);
    return this.onWrite(() => this.#write(key, null), [key]);
  }

  scan(options = {}) {
    return withCursor(this.#scan(options), { cursor: '' });
  }

  async *#scan({ prefix = '', after = '', limit = Number.POSITIVE_INFINITY } = {}) {
    await this.#ask(`scan ${prefix}`);
    const keys = [...this.values.keys()].filter((key) => key.startsWith(prefix) && key > after);
    for (const key of keys.sort().slice(0, limit)) {
      const value = this.values.get(key);
      if (value !== undefined)
        yield withJson(key, {
          key,
          value,
          text: null,
          version: this.#versionOf(key),
          ...this.#ttls.get(key),
        });
    }
  }

  async transaction<Result>(
    callback: (tx: Transaction) => Promise<Result> | Result,
  ): Promise<Result> {
    await this.#ask('transaction');
    const reads = new Map<string, Promise<ReadResult>>();
    const writes = new Map<string, Buffer | null>();
    const ttls = new Map<string, Ttl | undefined>();
    const result = await callback({
      id: null,
      get: (key) => reads.set(key, reads.get(key) ?? this.get(key)).get(key) as never,
      put: (key, value, options) => {
        writes.set(key, Buffer.from(encodeValue(value)));
        ttls.set(key, options);
      },
      del: (key) => void writes.set(key, null),
      incr: () => Promise.reject(new Error('the gateway does not use it')),
    });
    const bytes = [...writes].reduce(
      (sum, [key, value]) => sum + key.length + (value?.length ?? 0),
      0,
    );
    if (bytes > 1 << 20) throw new DsysError({ code: 'invalid-argument', message: 'too large' });
    const seen = await Promise.all(
      [...reads].map(async ([key, read]) => [key, await read] as const),
    );
    const commit = (): boolean => {
      if (seen.some(([key, { version }]) => version?.index !== this.#versionOf(key).index))
        return false;
      for (const [key, value] of writes) this.#write(key, value, ttls.get(key));
      return true;
    };
    if (!(await this.onWrite(commit, [...writes.keys()]))) return this.transaction(callback);
    this.transactionKeys.push(new Set([...reads.keys(), ...writes.keys()]).size);
    return result;
  }

  /** From now on. */
  watch({ key }: { readonly key?: string } = {}): Changes {
    const events = on(this.#changes, key === undefined ? 'change' : `change ${key}`);
    const changes: Changes = {
      ready: this.#ask('watch'),
      cursor: '',
      next: async () => {
        const { done, value } = await events.next();
        return done ? { done, value } : { value: value[0] as Change };
      },
      return: async () => (await events.return?.()) as IteratorResult<Change>,
      [Symbol.asyncIterator]: () => changes,
    };
    return changes;
  }

  /** Deletes the keys whose TTL is over, as a leader does. */
  expire(): void {
    for (const [key, { expiresAt }] of this.#ttls)
      if (expiresAt.getTime() <= timeOfDay()) this.#write(key, null);
  }

  #versionOf(key: string) {
    return {
      index: this.#versions.get(key) ?? 1,
      term: 1,
      vector: {},
      hlc: { wallMs: this.#writtenAt.get(key) ?? 0, logical: 0 },
    } as never as NonNullable<ReadResult['version']>;
  }

  #write(key: string, value: Buffer | null, { ttlMs }: Ttl = {}) {
    if (value === null || ttlMs === undefined) this.#ttls.delete(key);
    else if (ttlMs !== 'keep') this.#ttls.set(key, { expiresAt: new Date(timeOfDay() + ttlMs) });
    if (value === null) this.values.delete(key);
    else this.values.set(key, value);
    this.writtenBytes += value?.length ?? 0;
    this.#versions.set(key, ++this.#index);
    this.#writtenAt.set(key, timeOfDay());
    const version = this.#versionOf(key);
    for (const name of ['change', `change ${key}`])
      this.#changes.emit(name, { key, value, version, cursor: '' });
    return { version: this.#versionOf(key), acks: [], via: 'node1' };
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
  if ('push' in reply) return reply.push.map(plain);
  return 'error' in reply ? reply.error : null;
}
