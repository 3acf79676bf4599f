// Decides from the outcomes of requests whether an application has stopped failing. A fixed number of
// successes in a row would not do: an application that fails now and then reaches it sooner or later.

export interface Outcome {
  readonly sentAtMs: number;
  /** Why the request has failed, or null if it has succeeded. */
  readonly failure: string | null;
}

/** Each streak that ends in a failure makes the next one need this many times its length. */
const growth = 5;

export class SuccessStreak {
  /** The number of successes since the latest failure. */
  length = 0;
  readonly #lengthMin: number;
  readonly #deadlineMs: number;
  #needed: number;

  /** Requests may fail until `deadlineMs`. The streak that follows may end later. */
  constructor(lengthMin: number, deadlineMs: number) {
    this.#lengthMin = lengthMin;
    this.#needed = lengthMin;
    this.#deadlineMs = deadlineMs;
  }

  /** Takes the outcomes in the order in which the requests were sent. */
  add({ sentAtMs, failure }: Outcome): 'works' | 'fails' | 'open' {
    if (failure === null) return ++this.length >= this.#needed ? 'works' : 'open';
    this.#needed = Math.max(this.#needed, growth * Math.min(this.length, this.#lengthMin));
    this.length = 0;
    return sentAtMs > this.#deadlineMs ? 'fails' : 'open';
  }
}
