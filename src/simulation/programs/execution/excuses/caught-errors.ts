// A framework catches the errors of request handlers, so a failed assertion there never ends the process.
// This finds such bugs in the log and the responses of one process.
//
// A program may also catch and log an assertion on purpose, for example to repeat a request. So a bug that
// the user's own code logs counts only if its request gets a status of 500 or above. An assertion that is
// not logged counts only with the status 500, which is what frameworks send.

import type { ServerResponse } from 'node:http';
import { outside } from '../../../guest/guest.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';
import { framesIn, stackHere } from '../../../guest/source-locations.ts';
import { isFailedAssertion, isUsersBug } from './bugs.ts';
import { currentResponse } from './request-context.ts';

interface Suspect {
  readonly error: Error;
  readonly isLogged: boolean;
  readonly atMs: number;
  /** Null if its request is unknown. It then belongs to any response of the same millisecond. */
  readonly response: ServerResponse | null;
}

export class LoggedBugs {
  readonly #scheduler: Scheduler;
  readonly #isHitSince: (ms: number) => boolean;
  readonly #onBug: (error: Error) => void;
  #suspects: Suspect[] = [];
  #serverErrorMs = -1;

  constructor(
    scheduler: Scheduler,
    isHitSince: (ms: number) => boolean,
    onBug: (error: Error) => void,
  ) {
    this.#scheduler = scheduler;
    this.#isHitSince = isHitSince;
    this.#onBug = onBug;
  }

  /**
   * Handles an error that the program has logged. A failed assertion can always be a bug. Another error, such
   * as a TypeError, counts only right after a fault, because servers also log those for bad input.
   */
  onLog(error: Error, isAfterFault: boolean): void {
    if (!isAfterFault && !isFailedAssertion(error)) return;
    const isLoggedByUser = framesIn(stackHere()).some(({ owner }) => owner === 'user');
    const { response, atMs } = this.#add(error, true);
    const hasFailed = response === null ? this.#serverErrorMs === atMs : response.statusCode >= 500;
    if (!isLoggedByUser || hasFailed) this.#report(error);
  }

  onAssertion(error: Error): void {
    this.#add(error, false);
  }

  onServerError(sent: number): void {
    this.#serverErrorMs = this.#scheduler.nowMs;
    const bug = this.#remaining.findLast(({ error, isLogged, response }) => {
      const status = response?.statusCode ?? sent;
      return isLogged ? status >= 500 : status === 500 && isUsersBug(error);
    });
    if (bug !== undefined) this.#report(bug.error);
  }

  /** Once a fault has reached the process, a request may fail because of that instead of an earlier error. */
  get #remaining(): Suspect[] {
    return this.#suspects.filter(
      ({ atMs, response }) =>
        atMs === this.#scheduler.nowMs ||
        (response?.destroyed === false && !this.#isHitSince(atMs)),
    );
  }

  #add(error: Error, isLogged: boolean): Suspect {
    const response = currentResponse();
    const suspect = { error, isLogged, response, atMs: this.#scheduler.nowMs };
    const isOther = (each: Suspect) => each.response !== response || each.isLogged !== isLogged;
    this.#suspects = [suspect, ...this.#remaining.filter(isOther)];
    return suspect;
  }

  /** Reports the bug in a separate event, so that a process that is about to exit can do so first. */
  #report(error: Error): void {
    outside(() => this.#scheduler.after(0, () => this.#onBug(error)));
  }
}
