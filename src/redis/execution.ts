// Carries out the commands of one client. A command that is one operation of the store (a read of one key,
// SET, INCR) is sent at once, unless an earlier command may use its key. Every other command becomes part of
// a transaction (batches.ts), after all earlier commands of the client.

import { limits } from '../core/model/limits.ts';
import { bytesOf } from '../foundation/wire/key-pattern.ts';
import { Batches, type Job, sharedKeysMax } from './batches.ts';
import { Waiter, Waiters, withoutWaiting } from './blocking.ts';
import { type Call, type Client, type FastPath, keysOf } from './command.ts';
import { evaluate } from './evaluation.ts';
import { Deadline, KeyOrder } from './key-order.ts';
import { isExpired, Keyspace, ReadSet, type Store, storeKeyOf, timeOfDay } from './keyspace.ts';
import { errorReply, RedisError, type Reply, type Words } from './resp.ts';
import type { StorageLimits } from './storage/changes.ts';
import { scanVisible } from './storage/effect-log.ts';
import { decodeHead } from './storage/encoding.ts';
import { type LogCache, StaleRead } from './storage/log-cache.ts';
import { Logs } from './storage/logs.ts';

/** The store and the queues that all clients share. */
export class Database {
  readonly db: Store;
  readonly limits: StorageLimits;
  readonly logs: Logs;
  readonly waiters = new Waiters();
  readonly batches: Batches;
  /**
   * The queue for commands that were started as a single store operation, but turned out to need a
   * transaction. They cannot use `batches`, because a batch there may already be waiting for them.
   */
  readonly fallbacks: Batches;

  constructor(db: Store, limits: StorageLimits) {
    this.db = db;
    this.limits = limits;
    this.logs = new Logs(db);
    this.batches = new Batches(this, this.waiters);
    this.fallbacks = new Batches(this, this.waiters);
  }
}

type Work = (space: Keyspace) => Reply;

/** A placeholder for the keys of a script, which may use any key. */
const anyKey = Symbol('any key');

export class Execution {
  /** Set while the next command of the client must not begin. Never rejects. */
  barrier: Promise<unknown> | null = null;
  /** The waiter of the blocking command that is running, if any. */
  waiter: Waiter | null = null;
  readonly #database: Database;
  readonly #client: Client;
  readonly #fastPaths = new KeyOrder();
  /** The unfinished jobs, and the latest job for each key. */
  readonly #jobs = new Set<Promise<unknown>>();
  readonly #latestJobs = new Map<string | symbol, Promise<unknown>>();

  constructor(database: Database, client: Client) {
    this.#database = database;
    this.#client = client;
  }

  run(call: Call): Reply | Promise<Reply> {
    const { kind, timeoutMsOf, join } = call.command;
    const run = this.#workOf(call);
    const isIdle = this.#jobs.size === 0 && this.#fastPaths.isIdle;
    if (kind === 'instant' || (kind === 'ordered' && isIdle)) return withoutKeys(run);
    if (call.name === 'config|set') return this.alone(() => this.#configure(run));
    if (kind === 'setting') return this.alone(async () => withoutKeys(run));
    if (kind === 'listing') return this.alone(() => this.#list(run));
    if (kind === 'flush') return this.alone(() => this.#flush(run));
    if (timeoutMsOf) return this.holdBack(this.#block(call));
    const parts = join === undefined ? [call] : splitCall(call);
    return parts.length > 1
      ? this.holdBack(this.#runInParts(call, parts))
      : this.#runWithoutBlocking(call);
  }

  transact<Result>(job: Job<Result>): Promise<Result> {
    const after = this.#fastPaths.takeEnds();
    const result = this.#database.batches.run({ ...job, owner: this, after });
    const keys = job.use === 'more' ? [anyKey] : job.keys;
    const forget = (): void => {
      this.#jobs.delete(result);
      for (const key of keys)
        if (this.#latestJobs.get(key) === result) this.#latestJobs.delete(key);
    };
    this.#jobs.add(result);
    for (const key of keys) this.#latestJobs.set(key, result);
    result.then(forget, forget);
    return result;
  }

  /** Runs after all earlier commands of the client, and before all later ones. */
  alone<Result>(work: () => Promise<Result>): Promise<Result> {
    const earlier = [...this.#jobs, ...this.#fastPaths.takeEnds()];
    return this.holdBack(Promise.allSettled(earlier).then(work));
  }

  /** Lets later commands wait for this result. */
  holdBack<Result>(result: Promise<Result>): Promise<Result> {
    const open = (): void => {
      this.barrier = null;
    };
    this.barrier = result.then(open, open);
    return result;
  }

  async versionOf(key: string): Promise<number> {
    const { db } = this.#database;
    const stored = await new Deadline().limit((limit) => db.get(storeKeyOf(key), limit));
    return stored.found && !isExpired(stored, timeOfDay()) ? (stored.version?.index ?? 0) : 0;
  }

  /**
   * Runs CONFIG SET, and responds once expiries are being tracked. A key that expires right after the
   * response then gets its event.
   */
  async #configure(run: Work): Promise<Reply> {
    const reply = withoutKeys(run);
    await this.#client.shared.notifications.expiries.ready;
    return reply;
  }

  #list(run: Work): Promise<Reply> {
    const { db, logs } = this.#database;
    const source = { get: db.get.bind(db), scan: db.scan.bind(db), cache: logs.cache };
    return evaluate(source, [], run, (_, reply) => reply);
  }

  #workOf({ command, args }: Call): Work {
    return (space) => withoutWaiting(command.run(space, args, this.#client));
  }

  #runWithoutBlocking(call: Call): Promise<Reply> {
    const { name, command, args } = call;
    const keys = keysOf(call);
    const run = this.#workOf(call);
    const [key = ''] = keys;
    const isRead = command.kind === 'read' && !command.usesOtherKeys;
    const isFree = keys.length === 1 && !this.#latestJobs.has(key) && !this.#latestJobs.has(anyKey);
    const { notifications } = this.#client.shared;
    // Only transactions publish events, so a command with events cannot take the fast path.
    const hasEvents = isRead ? notifications.wants('m') : notifications.isOn;
    const fastPath =
      isFree &&
      !hasEvents &&
      (isRead ? singleRead(this.#database.logs.cache, key, run) : command.fastPath?.(args));
    if (!fastPath) return this.transact({ keys, use: useOf([call]), run });
    const { db, fallbacks } = this.#database;
    const deadline = new Deadline();
    return this.#fastPaths.run({
      key,
      deadline,
      read: name === 'get' ? name : null,
      run: async () => {
        const reply = await deadline.limit((limit) => fastPath(db, storeKeyOf(key), limit));
        return reply === undefined ? fallbacks.run({ keys, run }) : reply;
      },
    });
  }

  async #block(call: Call): Promise<Reply> {
    const keys = keysOf(call);
    const waiter = new Waiter();
    this.waiter = waiter;
    this.#database.waiters.add(waiter, keys);
    try {
      return await waiter.run(
        (space) => call.command.run(space, call.args, this.#client),
        (run) => this.transact({ keys, run }),
        () => call.command.timeoutMsOf?.(call.args),
      );
    } finally {
      this.#database.waiters.remove(waiter, keys);
      this.waiter = null;
    }
  }

  async #runInParts({ command }: Call, parts: readonly Call[]): Promise<Reply> {
    const replies: Reply[] = [];
    try {
      for (const part of parts) replies.push(await this.#runWithoutBlocking(part));
    } catch (cause) {
      if (replies.length === 0 || command.kind === 'read') throw cause;
      throw partlyDone(`${replies.length} of ${parts.length}`, cause);
    }
    return command.join?.(replies) ?? null;
  }

  /**
   * Deletes all keys, in several transactions. `check` is the command itself, which only validates its
   * arguments and provides the reply.
   */
  async #flush(check: Work): Promise<Reply> {
    const reply = withoutKeys(check);
    const all: string[] = [];
    for await (const { key } of scanVisible(this.#database.db)) all.push(bytesOf(key));
    for (let at = 0; at < all.length; at += sharedKeysMax) {
      const keys = all.slice(at, at + sharedKeysMax);
      const run = (space: Keyspace): void => {
        for (const key of keys) space.set(key, null);
      };
      await this.transact({ keys, use: 'write', run }).catch((cause) => {
        throw at === 0 ? cause : partlyDone('some', cause);
      });
    }
    void this.#database.logs.sweep();
    return reply;
  }
}

export function useOf(calls: readonly Call[]): Job<unknown>['use'] {
  if (calls.some(({ command }) => command.usesOtherKeys)) return 'more';
  return calls.every(({ command }) => command.isBlind) ? 'write' : undefined;
}

function withoutKeys(run: Work): Reply {
  const space = new Keyspace();
  const reply = run(space);
  for (const effect of space.afterCommit) effect();
  return reply;
}

function singleRead(cache: LogCache, key: string, run: Work): FastPath {
  return async (db, storeKey, limit) => {
    const stored = await db.get(storeKey, limit);
    const inputs = new ReadSet(cache);
    const head = decodeHead(stored.value);
    if (isExpired(stored, inputs.now) || (head !== null && cache.isFarBehind(head)))
      return undefined;
    inputs.keys.set(key, stored);
    if (head !== null)
      await cache
        .load({ key: storeKey, head, version: stored.version?.index ?? 0 })
        .catch((cause) => {
          if (!(cause instanceof StaleRead)) throw cause;
        });
    const space = new Keyspace(inputs);
    try {
      // If the cached collection is newer than this read, fall back to a transaction, which reads the key
      // again.
      return space.has(key) || head === null ? run(space) : undefined;
    } finally {
      space.undo();
    }
  };
}

function partlyDone(count: string, cause: unknown): RedisError {
  return new RedisError(
    `UNKNOWN only ${count} parts of the command have taken effect for certain: ${errorReply(cause).error}`,
  );
}

const bytesPerWord = 16;

/**
 * Splits a command with many keys into parts that each fit into one transaction. All parts are validated
 * before the first one runs.
 */
function splitCall(call: Call): readonly Call[] {
  const { command, args } = call;
  const step = typeof command.keys === 'function' ? 1 : command.keys[2];
  if (args.length % step !== 0) return [call];
  const parts: string[][] = [];
  let bytes = 0;
  for (let at = 0; at < args.length; at += step) {
    const next: Words = args.slice(at, at + step);
    storeKeyOf(next[0] ?? '');
    const size = next.reduce((sum, { length }) => sum + length + bytesPerWord, 0);
    const part = parts.at(-1);
    const hasRoom =
      part !== undefined &&
      part.length < sharedKeysMax * step &&
      bytes + size <= limits.transactionBytesMax;
    if (hasRoom) part.push(...next);
    else parts.push([...next]);
    bytes = hasRoom ? bytes + size : size + bytesPerWord;
  }
  return parts.map((part) => ({ ...call, args: part }));
}
