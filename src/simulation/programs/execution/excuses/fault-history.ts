// What the faults of one run have done: which connections they have broken, and when they have made programs
// wait. From this, a process learns whether a fault explains one of its events.

import type { Scheduler } from '../../../guest/scheduler.ts';
import type { ObservedConnection } from '../../../network/observer.ts';
import type { FaultName } from '../../types.ts';

/** A period during which a fault kept some work from making progress. */
export interface Delay {
  readonly fault: FaultName;
  /** The program that the fault hit, or empty for the cluster. */
  readonly program: string;
  readonly fromMs: number;
  untilMs: number;
}

/** Faults that force work to be redone, so the time spent on it before the fault is lost too. */
const destructive: readonly FaultName[] = [
  'lose',
  'reset',
  'half-open',
  'refuse',
  'crash',
  'power-cut',
  'disk-full',
  'disk-error',
  'terminate',
  'http-error',
  'deploy',
];

const outages: readonly FaultName[] = ['refuse', 'split', 'half-open', 'power-cut'];

/**
 * Limits for how long a delay can be blamed for a wait. For example, a delay of 100 ms explains a timeout up
 * to 2 seconds after the delay has ended. A program that is still waiting after that would have been stuck
 * without the delay too.
 */
const waitPerDelayMax = 20;
/** Work that a fault has destroyed takes about as long again. */
const waitPerLostWorkMax = 2;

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

  /**
   * Returns the latest fault that hit the cluster or this program. If there is none, returns the latest fault
   * of any other program, because that program may hold a lock that this one needs.
   */
  latestFaultOfCall(program: string): FaultName | null {
    const own = this.#faults.findLast((delay) => [program, ''].includes(delay.program));
    return own?.fault ?? this.latestFault;
  }

  /** A message that arrives in pieces makes nothing fail, so it does not count. */
  hasFaultAfter(ms: number): boolean {
    return this.#faults.some(({ fault, untilMs }) => fault !== 'slice' && untilMs > ms);
  }

  /** True once `heal()` has returned, unless the test has crashed something since then. */
  get isHealed(): boolean {
    return this.#scheduler.nowMs >= this.#healedMs;
  }

  /** Records a fault and the delay that it causes. Clock skew delays nothing, so it is ignored. */
  addFault(fault: FaultName, program: string, durationMs: number): Delay | undefined {
    if (fault === 'skew') return undefined;
    const { nowMs } = this.#scheduler;
    const delay = { fault, program, fromMs: nowMs, untilMs: nowMs + durationMs };
    this.#delays.push(delay);
    this.#faults.push(delay);
    this.#healedMs = Number.POSITIVE_INFINITY;
    return delay;
  }

  /**
   * Records a wait that follows from a fault, such as the time until a retry. The caller may end it early.
   */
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

  /** Ends the delays of the faults themselves. Retry delays remain, because clients may still be waiting. */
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

  /** Returns the fault that broke the connection, or null if none did. */
  faultThatBroke(connection: ObservedConnection): FaultName | null {
    const known = this.#broken.get(connection) ?? (connection.wasRefused ? 'refuse' : null);
    // An end times out only while the network is cut. That also explains the reset which its peer gets later.
    const hasTimedOut = Object.values(connection.ends).some((end) => end.hasTimedOut);
    return known ?? (hasTimedOut ? this.latestOutage : null);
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
    const loss = this.#faults.findLast(
      (delay) => destructive.includes(delay.fault) && counts(delay),
    );
    const lostMs = Math.max(0, (loss?.fromMs ?? 0) - sinceMs);
    const waitMsMax = waitPerDelayMax * delayedMs + waitPerLostWorkMax * lostMs;
    return nowMs - last.untilMs < waitMsMax ? last.fault : null;
  }

  /**
   * Returns a fault that silently broke a connection: this program still has it open, or a request on it
   * still has no response. Waiting on such a connection can last longer than the fault.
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
