// What a run shows about a program whose protocol dsys does not know: its timers, and the rhythm of its
// messages. When a node begins to send a type of message that it has not sent for a while, it has probably
// just become a candidate or a leader. Such moments are the injection points.

import { DefaultMap } from '../../../simulation/cluster/observers/observers.ts';
import type { DiskMoment } from '../../../verification/faults/planned-fault.ts';

/** A type of message between nodes. */
export interface MessageType {
  /** How strongly this type indicates a role such as leader: few nodes send it, and they send it often. */
  readonly weight: number;
  /** The median time between two such messages of one node; 0: no node has sent it twice. */
  readonly gapMs: number;
}

export interface Observations {
  readonly types: Readonly<Record<string, MessageType>>;
  /** The distinct delays of all timers that were set, in ascending order. */
  readonly timersMs: readonly number[];
  /** When the first request of a client succeeded; null: never. */
  readonly firstSuccessMs: number | null;
  /** The cost of simulating one millisecond without any requests, measured in timer firings. */
  readonly idleCost: number;
  /** The points within an event at which the power can be cut. */
  readonly diskMoments: readonly DiskMoment[];
}

/** A message costs about as much as this many timers. */
const messageCost = 10;

export class Observer {
  readonly #types = new DefaultMap(() => ({
    count: 0,
    sentAt: new Map<string, number>(),
    gapsMs: [] as number[],
  }));
  readonly #timersMs = new Set<number>();
  readonly #firedAt = new Map<string, number>();
  #firstSuccessMs: number | null = null;
  #idleCost = 0;

  onTimerSet(ms: number): void {
    this.#timersMs.add(ms);
  }

  onTimer(node: string, nowMs: number): void {
    this.#firedAt.set(node, nowMs);
    this.#idleCost += 1;
  }

  onSuccess(nowMs: number): void {
    this.#firstSuccessMs ??= nowMs;
  }

  /** Records a message. Returns how long it has been since the node last sent this type. */
  onMessage(node: string, type: string, nowMs: number): number {
    const known = this.#types.get(type);
    const silenceMs = nowMs - (known.sentAt.get(node) ?? Number.NEGATIVE_INFINITY);
    if (silenceMs > 0 && Number.isFinite(silenceMs)) known.gapsMs.push(silenceMs);
    if (this.#firedAt.get(node) === nowMs) this.#idleCost += messageCost;
    known.count += 1;
    known.sentAt.set(node, nowMs);
    return silenceMs;
  }

  summary(nowMs: number, diskMoments: readonly DiskMoment[]): Observations {
    const ascending = (values: Iterable<number>) => [...values].sort((a, b) => a - b);
    const types = [...this.#types].map(([type, { count, sentAt, gapsMs }]) => {
      const weight = Math.ceil(Math.sqrt(count) / sentAt.size ** 2);
      return [type, { weight, gapMs: ascending(gapsMs)[gapsMs.length >> 1] ?? 0 }];
    });
    return {
      types: Object.fromEntries(types),
      timersMs: ascending(this.#timersMs),
      firstSuccessMs: this.#firstSuccessMs,
      idleCost: this.#idleCost / Math.max(1, nowMs),
      diskMoments,
    };
  }
}
