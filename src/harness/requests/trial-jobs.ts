// Follows the jobs of one trial. Each is held until its request has ended, or chance would decide which of
// them is first. Only a trial that holds a single request lets its job go ahead.

import { wallMs } from '../../foundation/real-time.ts';
import type { Trial } from '../../verification/requests/plans/trial.ts';
import type { Jobs } from '../../verification/requests/runs/observations.ts';
import type { LiveService } from './live-service.ts';
import type { Queue } from './redis.ts';
import { liveTuning } from './tuning.ts';

/** For each request, the queues that grow even without a fault, such as that of completed jobs. */
export type UsualQueues = Map<string, readonly Queue[]>;

export class TrialJobs {
  runningRequests = 0;
  isRequestHeld = false;
  /** The time of day at which a worker got the first job of a request. */
  releasedMs: number | undefined;
  #count = 0;
  readonly #service: LiveService;
  readonly #trial: Trial;
  readonly #usual: UsualQueues;

  constructor(service: LiveService, trial: Trial, usual: UsualQueues) {
    this.#service = service;
    this.#trial = trial;
    this.#usual = usual;
  }

  async hold(timeoutMs: number): Promise<void> {
    const { traffic } = this.#service;
    const mayGoAhead = () =>
      this.isRequestHeld
        ? this.#trial.order.length === 1
        : traffic.isQuietFor(liveTuning.jobHoldMs);
    this.#count += 1;
    const isOfRequest = this.runningRequests > 0;
    await traffic.waitFor(() => this.runningRequests === 0 || mayGoAhead(), timeoutMs);
    if (isOfRequest) this.releasedMs ??= wallMs();
    traffic.onRelease();
  }

  /** Gives the workers `ms`, and then up to `extraMs` to finish what they are doing. */
  async letRun(ms: number, extraMs: number): Promise<void> {
    const { traffic } = this.#service;
    await traffic.sleepUntil(wallMs() + ms);
    await traffic.waitFor(() => traffic.isQuietFor(liveTuning.quietMs) && this.areIdle(), extraMs);
  }

  /** If a worker has got a job, a stream may just keep what was read, and a sorted set what is done. */
  isUnread({ type }: Queue): boolean {
    return type === 'list' || this.#count === 0;
  }

  areIdle(): boolean {
    return this.#count === 0 || !this.#service.applications.isWorkerBusy();
  }

  /** Returns the queues that a plain control has left longer. Later trials do not wait for them. */
  async learnQueues(): Promise<readonly Queue[]> {
    const grown = (await this.#service.redis?.listGrown()) ?? [];
    this.#usual.set(String(this.#trial.order), grown);
    return grown;
  }

  async observe(): Promise<Jobs | undefined> {
    const usual = new Set(
      this.#trial.order.flatMap((id) => this.#usual.get(id) ?? []).map(({ name }) => name),
    );
    const grown = await this.#service.redis?.listGrown();
    // The length of a stream does not say whether anything in it is still to be done.
    const names = grown?.filter(({ type }) => type !== 'stream').map(({ name }) => name);
    const waitingIn = [...new Set(names)].filter((name) => !usual.has(name)).sort();
    return names && { count: this.#count, waitingIn };
  }
}
