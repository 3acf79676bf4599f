// `eventually` of `World`: waits until a condition is true. It has no deadline of its own. The watchdog ends
// a run that takes too long after its last fault, and the run then reports the condition that is still false.

import { inspect } from 'node:util';
import { wrongArgument } from '../../../foundation/input/arguments.ts';
import type { Location } from '../../../verification/trace/steps.ts';
import type { Guest } from '../../guest/guest.ts';
import { locationIn, traceHere } from '../../guest/source-locations.ts';
import { isMistake } from './excuses/bugs.ts';

/** A condition that has not been true yet. */
export interface OpenCondition {
  readonly program: string;
  readonly label: string;
  readonly location: Location;
  /** What its latest check has done, as the end of a sentence. */
  latestCheck: string;
}

const firstPauseMs = 10;
const pauseMsMax = 1000;

export class Conditions {
  readonly #open = new Map<OpenCondition, Promise<void>>();

  get firstOpen(): OpenCondition | undefined {
    return this.#open.keys().next().value;
  }

  /** Resolves when each condition has been true, or its program has crashed. */
  async untilAllClosed(): Promise<void> {
    while (this.#open.size > 0) await Promise.all(this.#open.values());
  }

  async waitFor(guest: Guest, program: string, label: string, check: () => unknown): Promise<void> {
    if (typeof label !== 'string') throw wrongArgument('the label', 'a string', label);
    if (typeof check !== 'function') throw wrongArgument('the condition', 'a function', check);
    const trace = traceHere();
    const location = () => locationIn(trace.stack ?? '');
    const condition = { program, label, location, latestCheck: 'has not returned' };
    const closed = Promise.withResolvers<void>();
    this.#open.set(condition, closed.promise);
    const close = (): void => {
      this.#open.delete(condition);
      closed.resolve();
    };
    guest.atEnd(close);
    try {
      for (
        let ms = firstPauseMs;
        !(await isTrue(condition, check));
        ms = Math.min(2 * ms, pauseMsMax)
      )
        await guest.sleep(ms);
    } finally {
      close();
    }
  }
}

/** An error counts as false, because a check may use a connection that a fault has broken. */
async function isTrue(condition: OpenCondition, check: () => unknown): Promise<boolean> {
  try {
    const result = await check();
    condition.latestCheck = `returns ${inspect(result)}`;
    return Boolean(result);
  } catch (error) {
    if (isMistake(error)) throw error;
    condition.latestCheck = `throws: ${Object(error).message ?? inspect(error)}`;
    return false;
  }
}
