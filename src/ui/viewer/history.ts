// The events of a timeline in packed and numbered chunks. Every browser reads at its own pace, so a slow one
// costs no memory. Old chunks are dropped; the state of the cluster before the oldest one is kept.

import { ClusterState, eventsOfState } from '../../timeline/cluster-state.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { type EventUpdate, packEvents, unpackEvents } from '../../timeline/packed-events.ts';

interface Chunk {
  readonly id: number;
  readonly text: string;
}

const chunkEvents = 2000;
const bytesMaxDefault = 64 << 20;
/** The most events to keep, which is as many as the page keeps. */
const eventsMax = 500_000;
/** An update ends with the chunk that reaches this size. */
const updateBytes = 1 << 20;

export class History {
  readonly #bytesMax: number;
  #chunks: Chunk[] = [];
  #bytes = 0;
  #events = 0;
  /** The state of the cluster before the oldest chunk. */
  readonly #before = new ClusterState();
  #isComplete = false;
  #next = 1;
  readonly #waiting = new Set<() => void>();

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

  /** Returns an empty history, in which the readers of this one start over. */
  successor(): History {
    const next = new History(this.#bytesMax);
    next.#next = this.#next + 1;
    return next;
  }

  /**
   * Returns what follows chunk `seen`. A new reader, or one whose next chunk was dropped, starts over with
   * the state before the oldest chunk.
   */
  readAfter(seen: number): EventUpdate {
    const isRestart = !(seen >= this.#oldest - 1 && seen < this.#next);
    const chunks = isRestart ? [packEvents(eventsOfState(this.#before))] : [];
    let last = isRestart ? this.#oldest - 1 : seen;
    for (let bytes = 0; bytes < updateBytes; last += 1) {
      const chunk = this.#chunks[last + 1 - this.#oldest];
      if (chunk === undefined) break;
      chunks.push(chunk.text);
      bytes += chunk.text.length;
    }
    return { isRestart, chunks, last, isComplete: this.#isComplete && last === this.#next - 1 };
  }

  /** Resolves when there is something to read after chunk `seen`, or after the timeout. */
  async waitForNews(seen: number, timeoutMs: number): Promise<void> {
    if (seen !== this.#next - 1 || this.#isComplete) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, timeoutMs).unref();
      this.#waiting.add(wake);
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
