// Sends the `ready` request of an application again and again, and measures for how long it does not succeed.
// Requests do not wait for each other, so one that hangs does not make an outage look longer.

import { monotonicMs } from '../../foundation/real-time.ts';
import { pause, type WaitLimit, waitUntil } from '../cluster/wait-until.ts';

export type ApplicationEvent =
  | { readonly kind: 'down'; readonly node: string; readonly reason: string }
  | { readonly kind: 'up'; readonly node: string; readonly outageMs: number };

export interface CheckedApplication {
  readonly node: string;
  /** The `HOST:PORT` at which the application itself listens. */
  readonly address: string;
  readonly path: string;
}

const everyMs = 10;
const responseMsMax = 2000;
/** A time without a success counts as an outage from this length on, even if no request has failed. */
const outageMsMin = 1000;
/** How many requests must succeed in a row. A pool may still have broken connections after the first. */
const streakMin = 50;
const warmUpRequests = 10;

export class ApplicationChecks {
  readonly node: string;
  /** Such as `GET /health`. */
  readonly request: string;
  readonly outcomes = { ok: 0, fail: 0 };
  /** Why the latest request that failed did so. */
  lastFailure: string | null = null;
  readonly #url: string;
  readonly #onEvent: (event: ApplicationEvent) => void;
  #succeededAtMs = 0;
  #longestOutageMs = 0;
  #isDown = false;
  #streak = 0;

  constructor(
    { node, address, path }: CheckedApplication,
    onEvent: (event: ApplicationEvent) => void,
  ) {
    this.node = node;
    this.request = `GET ${path}`;
    this.#url = `http://${address}${path}`;
    this.#onEvent = onEvent;
  }

  /** The longest outage that has ended, or 0 if there was none. */
  get longestOutageMs(): number {
    return Math.round(this.#longestOutageMs);
  }

  /** True if enough requests have succeeded since the last failure, and since `restartStreak`. */
  get works(): boolean {
    return this.#streak >= streakMin;
  }

  restartStreak(): void {
    this.#streak = 0;
  }

  /**
   * Sends requests, which are not counted, until a few succeed in a row. The first ones are often slow,
   * which must not look like an outage. Returns why the application does not work, or null.
   */
  async warmUp(limit: WaitLimit): Promise<string | null> {
    let failure: string | null = null;
    const ask = async (): Promise<true | null> => {
      failure = null;
      for (let sent = 0; sent < warmUpRequests && failure === null; sent++)
        failure = await this.send();
      return failure === null || null;
    };
    await waitUntil({ ...limit, everyMs, ask });
    return failure;
  }

  /** Sends requests until `signal` aborts, and then waits for their outcomes. */
  async repeat(signal: AbortSignal): Promise<void> {
    const pending = new Set<Promise<unknown>>();
    this.#succeededAtMs = monotonicMs();
    for (; !signal.aborted; await pause(everyMs)) {
      const check = this.#check().finally(() => pending.delete(check));
      pending.add(check);
    }
    await Promise.all(pending);
  }

  /** Sends one request. Returns why it has failed, or null if it has succeeded. */
  async send(): Promise<string | null> {
    const signal = AbortSignal.timeout(responseMsMax);
    try {
      const response = await fetch(this.#url, { signal, redirect: 'manual' });
      await response.arrayBuffer();
      return response.ok ? null : `${this.request} answers ${response.status}`;
    } catch (cause) {
      if (signal.aborted)
        return `${this.request} gets no response within ${responseMsMax / 1000} s`;
      return `${this.request} fails: ${Object(Object(cause).cause).message ?? cause}`;
    }
  }

  async #check(): Promise<void> {
    const sentAtMs = monotonicMs();
    const failure = await this.send();
    if (failure === null) this.#onSuccess();
    else this.#onFailure(failure, sentAtMs);
  }

  #onSuccess(): void {
    const outageMs = monotonicMs() - this.#succeededAtMs;
    if (this.#isDown || outageMs >= outageMsMin) {
      this.#longestOutageMs = Math.max(this.#longestOutageMs, outageMs);
      this.#onEvent({ kind: 'up', node: this.node, outageMs });
    }
    this.outcomes.ok += 1;
    this.#succeededAtMs = monotonicMs();
    this.#isDown = false;
    this.#streak += 1;
  }

  #onFailure(reason: string, sentAtMs: number): void {
    this.outcomes.fail += 1;
    this.lastFailure = reason;
    this.#streak = 0;
    // A request from before the latest success says nothing about the present.
    if (this.#isDown || sentAtMs < this.#succeededAtMs) return;
    this.#isDown = true;
    this.#onEvent({ kind: 'down', node: this.node, reason });
  }
}
