// The clocks of a node: one orders writes, the other decides when values expire.

import { majority } from '../model/configuration.ts';
import { laterOf, type NodeId, successor, type Timestamp, zeroTimestamp } from '../model/ids.ts';
import { limits } from '../model/limits.ts';

type ClockUpdate =
  | { readonly kind: 'ok' }
  /** Refused: `remote` is more than `limits.clockAheadMsMax` ahead of our physical clock. */
  | { readonly kind: 'clock-ahead'; readonly aheadMs: number };

const accepted: ClockUpdate = { kind: 'ok' };

/**
 * Hybrid logical clock (Kulkarni et al. 2014): close to physical time, but never behind a timestamp that
 * it has seen. Every reading is greater than all earlier readings and accepted timestamps, even when the
 * physical clock goes back. A remote timestamp that is too far ahead is refused, so that one wrong clock
 * does not affect the others.
 */
export class HybridClock {
  /** The physical clock, which the owner keeps up to date. It may jump. */
  wallMs = 0;
  #last: Timestamp;

  constructor(last: Timestamp = zeroTimestamp) {
    this.#last = last;
  }

  /** The latest reading or accepted timestamp. */
  get last(): Timestamp {
    return this.#last;
  }

  /** A new reading, greater than all earlier ones. */
  now(): Timestamp {
    const { wallMs } = this;
    this.#last = wallMs > this.#last.wallMs ? { wallMs, logical: 0 } : successor(this.#last);
    return this.#last;
  }

  /**
   * Advances the clock past `remote`, or refuses a timestamp that is too far ahead of the physical clock. A
   * timestamp that is not ahead of our latest reading is always accepted, because our own physical clock may
   * have been set back.
   */
  update(remote: Timestamp): ClockUpdate {
    const aheadMs = remote.wallMs - this.wallMs;
    const isAhead = aheadMs > limits.clockAheadMsMax && remote.wallMs > this.#last.wallMs;
    if (isAhead) return { kind: 'clock-ahead', aheadMs };
    this.raise(remote);
    return accepted;
  }

  /**
   * Raises the clock without a check. Used for timestamps in the log, which every replica must accept, and
   * for those of other nodes that a write must follow.
   */
  raise(to = zeroTimestamp): void {
    this.#last = laterOf(this.#last, to);
  }
}

/** What a peer's clock showed, and when this node heard of it. */
interface Reading {
  readonly wallMs: number;
  readonly atTicks: number;
}

/** Clocks that differ by less than this count as equal, because messages take time. */
const toleranceMs = 1000;

/**
 * The time that decides when values expire: what a majority of the members' clocks says. A minority of wrong
 * clocks can therefore neither delete a value early nor keep it, whoever leads the partition.
 *
 *   a value gets its limit     from the latest time that a majority of the clocks may show
 *   it expires                 when a majority of the clocks has reached that limit
 */
export class ClusterTime {
  /** The clock of this node. */
  readonly #own: { readonly wallMs: number };
  readonly #peers: () => readonly NodeId[];
  readonly #readings = new Map<NodeId, Reading>();
  /** Ticks since the node started. Unlike the clocks, they never jump. */
  #ticks = 0;
  /** The sum of all clock jumps. Peers report their clocks without it, so a jump needs no messages. */
  aheadMs = 0;
  /** What the clock of this node showed right after the last jump. */
  landedMs = 0;

  constructor(own: { readonly wallMs: number }, peers: () => readonly NodeId[]) {
    this.#own = own;
    this.#peers = peers;
  }

  tick(ticks: number): void {
    this.#ticks += ticks;
  }

  heard(peer: NodeId, wallMs: number): void {
    this.#readings.set(peer, { wallMs, atTicks: this.#ticks });
  }

  /** A majority of all clocks has reached this time. 0 while too few clocks are known. */
  get reachedMs(): number {
    return this.#clocks.sort((a, b) => b - a)[this.#majority - 1] ?? 0;
  }

  /**
   * The earliest time that a majority of the clocks has not passed. With three clocks, it is the middle one.
   * If fewer than a majority are known, it is the latest of them.
   */
  get latestMs(): number {
    const clocks = this.#clocks.sort((a, b) => a - b);
    return clocks[Math.min(this.#majority, clocks.length) - 1] ?? this.#own.wallMs;
  }

  get #majority(): number {
    return majority(this.#peers().length + 1);
  }

  get #clocks(): number[] {
    const { wallMs } = this.#own;
    const clocks = [wallMs];
    for (const peer of this.#peers()) {
      const reading = this.#readings.get(peer);
      if (reading === undefined) continue;
      const now = reading.wallMs + this.aheadMs + (this.#ticks - reading.atTicks) * limits.tickMs;
      clocks.push(Math.abs(now - wallMs) < toleranceMs ? wallMs : now);
    }
    return clocks;
  }
}
