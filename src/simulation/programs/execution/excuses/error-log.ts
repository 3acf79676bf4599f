// Remembers in which event a process has first seen each error. An error can be stored and thrown much later,
// and `main().catch(() => process.exit(1))` never throws it at all.
//
// Node.js has no hook for the creation of an error. So this watches the three ways in which errors travel:
// `emit('error')`, the reason of an abort, and promises. Only failed assertions are seen at their creation.

import { AssertionError } from 'node:assert';
import { EventEmitter } from 'node:events';
import { promiseHooks } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { currentGuest, type Guest, outside } from '../../../guest/guest.ts';
import { replace } from '../../../guest/replacement.ts';
import type { Cause } from './event-causes.ts';
import { responseOfEvent, whileHandling } from './request-context.ts';

export interface Sighting {
  readonly error: unknown;
  /** The cause of the event in which the error was first seen. */
  readonly cause: Cause | null;
  /** True if only a listener on `process` has caught the error. */
  readonly isUncaught?: boolean;
}

type Entry = Sighting | { readonly promise: Promise<unknown>; readonly cause: Cause | null };

/** The most entries in a log. Beyond that, the older half is dropped. */
const entriesMax = 50_000;

const logs = new WeakMap<Guest, ErrorLog>();

function logHere(): ErrorLog | undefined {
  const guest = currentGuest();
  return guest && logs.get(guest);
}

export class ErrorLog {
  readonly #causeNow: () => Cause | null;
  /** Called when an AssertionError is created, before it has its stack trace. */
  onAssertion = (_: Error): void => undefined;
  #guest: Guest | null = null;
  readonly #entries: Entry[] = [];
  #stopHook: (() => void) | null = null;

  constructor(causeNow: () => Cause | null) {
    this.#causeNow = causeNow;
  }

  attach(guest: Guest): void {
    this.#guest = guest;
    logs.set(guest, this);
  }

  add(error: unknown, isUncaught = false): void {
    this.#push({ error, cause: this.#causeNow(), isUncaught });
  }

  /** Starts watching promises. The hook slows down every promise, so it is enabled only after a fault. */
  watchPromises(): void {
    if (!this.#guest?.isAlive) return;
    const onSettled = (promise: Promise<unknown>): void => {
      if (currentGuest() === this.#guest) this.#push({ promise, cause: this.#causeNow() });
    };
    this.#stopHook ??= outside(() => promiseHooks.onSettled(onSettled)) as () => void;
  }

  ignorePromises(): void {
    this.#stopHook?.();
    this.#stopHook = null;
  }

  /**
   * Returns the errors that were seen, oldest first. Call this only after the process has ended: finding
   * rejected promises requires adding handlers, which would hide unhandled rejections.
   */
  async read(): Promise<readonly Sighting[]> {
    const sightings: (Sighting | undefined)[] = [];
    for (const [at, entry] of this.#entries.entries()) {
      if ('error' in entry) sightings[at] = entry;
      // Skip subclasses of Promise, whose `then` would run code of the program.
      else if (entry.promise.constructor.name === 'Promise')
        entry.promise.catch((error) => (sightings[at] = { error, cause: entry.cause }));
    }
    await undefined;
    return sightings.filter((sighting) => sighting !== undefined);
  }

  #push(entry: Entry): void {
    if (!this.#guest?.isAlive) return;
    if (this.#entries.push(entry) > entriesMax) this.#entries.splice(0, entriesMax / 2);
  }
}

/** Jest gives tests a copy of `process`, which gets no events. */
const realProcess: NodeJS.Process = runInThisContext('process');
let watchers = 0;
let stopWatching = (): void => undefined;

/** Runs `work` with the hooks installed that fill the error logs of processes. */
export async function withErrorLogs<Result>(work: () => Promise<Result>): Promise<Result> {
  if (watchers++ === 0) stopWatching = startWatching();
  try {
    return await work();
  } finally {
    if (--watchers === 0) stopWatching();
  }
}

function startWatching(): () => void {
  replace(AbortController.prototype, {
    abort({ self, real }, ...given: unknown[]) {
      real(...given);
      logHere()?.add((self as AbortController).signal.reason);
    },
  });
  // Use a plain wrapper instead of the usual proxy, because streams call `emit` all the time.
  const { emit } = EventEmitter.prototype;
  function watchedEmit(this: EventEmitter, ...given: Parameters<typeof emit>): boolean {
    if (given[0] === 'error') logHere()?.add(given[1]);
    const response = responseOfEvent(this, given);
    if (response === undefined) return Reflect.apply(emit, this, given);
    return whileHandling(response, () => Reflect.apply(emit, this, given));
  }
  EventEmitter.prototype.emit = watchedEmit;
  // `ErrorLog.read` adds handlers to promises that may already have been reported as unhandled rejections.
  // Node.js prints a warning for that unless `rejectionHandled` has a listener.
  const ignore = (): void => undefined;
  realProcess.on('rejectionHandled', ignore);
  const stopWatchingAssertions = watchAssertions();
  return () => {
    stopWatchingAssertions();
    realProcess.off('rejectionHandled', ignore);
    if (EventEmitter.prototype.emit === watchedEmit) EventEmitter.prototype.emit = emit;
  };
}

/** The constructor of AssertionError assigns this property, so a setter in its prototype sees each one. */
function watchAssertions(): () => void {
  const name = 'generatedMessage';
  function set(this: Error, value: unknown): void {
    Object.defineProperty(this, name, {
      value,
      writable: true,
      enumerable: true,
      configurable: true,
    });
    logHere()?.add(this);
    logHere()?.onAssertion(this);
  }
  Object.defineProperty(AssertionError.prototype, name, { set, configurable: true });
  return () => void Reflect.deleteProperty(AssertionError.prototype, name);
}
