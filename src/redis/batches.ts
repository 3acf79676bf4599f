// Turns commands into transactions of the cluster. Commands that have a key or a connection in common take
// effect in the order in which they came. Commands that have to wait share the next transaction, so fifty
// clients that push to one list cost two commits, not fifty, and a pipeline costs one.
//
//   LPUSH q 1 ──────► commit
//     LPUSH q 2, RPOP q, …  └──────► commit

import { limits } from '../core/model/limits.ts';
import { DsysError } from '../foundation/errors.ts';
import type { Waiters } from './blocking.ts';
import type { FastPath } from './command.ts';
import { Commit, type Storage } from './commit.ts';
import { Deadline } from './deadline.ts';
import { BatchAborted, isStorable, type Keyspace, LimitExceeded, storeKeyOf } from './keyspace.ts';
import { Aborted, isOutage, RedisError, replyOf, Unsupported, type Words } from './resp.ts';
import type { WatchedKeys } from './watched-keys.ts';

export interface Job<Result> {
  /** The keys that the job is known to use. */
  readonly keys: Words;
  /** `write`: the job writes its keys without reading them. `more`: it may also use other keys. */
  readonly use?: 'write' | 'more' | undefined;
  /** Set if the job only reads. */
  readonly isRead?: boolean | undefined;
  /** Set if the job is so small that pipelines of such jobs should share a transaction between clients. */
  readonly isSmall?: boolean | undefined;
  readonly run: (space: Keyspace) => Result;
  /** Replaces the transaction if no other job shares it. */
  readonly fastPath?: FastPath<Result> | null | undefined;
}

/** The store, and those who must learn of its changes. */
interface Environment extends Storage {
  readonly waiters: Waiters;
  readonly watchers: ReadonlySet<WatchedKeys>;
}

/** Gives the caller of a job its result. */
type Respond = () => void;

interface Entry extends Job<Respond> {
  readonly owner: object | undefined;
  readonly reject: (cause: unknown) => void;
}

interface Batch {
  /** Counts up. Invariant: a batch waits only for older ones, and for those that have begun. */
  readonly number: number;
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

const entriesMax = 1024;
/** A full batch takes seconds on a busy machine, which must not count as an outage. */
const extraMsPerJob = 4;
/** A guess of how many keys a script uses without naming them. */
const unnamedKeys = 2;
/** A batch that computes for longer than this is split, so that time is left for its commit. */
const computeMsMax = 250;

/**
 * A name that all pipelines of small jobs have in common. A transaction costs two log entries for each
 * partition, however many keys it has, so one for fifty pipelines is much cheaper than fifty.
 */
const pipelines = {};
/** After a failure, clients get separate transactions for this long: only some partitions may be down. */
const separateMs = 10_000;

export class Batches {
  readonly #environment: Environment;
  readonly #servesBlockedFirst: boolean;
  /** The latest batch with each key and each owner. */
  readonly #latest = new Map<string | object, Batch>();
  /** The jobs of the current turn. They are sorted into batches together, which shows the pipelines. */
  readonly #arrived: Entry[] = [];
  #count = 0;
  #separateUntil = 0;

  /** `servesBlockedFirst`: after a write, later jobs wait until blocked clients have tried again. */
  constructor(environment: Environment, { servesBlockedFirst }: { servesBlockedFirst: boolean }) {
    this.#environment = environment;
    this.#servesBlockedFirst = servesBlockedFirst;
  }

  /**
   * Runs a job and settles after its commit. As in Redis, a job that fails does not affect the others. Jobs
   * with the same owner keep their order.
   */
  run<Result>(job: Job<Result>, owner?: object): Promise<Result> {
    const { keys, use, isRead, isSmall, fastPath: direct } = job;
    return new Promise((resolve, reject) => {
      const run = (space: Keyspace): Respond => {
        const ended = replyOf(() => ({ result: job.run(space) }));
        return () =>
          'error' in ended ? reject(new RedisError(ended.error)) : resolve(ended.result);
      };
      const fastPath: Entry['fastPath'] =
        direct &&
        (async (...args) => {
          const result = await direct(...args);
          return result === undefined ? undefined : () => resolve(result);
        });
      if (this.#arrived.push({ keys, use, isRead, isSmall, owner, run, fastPath, reject }) === 1)
        void Promise.resolve().then(() => this.#addArrived());
    });
  }

  #addArrived(): void {
    const entries = this.#arrived.splice(0);
    const now = performance.now();
    const mayShare = now >= this.#separateUntil;
    for (const [at, entry] of entries.entries()) {
      const { keys, owner, isSmall } = entry;
      const names: (string | object)[] = owner === undefined ? [...keys] : [...keys, owner];
      const isPipelined =
        owner !== undefined && (this.#latest.has(owner) || entries[at + 1]?.owner === owner);
      if (isSmall && isPipelined && mayShare) names.push(pipelines);
      this.#add(entry, names).deadline.renew(now);
    }
  }

  /** Returns the batch that the job has joined. */
  #add(entry: Entry, names: readonly (string | object)[]): Batch {
    const { keys, use } = entry;
    const before = names
      .map((name) => this.#latest.get(name))
      .filter((batch) => batch !== undefined);
    const sizeIn = (batch: Batch): number =>
      keys.filter((key) => !batch.names.has(key)).length + (use === 'more' ? unnamedKeys : 0);
    // The job may join the newest batch that it depends on, if that has not begun. If it joined an older one,
    // the two batches could end up waiting for each other.
    let waiting: Batch | undefined;
    for (const other of before)
      if (!other.hasBegun && other.number > (waiting?.number ?? 0)) waiting = other;
    const fits = (batch: Batch) => sizeIn(batch) <= batch.room && batch.entries.length < entriesMax;
    const batch = waiting && fits(waiting) ? waiting : this.#open();
    batch.room -= sizeIn(batch);
    batch.entries.push(entry);
    for (const other of before) if (other !== batch) batch.after.add(other.end);
    for (const name of names) {
      batch.names.add(name);
      this.#latest.set(name, batch);
    }
    return batch;
  }

  #open(): Batch {
    const batch: Batch = {
      number: ++this.#count,
      entries: [],
      names: new Set(),
      after: new Set(),
      deadline: new Deadline(),
      end: Promise.resolve().then(() => this.#execute(batch)),
      room: this.#environment.limits.sharedKeysMax,
      hasBegun: false,
    };
    return batch;
  }

  async #execute(batch: Batch): Promise<number> {
    const { after, deadline, entries, names } = batch;
    for (const end of after) deadline.renew(await end);
    batch.hasBegun = true;
    deadline.extraMs = (entries.length - 1) * extraMsPerJob;
    const parts: (readonly Entry[])[] = [entries];
    for (let part = parts.shift(); part !== undefined; part = parts.shift())
      parts.unshift(...(await this.#settle(part, deadline)));
    for (const name of names) if (this.#latest.get(name) === batch) this.#latest.delete(name);
    return deadline.since;
  }

  /** Commits the jobs or the first of them, and returns the groups of jobs that are left. */
  async #settle(entries: readonly Entry[], deadline: Deadline): Promise<(readonly Entry[])[]> {
    const { waiters, watchers } = this.#environment;
    try {
      const { result, changedKeys, afterCommit } = await this.#commit(entries, deadline);
      const { responses, writtenKeys } = result;
      deadline.renew(performance.now());
      for (const effect of afterCommit) effect();
      if (writtenKeys.size > 0) for (const watcher of watchers) watcher.onWritten(writtenKeys);
      // As in Redis, blocked clients (such as BLPOP) are served before any other command.
      const served = waiters.wake(changedKeys).then(() => {
        for (const respond of responses) respond();
      });
      if (this.#servesBlockedFirst && waiters.hasBlocked(changedKeys)) {
        await served;
        deadline.renew(performance.now());
      }
      return responses.length < entries.length ? [entries.slice(responses.length)] : [];
    } catch (cause) {
      if (!isOutage(cause)) deadline.renew(performance.now());
      if (isOutage(cause) || (cause instanceof DsysError && cause.code === 'transaction-aborted'))
        this.#separateUntil = performance.now() + separateMs;
      return partsAfter(cause, entries);
    }
  }

  async #commit(entries: readonly Entry[], deadline: Deadline) {
    const { db, lock, waiters } = this.#environment;
    const [first] = entries;
    if (entries.length === 1 && first?.fastPath) {
      const { fastPath, keys, isRead } = first;
      const send = () => deadline.limit((limit) => fastPath(db, storeKeyOf(keys[0] ?? ''), limit));
      const respond = await (isRead ? send() : lock.shared(deadline, send));
      const changedKeys = isRead ? [] : keys;
      if (respond !== undefined) {
        const result = { responses: [respond], writtenKeys: new Set(changedKeys) };
        return { result, changedKeys, afterCommit: [] };
      }
    }
    const named = new Set(entries.flatMap(({ keys, use }) => (use === 'write' ? [] : keys)));
    const keys = [...named].slice(0, limits.transactionKeysMax).filter(isStorable);
    const work = (space: Keyspace) => ({
      responses: runAll(entries, space, waiters),
      writtenKeys: space.writtenKeys,
    });
    const commit = new Commit(this.#environment, keys, work, entries.length > 1);
    const onlyReads = entries.length > 1 && entries.every(({ isRead }) => isRead);
    return onlyReads ? commit.read(deadline) : commit.run(deadline);
  }
}

/** Runs the jobs, but stops after one that writes a key for which a client is blocked. */
function runAll(entries: readonly Entry[], space: Keyspace, waiters: Waiters): Respond[] {
  const endsAt = performance.now() + computeMsMax;
  const responses: Respond[] = [];
  let isAwaited = false;
  let changes = 0;
  const countEffects = () => changes + space.afterCommit.length;
  space.onChange = (key) => {
    changes += 1;
    isAwaited ||= waiters.hasBlocked([key]);
  };
  for (const entry of entries) {
    if (isAwaited) break;
    if (responses.length > 0 && performance.now() > endsAt) throw new LimitExceeded();
    const effects = countEffects();
    try {
      responses.push(entry.run(space));
    } catch (cause) {
      // If a job is refused before it has had any effect, the others need not run again.
      if (cause instanceof Unsupported && countEffects() === effects)
        responses.push(() => entry.reject(cause));
      else throw cause instanceof LimitExceeded ? cause : new BatchAborted(entry, space, cause);
    }
  }
  return responses;
}

/** After a failed commit, rejects the jobs that cannot succeed, and returns the groups of jobs to retry. */
function partsAfter(cause: unknown, entries: readonly Entry[]): (readonly Entry[])[] {
  if (cause instanceof BatchAborted)
    return [entries.flatMap((entry) => (entry === cause.job ? secondChance(entry, cause) : entry))];
  const isTooLarge =
    cause instanceof Aborted || (cause instanceof DsysError && cause.code === 'invalid-argument');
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
