// Decides when a run has taken too long. The time counts from the end of the last fault, and time that is
// skipped does not count at all.

import { shortened } from '../../../foundation/phrases.ts';
import { timeOf } from '../../../foundation/units.ts';
import { formatProgramEvent } from '../../../verification/trace/format-step.ts';
import type { Step } from '../../../verification/trace/steps.ts';
import type { Scheduler } from '../../guest/scheduler.ts';

export interface WatchdogOptions {
  readonly scheduler: Scheduler;
  readonly timeMs: number;
  /** Called when the faults have kept the programs busy for too long and must be ended. */
  readonly onLongFaults: () => void;
  /** `what` completes the sentence "the test …". */
  readonly onHang: (what: string) => void;
}

const stepsMax = 200_000;
/** Limits on the time and steps under faults, which bound the cost of a long fault while a program polls. */
const faultyMsMax = 120_000;
const faultyStepsMax = 5000;
const repeatsMin = 20;
const checkMs = 1000;

export class Watchdog {
  readonly #options: WatchdogOptions;
  #faultsUntilMs = 0;
  #healthyMs = 0;
  #faultyMs = 0;
  #faultySteps = 0;
  #ownWaits = 0;
  #steps: readonly Step[] = [];

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** When the last fault so far ends, or has ended. */
  get faultsUntilMs(): number {
    return this.#faultsUntilMs;
  }

  onFault(durationMs: number): void {
    const { nowMs } = this.#options.scheduler;
    this.#faultsUntilMs = Math.max(this.#faultsUntilMs, nowMs + durationMs);
    this.#healthyMs = 0;
  }

  /** Does not count the time of `work`, which must have a limit of its own. */
  async without<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#ownWaits += 1;
    return work().finally(() => this.#ownWaits--);
  }

  onHeal(): void {
    this.#faultsUntilMs = Math.min(this.#faultsUntilMs, this.#options.scheduler.nowMs);
  }

  /** Called after each step, with all steps so far. */
  onStep(steps: readonly Step[]): void {
    this.#steps = steps;
    if (steps.length === stepsMax)
      this.#options.onHang(`has not ended after ${stepsMax} steps${loopIn(steps)}`);
    else if (this.#isFaulty && ++this.#faultySteps === faultyStepsMax) this.#options.onLongFaults();
  }

  /** Called as time passes. `isDeserted` is true if no program has anything left to wait for. */
  onTimePassed(ms: number, isDeserted: boolean): void {
    const { timeMs, onLongFaults, onHang } = this.#options;
    if (this.#ownWaits > 0) return;
    if (this.#isFaulty) this.#faultyMs += ms;
    else this.#healthyMs += ms;
    if (isDeserted) onHang('waits for a promise that nothing in the simulation will settle');
    else if (this.#healthyMs > timeMs) {
      const time = `${timeOf(timeMs)} of simulated time (timeMs, without long sleeps)`;
      onHang(`has not ended after ${time}${loopIn(this.#steps)}`);
    } else if (this.#isFaulty && this.#faultyMs > faultyMsMax) onLongFaults();
  }

  /**
   * Calls `onTimePassed` periodically. This is for runs without a cluster; in the others, the cluster's ticks
   * do it. If all programs sleep for a long time, that counts as only one interval.
   */
  checkRegularly(): void {
    const { scheduler, timeMs } = this.#options;
    const intervalMs = Math.min(checkMs, timeMs);
    const check = (): void => {
      const { freeMs } = scheduler;
      const isDeserted = freeMs === Number.POSITIVE_INFINITY;
      this.onTimePassed(intervalMs, isDeserted);
      scheduler.after(isDeserted ? intervalMs : Math.max(intervalMs, freeMs), check);
    };
    scheduler.after(intervalMs, check);
  }

  get #isFaulty(): boolean {
    return this.#options.scheduler.nowMs < this.#faultsUntilMs;
  }
}

/**
 * Describes the loop that the latest steps show, as a clause for the error message. Empty if there is none.
 */
export function loopIn(steps: readonly Step[]): string {
  const counts = new Map<string, number>();
  for (const { who, event } of steps.slice(-1000).filter((step) => step.event.kind !== 'log')) {
    const text = shortened(`${who} ${formatProgramEvent(event, 'trace')}`, 100);
    counts.set(text, (counts.get(text) ?? 0) + 1);
  }
  const [[text, count] = ['', 0]] = [...counts].sort(([, a], [, b]) => b - a);
  return count < repeatsMin ? '' : `; it keeps repeating: ${text}`;
}
