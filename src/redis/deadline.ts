// How long the gateway waits for the cluster before a command fails.

import { hadNoEffect, isOutage, NotSent } from './resp.ts';

const pausedMsMin = 500;

/** How long a command may go without any progress. */
export const deadlineMs = 2000;

/**
 * The timeout of a command. It starts when the command arrives, and restarts whenever a command ahead of it
 * gets its response. So no command times out in a queue that moves, and all time out together if the
 * cluster is down.
 */
export class Deadline {
  /** More time for large work. Commands behind it do not inherit this. */
  extraMs = 0;
  #since = performance.now();

  get since(): number {
    return this.#since;
  }

  get leftMs(): number {
    return this.#since + deadlineMs + this.extraMs - performance.now();
  }

  renew(since: number): void {
    this.#since = Math.max(this.#since, since);
  }

  /**
   * Runs `work` with the remaining time as its timeout. If it fails long after the deadline, this process was
   * probably paused, and the cluster may be fine. In that case, work that had no effect is retried once.
   */
  async limit<Result>(work: (limit: TimeLimit) => Promise<Result>): Promise<Result> {
    try {
      const { leftMs } = this;
      if (leftMs <= 0) throw new NotSent();
      return await work({ timeoutMs: Math.ceil(leftMs) });
    } catch (cause) {
      if (this.leftMs > -pausedMsMin || !hadNoEffect(cause)) throw cause;
      this.renew(performance.now());
      return work({ timeoutMs: deadlineMs + this.extraMs });
    }
  }

  /**
   * Waits for `work` to end, and resolves to the time of the last progress. That is the current time, unless
   * `work` failed because the cluster was down.
   */
  endOf(work: Promise<unknown>): Promise<number> {
    return work.then(
      () => performance.now(),
      (cause) => (isOutage(cause) ? this.#since : performance.now()),
    );
  }
}

export interface TimeLimit {
  readonly timeoutMs: number;
}
