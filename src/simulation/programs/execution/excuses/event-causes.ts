// Follows which events of one process a fault has caused. An event has a cause if
//
//   - it tells the process of a connection, a call or a file operation that a fault has made fail,
//   - it is a timer that has expired while a fault delayed the programs, or
//   - an event with a cause has scheduled it, as when a socket closes or a client waits for its next attempt.
//
// A response ends such a chain, because what follows from it no longer follows from the fault.

import type { EventWatcher } from '../../../guest/guest.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';
import type { FaultName } from '../../types.ts';
import type { Delay, FaultHistory } from './fault-history.ts';

export interface Cause {
  readonly fault: FaultName;
  /** The resource that failed: a host, `disk` or `cluster`. Null if the cause is an expired timer. */
  readonly resource: string | null;
  /** True if the failure hit the process's own request, which it may therefore retry. */
  readonly isOwnRequest?: boolean;
  /** The port of `resource` that has refused a connection because its server does not listen. */
  readonly closedPort?: number;
  /** True if it is only known that the fault hit this start of a server. */
  readonly isFailedStart?: boolean;
}

/** How an event got its cause. */
interface Link {
  readonly cause: Cause;
  /** The number of timers in the chain from the failure to this event. */
  readonly timers: number;
}

interface Failure {
  readonly cause: Cause;
  readonly atMs: number;
  /** The retry delays that the process has started because of this failure. */
  readonly backoffs: Delay[];
}

interface EventCausesOptions {
  readonly program: string;
  readonly scheduler: Scheduler;
  readonly history: FaultHistory;
  /** Called in each event that was caused by a fault. */
  readonly onCause: (cause: Cause) => void;
  /** Called before each event that was not caused by a fault. */
  readonly onOtherEvent: () => void;
}

/**
 * A timer that is set in reaction to a fault also counts as caused by that fault. This limits the length of
 * such a chain of timers. Without a limit, a repeating timer would excuse errors forever.
 */
const timersMax = 3;

export class EventCauses {
  readonly #options: EventCausesOptions;
  /** The latest failure of each resource that the process has not used successfully since. */
  readonly #failures = new Map<string, Failure>();
  #link: Link | null = null;
  /** The event of the scheduler to which `#link` belongs. */
  #eventNumber = -1;
  #hasCommunicated = false;
  /** The cause of the latest timeout, until the process has sent or received something. */
  #timeout: Cause | null = null;

  constructor(options: EventCausesOptions) {
    this.#options = options;
  }

  /** The cause of the current event, or null if no fault caused it. */
  get current(): Cause | null {
    return this.#currentLink?.cause ?? null;
  }

  /** The latest failure since this time from which the process has not recovered. */
  unrecoveredSince(sinceMs: number): Cause | null {
    return [...this.#failures.values()].findLast(({ atMs }) => atMs >= sinceMs)?.cause ?? null;
  }

  /** Records a failure in the current event. `cause` is null if no fault explains it. */
  onFailure(cause: Cause | null): void {
    if (cause?.resource) {
      const backoffs = this.#failures.get(cause.resource)?.backoffs ?? [];
      this.#failures.delete(cause.resource);
      this.#failures.set(cause.resource, { cause, atMs: this.#options.scheduler.nowMs, backoffs });
    }
    this.#enter(cause && { cause, timers: 0 });
  }

  /**
   * Records that the process has contacted other programs or the cluster, so its timers may be waiting for
   * them.
   */
  onCommunication(): void {
    this.#hasCommunicated = true;
  }

  /**
   * Records the result of an operation on a shared disk. The process may be waiting for the other programs of
   * that disk. The result is also a response: what follows from it does not follow from an expired timer.
   */
  onSharedFile(): void {
    this.onCommunication();
    if (this.current?.resource === null) this.#link = null;
  }

  /** Records that the process has used this resource successfully again. */
  onRecovery(resource: string): void {
    for (const delay of this.#failures.get(resource)?.backoffs ?? [])
      this.#options.history.endDelay(delay);
    this.#failures.delete(resource);
    this.#timeout = null;
  }

  onResponse(resource: string): void {
    this.onRecovery(resource);
    this.#link = null;
  }

  /** Called when the process schedules an event. The returned watcher passes the current cause on to it. */
  watch(ms: number): EventWatcher {
    const { history, scheduler } = this.#options;
    const link = this.#currentLink;
    if (ms === 0) return { onStart: () => this.#enter(link) };
    const setMs = scheduler.nowMs;
    const backoff = link && this.#addBackoff(link, ms);
    return {
      onStart: () => this.#enter(this.#linkOfTimer(link, setMs)),
      onCancel: () => backoff && history.endDelay(backoff),
    };
  }

  get #currentLink(): Link | null {
    return this.#eventNumber === this.#options.scheduler.eventNumber ? this.#link : null;
  }

  #enter(link: Link | null): void {
    const isNewEvent = this.#eventNumber !== this.#options.scheduler.eventNumber;
    this.#link = link;
    this.#eventNumber = this.#options.scheduler.eventNumber;
    if (link !== null) this.#options.onCause(link.cause);
    else if (isNewEvent) this.#options.onOtherEvent();
  }

  /**
   * Records the wait before a retry as a delay that the fault caused. Another program may time out while it
   * waits for this one, and the recorded delay then explains that timeout.
   */
  #addBackoff({ cause, timers }: Link, ms: number): Delay | null {
    const failure = this.#failures.get(cause.resource ?? '');
    if (failure === undefined || !cause.isOwnRequest || timers >= timersMax) return null;
    const delay = this.#options.history.addDelay(cause.fault, this.#options.program, ms);
    failure.backoffs.push(delay);
    return delay;
  }

  /**
   * Finds the fault, if any, that explains why a timer fires. Usually the timer inherits it from the event
   * that set the timer. If there is none, or the chain of timers has reached `timersMax`, this checks whether
   * the timer is itself a timeout that a fault has caused, which starts a new chain.
   */
  #linkOfTimer(link: Link | null, setMs: number): Link | null {
    const inherited = this.#afterTimer(link);
    if (inherited !== null && inherited.timers < timersMax) return inherited;
    return this.#asTimeout(setMs) ?? inherited;
  }

  /**
   * Returns the cause that a timer inherits from the event that set it. Returns null if the process has
   * recovered in the meantime, so that a later, unrelated timeout is not blamed on the old fault.
   */
  #afterTimer(link: Link | null): Link | null {
    if (link === null || link.timers >= timersMax) return null;
    const { resource } = link.cause;
    const hasRecovered = resource === null ? this.#timeout === null : !this.#failures.has(resource);
    return hasRecovered ? null : { cause: link.cause, timers: link.timers + 1 };
  }

  #asTimeout(setMs: number): Link | null {
    const { history, program } = this.#options;
    if (history.latestFault === null) return null;
    // Decide which delays can explain this timeout. A process that has talked to others may be waiting for
    // any of them. The test may also wait for another program without talking to it, through `finished` or a
    // shared variable, so for the test the delays of other programs always count.
    const counts = (delay: Delay): boolean =>
      this.#hasCommunicated || (program === 'test' && delay.program !== program);
    const fault =
      history.explainWait(setMs, counts) ??
      (this.#hasCommunicated ? history.explainSilence(program, setMs) : null);
    if (fault === null) return null;
    this.#timeout = { fault, resource: null };
    return { cause: this.#timeout, timers: timersMax - 1 };
  }
}
