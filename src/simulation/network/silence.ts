// Models when Linux drops a connection whose peer has gone silent, because of a split or a power cut.
// Keep-alive probes that would be answered change nothing, so they are calculated instead of sent. Events
// are scheduled only during a silence, so an idle run can still end immediately.

import type { Scheduler } from '../guest/scheduler.ts';
import type { ConnectionEnd } from './connection-end.ts';

/** How long Linux retransmits before it gives up, with the default `tcp_retries2`. */
const retransmissionMs = 924_600;

/** Watches one end of a connection. */
export class SilenceTimer {
  readonly #scheduler: Scheduler;
  readonly #end: ConnectionEnd;
  readonly #peer: ConnectionEnd;
  /** When a packet last arrived, which includes acknowledgments. */
  #heardMs: number;
  /** When the peer became unreachable, or null while it is reachable. */
  #silentSinceMs: number | null = null;
  #isRetransmitting = false;
  #cancel = (): void => undefined;

  constructor(scheduler: Scheduler, end: ConnectionEnd, peer: ConnectionEnd) {
    this.#scheduler = scheduler;
    this.#end = end;
    this.#peer = peer;
    this.#heardMs = scheduler.nowMs;
  }

  /** The time until the first probe that gets no answer; null: there are no probes. */
  get probeInMs(): number | null {
    const { nowMs } = this.#scheduler;
    const idleMs = this.#end.keepAlive?.idleMs;
    if (idleMs === undefined) return null;
    const answered = Math.floor(((this.#silentSinceMs ?? nowMs) - this.#heardMs) / idleMs);
    return Math.max(0, this.#heardMs + (answered + 1) * idleMs - nowMs);
  }

  setSilent(isSilent: boolean): void {
    if (isSilent === (this.#silentSinceMs !== null)) return;
    this.#silentSinceMs = isSilent ? this.#scheduler.nowMs : null;
    this.#isRetransmitting = false;
    this.restart();
  }

  /** Called when either side has sent something. */
  onTraffic(): void {
    if (this.#silentSinceMs === null) this.#heardMs = this.#scheduler.nowMs;
    else if (this.#hasUnacknowledged) this.restart();
  }

  /** Call it when the end has closed, or has changed its keep-alive. */
  restart(): void {
    const isWaiting = this.#silentSinceMs !== null && !this.#end.isOver;
    if (isWaiting && this.#isRetransmitting) return;
    this.#cancel();
    if (!isWaiting) return;
    this.#isRetransmitting = this.#hasUnacknowledged;
    const timeoutMs = this.#timeoutMs;
    if (timeoutMs !== null)
      this.#cancel = this.#scheduler.after(timeoutMs, () => this.#end.timeOut());
  }

  get #hasUnacknowledged(): boolean {
    return this.#end.sentBytes > this.#peer.arrivedBytes;
  }

  /**
   * The time until the connection times out, or null for never. Linux sends no probes while it retransmits.
   */
  get #timeoutMs(): number | null {
    if (this.#isRetransmitting) return retransmissionMs;
    const { keepAlive } = this.#end;
    return keepAlive && (this.probeInMs ?? 0) + keepAlive.probingMs;
  }
}
