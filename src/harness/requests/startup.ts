// Learns when the applications have finished their start. A worker loop may begin seconds after its process
// listens. Until then, a run lacks the work of its jobs, and the survey would take that work for routine.
//
//   the survey sees                                        each later start waits
//   a poll or a LISTEN that comes without any request      until it has come
//   work that follows the path sooner after a pause        as long as that work has taken to begin

import { wallMs } from '../../foundation/real-time.ts';
import type { Traffic } from './traffic.ts';
import { liveTuning } from './tuning.ts';

const { quietMs, startFactor, startSlackMs } = liveTuning;

/** The times of day at which the path of a survey has begun and ended. */
export interface PathTimes {
  readonly beganMs: number;
  readonly endedMs: number;
}

/** Thrown if a worker loop has begun only after the survey. The search must then begin again. */
export class LateStart extends Error {}

export class Startup {
  /** How much longer than usual a survey watches the idle service before the path. */
  leadMs = 0;
  readonly #traffic: Traffic;
  readonly #timeoutMs: number;
  /** The shapes that a start waits for, with how long they have taken, and the longest wait. */
  #signs: { readonly shape: string; readonly seenMs: number; waitMs: number }[] = [];
  #pauseMs = 0;
  /** The time of day at which the applications of the latest survey have started. */
  #surveyMs = 0;
  /** What the previous survey has seen late, with its times since the start and since the path. */
  #late = new Map<string, { readonly seenMs: number; readonly lagMs: number }>();
  readonly #known = new Set<string>();
  #hasBegunAgain = false;

  constructor(traffic: Traffic, timeoutMs: number) {
    this.#traffic = traffic;
    this.#timeoutMs = timeoutMs;
  }

  /** Called when the applications listen. */
  async wait(): Promise<void> {
    const traffic = this.#traffic;
    await traffic.sleepUntil(traffic.startedMs + this.#pauseMs);
    for (const sign of this.#signs) {
      const leftMs = traffic.startedMs + sign.waitMs - wallMs();
      // A statement that only some starts send must not cost the longest wait again.
      if (!(await traffic.waitFor(() => traffic.seen.has(sign.shape), leftMs)))
        sign.waitMs = startFactor * sign.seenMs;
    }
  }

  /**
   * Learns from a survey. Returns false if something has come late, because only another survey, whose path
   * begins later, shows whether the start or the path has caused it.
   */
  learn({ beganMs, endedMs }: PathTimes, settleMs: number): boolean {
    const traffic = this.#traffic;
    this.#surveyMs = traffic.startedMs;
    const all = Array.from(traffic.seen, ([shape, { firstMs, isListen }]) => ({
      shape,
      seenMs: firstMs - traffic.startedMs,
      lagMs: firstMs - endedMs,
      isEarly: firstMs < beganMs,
      isLoop: isListen || traffic.isPoll(shape),
    }));
    this.#signs = all
      .filter(({ isLoop, isEarly }) => isLoop && isEarly)
      .map((each) => ({ ...each, waitMs: this.#extend(each.seenMs + startSlackMs) }));
    const hasLateSign = this.#signs.some(({ shape }) => this.#late.has(shape));
    for (const { shape, isEarly, lagMs } of all) {
      const earlier = this.#late.get(shape);
      this.#known.add(shape);
      if (earlier && !hasLateSign && !isEarly && Math.max(0, lagMs) < earlier.lagMs / 2)
        this.#pauseMs = Math.max(this.#pauseMs, this.#extend(earlier.seenMs));
    }
    // A job waits for the next poll, which may take all of `settleMs`.
    const usualLagMs = this.#signs.length > 0 ? settleMs : 0;
    const late = all.filter(({ isLoop, isEarly, lagMs }) =>
      isLoop ? !isEarly : lagMs > usualLagMs + 2 * quietMs,
    );
    if (late.every(({ shape }) => this.#late.has(shape))) return true;
    this.#late = new Map(late.map((each) => [each.shape, each]));
    this.leadMs = this.#extend(Math.max(...late.map(({ seenMs }) => seenMs)));
    return false;
  }

  /**
   * Returns when a restarted application is ready, or 0 if its signs show that. A worker with a queue in
   * memory gives no sign. It was running when the survey sent its request at `sentMs`, so it gets as much
   * time after this start as it had then.
   */
  findReadyMs(sentMs: number): number {
    return this.#signs.length > 0 ? 0 : this.#traffic.startedMs + sentMs - this.#surveyMs;
  }

  /** Called after a trial, while the service keeps running. Throws `LateStart` at most once. */
  async expectNoNewLoop(settleMs: number): Promise<void> {
    const traffic = this.#traffic;
    const unknown = [...traffic.seen].filter(
      ([shape, { firstMs, lastMs, isListen }]) =>
        !this.#known.has(shape) &&
        firstMs < traffic.startedMs + this.#timeoutMs &&
        (isListen || lastMs > traffic.respondedMs),
    );
    if (unknown.length === 0 || this.#hasBegunAgain) return;
    const idleMs = wallMs();
    await traffic.watch(settleMs);
    for (const [shape] of unknown) this.#known.add(shape);
    const [, loop] = unknown.find(([, { lastMs, isListen }]) => isListen || lastMs > idleMs) ?? [];
    if (loop === undefined) return;
    this.#hasBegunAgain = true;
    this.leadMs = this.#extend(loop.firstMs - traffic.startedMs);
    throw new LateStart();
  }

  #extend(ms: number): number {
    return Math.min(this.#timeoutMs, startFactor * ms);
  }
}
