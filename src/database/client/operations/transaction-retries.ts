// The timeout of a transaction, and the waiting between its attempts. After a conflict, a transaction
// queues for its turn with the key (core/calls/reads.ts). Nodes without such queues respond at once; the
// transaction then waits for a random time, so that it does not collide with the same clients again.

import { limits } from '../../../core/model/limits.ts';
import type { AbortCause, ReadValue } from '../../../core/model/transaction.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { TransactionOptions } from '../api.ts';
import { onAbort } from '../dispatch/call.ts';
import { checkTimeout, expectKind, invalid, type Requests } from '../dispatch/requests.ts';

export const budgetMs = 5000;
const backoffMsMin = 20;
const backoffMsMax = 1000;

export class Retries {
  readonly options: TransactionOptions;
  readonly #requests: Requests;
  readonly #timeoutMs: number;
  readonly #deadline: number;
  #attempts = 0;
  #lastCause: AbortCause | null = null;

  constructor(requests: Requests, options: TransactionOptions) {
    this.options = options;
    this.#requests = requests;
    this.#timeoutMs = checkTimeout(options, budgetMs);
    this.#deadline = requests.platform.nowMs() + this.#timeoutMs;
  }

  get leftMs(): number {
    return Math.max(1, this.#deadline - this.#requests.platform.nowMs());
  }

  /** Throws if the deadline has passed. A commit that was sent now would end with an unknown outcome. */
  assertTime(): void {
    if (this.#requests.platform.nowMs() >= this.#deadline) throw endless(this.#timeoutMs);
  }

  /** Rejects when the time is over or the signal is aborted. */
  race<Value>(promise: Promise<Value>): Promise<Value> {
    const { signal } = this.options;
    return new Promise((resolve, reject) => {
      const stop = this.#requests.platform.startTimer(this.leftMs, () =>
        reject(endless(this.#timeoutMs)),
      );
      if (signal?.aborted) reject(interrupted());
      const stopListening = signal && onAbort(signal, () => reject(interrupted()));
      promise.then(resolve, reject).finally(() => {
        stop();
        stopListening?.();
      });
    });
  }

  /** Waits before the next attempt. If it has queued for a contended key, returns that key's value. */
  async next(why: AbortCause, writes: boolean): Promise<ReadValue | null> {
    if (why.reason === 'fenced') throw fenced(why);
    if (why.reason === 'too-large') throw tooLarge();
    this.#attempts += 1;
    this.#lastCause = why;
    const { attempts = Number.POSITIVE_INFINITY } = this.options;
    if (this.#attempts >= attempts) throw gaveUp(why, this.#attempts);
    const isContended = why.reason === 'changed' || why.reason === 'locked';
    const turn = isContended && writes && why.name !== '' ? await this.#turnWith(why.name) : null;
    if (turn === null) await this.#pause(why);
    return turn;
  }

  /** Each step of a later attempt gets only the time that is left, so its own timeout would mislead. */
  explain(error: unknown): unknown {
    const isTimeout = error instanceof DsysError && error.code === 'timeout';
    if (!isTimeout || this.#lastCause === null) return error;
    const late = `it did not commit within ${Math.round(this.#timeoutMs)} ms`;
    return error.with({
      message: `transaction: ${late}; ${describeCause(this.#lastCause)}`,
      hint: 'nothing was changed: try again, or allow more time',
    });
  }

  /**
   * Waits for this transaction's turn with the key, and returns its value. null if the nodes do not support
   * turns.
   */
  async #turnWith(key: string): Promise<ReadValue | null> {
    const { leftMs: timeoutMs } = this;
    const { fence, signal } = this.options;
    const options = { timeoutMs, ...(fence && { fence }), ...(signal && { signal }) };
    const operation = { kind: 'get', key, turn: true } as const;
    const read = expectKind(await this.#requests.run(operation, options, timeoutMs), 'read');
    return read.turn ? { ...read, key } : null;
  }

  async #pause(why: AbortCause): Promise<void> {
    const { platform } = this.#requests;
    const fullMs = Math.min(backoffMsMax, backoffMsMin * 2 ** (this.#attempts - 1));
    const delayMs = fullMs * (0.5 + platform.random() / 2);
    if (delayMs >= this.leftMs) throw gaveUp(why, this.#attempts);
    await this.race(this.#requests.sleep(delayMs));
  }
}

const causes: Readonly<Record<AbortCause['reason'], string>> = {
  changed: 'was changed by another client',
  locked: 'was in use by another transaction',
  fenced: 'is held by another client now',
  overloaded: 'a partition has too many open transactions',
  timeout: 'a partition did not answer in time',
  expired: 'the session has expired',
  'too-large': 'the values are too large',
};

function describeCause({ reason, name }: AbortCause): string {
  return name === '' ? causes[reason] : `${name} ${causes[reason]}`;
}

function gaveUp(why: AbortCause, attempts: number): DsysError {
  const when = attempts === 1 ? 'one attempt, in which' : `${attempts} attempts; in the last one,`;
  return new DsysError({
    code: 'transaction-aborted',
    message: `transaction: gave up after ${when} ${describeCause(why)}`,
    hint: 'nothing was changed: try again, or change fewer keys at once',
    details: { key: why.name, reason: why.reason },
  });
}

function tooLarge(): DsysError {
  const mebibytes = limits.transactionBytesMax / (1 << 20);
  return invalid(`the values of one batch can have ${mebibytes} MiB; read the keys one by one`);
}

function endless(timeoutMs: number): DsysError {
  return new DsysError({
    code: 'timeout',
    message: `transaction: the callback did not end within ${Math.round(timeoutMs)} ms`,
    hint: 'nothing was changed: allow more time with timeoutMs, and wait for nothing else inside',
  });
}

function interrupted(): DsysError {
  return new DsysError({
    code: 'interrupted',
    message: 'transaction: it was aborted by its AbortSignal',
    hint: 'nothing was changed',
  });
}

export function fenced({ name }: AbortCause): DsysError {
  return new DsysError({
    code: 'fenced',
    message: `transaction: another client has held the lock ${name} since`,
    hint: 'nothing was changed: take the lock again before you continue',
  });
}
