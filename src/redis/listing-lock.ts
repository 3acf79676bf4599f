// Keeps listings and writes apart. The store lists one partition after another, so a KEYS beside a RENAME
// could return both names or neither. As in Redis, writes therefore wait while all keys are listed.

import type { Deadline } from './deadline.ts';

export class ListingLock {
  /** The ends of the work that holds the lock (see `Deadline.endOf`). */
  readonly #shared = new Set<Promise<number>>();
  #exclusive: Promise<number> | null = null;

  /** Runs work that may write, beside other such work. */
  async shared<Result>(deadline: Deadline, work: () => Promise<Result>): Promise<Result> {
    while (this.#exclusive !== null) deadline.renew(await this.#exclusive);
    const result = work();
    const end = deadline.endOf(result);
    this.#shared.add(end);
    void end.then(() => this.#shared.delete(end));
    return result;
  }

  /** Runs work that lists all keys, while nothing else holds the lock. */
  async exclusive<Result>(deadline: Deadline, work: () => Promise<Result>): Promise<Result> {
    while (this.#exclusive !== null) deadline.renew(await this.#exclusive);
    const result = Promise.all(this.#shared).then((ends) => {
      for (const end of ends) deadline.renew(end);
      return work();
    });
    this.#exclusive = deadline.endOf(result).finally(() => {
      this.#exclusive = null;
    });
    return result;
  }
}
