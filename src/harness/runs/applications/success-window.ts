// Decides from the outcomes of requests whether an application works: all requests of one window must
// succeed. The window begins with the first success. If a request fails in it, the application gets one more,
// at the deadline. With any number of tries, one that fails now and then would pass sooner or later.

export interface Outcome {
  readonly sentAtMs: number;
  /** Why the request has failed, or null if it has succeeded. */
  readonly failure: string | null;
}

export const windowMs = 10_000;
export const responseMsMax = 2000;

/**
 * If one in this many requests fails at random, one of two windows with `requests` each has no failure in at
 * most 5 % of the runs.
 */
export function missedOneIn(requests: number): number {
  return Math.max(1, Math.floor(requests / Math.log(2 / 0.05)));
}

export class SuccessWindow {
  /** The number of successes in the window. */
  successes = 0;
  readonly #deadlineMs: number;
  #opensAtMs = Number.NEGATIVE_INFINITY;
  #previousMs: number | null = null;
  #watchedMs = 0;
  #isSpoiled = false;

  /** Requests may fail until `deadlineMs`. */
  constructor(deadlineMs: number) {
    this.#deadlineMs = deadlineMs;
  }

  /** Takes the outcomes in the order of their requests. With `isStalled`, a failure may be the machine's. */
  add({ sentAtMs, failure }: Outcome, isStalled = false): 'works' | 'fails' | 'stalled' | 'open' {
    if (sentAtMs <= this.#opensAtMs) return 'open';
    if (failure !== null && sentAtMs <= this.#deadlineMs) {
      if (this.successes > 0) this.#opensAtMs = this.#deadlineMs;
      this.successes = 0;
      this.#watchedMs = 0;
      this.#previousMs = null;
      return 'open';
    }
    if (failure !== null && !isStalled) return 'fails';
    if (failure === null) this.successes += 1;
    else this.#isSpoiled = true;
    // A longer time without a request is a stall, in which nothing was watched.
    this.#watchedMs += Math.min(responseMsMax, sentAtMs - (this.#previousMs ?? sentAtMs));
    this.#previousMs = sentAtMs;
    if (this.#watchedMs < windowMs) return 'open';
    return this.#isSpoiled ? 'stalled' : 'works';
  }
}
