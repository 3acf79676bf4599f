// Commands that have a key in common are carried out one after the other, and all others concurrently.
//
//   SET a 1 ──► done        GET a waits for SET a, so it finds its value.
//   GET a       └──► done   SET b waits for nobody.
//   SET b 2 ──► done

import { hadNoEffect, isOutage, NotSent } from './resp.ts';

const pausedMsMin = 500;

/** How long a command may go without any progress. */
const deadlineMs = 2000;

/**
 * The timeout of a command. It starts when the command arrives, and restarts whenever a command ahead of it
 * gets its response. So no command times out in a queue that moves, and all time out together if the
 * cluster is down.
 */
export class Deadline {
  #since = performance.now();

  get since(): number {
    return this.#since;
  }

  get leftMs(): number {
    return this.#since + deadlineMs - performance.now();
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
      return work({ timeoutMs: deadlineMs });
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

interface Work<Result> {
  readonly key: string;
  readonly deadline: Deadline;
  readonly run: () => Promise<Result>;
  /** Names a read. While it is waiting, later reads with the same name share its result. */
  readonly read?: string | null;
}

interface Entry {
  /** Resolves when the work has ended (see `Deadline.endOf`). */
  readonly end: Promise<number>;
  /** Set while this entry is a read that has not started, so that equal reads can share it. */
  waitingRead: { readonly name: string; readonly result: Promise<unknown> } | null;
}

export class KeyOrder {
  /** The latest work with each key. */
  readonly #latest = new Map<string, Entry>();
  /** The ends of unfinished work that `takeEnds` has not returned yet. */
  readonly #ends = new Set<Promise<number>>();

  get isIdle(): boolean {
    return this.#latest.size === 0;
  }

  /** Returns the promises of the unfinished work that was added since the last call. */
  takeEnds(): Promise<number>[] {
    const ends = [...this.#ends];
    this.#ends.clear();
    return ends;
  }

  run<Result>({ key, deadline, run, read = null }: Work<Result>): Promise<Result> {
    const before = this.#latest.get(key);
    if (before?.waitingRead?.name === read) return before.waitingRead.result as Promise<Result>;
    const result: Promise<Result> =
      before?.end.then((end) => {
        entry.waitingRead = null;
        deadline.renew(end);
        return run();
      }) ?? run();
    const waitingRead = before === undefined || read === null ? null : { name: read, result };
    const entry: Entry = { end: deadline.endOf(result), waitingRead };
    this.#latest.set(key, entry);
    this.#ends.add(entry.end);
    void entry.end.then(() => {
      this.#ends.delete(entry.end);
      if (this.#latest.get(key) === entry) this.#latest.delete(key);
    });
    return result;
  }
}
