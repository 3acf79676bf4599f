// The clients of a scenario: they read and write, hold locks, and have transactions that stay open while
// other steps happen.

import { assert } from '../../core/model/assert.ts';
import type { BatchOperation, Db, ReadOptions, ReadResult } from '../../database/client/api.ts';
import { type RecordedCall, recordedDb } from '../../database/client/recording-client.ts';
import { DsysError, type ErrorCode } from '../../foundation/errors.ts';
import { checkText } from '../checkers/check.ts';
import { formatHistory } from '../checkers/history/write-history.ts';
import { withFindings } from '../checkers/result.ts';
import {
  describeFailedReadBack,
  latestCalls,
  operationsOf,
  unreadKeys,
} from '../recordings/recorded-calls.ts';
import type { StoreUnderTest } from '../system-under-test.ts';
import type { Bindings } from './bindings.ts';
import type { Step, StepOf, StepResult } from './scenario.ts';

/** A short TTL, so that nobody waits long for a frozen lock holder. */
const lockTtlMs = 2000;
const lockWaitMs = 30_000;
const measuredWrites = 3;
/** `expect` compares the time of `measure` after it was rounded down to a multiple of this. */
const measuredStepMs = 100;
/** The check has no time limit, so that a seed gets the same verdict on every machine. */
const budget = { memoryBytesMax: 100_000_000, isOver: () => false };

/** The words that `expect` uses for errors. All other errors are `failed` or `unknown`. */
const failures: Readonly<Partial<Record<ErrorCode, string>>> = {
  unavailable: 'unavailable',
  timeout: 'unavailable',
  fenced: 'fenced',
  'condition-failed': 'conflict',
};

type Request = Exclude<StepOf<'call'>['verb'], 'check' | 'measure'>;

export class ScenarioClients {
  readonly #system: StoreUnderTest;
  readonly #bindings: Bindings;
  readonly #retryForMs: number;
  /** One client for each `via` node and each lock holder, so that none has seen what the others did. */
  readonly #clients = new Map<string, Promise<Db>>();
  /** What each open transaction has read and wants to write. */
  readonly #transactions = new Map<string, readonly BatchOperation[]>();

  readonly #calls: RecordedCall[] = [];

  constructor(system: StoreUnderTest, bindings: Bindings, retryForMs: number) {
    this.#system = system;
    this.#bindings = bindings;
    this.#retryForMs = retryForMs;
  }

  /**
   * Runs a client step, and returns a write's outcome or a read's value. `isComplete` means that only these
   * clients have ever written.
   */
  async call(step: StepOf<'call'>, isComplete: boolean): Promise<StepResult> {
    const { verb, options } = step;
    if (verb === 'check') return this.#check(isComplete);
    const via = options.via === undefined ? null : await this.#bindings.node(options.via);
    const client = via === null ? this.#system.db : await this.#clientOf(via);
    const db = this.#recorded(client, via ?? '');
    const how = { ...this.#optionsOf(step), ...(via !== null && { via }) };
    const asked = askedOf(step, how);
    try {
      if (verb === 'measure') return { asked, ...(await this.#measure(step.subject, db, how)) };
      return { asked, found: await this.#send({ ...step, verb }, db, how) };
    } catch (cause) {
      if (!(cause instanceof DsysError) || cause.code === 'unsupported') throw cause;
      const found = cause.outcome === 'unknown' ? 'unknown' : (failures[cause.code] ?? 'failed');
      const isUndecided = found === 'unavailable' || (found === 'unknown' && verb === 'put');
      // A failed read does not end the scenario, unless its step expects another result.
      return { asked, found, isUndecided, isFailure: verb !== 'get' && verb !== 'conflicts' };
    }
  }

  async #send(step: Step & { readonly verb: Request }, db: Db, how: ReadOptions): Promise<string> {
    const { verb, subject: key, options } = step;
    const { value = '1', ifVersion, in: transaction } = options;
    switch (verb) {
      case 'get': {
        const read = await db.get(key, how);
        const version = read.found ? (read.version?.index ?? 0) : 0;
        if (transaction !== undefined) this.#note(transaction, { check: key, version });
        return valuesOf(read);
      }
      case 'vector':
        return vectorOf(await db.get(key, how));
      case 'conflicts':
        return String((await db.conflicts({ ...how, key })).length);
      case 'put':
        if (transaction !== undefined) return this.#note(transaction, { put: key, value });
        return ok(db.put(key, value, { ...how, ...(ifVersion !== undefined && { ifVersion }) }));
      case 'del':
        return ok(db.del(key, how));
      case 'incr':
        return ok(db.incr(key, Number(value), how));
      case 'commit':
        return ok(db.batch(this.#transactions.get(step.subject) ?? [], how));
      case 'lock':
        return this.#lock(step);
      case 'freeze':
        // Closing the client stops the renewal of its lease without releasing the lock.
        return ok((await this.#clientOf(step.subject)).close());
    }
  }

  /** A busy machine only makes writes slower, so the fastest of several shows what the network costs. */
  async #measure(key: string, db: Db, how: ReadOptions): Promise<Omit<StepResult, 'asked'>> {
    let fastestMs = Number.POSITIVE_INFINITY;
    for (let number = 1; number <= measuredWrites; number++) {
      const startedAt = this.#system.nowMs();
      await db.put(key, String(number), how);
      fastestMs = Math.min(fastestMs, this.#system.nowMs() - startedAt);
    }
    const found = `${Math.floor(fastestMs / measuredStepMs) * measuredStepMs}ms`;
    return { found, shown: `a write takes ${Math.round(fastestMs)} ms` };
  }

  #recorded(db: Db, client: string): Db {
    return recordedDb(db, { client, write: (call) => void this.#calls.push(call) });
  }

  /**
   * Reads the written keys back, and returns those that are left. It stops at the first failure, because
   * each may take a whole timeout.
   */
  async #readBack(keys: readonly string[]): Promise<readonly string[]> {
    const db = this.#recorded(this.#system.db, '');
    for (const [at, key] of keys.entries())
      try {
        await db.get(key, { consistency: 'quorum' });
      } catch (cause) {
        if (!(cause instanceof DsysError)) throw cause;
        return keys.slice(at);
      }
    return [];
  }

  /** Checks the calls so far. They never overlap, so their positions serve as their times. */
  async #check(isComplete: boolean): Promise<StepResult> {
    const before = latestCalls(this.#calls);
    const failed = await this.#readBack(await this.#readBack(unreadKeys(before)));
    const calls = latestCalls(this.#calls).map((each, at) => ({
      ...each,
      call: 2 * at + 1,
      return: 2 * at + 2,
    }));
    const { operations } = operationsOf(calls, { startMicros: 0, driftMs: 0 });
    const history = formatHistory('intervals', operations, [], { isComplete });
    return checkSteps(history, describeFailedReadBack(before, failed));
  }

  #note(transaction: string, operation: BatchOperation): string {
    const before = this.#transactions.get(transaction) ?? [];
    this.#transactions.set(transaction, [...before, operation]);
    return 'noted';
  }

  async #lock(step: Step): Promise<string> {
    const db = await this.#clientOf(step.options.as ?? '');
    const { name, token } = await db.lock(step.subject, { ttlMs: lockTtlMs, waitMs: lockWaitMs });
    this.#bindings.remember(step, `${name}:${token}`);
    return 'ok';
  }

  #optionsOf({ options: { consistency, fence: holder, expect = [] } }: Step): ReadOptions {
    const [, name, token] = /^(.+):(\d+)$/s.exec(this.#bindings.recall(holder ?? '')) ?? [];
    const expectsResponse = !expect.includes('unknown') && !expect.includes('unavailable');
    return {
      ...(consistency !== undefined && { consistency }),
      ...(name !== undefined && { fence: { name, token: Number(token) } }),
      ...(this.#retryForMs > 0 && expectsResponse && { timeoutMs: this.#retryForMs }),
    };
  }

  #clientOf(name: string): Promise<Db> {
    const known = this.#clients.get(name) ?? this.#system.connect();
    this.#clients.set(name, known);
    return known;
  }
}

/** Implements the step `check`. */
export function checkSteps(history: string, failedReadBack: string | null = null): StepResult {
  const result = checkText(history, { model: 'register', budget });
  assert('verdict' in result, 'dsys can read its own histories');
  const { verdict, why, evidence } = withFindings(result, { doubt: failedReadBack });
  const found = { valid: 'ok', invalid: `that it is not linearizable: ${why}`, unknown: 'unknown' }[
    verdict
  ];
  const doubt = verdict === 'unknown' ? why : undefined;
  return {
    asked: 'check',
    found,
    isFailure: verdict !== 'valid',
    doubt,
    warnings: evidence.warnings,
  };
}

async function ok(work: Promise<unknown>): Promise<string> {
  await work;
  return 'ok';
}

/** For example `put cart = milk at level one through node2`. */
export function askedOf({ verb, subject, options }: Step, { via, fence }: ReadOptions): string {
  const { value, consistency, ifVersion, in: transaction, as: holder } = options;
  const parts = [
    transaction && `${transaction}:`,
    `${verb} ${subject}`,
    value !== undefined && `${verb === 'incr' ? 'by' : '='} ${value}`,
    ifVersion !== undefined &&
      (ifVersion === 0 ? 'if it is new' : `if its version is ${ifVersion}`),
    holder && `for ${holder}`,
    fence && `with token ${fence.token}`,
    consistency && `at level ${consistency}`,
    via && `through ${via}`,
  ];
  return parts.filter(Boolean).join(' ');
}

/** Siblings are sorted, and separated by " | ". */
function valuesOf({ text, siblings }: ReadResult): string {
  const texts = siblings?.map((each) => each.text) ?? [text];
  return texts.map(String).sort().join(' | ');
}

/** Formats a version vector, such as `[log 2, node1 1]`, without the storage ids in the writers' names. */
function vectorOf({ version }: ReadResult): string {
  const counts = Object.entries(version?.vector ?? {});
  const entries = counts.map(([writer, count]) => `${writer.split('@')[0]} ${count}`);
  return `[${entries.sort().join(', ')}]`;
}
