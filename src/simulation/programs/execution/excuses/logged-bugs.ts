// A framework catches the errors of request handlers, so a failed assertion there never ends the process.
// This finds such bugs in the log and the responses of one process.
//
// A program may also catch and log an assertion on purpose, for example to repeat a request. So a bug that
// the user's own code logs counts only together with a response of status 500 or above. An assertion that is
// not logged counts only with the status 500, which is what frameworks send.

import { outside } from '../../../guest/guest.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';
import { framesIn, stackHere } from '../../../guest/source-locations.ts';
import { isFailedAssertion, isUsersBug } from './bugs.ts';

export class LoggedBugs {
  readonly #scheduler: Scheduler;
  readonly #onBug: (error: Error) => void;
  #latest: { readonly error: Error; readonly atMs: number } | null = null;
  #assertion: { readonly error: Error; readonly atMs: number } | null = null;
  #serverErrorMs = -1;

  constructor(scheduler: Scheduler, onBug: (error: Error) => void) {
    this.#scheduler = scheduler;
    this.#onBug = onBug;
  }

  /**
   * Handles an error that the program has logged. A failed assertion can always be a bug. Another error, such
   * as a TypeError, counts only right after a fault, because servers also log those for bad input.
   */
  onLog(error: Error, isAfterFault: boolean): void {
    if (!isAfterFault && !isFailedAssertion(error)) return;
    const { nowMs } = this.#scheduler;
    const isLoggedByUser = framesIn(stackHere()).some(({ owner }) => owner === 'user');
    this.#latest = { error, atMs: nowMs };
    if (!isLoggedByUser || this.#serverErrorMs === nowMs) this.#report(error);
  }

  onAssertion(error: Error): void {
    this.#assertion = { error, atMs: this.#scheduler.nowMs };
  }

  onServerError(status: number): void {
    this.#serverErrorMs = this.#scheduler.nowMs;
    const { error, atMs } = this.#assertion ?? {};
    if (error && status === 500 && atMs === this.#serverErrorMs && isUsersBug(error))
      this.#report(error);
    if (this.#latest?.atMs === this.#serverErrorMs) this.#report(this.#latest.error);
  }

  /** Reports the bug in a separate event, so that a process that is about to exit can do so first. */
  #report(error: Error): void {
    outside(() => this.#scheduler.after(0, () => this.#onBug(error)));
  }
}
