// Throughput and latency over the whole timeline, in a limited number of intervals: when there are too many,
// two neighbors become one.

import type { OperationEvent, RateEvent } from '../../../../database/events/node-events.ts';

interface Interval {
  done: number;
  failed: number;
  /** Sum of the medians, weighted by the number of operations. */
  p50Sum: number;
  timed: number;
  p99: number;
}

/** The series for the charts, as one array per value. Times are in seconds. */
export interface Series {
  readonly t: number[];
  readonly done: (number | null)[];
  readonly failed: (number | null)[];
  readonly p50: (number | null)[];
  readonly p99: (number | null)[];
}

const intervalsMax = 2400;
const firstMs = 200;
/** A single operation is counted as if it took this long, at the time when it ended. */
const momentMs = 0.001;

export class Rates {
  #intervals = new Map<number, Interval>();
  #ms = firstMs;
  #first = Number.POSITIVE_INFINITY;
  /**
   * Where the numbers come from. 0: single operations, 1: the rates of nodes, 2: the rates of the whole
   * cluster.
   */
  #source = 0;
  /** True until an operation has ended. */
  isEmpty = true;

  add(event: RateEvent | OperationEvent): void {
    const isRate = event.kind === 'rate';
    const source = isRate ? (event.node === null ? 2 : 1) : 0;
    if (source < this.#source) return;
    if (source > this.#source) {
      this.#intervals.clear();
      this.#first = Number.POSITIVE_INFINITY;
    }
    this.#source = source;
    const rate = isRate ? event : rateOf(event);
    this.isEmpty &&= rate.done + rate.failed === 0;
    // The nodes' periods begin at different times, so split each one across the intervals that it overlaps.
    for (let from = rate.t - rate.ms; from < rate.t;) {
      const interval = this.#at(from);
      const to = Math.min(rate.t, (Math.floor(from / this.#ms) + 1) * this.#ms);
      addShare(interval, rate, (to - from) / rate.ms);
      from = to;
    }
  }

  /** Intervals without operations count as zero. */
  series(): Series {
    const series: Series = { t: [], done: [], failed: [], p50: [], p99: [] };
    const numbers = [...this.#intervals.keys()];
    const first = Math.min(...numbers);
    const last = Math.max(...numbers);
    for (let number = first; number <= last; number++) {
      const interval = this.#intervals.get(number);
      const perSecond = 1000 / this.#ms;
      series.t.push(((number + 0.5) * this.#ms) / 1000);
      series.done.push((interval?.done ?? 0) * perSecond);
      series.failed.push((interval?.failed ?? 0) * perSecond);
      const isTimed = interval !== undefined && interval.timed > 0;
      series.p50.push(isTimed ? interval.p50Sum / interval.timed : null);
      series.p99.push(isTimed ? interval.p99 : null);
    }
    return series;
  }

  #at(t: number): Interval {
    const number = Math.floor(t / this.#ms);
    const known = this.#intervals.get(number);
    if (known !== undefined) return known;
    this.#first = Math.min(this.#first, number);
    if (number - this.#first >= intervalsMax) {
      this.#widen();
      return this.#at(t);
    }
    const interval = { done: 0, failed: 0, p50Sum: 0, timed: 0, p99: 0 };
    this.#intervals.set(number, interval);
    return interval;
  }

  #widen(): void {
    const old = this.#intervals;
    this.#intervals = new Map();
    this.#ms *= 2;
    this.#first = Math.floor(this.#first / 2);
    for (const [number, { done, failed, p50Sum, timed, p99 }] of old) {
      const half = Math.floor(number / 2);
      const into = this.#intervals.get(half);
      if (into === undefined) {
        this.#intervals.set(half, { done, failed, p50Sum, timed, p99 });
        continue;
      }
      into.done += done;
      into.failed += failed;
      into.p50Sum += p50Sum;
      into.timed += timed;
      into.p99 = Math.max(into.p99, p99);
    }
  }
}

type Rate = Pick<RateEvent, 't' | 'ms' | 'done' | 'failed' | 'p50' | 'p99'>;

function rateOf({ t, ms, outcome }: OperationEvent): Rate {
  const failed = outcome === 'failed' ? 1 : 0;
  return { t, ms: momentMs, done: 1 - failed, failed, p50: ms, p99: ms };
}

function addShare(interval: Interval, rate: Rate, share: number): void {
  const { done, failed, p50, p99 } = rate;
  interval.done += done * share;
  interval.failed += failed * share;
  if (p50 === null) return;
  interval.p50Sum += p50 * (done + failed) * share;
  interval.timed += (done + failed) * share;
  interval.p99 = Math.max(interval.p99, p99 ?? p50);
}
