// One simulated process of a user's program, from its start to its crash. Its code runs only in events of the
// scheduler, and everything that follows from such an event belongs to the same guest. The replaced
// functions of Node.js (runtime.ts) ask who calls them, and give each guest its own time and randomness.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Random } from '../../core/model/random.ts';
import { DsysError } from '../../foundation/errors.ts';
import { enterDispatchers } from './dispatchers.ts';
import { enterGlobals, type GlobalVariables } from './globals.ts';
import type { UseKind, UseLog } from './leftover-state.ts';
import type { Scheduler } from './scheduler.ts';
import { locationIn, stackHere } from './source-locations.ts';

export type ErrorEvent = 'uncaughtException' | 'unhandledRejection';

type ErrorTest = (error: unknown) => boolean;

/** Something that keeps a process alive, with the name that Node.js has for its type. */
export interface Resource {
  readonly type: string;
  readonly owner?: object;
}

/** Is told what becomes of one event that a guest has scheduled. */
export interface EventWatcher {
  onStart(): void;
  onCancel?(): void;
}

export interface GuestOptions {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly wallMs: () => number;
  readonly log: (line: string) => void;
  /** An exception or a rejection that the program has not handled. */
  readonly onError: (error: unknown, event: ErrorEvent) => void;
  /** It has used something that is not simulated. This counts even if the program catches the error. */
  readonly onRefusal: (error: DsysError) => void;
  /** Default: it uses those of the host. */
  readonly globals?: GlobalVariables;
  /** Nothing holds it any more, so a process would exit. It is called in an event of the guest. */
  readonly onIdle?: () => void;
  /** Of its run, to explain why two runs differ. */
  readonly uses?: UseLog;
  /** Before each of its events. */
  readonly onTurn?: () => void;
  /** Whenever one of its events is scheduled. */
  readonly onSchedule?: (ms: number) => EventWatcher;
  /** Before `onError`, and before a process can handle the error itself. */
  readonly onUncaught?: (error: unknown) => void;
  /** When the program sets a timer. */
  readonly onTimerSet?: (ms: number) => void;
  /** Before a timer of the program fires. It may pause or kill the guest. */
  readonly onTimer?: (ms: number) => void;
}

/** Within one event, time stands still. A program that looks this often waits for it to move. */
const clockReadsMax = 1_000_000;
/** Further immediates in a row take a millisecond each, so that a loop that polls lets time pass. */
const freeImmediates = 100;

const running = new AsyncLocalStorage<Guest | undefined>();

export function currentGuest(): Guest | undefined {
  return running.getStore();
}

/** For work that dsys does for a guest with the real functions of Node.js. */
export function outside<Result>(work: () => Result): Result {
  return running.run(undefined, work);
}

export class Guest {
  readonly random: Random;
  /** The time of day at its start. */
  readonly timeOrigin: number;
  readonly #options: GuestOptions;
  readonly #startMs: number;
  /** The events that became due in a pause; null: it is not paused. */
  #held: { readonly turn: () => void; readonly isTimer: boolean }[] | null = null;
  #isAlive = true;
  #clockReads = 0;
  #immediates = 0;
  #holds = 0;
  readonly #resources = new Map<() => void, Resource>();
  #isIdleCheckDue = false;
  readonly #undos: (() => void)[] = [];
  readonly #declined: { readonly refusal: DsysError; readonly hasCaused: ErrorTest }[] = [];

  constructor(options: GuestOptions) {
    this.random = options.random;
    this.timeOrigin = options.wallMs();
    this.#options = options;
    this.#startMs = options.scheduler.nowMs;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  get isHeld(): boolean {
    return this.#holds > 0;
  }

  /**
   * Keeps the process alive, as a referenced handle of Node.js does. Returns what releases it, which can be
   * called more than once.
   */
  hold(resource?: Resource): () => void {
    let isReleased = false;
    const release = (): void => {
      if (isReleased) return;
      isReleased = true;
      if (resource) this.#resources.delete(release);
      if (--this.#holds === 0) this.#checkIdle();
    };
    this.#holds += 1;
    if (resource) this.#resources.set(release, resource);
    return release;
  }

  get resources(): readonly Resource[] {
    return [...this.#resources.values()];
  }

  /** For dsys itself. It does not count as a look at the clock. */
  get ageMs(): number {
    return this.#options.scheduler.nowMs - this.#startMs;
  }

  uptimeMs(): number {
    this.#countClockRead();
    return this.ageMs;
  }

  wallMs(): number {
    this.#countClockRead();
    return Math.floor(this.#options.wallMs());
  }

  noteUse(kind: UseKind): void {
    this.#options.uses?.add(kind, this.#options.scheduler.nowMs);
  }

  log(line: string): void {
    if (this.#isAlive) this.#options.log(line);
  }

  /**
   * Runs code of the guest later, unless it has died by then. Returns what cancels it. It holds the guest
   * only if `ms` is 0.
   */
  after(ms: number, callback: () => void): () => void {
    let isCanceled = false;
    const release = ms === 0 ? this.hold() : undefined;
    const watcher = this.#options.onSchedule?.(ms);
    const turn = (): void => {
      if (this.#held !== null) this.#held.push({ turn, isTimer: ms > 0 });
      else if (!isCanceled) {
        release?.();
        watcher?.onStart();
        this.#turn(callback);
      }
    };
    const cancel = this.#options.scheduler.after(ms, turn);
    return () => {
      isCanceled = true;
      release?.();
      watcher?.onCancel?.();
      cancel();
    };
  }

  /** For a timeout that is no timer of the program, because it fires even when nothing waits any more. */
  noteTimeout(ms: number): void {
    this.#options.onTimerSet?.(ms);
  }

  /** Like `after`, for a timer that the program itself has set. */
  setTimer(ms: number, callback: () => void): () => void {
    this.#options.onTimerSet?.(ms);
    this.noteUse('timer');
    let cancel = this.after(ms, () => {
      outside(() => this.#options.onTimer?.(ms));
      if (this.#held === null) this.attempt(callback);
      else cancel = this.after(0, callback);
    });
    return () => cancel();
  }

  sleep(ms: number, resource?: Resource): Promise<void> {
    const release = this.hold(resource);
    return new Promise((resolve) => this.after(ms, () => resolve(release())));
  }

  /** For real work of Node.js. Simulated time stands still until it has ended. */
  waitFor<Result>(start: () => Promise<Result>): Promise<Result> {
    const work = outside(start);
    const ended = Promise.allSettled([work]);
    this.#options.scheduler.after(0, () => ended);
    return new Promise<void>((resolve) => this.soon(resolve)).then(() => work);
  }

  /** As `setImmediate`. */
  soon(callback: () => void): () => void {
    const inRow = this.#immediates + 1;
    return this.after(inRow > freeImmediates ? 1 : 0, () => {
      this.#immediates = inRow;
      callback();
    });
  }

  /** Runs code of the guest within its current event. */
  attempt(callback: () => void): void {
    try {
      if (this.#isAlive) callback();
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown, event: ErrorEvent = 'uncaughtException'): void {
    if (!this.#isAlive) return;
    outside(() => {
      this.#options.onUncaught?.(error);
      const declined = this.#declined.find(({ hasCaused }) => hasCaused(error));
      if (declined === undefined) this.#options.onError(error, event);
      else this.#options.onRefusal(declined.refusal);
    });
  }

  /** Ends the simulation. Returns the error for the caller of `what`. */
  refuse(what: string, hint: string): DsysError {
    return outside(() => {
      const error = refusalOf(what, hint);
      if (this.#isAlive) this.#options.onRefusal(error);
      return error;
    });
  }

  /** Like `refuse`, but the simulation ends only if the program later fails because of it. */
  decline(what: string, hint: string, hasCaused: ErrorTest): DsysError {
    const refusal = outside(() => refusalOf(what, hint));
    this.#declined.push({ refusal, hasCaused });
    return refusal;
  }

  pause(): void {
    this.#held ??= [];
  }

  /** Whether a real process sees its timers or its input first depends on where it was stopped. */
  resume(): void {
    const held = this.#held ?? [];
    if (this.random.chance(0.7)) held.sort((a, b) => Number(b.isTimer) - Number(a.isTimer));
    for (const { turn } of held) this.#options.scheduler.after(0, turn);
    this.#held = null;
  }

  /** What it waits for never happens, so no `finally` runs, as after SIGKILL. */
  kill(): void {
    this.#isAlive = false;
    for (const undo of this.#undos.splice(0).reverse()) outside(undo);
  }

  /** For a change to the real process, which must not outlive the guest. */
  atEnd(undo: () => void): void {
    this.#undos.push(undo);
    // The code of a guest that has crashed runs on to the end of its event.
    if (!this.#isAlive) this.kill();
  }

  #turn(callback: () => void): void {
    this.#clockReads = 0;
    this.#immediates = 0;
    enterGlobals(this.#options.globals);
    enterDispatchers(this, this.#options.globals !== undefined);
    this.#options.onTurn?.();
    running.run(this, () => this.attempt(callback));
  }

  /** In an event of its own, because the promises of the current one may hold the guest again. */
  #checkIdle(): void {
    const { onIdle, scheduler } = this.#options;
    if (onIdle === undefined || this.#isIdleCheckDue) return;
    const turn = (): void => {
      this.#isIdleCheckDue = this.#held !== null;
      if (this.#held !== null) this.#held.push({ turn, isTimer: false });
      else if (!this.isHeld) this.#turn(onIdle);
    };
    this.#isIdleCheckDue = true;
    scheduler.after(0, turn);
  }

  #countClockRead(): void {
    this.noteUse('clock');
    if (++this.#clockReads > clockReadsMax)
      throw this.refuse('a loop that waits for the clock', 'wait with a timer');
  }
}

function refusalOf(what: string, hint: string): DsysError {
  const place = locationIn(stackHere());
  const message = `${what} is not simulated${place === null ? '' : `, at ${place}`}`;
  return new DsysError({ code: 'not-simulated', message, hint, details: { call: what, place } });
}
