// Simulated time for the programs of users: a queue of events that happen one after the other. All promises
// that an event settles have run before the next one begins, so the order is the same in every run.

import { setImmediate } from '../../foundation/real-time.ts';

interface ScheduledEvent {
  readonly atMs: number;
  /** Decides between events of the same time. */
  readonly number: number;
  /** null: it is canceled. */
  event: (() => unknown) | null;
}

export class Scheduler {
  /** A binary heap, the earliest first. */
  readonly #heap: ScheduledEvent[] = [];
  #made = 0;
  #nowMs = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The time until the next event. */
  get freeMs(): number {
    while (this.#heap[0]?.event === null) this.#pop();
    return (this.#heap[0]?.atMs ?? Number.POSITIVE_INFINITY) - this.#nowMs;
  }

  /** Returns what cancels it. If the event returns a promise, time stands still until that settles. */
  after(ms: number, event: () => unknown): () => void {
    const scheduled: ScheduledEvent = { atMs: this.#nowMs + ms, number: this.#made++, event };
    this.#push(scheduled);
    return () => {
      scheduled.event = null;
    };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Lets time pass until `work` has settled, and returns its result. */
  async run<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    work.then(end, end);
    await promisesDone();
    while (!isOver) {
      const { atMs, event } = this.#pop();
      if (event === null) continue;
      this.#nowMs = atMs;
      const busy = event();
      if (busy instanceof Promise) await busy;
      await promisesDone();
    }
    return work;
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
    const [first, last] = [heap[0], heap.pop()];
    if (first === undefined || last === undefined)
      throw new RangeError('nothing is left to happen');
    for (let at = 0; at < heap.length; ) {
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

/** Node.js runs an immediate only after all microtasks, and after it has reported unhandled rejections. */
function promisesDone(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
