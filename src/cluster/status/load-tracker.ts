// Turns the request counters in successive statuses into the rates of the hottest partitions. A node
// contributes only if the same process has responded twice in a row, so no rate is negative or guessed.

import type { NodeStatus, RequestCounts } from '../../core/model/status.ts';
import { sum } from '../../foundation/arrays.ts';
import type { LoadEvent } from '../../timeline/status-events.ts';

type Sample = Pick<NodeStatus, 'node' | 'incarnation' | 'uptimeMs' | 'requests'>;

const hottestMax = 5;
/** A node's uptime advances in steps, which would distort the rate of a shorter interval. */
const intervalMsMin = 1000;
/** After a longer interval, as when this process was suspended, the mean says little about the present. */
const intervalMsMax = 30_000;

export class LoadTracker {
  #samples: readonly Sample[] = [];
  #sampledAt = Number.NEGATIVE_INFINITY;

  /** `running` are the nodes that may have executed requests, whether or not they have responded. */
  onStatuses(
    samples: readonly Sample[],
    running: readonly string[],
    t: number,
  ): readonly LoadEvent[] {
    if (t < this.#sampledAt + intervalMsMin) return [];
    const observed = new Map<string, readonly RequestCounts[]>();
    for (const sample of samples) {
      const before = this.#samples.find(({ node }) => node === sample.node);
      const rates = before === undefined ? null : ratesBetween(before, sample);
      if (rates !== null) observed.set(sample.node, rates);
    }
    this.#samples = samples;
    this.#sampledAt = t;
    const byGroup = Map.groupBy([...observed.values()].flat(), ({ group }) => group);
    const partitions = [...byGroup].map(([id, rates]) => ({
      id,
      reads: roundRate(sum(rates.map(({ reads }) => reads))),
      writes: roundRate(sum(rates.map(({ writes }) => writes))),
    }));
    const total = sum(partitions.map(totalOf));
    const hottest = partitions
      .filter((each) => totalOf(each) > 0)
      .sort((a, b) => totalOf(b) - totalOf(a) || a.id - b.id)
      .slice(0, hottestMax)
      .map((each) => ({ ...each, share: totalOf(each) / total }));
    const unobserved = running.filter((node) => !observed.has(node));
    return [
      { t, kind: 'load', total: observed.size > 0 ? roundRate(total) : null, hottest, unobserved },
    ];
  }
}

/** Returns requests per second, or null if the node has no counters or they were reset. */
function ratesBetween(before: Sample, after: Sample): readonly RequestCounts[] | null {
  const ms = after.uptimeMs - before.uptimeMs;
  if (before.requests === undefined || after.requests === undefined) return null;
  if (before.incarnation !== after.incarnation || ms <= 0 || ms > intervalMsMax) return null;
  const earlier = new Map(before.requests.map((counts) => [counts.group, counts]));
  const rates = after.requests.map(({ group, reads, writes }) => ({
    group,
    reads: (1000 * (reads - (earlier.get(group)?.reads ?? 0))) / ms,
    writes: (1000 * (writes - (earlier.get(group)?.writes ?? 0))) / ms,
  }));
  // A node that was replaced may have the same name and incarnation.
  return rates.some(({ reads, writes }) => reads < 0 || writes < 0) ? null : rates;
}

function totalOf({ reads, writes }: Omit<RequestCounts, 'group'>): number {
  return reads + writes;
}

function roundRate(perSecond: number): number {
  return Math.round(perSecond * 10) / 10;
}
