// What the replicas held of each key, at any moment of the timeline. It knows nothing of the browser, so
// tests can use it.

import { firstWhere } from '../../../../core/model/binary-search.ts';
import { byNumber } from '../../../../core/model/ids.ts';
import type { ReplicaState } from '../../../../core/model/replica-view.ts';
import type { TimelineEvent } from '../../../../timeline/event.ts';
import type { ReplicaEvent } from '../../../../timeline/replica-event.ts';

export interface Sample extends ReplicaEvent {
  readonly state: ReplicaState;
}

interface KeyHistory {
  /** Keys are numbered in the order in which they appear. */
  readonly number: number;
  /** The samples of each node, in time order. */
  readonly byNode: Map<string, ReplicaEvent[]>;
}

/** How many samples are kept, which covers some minutes of a busy cluster. */
const samplesMaxDefault = 40_000;
/** Keys that were written within this time of each other count as equally recent. */
const togetherMs = 500;

export class ReplicaHistory {
  readonly #samplesMax: number;
  readonly #keys = new Map<string, KeyHistory>();
  /** The samples in which a write of their key has appeared or disappeared, in the order of time. */
  #writes: ReplicaEvent[] = [];
  #count = 0;
  #keysSeen = 0;

  constructor(samplesMax = samplesMaxDefault) {
    this.#samplesMax = samplesMax;
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  add(event: TimelineEvent): void {
    if (event.kind !== 'replica') return;
    const history = this.#keys.get(event.key) ?? { number: this.#keysSeen++, byNode: new Map() };
    this.#keys.set(event.key, history);
    const samples: ReplicaEvent[] = history.byNode.get(event.node) ?? [];
    history.byNode.set(event.node, samples);
    if (event.state !== null && writesIn(event) !== writesIn(samples.at(-1)))
      this.#writes.push(event);
    samples.push(event);
    this.#count += 1;
    if (this.#count > this.#samplesMax) this.#dropOlderHalf();
  }

  /** The latest sample of each replica, sorted by node. */
  at(key: string, t: number): readonly Sample[] {
    return [...(this.#keys.get(key)?.byNode.values() ?? [])]
      .map((samples) => samples[lastUpTo(samples, t)])
      .filter((sample): sample is Sample => sample !== undefined && sample.state !== null)
      .sort((a, b) => byNumber(a.node, b.node));
  }

  /**
   * Returns the key that was written last before `t`, or null if there is none. If several were written at
   * about the same time, it picks the newest key, so that the choice does not flicker in a busy cluster.
   */
  latestKey(t: number): string | null {
    const last = lastUpTo(this.#writes, t);
    const until = this.#writes[last]?.t ?? t;
    const recent = this.#writes.slice(lastUpTo(this.#writes, until - togetherMs) + 1, last + 1);
    const numberOf = ({ key }: ReplicaEvent): number => this.#keys.get(key)?.number ?? -1;
    return recent.sort((a, b) => numberOf(b) - numberOf(a))[0]?.key ?? null;
  }

  /**
   * Drops the older half of the samples. Each replica keeps the last sample of that half, because it
   * describes the replica until the next one.
   */
  #dropOlderHalf(): void {
    const all = [...this.#keys.values()].flatMap(({ byNode }) => [...byNode.values()].flat());
    const until = all.map(({ t }) => t).sort((a, b) => a - b)[all.length >> 1] ?? 0;
    for (const [key, { byNode }] of this.#keys) {
      for (const [node, samples] of byNode) {
        const last = lastUpTo(samples, until);
        const isOver = samples[last]?.state === null;
        this.#count -= samples.splice(0, isOver ? last + 1 : Math.max(0, last)).length;
        if (samples.length === 0) byNode.delete(node);
      }
      if (byNode.size === 0) this.#keys.delete(key);
    }
    this.#writes = this.#writes.slice(Math.max(0, lastUpTo(this.#writes, until)));
  }
}

/**
 * Returns a signature that changes with every write of the key, but not with elections or writes of other
 * keys.
 */
function writesIn(sample: ReplicaEvent | undefined): string {
  if (!sample?.state) return '';
  const { version, unmergedCount, log, commitIndex } = sample.state;
  const open = log?.filter(({ key, index }) => key === sample.key && index > commitIndex) ?? [];
  return `${version?.index} ${unmergedCount} ${open.length}`;
}

/** The position of the last event at or before `t`; -1: there is none. */
function lastUpTo(events: readonly ReplicaEvent[], t: number): number {
  return firstWhere(events, (event) => event.t > t) - 1;
}

/** The voters according to the most advanced replica. They include nodes that were never sampled. */
export function votersOf(samples: readonly Sample[]): readonly string[] {
  const [newest] = samples.toSorted((a, b) => b.state.commitIndex - a.state.commitIndex);
  return newest?.state.voters ?? [];
}

/**
 * Returns the log indexes to draw as columns, in ascending order. Each replica gets columns for its latest
 * entries, even if it is far behind, and gets as many of them as `columnsMax` allows.
 */
export function logColumns(states: readonly ReplicaState[], columnsMax: number): readonly number[] {
  const ends = (length: number): number[] => [
    ...new Set(states.flatMap(({ log }) => (log ?? []).slice(-length).map(({ index }) => index))),
  ];
  let length = Math.max(1, columnsMax);
  while (length > 1 && ends(length).length > columnsMax) length -= 1;
  return ends(length).sort((a, b) => a - b);
}
