// Notices when this process does not run, as on an overloaded machine. Timeouts then expire although the
// servers and the application had no time to respond, so they prove nothing.

import { clearTimeout, monotonicMs, setTimeout } from '../../foundation/real-time.ts';

const tickMs = 50;
const stallMsMin = 500;

export class Stalls {
  #totalMs = 0;
  #endedAtMs = Number.NEGATIVE_INFINITY;
  #seenAtMs = monotonicMs();
  #timer: NodeJS.Timeout | undefined;

  /** Watches until `work` has ended. */
  static during<Result>(work: (stalls: Stalls) => Promise<Result>): Promise<Result> {
    const stalls = new Stalls();
    const tick = (): void => {
      stalls.#update();
      stalls.#timer = setTimeout(tick, tickMs);
    };
    tick();
    return work(stalls).finally(() => clearTimeout(stalls.#timer));
  }

  get totalMs(): number {
    this.#update();
    return this.#totalMs;
  }

  hasStalledSince(ms: number): boolean {
    this.#update();
    return this.#endedAtMs >= ms;
  }

  /** Every question calls this too, because after a stall other timers may fire before that of `during`. */
  #update(): void {
    const nowMs = monotonicMs();
    if (nowMs - this.#seenAtMs >= stallMsMin) {
      this.#totalMs += nowMs - this.#seenAtMs;
      this.#endedAtMs = nowMs;
    }
    this.#seenAtMs = nowMs;
  }
}
