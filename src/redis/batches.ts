// Turns commands into transactions of the cluster. Commands that have a key or a connection in common take
// effect in the order in which they came. Commands that have to wait share the next transaction, so fifty
// clients that push to one list cost two commits, not fifty, and never conflict with each other.
//
//   LPUSH q 1 ──────► commit
//     LPUSH q 2, RPOP q, …  └──────► commit

import { limits } from '../core/model/limits.ts';
import { DsysError } from '../foundation/errors.ts';
import type { Waiters } from './blocking.ts';
import { Commit, type Storage } from './commit.ts';
import { Deadline } from './key-order.ts';
import { BatchAborted, type Keyspace, LimitExceeded, storeKeyOf } from './keyspace.ts';
import { Aborted, isOutage, RedisError, replyOf, type Words } from './resp.ts';

export interface Job<Result> {
  /** The keys that the job is known to use. */
  readonly keys: Words;
  /** `write`: the job writes its keys without reading them. `more`: it may also use other keys. */
  readonly use?: 'write' | 'more' | undefined;
  /** Jobs with the same owner keep their order. */
  readonly owner?: object;
  /** Other work that must finish before this job starts (see `Deadline.endOf`). */
  readonly after?: readonly Promise<number>[];
  readonly run: (space: Keyspace) => Result;
}

/** Gives the caller of a job its result. */
type Respond = () => void;

interface Entry extends Job<Respond> {
  readonly reject: (cause: unknown) => void;
}

interface Batch {
  readonly entries: Entry[];
  /** The keys and owners of the batch's jobs. */
  readonly names: Set<string | object>;
  readonly after: Set<Promise<number>>;
  readonly deadline: Deadline;
  readonly end: Promise<number>;
  /** How many more keys fit into the batch. */
  room: number;
  hasBegun: boolean;
}

/** The maximum number of keys in a transaction that commands share. Every engine accepts this many. */
export const sharedKeysMax = limits.smallTransactionKeysMax;
const entriesMax = 1024;
/** A guess of how many keys a script uses without naming them. */
const unnamedKeys = 2;
/** A batch that computes for longer than this is split, so that time is left for its commit. */
const computeMsMax = 250;

export class Batches {
  readonly #storage: Storage;
  readonly #waiters: Waiters;
  /** The latest batch with each key and each owner. */
  readonly #latest = new Map<string | object, Batch>();

  constructor(storage: Storage, waiters: Waiters) {
    this.#storage = storage;
    this.#waiters = waiters;
  }

  /** Runs a job and settles after its commit. As in Redis, a job that fails does not affect the others. */
  run<Result>(job: Job<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const run = (space: Keyspace): Respond => {
        const ended = replyOf(() => ({ result: job.run(space) }));
        return () =>
          'error' in ended ? reject(new RedisError(ended.error)) : resolve(ended.result);
      };
      this.#add({ ...job, run, reject });
    });
  }

  #add(entry: Entry): void {
    const { keys, owner, use, after = [] } = entry;
    const names = owner === undefined ? keys : [...keys, owner];
    const before = [...new Set(names.flatMap((name) => this.#latest.get(name) ?? []))];
    const sizeIn = (batch: Batch): number =>
      keys.filter((key) => !batch.names.has(key)).length + (use === 'more' ? unnamedKeys : 0);
    // The job may join an earlier batch that has not begun, but only if it depends on exactly one such batch.
    // If it joined one of two, the two batches could end up waiting for each other.
    const [waiting, second] = before.filter(({ hasBegun }) => !hasBegun);
    const fits =
      waiting && !second && sizeIn(waiting) <= waiting.room && waiting.entries.length < entriesMax;
    const batch = fits ? waiting : this.#open();
    batch.room -= sizeIn(batch);
    batch.entries.push(entry);
    batch.deadline.renew(performance.now());
    for (const end of after) batch.after.add(end);
    for (const other of before) if (other !== batch) batch.after.add(other.end);
    for (const name of names) {
      batch.names.add(name);
      this.#latest.set(name, batch);
    }
  }

  #open(): Batch {
    const batch: Batch = {
      entries: [],
      names: new Set(),
      after: new Set(),
      deadline: new Deadline(),
      end: Promise.resolve().then(() => this.#execute(batch)),
      room: sharedKeysMax,
      hasBegun: false,
    };
    return batch;
  }

  async #execute(batch: Batch): Promise<number> {
    const { after, deadline, entries, names } = batch;
    for (const end of after) deadline.renew(await end);
    batch.hasBegun = true;
    await this.#settle(entries, deadline);
    for (const name of names) if (this.#latest.get(name) === batch) this.#latest.delete(name);
    return deadline.since;
  }

  async #settle(entries: readonly Entry[], deadline: Deadline): Promise<void> {
    try {
      const { result: responses, changedKeys, afterCommit } = await this.#commit(entries, deadline);
      deadline.renew(performance.now());
      for (const effect of afterCommit) effect();
      // Let blocked clients (such as BLPOP) try again before responding to the writer. As in Redis, they are
      // then served before the writer's next command.
      void this.#waiters.wake(changedKeys).then(() => {
        for (const respond of responses) respond();
      });
    } catch (cause) {
      if (!isOutage(cause)) deadline.renew(performance.now());
      for (const part of partsAfter(cause, entries)) await this.#settle(part, deadline);
    }
  }

  #commit(entries: readonly Entry[], deadline: Deadline) {
    const named = new Set(entries.flatMap(({ keys, use }) => (use === 'write' ? [] : keys)));
    const keys = [...named].slice(0, limits.transactionKeysMax).filter(isStorable);
    return new Commit(this.#storage, keys, (space) => runAll(entries, space)).run(deadline);
  }
}

function isStorable(key: string): boolean {
  return typeof replyOf(() => storeKeyOf(key)) === 'string';
}

function runAll(entries: readonly Entry[], space: Keyspace): Respond[] {
  const endsAt = performance.now() + computeMsMax;
  return entries.map((entry, at) => {
    if (at > 0 && performance.now() > endsAt) throw new LimitExceeded();
    try {
      return entry.run(space);
    } catch (cause) {
      throw cause instanceof LimitExceeded ? cause : new BatchAborted(entry, space, cause);
    }
  });
}

/** After a failed commit, rejects the jobs that cannot succeed, and returns the groups of jobs to retry. */
function partsAfter(cause: unknown, entries: readonly Entry[]): (readonly Entry[])[] {
  if (cause instanceof BatchAborted)
    return [entries.flatMap((entry) => (entry === cause.job ? secondChance(entry, cause) : entry))];
  const isTooLarge =
    cause instanceof Aborted ||
    (cause instanceof DsysError && ['invalid-argument', 'feature-missing'].includes(cause.code));
  const half = entries.length >> 1;
  if (isTooLarge && half > 0) return [entries.slice(0, half), entries.slice(half)];
  for (const { reject } of entries) reject(cause);
  return [];
}

/**
 * Returns an aborted job for another try with the keys that were not loaded, or rejects it if there are none.
 * A key that is not loaded looks absent, which may be the only reason why a script ran too long.
 */
function secondChance(entry: Entry, { missedKeys, cause }: BatchAborted): Entry[] {
  const known = new Set(entry.keys);
  const unknown = missedKeys.filter((key) => !known.has(key));
  const keys = [...entry.keys, ...unknown];
  if (unknown.length > 0 && keys.length <= limits.transactionKeysMax) return [{ ...entry, keys }];
  entry.reject(cause);
  return [];
}
