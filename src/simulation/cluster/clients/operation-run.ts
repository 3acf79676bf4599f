// Runs one planned operation through the client library and records what the library reports:
// success, a failure that certainly had no effect, or an unknown outcome. `cas` and `append` are a
// read followed by a write on the condition that the version is still the same.

import type { VersionVector } from '../../../core/model/ids.ts';
import type { Consistency } from '../../../core/model/operation.ts';
import { pick } from '../../../core/model/random.ts';
import type {
  Db,
  DeleteOptions,
  Lock,
  ReadResult,
  Transaction,
  WriteResult,
} from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import {
  bytesOf,
  classOf,
  hasPrefix,
  isCart,
  isObject,
  type KeyClass,
  textOf,
} from '../plans/generate-operations.ts';
import type { PlannedOperation } from '../plans/plan.ts';
import { runKeyspace } from './keyspace-runs.ts';
import type { OperationContext, Seen } from './operation-context.ts';
import type { Recorded, TransactionModel } from './recorder.ts';
import { runWatch } from './watch-run.ts';

/** Share of conditional writes that rely on an earlier read of the client. */
const staleShare = 0.25;
/** Share of the other writes that pass the version that their client last read. */
const contextShare = 0.3;
/** Share of the writes whose values expire. */
const ttlShare = 0.08;
const ttlMsMax = 4000;
const scanEntriesMax = 20;
const tickMs = 10;
/** The timeout in the recovery phase, long enough for the library to retry until the operation succeeds. */
const recoveryTimeoutMs = 3_600_000;
const retryMs = 100;

export class OperationRun {
  readonly #planned: PlannedOperation;
  readonly #context: OperationContext;
  /** The last request failed, and the library says that a retry may help. */
  #isRetryable = false;

  constructor(planned: PlannedOperation, context: OperationContext) {
    this.#planned = planned;
    this.#context = context;
  }

  async run(): Promise<void> {
    const { isRecovering, sleep } = this.#context;
    for (;;) {
      this.#isRetryable = false;
      await this.#runOnce();
      if (!this.#isRetryable || !isRecovering() || this.#consistency !== 'quorum') return;
      await sleep(retryMs);
    }
  }

  async #runOnce(): Promise<void> {
    const { kind, key, value } = this.#planned;
    switch (kind) {
      case 'read':
        await this.#read();
        return;
      case 'scan':
        await this.#scan();
        return;
      case 'cas':
      case 'append':
        await this.#readThenWrite();
        return;
      case 'write':
        await this.#write('write', value, (db, options) =>
          db.put(key, bytesOf(value ?? ''), { ...options, ...this.#generateTtl() }),
        );
        return;
      case 'delete':
        await this.#write('delete', null, (db, options) => db.del(key, options));
        return;
      case 'delete-range':
        await this.#deleteRange();
        return;
      case 'transaction': {
        const { timeoutMs } = this.#options();
        const options = { timeoutMs, consistency: 'quorum' } as const;
        this.#isRetryable = await runTransaction(this.#planned, this.#context, options);
        return;
      }
      case 'guarded':
        await runGuarded(this.#planned, this.#context, this.#options().timeoutMs);
        return;
      case 'watch':
        await Promise.all([
          runWatch(this.#planned, this.#context),
          runKeyspace(this.#planned, this.#context),
        ]);
        return;
      case 'increment':
        await this.#write('increment', Number(value ?? 1), (db, options) =>
          db.incr(key, Number(value ?? 1), options),
        );
    }
  }

  async #read(): Promise<Seen | null> {
    const { db, recorder, memory } = this.#context;
    const { key } = this.#planned;
    const recorded = recorder.begin({ f: 'read', input: null, ...this.#facts() });
    const result = await this.#request(recorded, () => db.get(key, this.#options()));
    if (result === null) return null;
    const seen = seenIn(result);
    recorder.succeed(recorded, seen.text);
    recorded.values = seen.texts;
    memory.set(key, seen);
    return seen;
  }

  async #readThenWrite(): Promise<void> {
    const { random, memory } = this.#context;
    const { key, value, kind } = this.#planned;
    const known = random.chance(staleShare) ? memory.get(key) : undefined;
    const seen = known ?? (await this.#read());
    // Skip a value that is not in the log yet (index 0), because it has no version to pass as `ifVersion`.
    if (seen === null || (seen.text !== null && seen.index === 0)) return;
    const text = kind === 'append' ? (seen.text ?? '') + (value ?? '') : (value ?? '');
    await this.#write('cas', [seen.text, text], (db, options) =>
      db.put(key, bytesOf(text), { ...options, ifVersion: seen.index }),
    );
  }

  async #write(
    f: Recorded['f'],
    input: Recorded['input'],
    send: (db: Db, options: DeleteOptions) => Promise<WriteResult & { readonly value?: number }>,
  ): Promise<void> {
    const { db, recorder } = this.#context;
    const { replaces, ...context } = f === 'write' || f === 'delete' ? this.#generateContext() : {};
    const recorded = recorder.begin({ f, input, ...this.#facts(), ...(replaces && { replaces }) });
    const result = await this.#request(recorded, () =>
      send(db, { ...this.#options(), ...context }),
    );
    if (result !== null) recorder.succeed(recorded, result.value ?? null);
  }

  /** Runs a scan. Records each entry as a read, and each key that it skipped as a read of no value.  */
  async #scan(): Promise<void> {
    const { db, recorder, keys, random } = this.#context;
    const prefix = this.#planned.key;
    const limit = random.between(1, scanEntriesMax);
    const call = recorder.nextRank();
    const rest = keys.filter((key) => key.startsWith(prefix));
    const report = (key: string, text: string | null): void =>
      recorder.succeed(
        recorder.begin({ ...this.#facts(), key, f: 'read', input: null }, call),
        text,
      );
    const entries = await this.#request(null, async () => {
      let count = 0;
      for await (const { key, value } of db.scan({ ...this.#options(), prefix, limit })) {
        count += 1;
        while (rest[0] !== undefined && rest[0] < key) report(rest.shift() ?? '', null);
        if (rest[0] === key) rest.shift();
        if (isObject(key)) report(key, textOf(value));
      }
      return count;
    });
    if (entries !== null && entries < limit) for (const key of rest) report(key, null);
  }

  /** Records a delete of each key in the range. After a failure, any of them may have happened. */
  async #deleteRange(): Promise<void> {
    const { db, recorder, keys, random } = this.#context;
    const prefix = this.#planned.key;
    const [after, before] = [0, 1].map(() => (random.chance(0.3) ? pick(random, keys) : undefined));
    const deletes = keys
      .filter((key) => key.startsWith(prefix) && key > (after ?? '') && key < (before ?? '~'))
      .map((key) => recorder.begin({ ...this.#facts(), key, f: 'delete', input: null }));
    const range = {
      ...this.#options(),
      prefix,
      ...(after && { after }),
      ...(before && { before }),
    };
    const done = await this.#request(null, () =>
      db.deleteRange({ ...range, onDeleted: () => undefined }),
    );
    if (done !== null) for (const each of deletes) recorder.succeed(each, null);
  }

  /** Sends the request. If it fails, records the outcome that the library reported and returns null. */
  async #request<Result>(
    recorded: Recorded | null,
    send: () => Promise<Result>,
  ): Promise<Result | null> {
    const { recorder, clientName } = this.#context;
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof DsysError)) throw error;
      const { code, outcome, retryable, details } = error;
      this.#isRetryable = retryable && outcome === 'failed';
      if (recorded === null) return null;
      // At `all`, a write may be committed although a replica does not have it yet.
      if (details.committed === true) recorder.succeed(recorded, null);
      else if (outcome === 'failed') {
        const session = typeof details.seq === 'number' ? `${clientName}/${details.seq}` : null;
        recorder.fail(recorded, { failure: code === 'condition-failed' ? null : code, session });
      }
      return null;
    }
  }

  #options(): { consistency: Consistency; timeoutMs: number; via?: string } {
    const { via, timeoutTicks } = this.#planned;
    const consistency = this.#consistency;
    const isRecovering = this.#context.isRecovering();
    const timeoutMs =
      isRecovering && consistency === 'quorum' ? recoveryTimeoutMs : timeoutTicks * tickMs;
    // During recovery, let the client choose the node, because the planned one may be gone permanently.
    return via === 'leader' || isRecovering
      ? { consistency, timeoutMs }
      : { consistency, timeoutMs, via };
  }

  /** The level to use. Increments of most keys cannot use `one`, and scans are checked as linearizable. */
  get #consistency(): Consistency {
    const { kind, key, consistency } = this.#planned;
    if (isCart(key) && (kind === 'write' || kind === 'delete')) return 'one';
    const needsLog = hasPrefix({ kind }) || (kind === 'increment' && classOf(key) !== 'tally');
    return needsLog && consistency === 'one' ? 'quorum' : consistency;
  }

  #generateContext(): { context?: VersionVector; replaces?: readonly string[] } {
    const { random, memory, hasWriteOptions } = this.#context;
    if (!hasWriteOptions) return {};
    if (isCart(this.#planned.key)) {
      const seen = memory.get(this.#planned.key);
      return { context: seen?.context ?? {}, replaces: seen?.texts ?? [] };
    }
    const context = random.chance(contextShare) ? memory.get(this.#planned.key)?.context : null;
    return context ? { context } : {};
  }

  /**
   * Sometimes gives the write a TTL. The expiry is recorded as a delete that may happen at any later time.
   */
  #generateTtl(): { ttlMs?: number } {
    const { random, recorder, hasWriteOptions } = this.#context;
    if (this.#consistency === 'one' || !hasWriteOptions || !random.chance(ttlShare)) return {};
    recorder.begin({ ...this.#facts(), f: 'delete', input: null });
    return { ttlMs: random.between(1, ttlMsMax) };
  }

  #facts(): Pick<Recorded, 'planned' | 'client' | 'key' | 'consistency' | 'tick'> {
    const { id, client, key } = this.#planned;
    const consistency = this.#consistency;
    return { planned: id, client, key, consistency, tick: this.#context.now() };
  }
}

function seenIn({ value, version, siblings }: ReadResult): Seen {
  const index = value === null ? 0 : (version?.index ?? 0);
  const texts = (siblings ?? [{ value }]).flatMap((each) => textOf(each.value) ?? []);
  return { text: textOf(value), texts, index, context: version?.vector ?? null };
}

// Runs the client operations that use locks.
//
// `guarded`: takes a lock, reads a counter and writes it back, one higher, both with the lock's fence. Some
// holders disappear without releasing the lock, and write much later with their old token; so the counter
// is right only if fences protect it.

/** Share of the lock holders that disappear without releasing the lock. */
const vanishedShare = 0.3;
/** How long a lock holder that disappears stays away: long enough for the next holder to have started. */
const absenceMsMin = 5500;
const absenceMsMax = 11_000;
/** How long a holder that does not disappear usually waits between its read and its write. */
const holdMsUsual = 300;
const holdMsMax = 12_000;
const slowShare = 0.15;

async function runGuarded(
  planned: PlannedOperation,
  context: OperationContext,
  timeoutMs: number,
): Promise<void> {
  const { random, isRecovering, openDb } = context;
  const vanishes = !isRecovering() && random.chance(vanishedShare);
  const db = vanishes ? openDb() : context.db;
  try {
    const ttlMs = random.between(1000, 3000);
    const waitMs = isRecovering() ? Number.POSITIVE_INFINITY : timeoutMs;
    const lock = await db.lock(planned.key, { ttlMs, waitMs });
    const hold = context.recorder.beginHold(lock.lease, lock.lost, context.now);
    try {
      await increment(planned, { ...context, db }, { lock, timeoutMs, vanishes });
    } finally {
      if (!vanishes) {
        hold.end();
        await lock[Symbol.asyncDispose]();
      }
    }
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
  } finally {
    if (vanishes) await db.close();
  }
}

async function increment(
  planned: PlannedOperation,
  context: OperationContext,
  holder: { readonly lock: Lock; readonly timeoutMs: number; readonly vanishes: boolean },
): Promise<void> {
  const { db, recorder, random, sleep, now } = context;
  const { lock, timeoutMs, vanishes } = holder;
  const { id, client, key } = planned;
  const facts = { planned: id, client, key, consistency: 'quorum', tick: now() } as const;
  // The client itself refuses a lock object that was lost. Pass only the token, so that the nodes are tested.
  const options = { fence: { name: lock.name, token: lock.token }, timeoutMs };
  const read = recorder.begin({ ...facts, f: 'read', input: null });
  const before = textOf((await succeeds(recorder, read, () => db.get(key, options))).value);
  recorder.succeed(read, before);
  // Read a random key with the fence too, which may make its partition forget another lock's token.
  await db.get(pick(random, context.keys), options);
  let writer: Db = db;
  if (vanishes) {
    await db.close();
    await sleep(random.between(absenceMsMin, absenceMsMax));
    writer = context.db === db ? context.openDb() : context.db;
  } else if (!context.isRecovering())
    await sleep(random.between(0, random.chance(slowShare) ? holdMsMax : holdMsUsual));
  const written = recorder.begin({ ...facts, f: 'increment', input: 1 });
  const value = bytesOf(String(Number(before ?? 0) + 1));
  await succeeds(recorder, written, () => writer.put(key, value, options));
  recorder.succeed(written, null);
}

/** Sends the request. If it definitely failed, records the failure before rethrowing the error. */
async function succeeds<Result>(
  recorder: OperationContext['recorder'],
  recorded: Recorded,
  send: () => Promise<Result>,
): Promise<Result> {
  try {
    return await send();
  } catch (error) {
    if (error instanceof DsysError && error.outcome === 'failed') {
      recorder.fail(recorded, { failure: error.code, session: null });
    }
    throw error;
  }
}

// Runs one planned transaction, and records it for the checker of its class:
//
//   register, mixed   r1 m2 …  each key is read, or read and written        linearizable, key by key
//   append            a1 …     reads of lists and appends                    strict serializability
//   fields            w1 …     reads and writes, some without a transaction   strict serializability
//   bank              b1 …     transfers, and reads of all accounts          the total stays 0
//   fork              f17 …    each key is written once; several are read    no long fork
//
// The value of the plan has one letter for each key: r reads, w writes, a appends, t transfers.

/** What one step of a transaction read and wrote. `before` is null if it read nothing. */
interface Done {
  readonly key: string;
  readonly letter: string;
  readonly before: string | null;
  readonly after: string | null;
}

type Json = string | number | null | readonly Json[] | { readonly [name: string]: Json };

const models: Readonly<Partial<Record<KeyClass, TransactionModel>>> = {
  append: 'list-append',
  fields: 'rw-register',
  bank: 'bank',
  fork: 'long-fork',
};

/** Returns true when a retry may help. */
async function runTransaction(
  planned: PlannedOperation,
  context: OperationContext,
  options: { readonly timeoutMs: number; readonly consistency: 'quorum' },
): Promise<boolean> {
  const { db, recorder } = context;
  const call = recorder.nextRank();
  const keys = planned.key.split(' ');
  const run = new Steps(planned, keys);
  try {
    if (keys.length === 1 && classOf(keys[0] ?? '') in singles) await run.single(context, options);
    else await db.transaction((tx) => run.all(tx), { timeoutMs: options.timeoutMs });
    record(planned, context, { call, done: run.done, isKnown: true });
    return false;
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
    if (error.outcome === 'unknown')
      record(planned, context, { call, done: run.done, isKnown: false });
    return error.retryable && error.outcome === 'failed';
  }
}

/**
 * For these classes of keys, a planned transaction with only one step is sent as a plain read or write. This
 * tests conflicts between plain operations and transactions.
 */
const singles = { fields: true, fork: true } as const;

class Steps {
  /** The steps of the most recent attempt at the transaction. */
  done: Done[] = [];
  readonly #planned: PlannedOperation;
  readonly #keys: readonly string[];

  constructor(planned: PlannedOperation, keys: readonly string[]) {
    this.#planned = planned;
    this.#keys = keys;
  }

  async all(tx: Transaction): Promise<void> {
    this.done = [];
    for (const [at, key] of this.#keys.entries()) this.done.push(await this.#step(tx, key, at));
  }

  async single(
    { db }: OperationContext,
    options: { readonly timeoutMs: number; readonly consistency: 'quorum' },
  ): Promise<void> {
    const [key = ''] = this.#keys;
    const letter = this.#letter(0);
    const after = letter === 'w' ? this.#valueFor(key, 0) : null;
    this.done = [{ key, letter, before: null, after }];
    if (after !== null) await db.put(key, bytesOf(after), options);
    else {
      const { value } = await db.get(key, options);
      this.done = [{ key, letter, before: textOf(value), after }];
    }
  }

  async #step(tx: Transaction, key: string, at: number): Promise<Done> {
    const letter = this.#letter(at);
    const isBlind = letter === 'w' && classOf(key) in singles;
    const before = isBlind ? null : textOf((await tx.get(key)).value);
    if (letter === 'r') return { key, letter, before, after: null };
    const after = this.#after(key, at, before);
    tx.put(key, bytesOf(after));
    return { key, letter, before, after };
  }

  #after(key: string, at: number, before: string | null): string {
    const letter = this.#letter(at);
    if (letter === 'a') return `${before ?? ''}${this.#valueFor(key, at)},`;
    // A transfer moves the amount from the first account to the second.
    if (letter === 't')
      return String(Number(before ?? 0) + (at === 0 ? -1 : 1) * amountOf(this.#planned));
    return this.#valueFor(key, at);
  }

  #letter(at: number): string {
    return this.#planned.value?.[at] ?? 'r';
  }

  /** Returns a value that is unique in the run. */
  #valueFor(key: string, at: number): string {
    const number = 10 * this.#planned.id + at;
    return classOf(key) === 'register' || classOf(key) === 'mixed' ? `t${number}` : String(number);
  }
}

function amountOf({ id }: PlannedOperation): number {
  return 1 + (id % 5);
}

interface Outcome {
  readonly call: number;
  readonly done: readonly Done[];
  readonly isKnown: boolean;
}

function record(planned: PlannedOperation, context: OperationContext, outcome: Outcome): void {
  const { recorder } = context;
  const { call, done, isKnown } = outcome;
  const model = models[classOf(planned.key)];
  if (model === undefined) {
    recordKeys(planned, context, outcome);
    return;
  }
  const { f, input, output } = contentOf(planned, done);
  recorder.addTransaction({ model, client: planned.client, f, input, output, call, isKnown });
}

/** Records each step as a single-key operation that took effect between the transaction's call and return. */
function recordKeys(
  planned: PlannedOperation,
  { recorder, now }: OperationContext,
  { call, done, isKnown }: Outcome,
): void {
  const { id, client } = planned;
  for (const { key, before, after } of done) {
    if (after === null && !isKnown) continue;
    const input = after === null ? null : [before, after];
    const f = after === null ? 'read' : 'cas';
    const facts = { planned: id, client, key, consistency: 'quorum', tick: now() } as const;
    const recorded = recorder.begin({ ...facts, f, input }, call);
    if (isKnown) recorder.succeed(recorded, after === null ? before : null);
  }
}

function contentOf(
  { key }: PlannedOperation,
  done: readonly Done[],
): { readonly f: string; readonly input: Json; readonly output: Json } {
  switch (classOf(key)) {
    case 'bank': {
      const balances = Object.fromEntries(done.map((each) => [each.key, Number(each.before ?? 0)]));
      const isRead = done.every(({ letter }) => letter === 'r');
      return isRead
        ? { f: 'read', input: null, output: balances }
        : { f: 'transfer', input: key, output: null };
    }
    case 'fork': {
      const isRead = done.every(({ letter }) => letter === 'r');
      const steps = done.map((each) => [isRead ? 'r' : 'w', each.key, numberOf(each.before)]);
      return { f: isRead ? 'read' : 'write', input: steps, output: isRead ? steps : null };
    }
    default: {
      const steps = done.flatMap((each) => stepsOf(each));
      const asked = steps.map(([f = null, name = null, value = null]) =>
        f === 'r' ? [f, name, null] : [f, name, value],
      );
      return { f: 'txn', input: asked, output: steps };
    }
  }
}

function stepsOf({ key, letter, before, after }: Done): readonly (readonly Json[])[] {
  if (letter === 'a' || classOf(key) === 'append') {
    const list = (before ?? '')
      .split(',')
      .filter((each) => each !== '')
      .map(Number);
    const read = ['r', key, list];
    const last = (after ?? '').split(',').at(-2);
    return letter === 'a' ? [read, ['append', key, Number(last)]] : [read];
  }
  return letter === 'w' ? [['w', key, numberOf(after)]] : [['r', key, numberOf(before)]];
}

function numberOf(text: string | null): number | null {
  return text === null ? null : Number(text);
}
