// The events of a timeline in packed and numbered chunks. Every browser reads at its own pace, so a slow one
// costs no memory. Old chunks are dropped; the state of the cluster before the oldest one is kept.

import { ClusterState, eventsOfState } from '../../timeline/cluster-state.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { packEvents, unpackEvents } from '../../timeline/packed-events.ts';

export interface Chunk {
  readonly id: number;
  readonly text: string;
}

const chunkEvents = 2000;
const bytesMaxDefault = 64 << 20;
/** The most events to keep, which is as many as the page keeps. */
const eventsMax = 500_000;

export class History {
  readonly #bytesMax: number;
  #chunks: Chunk[] = [];
  #bytes = 0;
  #events = 0;
  /** The state of the cluster before the oldest chunk. */
  readonly #before = new ClusterState();
  #isComplete = false;
  #next = 1;
  #waiting: (() => void)[] = [];

  constructor(bytesMax = bytesMaxDefault) {
    this.#bytesMax = bytesMax;
  }

  add(events: readonly TimelineEvent[]): void {
    for (let at = 0; at < events.length; at += chunkEvents) {
      const text = packEvents(events.slice(at, at + chunkEvents));
      this.#chunks.push({ id: this.#next, text });
      this.#next += 1;
      this.#bytes += text.length;
    }
    this.#events += events.length;
    while ((this.#bytes > this.#bytesMax || this.#events > eventsMax) && this.#chunks.length > 1)
      this.#dropOldest();
    this.#wake();
  }

  /** Marks that no more events will come. */
  complete(): void {
    this.#isComplete = true;
    this.#wake();
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Returns the chunk after chunk `id`, or null if it does not exist yet or was dropped. */
  after(id: number): Chunk | null {
    return this.#chunks[id + 1 - this.#oldest] ?? null;
  }

  /** True if a reader that has seen chunk `id` can continue without a gap. */
  continuesFrom(id: number): boolean {
    return id >= this.#oldest - 1 && id < this.#next;
  }

  /** Where a new reader begins: the state before the oldest chunk. */
  get start(): Chunk {
    return { id: this.#oldest - 1, text: packEvents(eventsOfState(this.#before)) };
  }

  /** Resolves when something was added, or the signal aborts. */
  changed(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve();
      const wake = (): void => {
        signal.removeEventListener('abort', wake);
        this.#waiting = this.#waiting.filter((each) => each !== wake);
        resolve();
      };
      signal.addEventListener('abort', wake);
      this.#waiting.push(wake);
    });
  }

  get #oldest(): number {
    return this.#chunks[0]?.id ?? this.#next;
  }

  #dropOldest(): void {
    const chunk = this.#chunks.shift();
    if (chunk === undefined) return;
    this.#bytes -= chunk.text.length;
    const events = unpackEvents(chunk.text);
    this.#events -= events.length;
    for (const event of events) this.#before.apply(event);
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
  }
}
