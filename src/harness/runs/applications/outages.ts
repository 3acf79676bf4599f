// Tells from the outcomes of requests when an application goes down, and when it works again.

import { formatDuration } from '../../../foundation/units.ts';
import type { Outcome } from './success-window.ts';

export type OutageEvent =
  | { readonly kind: 'down'; readonly reason: string }
  | { readonly kind: 'up'; readonly outageMs: number };

export class Outages {
  /** The longest outage that has ended, or 0 if there was none. */
  longestMs = 0;
  readonly #silenceMsMin: number;
  readonly #onEvent: (event: OutageEvent) => void;
  #succeededAtMs: number;
  /** While the application is down, only a request that was sent after this time shows that it is up. */
  #downSinceMs: number | null = null;

  /** A time of `silenceMsMin` without a success is an outage, even if no request has failed. */
  constructor(nowMs: number, silenceMsMin: number, onEvent: (event: OutageEvent) => void) {
    this.#succeededAtMs = nowMs;
    this.#silenceMsMin = silenceMsMin;
    this.#onEvent = onEvent;
  }

  /** Takes the outcomes in the order in which they arrive. */
  add({ sentAtMs, failure }: Outcome, nowMs: number): void {
    // A request from before the latest success says nothing about the present.
    if (failure !== null && sentAtMs >= this.#succeededAtMs) this.#goDown(failure, sentAtMs);
    if (failure !== null || sentAtMs < (this.#downSinceMs ?? sentAtMs)) return;
    if (this.#downSinceMs !== null) {
      const outageMs = nowMs - this.#succeededAtMs;
      this.longestMs = Math.max(this.longestMs, outageMs);
      this.#onEvent({ kind: 'up', outageMs });
    }
    this.#succeededAtMs = nowMs;
    this.#downSinceMs = null;
  }

  /** Call it often, because a request that hangs has no outcome. */
  checkSilence(nowMs: number): void {
    if (nowMs - this.#succeededAtMs < this.#silenceMsMin) return;
    const silence = formatDuration(this.#silenceMsMin);
    this.#goDown(`no request has succeeded for ${silence}`, Number.NEGATIVE_INFINITY);
  }

  #goDown(reason: string, sinceMs: number): void {
    if (this.#downSinceMs !== null) return;
    this.#downSinceMs = sinceMs;
    this.#onEvent({ kind: 'down', reason });
  }
}
