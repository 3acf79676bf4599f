// Runs the system calls of one guest on its disk, synchronously or in simulated time, and reports them to
// the observer. Nothing takes effect after the guest has died.

import {
  type FileObserver,
  type FileOperation,
  type InjectedErrorCode,
  injectableErrors,
} from '../../verification/trace/file-operation.ts';
import type { Guest } from '../guest/guest.ts';
import { Errno, systemError, withCode } from './errors.ts';
import type { Steps, SystemCall } from './steps.ts';
import type { SystemCalls } from './system-calls.ts';

type Outcome = { readonly value: unknown } | { readonly error: unknown };

/**
 * The longest that an asynchronous call takes. The delay lets other events run, and concurrent calls finish
 * in any order.
 */
const callMsMax = 1;
const fsyncMsMax = 5;

const request = { type: 'FSReqCallback' };

export class Mount {
  readonly guest: Guest;
  readonly calls: SystemCalls;
  readonly #observer: FileObserver | undefined;
  #nowMs: number | null = null;

  constructor(guest: Guest, calls: SystemCalls, observer: FileObserver | undefined) {
    this.guest = guest;
    this.calls = calls;
    this.#observer = observer;
  }

  runSync<Result>(steps: Steps<Result>): Result {
    this.#expectAlive();
    let step = steps.next();
    while (!step.done) {
      const call = step.value;
      if (call instanceof Promise)
        throw withCode(
          new TypeError('a synchronous call cannot wait for a promise'),
          'ERR_INVALID_RETURN_VALUE',
        );
      const injected = this.#announce(call);
      this.#expectAlive();
      const outcome = this.#perform(call, injected);
      this.#expectAlive();
      step = resume(steps, outcome);
    }
    return step.value;
  }

  /** Runs synchronous work that uses the disk without system calls, and reports it as one operation. */
  observe<Result>(operation: FileOperation, work: () => Result): Result {
    let code: string | null = null;
    this.#expectAlive();
    this.#observer?.before(operation);
    this.#expectAlive();
    try {
      return work();
    } catch (error) {
      code = String(Object(error).errstr ?? Object(error).code ?? 'failed');
      throw error;
    } finally {
      if (this.guest.isAlive) this.#observer?.after(operation, code);
      this.#expectAlive();
    }
  }

  /** Throws at once if the arguments are invalid. The promise never settles if the guest dies. */
  runAsync<Result>(steps: Steps<Result>): Promise<Result> {
    return this.guest.isAlive ? this.#continue(steps, steps.next()) : new Promise(() => undefined);
  }

  async #continue<Result>(steps: Steps<Result>, first: ReturnType<Steps<Result>['next']>) {
    let step = first;
    if (step.done) await this.guest.sleep(0);
    while (!step.done) {
      const call = step.value;
      const outcome = await (call instanceof Promise ? outcomeOf(call) : this.#performLater(call));
      // Continue in a new event of the guest. The observer may have paused or killed the guest during the
      // call, and `sleep` returns only while the guest is running.
      await this.guest.sleep(0);
      step = resume(steps, outcome);
    }
    return step.value;
  }

  async #performLater(call: SystemCall): Promise<Outcome> {
    const injected = this.#announce(call);
    const isFsync = call.operation.method === 'fsync';
    const { random } = this.calls;
    const [msMin, msMax] = isFsync ? [1, fsyncMsMax] : [0, callMsMax];
    // Give unobserved calls, such as reads of real files, no random delay. A package may read a file only in
    // the first run and then cache it, and a delay would make that run differ from the others.
    await this.guest.sleep(call.isObserved ? random.between(msMin, msMax) : 0, request);
    return this.#perform(call, injected);
  }

  #announce({ operation, isObserved }: SystemCall): InjectedErrorCode | null {
    const code = isObserved && this.guest.isAlive ? this.#observer?.before(operation) : null;
    return code && injectableErrors(operation.method).includes(code) ? code : null;
  }

  #perform(call: SystemCall, injected: InjectedErrorCode | null): Outcome {
    const { operation, isObserved, failsAs } = call;
    let outcome: Outcome;
    let code: string | null = null;
    try {
      outcome = { value: call.run({ operation, nowMs: this.#now(), injected }) };
      if (operation.method === 'write' && outcome.value !== operation.bytes) {
        code = 'ENOSPC';
        Object.assign(operation, { written: outcome.value });
      }
    } catch (error) {
      if (!(error instanceof Errno)) return { error };
      outcome = { error: systemError(error, failsAs) };
      code = error.code;
    }
    if (isObserved) this.#observer?.after(operation, code);
    return outcome;
  }

  /**
   * Returns the time of day, cached until the next microtask. Without the cache, a long series of synchronous
   * file calls would read the guest's clock so often that it would be reported as a busy wait.
   */
  #now(): number {
    if (this.#nowMs !== null) return this.#nowMs;
    void Promise.resolve().then(() => {
      this.#nowMs = null;
    });
    this.#nowMs = this.guest.wallMs();
    return this.#nowMs;
  }

  /** Throws if the guest has died, because an exception is the only way to stop its synchronous code. */
  #expectAlive(): void {
    if (!this.guest.isAlive) throw new Error('the process has ended');
  }
}

function resume<Result>(steps: Steps<Result>, outcome: Outcome) {
  return 'error' in outcome ? steps.throw(outcome.error) : steps.next(outcome.value);
}

function outcomeOf(promise: Promise<unknown>): Promise<Outcome> {
  return promise.then(
    (value) => ({ value }),
    (error: unknown) => ({ error }),
  );
}
