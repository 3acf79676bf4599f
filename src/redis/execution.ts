// Carries out the commands of one client, in their order. Most commands become part of a transaction
// (batches.ts). One that runs alone and is a single operation of the store, such as GET or SET, needs none.

import { Batches, type Job } from './batches.ts';
import { Waiter, Waiters, withoutWaiting } from './blocking.ts';
import { type Call, type Client, type FastPath, keysOf } from './command.ts';
import { Deadline } from './deadline.ts';
import { evaluate } from './evaluation.ts';
import { isExpired, Keyspace, ReadSet, type Store } from './keyspace.ts';
import { ListingLock } from './listing-lock.ts';
import type { Reply } from './resp.ts';
import type { StorageLimits } from './storage/changes.ts';
import { decodeHead } from './storage/encoding.ts';
import { type LogCache, StaleRead } from './storage/log-cache.ts';
import { Logs } from './storage/logs.ts';
import type { WatchedKeys } from './watched-keys.ts';

/** The store and the queues that all clients share. */
export class Database {
  readonly db: Store;
  readonly limits: StorageLimits;
  readonly logs: Logs;
  readonly waiters = new Waiters();
  readonly watchers = new Set<WatchedKeys>();
  readonly lock = new ListingLock();
  readonly batches = new Batches(this, { servesBlockedFirst: true });
  /** The queue for blocked commands that try again. They go ahead of `batches`, which waits for them. */
  readonly retries = new Batches(this, { servesBlockedFirst: false });

  constructor(db: Store, limits: StorageLimits) {
    this.db = db;
    this.limits = limits;
    this.logs = new Logs(db);
  }
}

type Work = (space: Keyspace) => Reply;

export class Execution {
  /** Set while the next command of the client must not begin. Never rejects. */
  barrier: Promise<unknown> | null = null;
  /** The waiter of the blocking command that is running, if any. */
  waiter: Waiter | null = null;
  readonly #database: Database;
  readonly #client: Client;
  /** The unfinished jobs. */
  readonly #jobs = new Set<Promise<unknown>>();

  constructor(database: Database, client: Client) {
    this.#database = database;
    this.#client = client;
  }

  run(call: Call): Reply | Promise<Reply> {
    const { kind, timeoutMsOf } = call.command;
    const run = this.#workOf(call);
    if (kind === 'instant' || (kind === 'ordered' && this.#jobs.size === 0))
      return withoutKeys(run);
    if (call.name === 'config|set') return this.alone(() => this.#configure(run));
    if (kind === 'setting') return this.alone(async () => withoutKeys(run));
    if (kind === 'listing') return this.alone(() => this.#list(call, run));
    if (kind === 'flush') return this.alone(() => this.#flush(run));
    if (timeoutMsOf) return this.holdBack(this.#block(call));
    return this.#runWithoutBlocking(call, run);
  }

  transact<Result>(job: Job<Result>): Promise<Result> {
    const result = this.#database.batches.run(job, this);
    const forget = () => this.#jobs.delete(result);
    this.#jobs.add(result);
    result.then(forget, forget);
    return result;
  }

  /** Runs after all earlier commands of the client, and before all later ones. */
  alone<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.holdBack(Promise.allSettled(this.#jobs).then(work));
  }

  /** Lets later commands wait for this result. */
  holdBack<Result>(result: Promise<Result>): Promise<Result> {
    const open = (): void => {
      this.barrier = null;
    };
    this.barrier = result.then(open, open);
    return result;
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

  /** SCAN needs no lock, because it promises nothing about keys that change meanwhile. */
  #list({ name }: Call, run: Work): Promise<Reply> {
    const { db, logs, lock } = this.#database;
    const source = { get: db.get.bind(db), scan: db.scan.bind(db), cache: logs.cache };
    const list = () => evaluate(source, [], run, (_, reply) => reply);
    return name === 'scan' ? list() : lock.exclusive(new Deadline(), list);
  }

  #workOf({ command, args }: Call): Work {
    return (space) => withoutWaiting(command.run(space, args, this.#client));
  }

  #runWithoutBlocking(call: Call, run: Work): Promise<Reply> {
    const { command, args } = call;
    const keys = keysOf(call);
    const [key = ''] = keys;
    const isRead = command.kind === 'read' && !command.usesOtherKeys;
    const { notifications } = this.#client.shared;
    // Only transactions publish events, so a command with events cannot take the fast path.
    const hasEvents = isRead ? notifications.wants('m') : notifications.isOn;
    if (keys.length !== 1 || hasEvents) return this.transact({ keys, use: useOf([call]), run });
    const { cache } = this.#database.logs;
    const fastPath = isRead ? singleRead(cache, key, run) : command.fastPath?.(args);
    const use = fastPath && !isRead && !command.isCounter ? 'write' : useOf([call]);
    const isSmall = Boolean(fastPath || command.isCounter);
    return this.transact({ keys, use, run, fastPath, isRead, isSmall });
  }

  async #block(call: Call): Promise<Reply> {
    const keys = keysOf(call);
    const waiter = new Waiter();
    this.waiter = waiter;
    this.#database.waiters.add(waiter, keys);
    try {
      return await waiter.run(
        (space) => call.command.run(space, call.args, this.#client),
        (run) =>
          waiter.isBlocked
            ? this.#database.retries.run({ keys, run })
            : this.transact({ keys, run }),
        () => call.command.timeoutMsOf?.(call.args),
      );
    } finally {
      this.#database.waiters.remove(waiter, keys);
      this.waiter = null;
    }
  }

  /** The transaction does not read the keys, so a sweep has to find the logs of large collections. */
  async #flush(run: Work): Promise<Reply> {
    const reply = await this.transact({ keys: [], run });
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
