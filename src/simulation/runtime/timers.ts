// The timers of guests.

import { AsyncResource } from 'node:async_hooks';
import timers from 'node:timers';
import promises from 'node:timers/promises';
import type { Guest } from './guest.ts';
import { type AnyFunction, type Call, replace } from './replacement.ts';

export function replaceTimers(): void {
  for (const owner of [globalThis, timers])
    replace(owner, {
      setTimeout: ({ guest }, callback: unknown, ms: unknown, ...given: unknown[]) =>
        new Timer(guest, bound(callback, given), delayOf(ms), false),
      setInterval: ({ guest }, callback: unknown, ms: unknown, ...given: unknown[]) =>
        new Timer(guest, bound(callback, given), delayOf(ms), true),
      setImmediate: ({ guest }, callback: unknown, ...given: unknown[]) =>
        new Timer(guest, bound(callback, given), 0, false),
      clearTimeout: clear,
      clearInterval: clear,
      clearImmediate: clear,
    });
  replace(promises, {
    setTimeout: ({ guest }, ms: unknown, value: unknown, options?: Abortable) =>
      wait(guest, delayOf(ms), value, options),
    setImmediate: ({ guest }, value: unknown, options?: Abortable) =>
      wait(guest, 0, value, options),
    setInterval: beats,
  });
  replace(promises.scheduler, {
    wait: ({ guest }, ms: unknown, options?: Abortable) =>
      wait(guest, delayOf(ms), undefined, options),
    yield: ({ guest }) => wait(guest, 0, undefined),
  });
  replace(AbortSignal, { timeout });
}

/** The timers that a guest has turned into numbers. The number is the position, counted from 1. */
const numbered = new WeakMap<Guest, Timer[]>();

/** Has the methods of a Timeout of Node.js. */
class Timer {
  readonly #guest: Guest;
  readonly #callback: (timer: Timer) => void;
  /** 0: an immediate. */
  readonly #ms: number;
  readonly #repeats: boolean;
  /** null: it is cleared. */
  #cancel: (() => void) | null = () => undefined;
  #number: number | null = null;
  #hasRef = true;
  #isPending = false;
  #release: (() => void) | null = null;

  constructor(guest: Guest, callback: (timer: Timer) => void, ms: number, repeats: boolean) {
    this.#guest = guest;
    this.#callback = callback;
    this.#ms = ms;
    this.#repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    if (this.#cancel === null) return this;
    this.#cancel();
    const fire = (): void => {
      if (this.#repeats) this.refresh();
      else this.#setPending(false);
      this.#callback(this);
    };
    this.#cancel = this.#ms === 0 ? this.#guest.soon(fire) : this.#guest.setTimer(this.#ms, fire);
    return this.#setPending(true);
  }

  close(): this {
    this.#cancel?.();
    this.#cancel = null;
    return this.#setPending(false);
  }

  ref(): this {
    this.#hasRef = true;
    return this.#setPending(this.#isPending);
  }

  unref(): this {
    this.#hasRef = false;
    return this.#setPending(this.#isPending);
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [Symbol.toPrimitive](): number {
    const known = numbered.get(this.#guest) ?? [];
    numbered.set(this.#guest, known);
    this.#number ??= known.push(this);
    return this.#number;
  }

  /** It holds its guest while it is pending and referenced. */
  #setPending(isPending: boolean): this {
    this.#isPending = isPending;
    if (isPending && this.#hasRef) this.#release ??= this.#guest.hold();
    else {
      this.#release?.();
      this.#release = null;
    }
    return this;
  }
}

function clear({ guest, real }: Call, timer: unknown): void {
  if (timer instanceof Timer) timer.close();
  else if (typeof timer === 'object') real(timer);
  else numbered.get(guest)?.[Number(timer) - 1]?.close();
}

/** The callback keeps the context of the program's own AsyncLocalStorage. */
function bound(callback: unknown, given: readonly unknown[]): (timer: Timer) => void {
  if (typeof callback !== 'function') throw new TypeError('the callback must be a function');
  const context = new AsyncResource('SimulatedTimer');
  return (timer) => context.runInAsyncScope(callback as AnyFunction, timer, ...given);
}

/** Node.js takes everything that is not between 1 and 2^31 - 1 for 1. */
function delayOf(given: unknown): number {
  const ms = Math.trunc(Number(given));
  return ms >= 1 && ms < 2 ** 31 ? ms : 1;
}

interface Abortable {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

function wait(
  guest: Guest,
  ms: number,
  value: unknown,
  { signal, ref = true }: Abortable = {},
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const fire = (): void => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    };
    const timer = new Timer(guest, fire, ms, false);
    if (!ref) timer.unref();
    const abort = (): void => {
      timer.close();
      const error = new Error('The operation was aborted', { cause: signal?.reason });
      reject(Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }));
    };
    if (signal?.aborted) abort();
    else signal?.addEventListener('abort', abort, { once: true });
  });
}

/** The beats keep their pace while the consumer is busy. */
async function* beats({ guest }: Call, ms: unknown, value: unknown, options?: Abortable) {
  for (let dueMs = guest.uptimeMs() + delayOf(ms); ; dueMs += delayOf(ms))
    yield await wait(guest, Math.max(0, dueMs - guest.uptimeMs()), value, options);
}

function timeout({ guest }: Call, ms: unknown): AbortSignal {
  const controller = new AbortController();
  const reason = new DOMException('The operation was aborted due to timeout', 'TimeoutError');
  guest.noteTimeout(delayOf(ms));
  guest.after(delayOf(ms), () => controller.abort(reason));
  return controller.signal;
}
