// What the faults of one run have done: which connections they have broken, and when they have made programs
// wait. From this, a process learns whether a fault explains one of its events.

import type { ObservedConnection } from '../../network/observer.ts';
import type { Scheduler } from '../../runtime/scheduler.ts';
import type { FaultName } from '../types.ts';

/** A time in which a fault has kept some work from making progress. */
export interface Delay {
  readonly fault: FaultName;
  /** The program that it has hit; empty for the cluster. */
  readonly program: string;
  readonly fromMs: number;
  untilMs: number;
}

/** After these, work is done again, so all the time that was spent on it before is lost too. */
const destructive: readonly FaultName[] = [
  'lose',
  'reset',
  'half-open',
  'refuse',
  'crash',
  'power-cut',
  'disk-full',
  'disk-error',
];

const outages: readonly FaultName[] = ['refuse', 'split', 'half-open', 'power-cut'];

/**
 * Work may be nearly as slow as its timeout, so even a short delay can explain one. But if a program has gone
 * on waiting for this many times as long as the delay, it waited for something that would never have come.
 */
const waitPerDelayMax = 20;

export class FaultHistory {
  readonly #scheduler: Scheduler;
  readonly #faults: Delay[] = [];
  /** The faults, and the waits that follow from them. */
  readonly #delays: Delay[] = [];
  readonly #broken = new Map<ObservedConnection, FaultName>();
  #healedMs = Number.POSITIVE_INFINITY;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** The latest fault that can have delayed or destroyed anything. */
  get latestFault(): FaultName | null {
    return this.#faults.at(-1)?.fault ?? null;
  }

  /** The latest fault that can keep a connection from being made, or from being kept alive. */
  get latestOutage(): FaultName | null {
    const outage = this.#faults.findLast(({ fault }) => outages.includes(fault));
    return outage?.fault ?? this.latestFault;
  }

  /** The latest fault of the cluster or of this client. Another client can only keep it from a lock. */
  latestFaultOfCall(program: string): FaultName | null {
    const own = this.#faults.findLast((delay) => [program, ''].includes(delay.program));
    return own?.fault ?? this.latestFault;
  }

  /** True once `heal()` has returned, unless the test has crashed something since then. */
  get isHealed(): boolean {
    return this.#scheduler.nowMs >= this.#healedMs;
  }

  /** A jump of the clock delays nothing, so it is not added. */
  addFault(fault: FaultName, program: string, durationMs: number): Delay | undefined {
    if (fault === 'skew') return undefined;
    const { nowMs } = this.#scheduler;
    const fromMs = destructive.includes(fault) ? 0 : nowMs;
    const delay = { fault, program, fromMs, untilMs: nowMs + durationMs };
    this.#delays.push(delay);
    this.#faults.push(delay);
    this.#healedMs = Number.POSITIVE_INFINITY;
    return delay;
  }

  /** For a wait that follows from a fault, such as the time until a retry. The caller may end it early. */
  addDelay(fault: FaultName, program: string, durationMs: number): Delay {
    const { nowMs } = this.#scheduler;
    const delay = { fault, program, fromMs: nowMs, untilMs: nowMs + durationMs };
    this.#delays.push(delay);
    return delay;
  }

  endDelay(delay: Delay | undefined, afterMs = 0): void {
    if (delay !== undefined)
      delay.untilMs = Math.min(delay.untilMs, this.#scheduler.nowMs + afterMs);
  }

  /** A client may still wait for its next attempt, so only the faults themselves end. */
  onFaultsEnded(): void {
    for (const delay of this.#faults) this.endDelay(delay);
  }

  onHealed(): void {
    this.#healedMs = Math.min(this.#healedMs, this.#scheduler.nowMs);
  }

  markBroken(connections: readonly ObservedConnection[], fault: FaultName): void {
    for (const connection of connections)
      if (!this.#broken.has(connection)) this.#broken.set(connection, fault);
  }

  /** null: if it ends, then because one of its programs wants that. */
  faultThatBroke(connection: ObservedConnection): FaultName | null {
    return this.#broken.get(connection) ?? (connection.wasRefused ? 'refuse' : null);
  }

  /** The fault that explains why something that began at `sinceMs` has not ended yet. */
  explainWait(sinceMs: number, counts: (delay: Delay) => boolean = () => true): FaultName | null {
    const { nowMs } = this.#scheduler;
    let delayedMs = 0;
    let last: Delay | undefined;
    for (const delay of this.#delays) {
      if (delay.untilMs <= sinceMs || !counts(delay)) continue;
      delayedMs += Math.min(delay.untilMs, nowMs) - Math.max(delay.fromMs, sinceMs);
      if (last === undefined || delay.untilMs >= last.untilMs) last = delay;
    }
    if (last === undefined) return null;
    return nowMs - last.untilMs < waitPerDelayMax * delayedMs ? last.fault : null;
  }

  /**
   * The fault that has broken a connection without telling this program, or without telling a client that
   * still waits for a response. That wait outlasts the fault.
   */
  explainSilence(program: string, sinceMs: number): FaultName | null {
    for (const [connection, fault] of this.#broken) {
      const { requests, responses } = connection.ends;
      const isOpen = (end: typeof requests, host: string) => host === program && !end.isOver;
      const isOwn = isOpen(requests, connection.hosts[0]) || isOpen(responses, connection.hosts[1]);
      if (requests.isClosed && responses.isClosed) this.#broken.delete(connection);
      else if (connection.unanswered.length > 0 || (isOwn && sinceMs < this.#healedMs))
        return fault;
    }
    return null;
  }
}
