// Simulated time for the programs of users: a queue of events that happen one after the other. All ticks
// and promises of an event have run before the next one begins, so the order is the same in every run.

import { clearImmediate, setImmediate } from '../../foundation/real-time.ts';

interface ScheduledEvent {
  atMs: number;
  /** A sequence number that orders events with the same time. */
  readonly number: number;
  /** The callback, or null if the event was canceled. */
  event: (() => unknown) | null;
  owner: object | null;
}

const nothing = (): void => undefined;

export class Scheduler {
  /** A binary heap, the earliest first. */
  readonly #heap: ScheduledEvent[] = [];
  #made = 0;
  #nowMs = 0;
  #eventNumber = -1;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Identifies the event that is in progress, with the promises that it has settled. */
  get eventNumber(): number {
    return this.#eventNumber;
  }

  /** The time until the next event. */
  get freeMs(): number {
    this.#dropCanceled();
    return (this.#heap[0]?.atMs ?? Number.POSITIVE_INFINITY) - this.#nowMs;
  }

  /**
   * Schedules an event and returns a cancel function. If the event returns a promise, time stands still
   * until it settles.
   */
  after(ms: number, event: () => unknown, owner: object | null = null): () => void {
    const scheduled: ScheduledEvent = {
      atMs: this.#nowMs + ms,
      number: this.#made++,
      event,
      owner,
    };
    this.#push(scheduled);
    return () => {
      scheduled.event = null;
    };
  }

  /**
   * Lets go of the callbacks of a process that has died, which would keep all its modules in memory until
   * they are due. Their events stay in the queue and do nothing.
   */
  forget(owner: object): void {
    for (const scheduled of this.#heap) {
      if (scheduled.owner !== owner) continue;
      scheduled.owner = null;
      scheduled.event &&= nothing;
    }
  }

  /** Stops the clock for the pending timers of a process. Returns a function that lets them run on. */
  suspend(owner: object): () => void {
    const sinceMs = this.#nowMs;
    const suspended: ScheduledEvent[] = [];
    for (const scheduled of this.#heap.splice(0))
      if (scheduled.owner === owner && scheduled.atMs > sinceMs) suspended.push(scheduled);
      else this.#push(scheduled);
    return () => {
      for (const scheduled of suspended) {
        scheduled.atMs += this.#nowMs - sinceMs;
        this.#push(scheduled);
      }
    };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Lets time pass until `work` has settled, and returns its result. */
  run<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    work.then(end, end);
    return new Promise((resolve, reject) => {
      const step = (): void => {
        if (isOver) resolve(work);
        else this.#runNext(step, reject);
      };
      setImmediate(step);
    });
  }

  /**
   * Runs the next event, which always happens inside a real `setImmediate` callback. Afterwards Node.js runs
   * `nextTick` callbacks and then promise callbacks, as it does for a real event. If events ran inside a
   * promise callback instead, that order would be reversed.
   */
  #runNext(step: () => void, onError: (error: unknown) => void): void {
    // Schedule the next step before running the event, so that it inherits no async context that the event
    // enters.
    const next = setImmediate(step);
    try {
      this.#dropCanceled();
      const { atMs, number, event } = this.#pop();
      this.#nowMs = atMs;
      this.#eventNumber = number;
      const busy = event?.();
      if (!(busy instanceof Promise)) return;
      clearImmediate(next);
      busy.then(() => setImmediate(step), onError);
    } catch (error) {
      clearImmediate(next);
      onError(error);
    }
  }

  #dropCanceled(): void {
    while (this.#heap[0]?.event === null) this.#pop();
  }

  #push(scheduled: ScheduledEvent): void {
    const heap = this.#heap;
    let at = heap.length;
    for (let parent = (at - 1) >> 1; isBefore(scheduled, heap[parent]); parent = (at - 1) >> 1) {
      heap[at] = heap[parent] as ScheduledEvent;
      at = parent;
    }
    heap[at] = scheduled;
  }

  #pop(): ScheduledEvent {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined)
      throw new RangeError('nothing is left to happen');
    for (let at = 0; at < heap.length;) {
      const left = 2 * at + 1;
      const child = isBefore(heap[left + 1], heap[left]) ? left + 1 : left;
      const sinks = isBefore(heap[child], last);
      heap[at] = sinks ? (heap[child] as ScheduledEvent) : last;
      at = sinks ? child : heap.length;
    }
    return first;
  }
}

function isBefore(a: ScheduledEvent | undefined, b: ScheduledEvent | undefined): boolean {
  return a !== undefined && b !== undefined && (a.atMs - b.atMs || a.number - b.number) < 0;
}
