// Chooses the faults of one run while it happens. Each is tied to an injection point, because a program that
// takes 30 ms would hardly ever meet a fault at a random time. There are three reasons for a fault:
//
//   target     the seed has picked this point of the run without faults, rare ones as often as others
//   novelty    the run without faults has not come here, so this is an error handler, a retry or a recovery
//   outage     the previous visit of this point had a fault, which lasts for several attempts
//
// The choices depend only on the seed and on the run without faults, so a seed can be repeated alone.

import { pick, type Random, seededRandom } from '../../../core/model/random.ts';
import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import type { InjectionPoint, Observations } from './injection-points.ts';
import { type GeneratedFault, generateFault } from './point-faults.ts';

/**
 * How often each kind of fault is chosen. Cluster faults are rare: dsys mostly hides them, so they find few
 * bugs.
 */
const weights: Readonly<Record<FaultName, number>> = {
  lose: 4,
  reset: 4,
  pause: 4,
  'power-cut': 4,
  'slow-commit': 4,
  failover: 4,
  crash: 3,
  terminate: 3,
  refuse: 3,
  skew: 2,
  delay: 2,
  slice: 2,
  'half-open': 2,
  'disk-full': 2,
  'disk-error': 2,
  kill: 1,
  split: 1,
  slow: 1,
};

/** Faults after which a program usually retries the same operation. */
const retried: readonly FaultName[] = [
  'lose',
  'reset',
  'refuse',
  'disk-full',
  'disk-error',
  'terminate',
];
const noveltiesMax = 3;

interface Outage {
  readonly kind: FaultName;
  readonly when: GeneratedFault['when'];
  readonly attempts: number;
}

/** One visit of a point. */
export interface Visit {
  readonly point: InjectionPoint;
  /**
   * The visit's number, from 1: `occurrence` counts visits with the same name, and `count` those of the
   * same group.
   */
  readonly occurrence: number;
  readonly count: number;
  /** The durations of the timers, timeouts and TTLs that this run has seen so far. */
  readonly durationsMs: readonly number[];
}

export class FaultChooser {
  readonly #random: Random;
  readonly #baseline: Observations;
  readonly #nodes: number;
  readonly #allowsPause: boolean;
  readonly #enabled: readonly FaultName[];
  /**
   * True if this run injects only one fault. Most bugs need just one, and extra faults often end a run too
   * early.
   */
  readonly #isSingle: boolean;
  /** The probability of a fault at the first visit of a point that the fault-free run did not reach. */
  readonly #curiosity: number;
  readonly #targets: { readonly group: string; readonly count: number; kind: FaultName }[] = [];
  readonly #outages = new Map<string, Outage>();
  #novelties = 0;

  constructor(seed: string, baseline: Observations, { faults, nodes }: Settings) {
    const random = seededRandom(`${seed}/faults`);
    const points = Object.entries(baseline.points);
    const possible = faults.filter((kind) => points.some(([, { kinds }]) => kinds.includes(kind)));
    // With fewer kinds, the faults that a bug needs coincide more often (swarm testing: Groce et al. 2012).
    const some = possible.filter(() => random.chance(0.4));
    this.#random = random;
    this.#baseline = baseline;
    this.#nodes = nodes;
    this.#allowsPause = faults.includes('pause');
    this.#enabled = some.length > 0 && random.chance(0.6) ? some : faults;
    this.#isSingle = random.chance(0.4);
    this.#curiosity = this.#isSingle ? 0 : pick(random, [0.15, 0.4, 0.7]);
    for (let left = this.#isSingle ? 1 : pick(random, [1, 1, 2, 2, 3, 5]); left > 0; left--) {
      const kind = this.#pickKind(possible);
      if (kind === null) break;
      const candidates = points
        .filter(([, { kinds }]) => kinds.includes(kind))
        .flatMap((entry) => Array<typeof entry>(entry[1].weight).fill(entry));
      const [group, { count }] = pick(random, candidates);
      this.#targets.push({ group, count: random.between(1, count), kind });
    }
  }

  faultsAt(visit: Visit): readonly CallFault[] {
    const { name, group = name, kinds, site } = visit.point;
    const outage = this.#outages.get(group);
    this.#outages.delete(group);
    if (outage !== undefined && kinds.includes(outage.kind)) return [this.#generate(visit, outage)];
    const chosen = this.#targetAt(group, visit) ?? this.#noveltyAt(group, visit);
    if (chosen === null) return [];
    // Prefer a pause for a program that holds a lock, because a pause can make it lose the lock unnoticed.
    const mayLoseLock = site.kind === 'call' && site.holdsLock && this.#allowsPause;
    const kind = mayLoseLock && this.#random.chance(0.6) ? 'pause' : chosen;
    const canLast = retried.includes(kind) && !this.#isSingle;
    const attempts = pick(this.#random, canLast ? [1, 1, 1, 2, 2, 3, 5, 12] : [1]);
    const when = this.#random.chance(0.35) ? 'before' : 'after';
    return [this.#generate(visit, { kind, when, attempts })];
  }

  #targetAt(group: string, { point, count }: Visit): FaultName | null {
    const at = this.#targets.findIndex(
      (each) => each.group === group && each.count <= count && point.kinds.includes(each.kind),
    );
    return at < 0 ? null : (this.#targets.splice(at, 1)[0]?.kind ?? null);
  }

  /**
   * May choose a fault for a visit that the fault-free run did not make. Each further visit is less likely
   * to get one.
   */
  #noveltyAt(group: string, { point, count }: Visit): FaultName | null {
    const usual = this.#baseline.points[group]?.count ?? 0;
    if (count <= usual || this.#novelties === noveltiesMax) return null;
    if (!this.#random.chance(this.#curiosity / (count - usual / 2))) return null;
    const kind = this.#pickKind(point.kinds);
    this.#novelties += Number(kind !== null);
    return kind;
  }

  #pickKind(possible: readonly FaultName[]): FaultName | null {
    const kinds = this.#enabled
      .filter((kind) => possible.includes(kind))
      .flatMap((kind) => Array<FaultName>(weights[kind]).fill(kind));
    return kinds.length === 0 ? null : pick(this.#random, kinds);
  }

  #generate({ point, occurrence, durationsMs }: Visit, outage: Outage): CallFault {
    const { name, group = name, site } = point;
    if (outage.attempts > 1) this.#outages.set(group, { ...outage, attempts: outage.attempts - 1 });
    const { when, ...fault } = generateFault(this.#random, outage.kind, {
      site,
      when: outage.when,
      nodes: this.#nodes,
      durationsMs: [...this.#baseline.durationsMs, ...durationsMs],
      elapsedMs: this.#baseline.elapsedMs,
    });
    return { trigger: { kind: 'call', point: name, occurrence, when }, ...fault };
  }
}
