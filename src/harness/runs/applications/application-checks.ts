// Sends the `ready` request of an application again and again, at a pace that the application can keep up
// with. The outcomes show its outages, and whether it has recovered.

import { pause, type WaitLimit, waitUntil } from '../../../cluster/wait-until.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { formatDuration } from '../../../foundation/units.ts';
import { Stalls } from '../stalls.ts';
import { type OutageEvent, Outages } from './outages.ts';
import { type Outcome, responseMsMax, SuccessWindow, windowMs } from './success-window.ts';

export type ApplicationEvent = OutageEvent & { readonly node: string };

export interface CheckedApplication {
  readonly node: string;
  /** The `HOST:PORT` at which the application itself listens. */
  readonly address: string;
  readonly path: string;
  /** The most requests per second. */
  readonly rate: number;
}

/** Whether an application has stopped failing. */
export interface Recovery {
  /** Why it has not, or null. */
  readonly failure: string | null;
  /** How many requests have succeeded in the window, if none has failed. */
  readonly successes: number;
  /** True if requests have failed, but only around stalls of dsys itself. */
  readonly isStalled: boolean;
}

export const applicationRateDefault = 100;
const tickMsMax = 10;
const outageMsMin = 1000;
/**
 * Now and then, several requests are sent at once. A pool then has more than one connection, so that a fault
 * breaks idle ones too, and a later burst uses them. A burst must fit into `rateMs` at the highest rate, and
 * an application that serves its requests one by one must be able to answer it within `workMs`.
 */
const bursts = { everyTurns: 50, size: 10, rateMs: 100, workMs: 1000 };
const warmUpRequests = 10;
const tooManyRequests = 429;

export class ApplicationChecks {
  readonly node: string;
  /** Such as `GET /health`. */
  readonly request: string;
  readonly outcomes = { ok: 0, fail: 0 };
  readonly #url: string;
  readonly #everyMs: number;
  readonly #onEvent: (event: ApplicationEvent) => void;
  /** How long a request takes without faults. */
  #usualMs = 0;
  #outages: Outages | undefined;
  /** Gets each outcome in the order in which the requests were sent. */
  #listener: ((outcome: Outcome) => void) | undefined;

  constructor(
    { node, address, path, rate }: CheckedApplication,
    onEvent: (event: ApplicationEvent) => void,
  ) {
    this.node = node;
    this.request = `GET ${path}`;
    this.#url = `http://${address}${path}`;
    this.#everyMs = 1000 / rate;
    this.#onEvent = onEvent;
  }

  /** The longest outage that has ended, or 0 if there was none. */
  get longestOutageMs(): number {
    return Math.round(this.#outages?.longestMs ?? 0);
  }

  get isDisturbed(): boolean {
    return this.outcomes.fail > 0 || this.longestOutageMs > 0;
  }

  /** Has the application refused the request because dsys sends too many? That is not its fault. */
  isRateLimit(failure: string | null): boolean {
    return failure === this.#answers(tooManyRequests);
  }

  /**
   * Sends requests one by one until a few succeed in a row, and measures them. The very first is often
   * slow, and is left out. Returns why the application does not work, or null.
   */
  async warmUp(limit: WaitLimit): Promise<string | null> {
    let failure: string | null = null;
    const ask = async (): Promise<true | null> => {
      failure = await this.#send();
      let totalMs = 0;
      for (let sent = 0; sent < warmUpRequests && failure === null; sent++) {
        if (limit.signal?.aborted) return true;
        await pause(this.#everyMs);
        const sentAtMs = monotonicMs();
        failure = await this.#send();
        totalMs += monotonicMs() - sentAtMs;
      }
      this.#usualMs = totalMs / warmUpRequests;
      return failure === null || this.isRateLimit(failure) || null;
    };
    await waitUntil({ ...limit, everyMs: this.#everyMs, ask });
    return failure;
  }

  /**
   * Sends requests until `signal` aborts, and then waits for their outcomes. A request waits for those
   * before it, or a slow application would collect a backlog. But it waits for only twice the usual time
   * for each that is pending, or one that hangs would make an outage look longer.
   */
  async repeat(signal: AbortSignal): Promise<void> {
    let inOrder = Promise.resolve();
    let pending = 0;
    let dueMs = 0;
    let sentAtMs = 0;
    for (let turn = 0; !signal.aborted; await pause(Math.min(tickMsMax, this.#everyMs))) {
      const nowMs = monotonicMs();
      this.#outages?.checkSilence(nowMs);
      if (nowMs < Math.max(dueMs, sentAtMs + 2 * this.#usualMs * pending)) continue;
      const count = turn++ % bursts.everyTurns === 0 ? this.#burstSize : 1;
      sentAtMs = nowMs;
      // A timer may fire up to a millisecond early.
      dueMs = nowMs + count * this.#everyMs - 1;
      for (let sent = 0; sent < count; sent++) {
        pending += 1;
        const outcome = this.#check(nowMs).finally(() => (pending -= 1));
        inOrder = inOrder.then(() => outcome).then((each) => this.#listener?.(each));
      }
    }
    await inOrder;
  }

  /** From now on, the outcomes are counted and the outages reported. */
  startCounting(): void {
    const silenceMsMin = Math.max(outageMsMin, 4 * this.#intervalMs);
    this.#outages = new Outages(monotonicMs(), silenceMsMin, (event) =>
      this.#onEvent({ ...event, node: this.node }),
    );
  }

  /**
   * Waits until requests have stopped failing, which must happen within the limit. Call it while `repeat`
   * runs. It gives up early if `isHopeless` says so of an outcome.
   */
  waitForRecovery(
    { timeoutMs, signal }: WaitLimit,
    isHopeless: (failure: string | null) => boolean,
  ): Promise<Recovery> {
    const beganMs = monotonicMs();
    const window = new SuccessWindow(beganMs + timeoutMs);
    const watch = (stalls: Stalls, resolve: (recovery: Recovery) => void): void => {
      this.#listener = (outcome) => {
        const { sentAtMs, failure } = outcome;
        // The application's own timeouts also expire in a stall, and a long one takes its time to recover.
        const isStalled =
          stalls.hasStalledSince(sentAtMs - responseMsMax) || stalls.totalMs > timeoutMs / 2;
        const state = sentAtMs < beganMs ? 'open' : window.add(outcome, isStalled);
        if (state === 'open' && !signal?.aborted && !isHopeless(failure)) return;
        this.#listener = undefined;
        const successes = state === 'works' ? window.successes : 0;
        resolve({ failure, successes, isStalled: state === 'stalled' });
      };
    };
    return Stalls.during((stalls) => new Promise((resolve) => watch(stalls, resolve)));
  }

  /**
   * Sends requests until one fails, because a cache may answer the first ones. It gives up after half a
   * window, since a longer cache could have answered a whole one. Returns the failure, or null.
   */
  findFailure(): Promise<string | null> {
    const timeoutMs = windowMs / 2;
    return waitUntil({ ask: () => this.#send(), everyMs: this.#everyMs, timeoutMs });
  }

  /** Sends one request. Returns why it has failed, or null if it has succeeded. */
  async #send(): Promise<string | null> {
    const signal = AbortSignal.timeout(responseMsMax);
    try {
      const response = await fetch(this.#url, { signal, redirect: 'manual' });
      await response.arrayBuffer();
      return response.ok ? null : this.#answers(response.status);
    } catch (cause) {
      if (signal.aborted)
        return `${this.request} gets no response within ${formatDuration(responseMsMax)}`;
      return `${this.request} fails: ${Object(Object(cause).cause).message ?? cause}`;
    }
  }

  /** The time between two requests while the application works. */
  get #intervalMs(): number {
    return Math.max(this.#everyMs, this.#usualMs);
  }

  get #burstSize(): number {
    const fitting = Math.min(bursts.rateMs / this.#everyMs, bursts.workMs / this.#usualMs);
    return Math.max(1, Math.min(bursts.size, Math.floor(fitting)));
  }

  #answers(status: number): string {
    return `${this.request} answers ${status}`;
  }

  async #check(sentAtMs: number): Promise<Outcome> {
    const outcome = { sentAtMs, failure: await this.#send() };
    if (this.#outages !== undefined) this.outcomes[outcome.failure === null ? 'ok' : 'fail'] += 1;
    this.#outages?.add(outcome, monotonicMs());
    return outcome;
  }
}
