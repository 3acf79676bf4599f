// The moments of a program at which `simulate` can inject a fault: its calls of the client library, its
// timers, and its use of sockets and files.

import type { FaultName } from '../../types.ts';

export interface InjectionPoint {
  /** Replay files contain these names, such as `shop: put with a lock` and `shop: POST /charge`. */
  readonly name: string;
  /**
   * Groups points for the search where the name is too coarse, as for timers of different lengths. Default:
   * the name.
   */
  readonly group?: string;
  /** The faults that can happen here. */
  readonly kinds: readonly FaultName[];
  readonly site: Site;
  /** How many times as often as an ordinary point the search picks this one. Default: 1. */
  readonly weight?: number;
}

/** The facts about one visit of an injection point that are needed to generate a fault for it. */
export type Site =
  | { readonly kind: 'call'; readonly timeoutMs: number; readonly holdsLock: boolean }
  | { readonly kind: 'send'; readonly bytes: number }
  | {
      readonly kind:
        | 'timer'
        | 'listen'
        | 'connect'
        | 'file'
        | 'statement'
        | 'session-state'
        | 'commit';
    };

export interface ReachedPoint {
  /** The highest weight of its visits. */
  readonly weight: number;
  readonly count: number;
  /** The size of its shortest message, or null if it sends none. */
  readonly bytesMin: number | null;
  /** The faults that were possible at some visit. */
  readonly kinds: readonly FaultName[];
  /** The faults that the run has injected there. */
  readonly injected: FaultName[];
}

/** The points that a run has reached, by group. */
export type ReachedPoints = Readonly<Record<string, ReachedPoint>>;

/** What a run has revealed about its programs: their injection points and their durations. */
export interface Observations {
  readonly points: ReachedPoints;
  /** The durations of timers, timeouts and TTLs, one for each order of magnitude. */
  readonly durationsMs: readonly number[];
  readonly elapsedMs: number;
  /** As `behaviorOf` names them. Only the run without faults collects them. */
  readonly behaviors: readonly string[];
}

/** Timers, timeouts and TTLs that are longer than a day are ignored. */
const durationMsMax = 86_400_000;

/** Durations of the same class differ by less than a factor of two. */
export function classOf(ms: number): number {
  return Math.round(Math.log2(ms));
}

export class Observer {
  readonly points: Record<string, ReachedPoint> = {};
  /** The longest duration in each class. */
  readonly #durationsMs = new Map<number, number>();

  get durationsMs(): readonly number[] {
    return [...this.#durationsMs.values()];
  }

  /** Records a visit of the point, and returns how often its group has been reached. */
  reach({ name, group = name, kinds, site, weight = 1 }: InjectionPoint): number {
    const known = this.points[group] ?? { count: 0, bytesMin: null, kinds, weight, injected: [] };
    const added = kinds.filter((kind) => !known.kinds.includes(kind));
    this.points[group] = {
      ...known,
      count: known.count + 1,
      bytesMin:
        site.kind === 'send' ? Math.min(site.bytes, known.bytesMin ?? site.bytes) : known.bytesMin,
      kinds: [...known.kinds, ...added],
      weight: Math.max(known.weight, weight),
    };
    return known.count + 1;
  }

  noteDuration(ms: number): void {
    if (ms > 1 && ms <= durationMsMax && ms > (this.#durationsMs.get(classOf(ms)) ?? 0))
      this.#durationsMs.set(classOf(ms), ms);
  }
}
