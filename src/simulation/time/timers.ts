// Replaces the timer functions, so that simulated programs get simulated time. A call with invalid arguments
// is passed to the original function, which then throws the usual error of Node.js.

import { AsyncResource } from 'node:async_hooks';
import { addAbortListener } from 'node:events';
import timers from 'node:timers';
import promises from 'node:timers/promises';
import type { Guest, Resource } from '../guest/guest.ts';
import { type AnyFunction, type Call, replace, replaceMethods } from '../guest/replacement.ts';

export function replaceTimers(): void {
  for (const owner of [globalThis, timers])
    replace(owner, {
      setTimeout: (call, callback: unknown, ms: unknown, ...given: unknown[]) =>
        new Timeout(call.guest, checked(call, callback), given, delayOf(ms), false),
      setInterval: (call, callback: unknown, ms: unknown, ...given: unknown[]) =>
        new Timeout(call.guest, checked(call, callback), given, delayOf(ms), true),
      setImmediate: (call, callback: unknown, ...given: unknown[]) =>
        new Immediate(call.guest, checked(call, callback), given),
      clearTimeout: clear,
      clearInterval: clear,
      clearImmediate: clearSoon,
    });
  replace(promises, {
    setTimeout: (call, ms: unknown, value: unknown, options?: Abortable) =>
      wait(call.guest, { ms, value, options }, () => call.real(ms, value, options)),
    setImmediate: (call, value: unknown, options?: Abortable) =>
      wait(call.guest, { value, options }, () => call.real(value, options)),
    setInterval: intervalTicks,
  });
  replaceMethods(promises.scheduler, {
    wait: ({ guest, real }, ms: unknown, options?: Abortable) =>
      wait(guest, { ms, options }, () => real(ms, options)),
    yield: ({ guest, real }) => wait(guest, {}, real),
  });
  replace(AbortSignal, { timeout });
}

export const delayMsMax = 2 ** 31 - 1;

/** The timers that a guest has converted to numbers. A timer's number is its position in the list, from 1. */
const numbered = new WeakMap<Guest, Timeout[]>();

const timeoutResource = { type: 'Timeout' };
const immediateResource = { type: 'Immediate' };
let firing: Timeout | null = null;

/** Returns the timer whose callback is running, if any, because Node.js still counts it as active. */
export function firingTimer(): readonly Resource[] {
  return firing?.hasRef() && !firing._destroyed && !firing.isPending ? [timeoutResource] : [];
}

/** Packages read the fields of Node's timers, so these classes have them too. */
abstract class Timer {
  _destroyed = false;
  readonly #guest: Guest;
  /** Runs the callback in the async context that set the timer, so AsyncLocalStorage works in it. */
  readonly #context = new AsyncResource('SimulatedTimer');
  #cancel: (() => void) | null = null;
  #hasRef = true;
  #release: (() => void) | null = null;

  constructor(guest: Guest) {
    this.#guest = guest;
  }

  ref(): this {
    this.#hasRef = true;
    return this.#updateHold();
  }

  unref(): this {
    // In Node.js, this method can be called on any object.
    if (!(#hasRef in this)) return this;
    this.#hasRef = false;
    return this.#updateHold();
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  close(): this {
    this._destroyed = true;
    return this.setPending(null);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  get isPending(): boolean {
    return this.#cancel !== null;
  }

  /** Cancels the timer's pending event, and stores the cancel function of the new one. */
  setPending(cancel: (() => void) | null): this {
    this.#cancel?.();
    this.#cancel = cancel;
    return this.#updateHold();
  }

  invoke(callback: AnyFunction | null, given: readonly unknown[] = []): void {
    if (!callback) return;
    // An exception is reported within the context, where a domain can catch it.
    const run = () => Reflect.apply(callback, this, given);
    this.#context.runInAsyncScope(this.#guest.attempt, this.#guest, run);
  }

  /** Keeps the guest alive while the timer is pending and referenced. */
  #updateHold(): this {
    const resource = this instanceof Timeout ? timeoutResource : immediateResource;
    if (this.isPending && this.#hasRef) this.#release ??= this.#guest.hold(resource);
    else {
      this.#release?.();
      this.#release = null;
    }
    return this;
  }
}

export class Timeout extends Timer {
  /** The delay, or -1 once the timer is cleared. */
  _idleTimeout: number;
  _idleStart = 0;
  _onTimeout: AnyFunction | null;
  _timerArgs: readonly unknown[] | undefined;
  _repeat: number | null;
  readonly #guest: Guest;
  #number: number | null = null;

  constructor(guest: Guest, callback: AnyFunction, given: unknown[], ms: number, repeats: boolean) {
    super(guest);
    this.#guest = guest;
    this._idleTimeout = ms;
    this._onTimeout = callback;
    this._timerArgs = given.length > 0 ? given : undefined;
    this._repeat = repeats ? ms : null;
    this.refresh();
  }

  refresh(): this {
    if (this._idleTimeout < 0) return this;
    this._destroyed = false;
    this._idleStart = this.#guest.ageMs;
    return this.setPending(this.#guest.setTimer(Math.trunc(this._idleTimeout), () => this.#fire()));
  }

  override close(): this {
    if (!this._destroyed) this._idleTimeout = -1;
    this._onTimeout = null;
    return super.close();
  }

  [Symbol.toPrimitive](): number {
    const known = numbered.get(this.#guest) ?? [];
    numbered.set(this.#guest, known);
    this.#number ??= known.push(this);
    return this.#number;
  }

  #fire(): void {
    this.setPending(null);
    firing = this;
    this.invoke(this._onTimeout, this._timerArgs);
    firing = null;
    if (this._repeat && this._onTimeout && this._idleTimeout >= 0) {
      this._idleTimeout = this._repeat;
      this.refresh();
    } else if (!this.isPending) this._destroyed = true;
  }
}

class Immediate extends Timer {
  _onImmediate: AnyFunction | null;

  constructor(guest: Guest, callback: AnyFunction, given: readonly unknown[]) {
    super(guest);
    this._onImmediate = callback;
    const fire = (): void => {
      // Skip an unreferenced immediate if nothing else keeps the process alive, because Node.js would exit
      // first.
      if (!this.hasRef() && !guest.isHeld) return void this.close();
      const latest = this._onImmediate;
      this.close().invoke(latest, given);
    };
    this.setPending(guest.soon(fire));
  }

  override hasRef(): boolean {
    return !this._destroyed && super.hasRef();
  }

  override close(): this {
    this._onImmediate = null;
    return super.close();
  }
}

/**
 * Starts a simulated timeout for dsys's own use, because a program may delete or replace the global
 * functions.
 */
export function startTimeout(guest: Guest, ms: number, callback: () => void): Timeout {
  return new Timeout(guest, callback, [], Math.max(ms, 1), false);
}

function clear({ guest, real }: Call, timer: unknown): void {
  if (timer instanceof Timer) timer.close();
  else if (typeof timer === 'object') real(timer);
  else numbered.get(guest)?.[Number(timer) - 1]?.close();
}

/**
 * Implements `clearImmediate`. Anything that is not an immediate is ignored. The real function would lower
 * Node's count of pending immediates anyway, and the scheduler's own immediate would then never run.
 */
function clearSoon({ real }: Call, timer: unknown): void {
  if (timer instanceof Timer) timer.close();
  else if ('_onImmediate' in Object(timer)) real(timer);
}

function checked({ real }: Call, callback: unknown): AnyFunction {
  if (typeof callback !== 'function') real(callback);
  return callback as AnyFunction;
}

/** Normalizes a delay. As in Node.js, anything outside 1 to 2^31 - 1 becomes 1. */
function delayOf(given: unknown): number {
  const ms = Number(given);
  if (ms > delayMsMax) warnOfOverflow(ms, 'Timeout duration was set to 1.');
  return ms >= 1 && ms <= delayMsMax ? ms : 1;
}

export function warnOfOverflow(ms: number, consequence: string): void {
  const message = `${ms} does not fit into a 32-bit signed integer.\n${consequence}`;
  process.emitWarning(message, 'TimeoutOverflowWarning');
}

interface Abortable {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

interface Wait {
  /** The delay. Absent for an immediate. */
  readonly ms?: unknown;
  readonly value?: unknown;
  readonly options?: Abortable | undefined;
}

/** Whether the real function would reject its arguments, or find the signal aborted. */
function failsAtOnce({ ms, options = {} }: Wait): boolean {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) return true;
  const { signal, ref = true } = options;
  if (signal !== undefined && (!('aborted' in Object(signal)) || signal.aborted)) return true;
  return typeof ref !== 'boolean' || (ms !== undefined && typeof ms !== 'number');
}

/** Implements the waits of `timers/promises`. `fail` calls the real function to get its error. */
function wait(guest: Guest, wanted: Wait, fail: () => unknown): unknown {
  if (failsAtOnce(wanted)) return fail();
  const { signal, ref = true } = wanted.options ?? {};
  return new Promise((resolve) => {
    const fire = (): void => {
      listener?.[Symbol.dispose]();
      resolve(wanted.value);
    };
    const timer =
      'ms' in wanted
        ? new Timeout(guest, fire, [], delayOf(wanted.ms), false)
        : new Immediate(guest, fire, []);
    if (!ref) timer.unref();
    const abort = (): void => {
      timer.close();
      resolve(fail());
    };
    const listener = signal && addAbortListener(signal, abort);
  });
}

/** Implements `setInterval` of `timers/promises`. The ticks keep their pace while the consumer is busy. */
async function* intervalTicks(
  { guest, real }: Call,
  ms: unknown,
  value: unknown,
  options?: Abortable,
) {
  const fail = () => (real(ms, value, options) as AsyncGenerator).next();
  if (failsAtOnce({ ms, options })) await fail();
  const intervalMs = Math.trunc(delayOf(ms));
  for (let dueMs = guest.uptimeMs() + intervalMs; ; dueMs += intervalMs) {
    const leftMs = dueMs - guest.uptimeMs();
    yield await wait(guest, { value, options, ...(leftMs > 0 && { ms: leftMs }) }, fail);
  }
}

function timeout({ guest, real }: Call, ms: unknown): unknown {
  if (typeof ms !== 'number' || ms !== ms >>> 0) return real(ms);
  const controller = new AbortController();
  const reason = new DOMException('The operation was aborted due to timeout', 'TimeoutError');
  const delayMs = delayOf(ms);
  guest.noteTimeout(delayMs);
  guest.after(delayMs, () => controller.abort(reason));
  return controller.signal;
}
