// Chooses the faults of a seed's own run while it happens. Each is tied to an injection point, because a
// program that takes 30 ms would hardly ever meet a fault at a random time. There are four reasons for a
// fault:
//
//   target     the sweep or chance has picked this point of the run without faults
//   novelty    the run without faults has not come here, so this is an error handler, a retry or a recovery
//   outage     the previous visit of this point had a fault, which lasts for several attempts
//   cut        a seed of the sweep delivers short messages in pieces, each seed with another size
//
// The choices depend only on the seed and on the run without faults, so a seed can be repeated alone.

import { pick, type Random, seededRandom } from '../../../core/model/random.ts';
import type { CallFault, CallTrigger } from '../../../verification/faults/planned-fault.ts';
import { seedTuning, sweepTuning } from '../../search/tuning.ts';
import type { Observations, Visit } from '../execution/injection/points.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import { breakingKinds, weightedKinds } from './fault-weights.ts';
import { generateFault } from './point-faults.ts';
import { isOnlyAtStart, positionOf, Sweep, type Target } from './sweep.ts';

/** Faults after which a program usually retries the same operation. */
const retried: readonly FaultName[] = [
  'lose',
  'reset',
  'refuse',
  'disk-full',
  'disk-error',
  'terminate',
  'http-error',
];

/** A fault whose details are yet to be generated. */
interface Choice extends Pick<Target, 'kind' | 'turn'> {
  readonly when?: CallTrigger['when'];
}

interface Outage extends Choice {
  readonly attempts: number;
}

/** What the details of a fault are drawn from. */
interface Source {
  readonly random: Random;
  readonly baseline: Observations;
  readonly nodes: number;
}

export function faultAt(
  { point, occurrence, durationsMs }: Visit,
  choice: Choice,
  source: Source,
): CallFault {
  const { random, baseline, nodes } = source;
  const { when, ...fault } = generateFault(random, choice.kind, {
    site: point.site,
    when: choice.when ?? momentOf(random, choice),
    turn: choice.turn,
    nodes,
    durationsMs: [...baseline.durationsMs, ...durationsMs],
    elapsedMs: baseline.elapsedMs,
  });
  return { trigger: { kind: 'call', point: point.name, occurrence, when }, ...fault };
}

/** A fault after a call comes first, because it leaves the caller in doubt. */
function momentOf(random: Random, { turn }: Choice): CallTrigger['when'] {
  return (turn === undefined ? random.chance(seedTuning.beforeChance) : turn % 2 === 1)
    ? 'before'
    : 'after';
}

export class FaultChooser {
  readonly #source: Source;
  readonly #allowed: readonly FaultName[];
  /** The allowed kinds that can happen somewhere in the run without faults. */
  readonly #possible: readonly FaultName[];
  readonly #enabled: readonly FaultName[];
  /** The seed's position in the sweep, or null if its targets are random. */
  readonly #position: number | null;
  /**
   * True if this run injects nothing but its targets. Most bugs need just one fault, and extra faults often
   * end a run too early.
   */
  readonly #isPlain: boolean;
  /** The probability of a fault at the first visit of a point that the fault-free run did not reach. */
  readonly #curiosity: number;
  /** True if random targets avoid the start of the servers. */
  readonly #sparesStart: boolean;
  readonly #swept: readonly Target[];
  /** The targets that the run has yet to reach. */
  readonly #targets: Target[];
  readonly #outages = new Map<string, Outage>();
  /** The groups whose messages have been cut. */
  readonly #cut = new Set<string>();
  #novelties = 0;

  /** With `only`, the run gets that target and nothing else. */
  constructor(seed: string, baseline: Observations, { faults, nodes }: Settings, only?: Target) {
    const random = seededRandom(`${seed}/faults`);
    const points = Object.values(baseline.points);
    const possible = faults.filter((kind) => points.some(({ kinds }) => kinds.includes(kind)));
    // With fewer kinds, the faults that a bug needs coincide more often (swarm testing: Groce et al. 2012).
    const some = possible.filter(() => random.chance(seedTuning.kindChance));
    this.#source = { random, baseline, nodes };
    this.#allowed = faults;
    this.#position = only ? null : positionOf(seed);
    this.#enabled = some.length > 0 && random.chance(seedTuning.swarmChance) ? some : faults;
    this.#isPlain =
      only !== undefined ||
      random.chance(seedTuning.plainChance[this.#position === null ? 'random' : 'sweep']);
    this.#curiosity = this.#isPlain ? 0 : pick(random, seedTuning.curiosities);
    this.#possible = possible;
    const sweep = new Sweep(baseline, faults);
    this.#sparesStart = sweep.isLong && !random.chance(1 / sweepTuning.startEvery);
    this.#swept = this.#position === null ? [] : sweep.targetsAt(this.#position);
    if (only !== undefined) this.#targets = [only];
    else if (this.#swept.length > 0) this.#targets = [...this.#swept];
    else this.#targets = this.#randomTargets(pick(random, seedTuning.targetCounts));
  }

  /**
   * Returns a single target that is more likely to let the test reach its end than this run's faults were.
   */
  milderTarget(): Target | undefined {
    return (
      this.#swept.find(({ kind }) => !breakingKinds.includes(kind)) ?? this.#randomTargets(1)[0]
    );
  }

  /** The targets of the sweep that the run has not reached, probably because of its other faults. */
  get missedTargets(): readonly Target[] {
    return this.#targets.filter((target) => this.#swept.includes(target));
  }

  faultsAt(visit: Visit): readonly CallFault[] {
    const { random } = this.#source;
    const { name, group = name, kinds, site } = visit.point;
    const outage = this.#outages.get(group);
    this.#outages.delete(group);
    if (outage !== undefined && kinds.includes(outage.kind)) return [this.#generate(visit, outage)];
    const chosen = this.#targetAt(group, visit) ?? this.#noveltyAt(group, visit);
    if (chosen === null) return this.#cutAt(group, visit);
    // Prefer a pause for a program that holds a lock, because a pause can make it lose the lock unnoticed.
    const mayLoseLock = site.kind === 'call' && site.holdsLock && this.#allowed.includes('pause');
    const kind =
      mayLoseLock && !this.#isPlain && random.chance(seedTuning.pauseHolderChance)
        ? 'pause'
        : chosen.kind;
    const canLast = retried.includes(kind) && !this.#isPlain;
    const attempts = pick(random, canLast ? seedTuning.outageAttempts : [1]);
    return [this.#generate(visit, { ...chosen, kind, when: momentOf(random, chosen), attempts })];
  }

  /** Picks rare points as often as others. */
  #randomTargets(length: number): Target[] {
    const { random, baseline } = this.#source;
    return Array.from({ length }).flatMap(() => {
      const kind = this.#pickKind(this.#possible);
      if (kind === null) return [];
      const candidates = Object.entries(baseline.points)
        .filter(([, { kinds }]) => kinds.includes(kind))
        .flatMap((entry) => Array<typeof entry>(entry[1].weight).fill(entry));
      const later = this.#sparesStart
        ? candidates.filter(([, point]) => !isOnlyAtStart(point))
        : [];
      const [group, { count, startCount }] = pick(random, later.length > 0 ? later : candidates);
      return { group, count: random.between(later.length > 0 ? startCount + 1 : 1, count), kind };
    });
  }

  #targetAt(group: string, { point, count }: Visit): Choice | null {
    const at = this.#targets.findIndex(
      (each) => each.group === group && each.count <= count && point.kinds.includes(each.kind),
    );
    return at < 0 ? null : (this.#targets.splice(at, 1)[0] ?? null);
  }

  /**
   * May choose a fault for a visit that the fault-free run did not make. Each further visit is less likely
   * to get one.
   */
  #noveltyAt(group: string, { point, count }: Visit): Choice | null {
    const { random, baseline } = this.#source;
    const usual = baseline.points[group]?.count ?? 0;
    if (count <= usual || this.#novelties === seedTuning.noveltiesMax) return null;
    if (!random.chance(this.#curiosity / (count - usual / 2))) return null;
    const kind = this.#pickKind(point.kinds);
    this.#novelties += Number(kind !== null);
    return kind === null ? null : { kind };
  }

  /** A message that arrives in pieces breaks nothing, so one run can cut one message of each point. */
  #cutAt(group: string, visit: Visit): readonly CallFault[] {
    const { site, kinds } = visit.point;
    if (this.#position === null || !this.#allowed.includes('slice') || !kinds.includes('slice'))
      return [];
    if (site.kind !== 'send' || site.bytes > sweepTuning.shortMessageBytes) return [];
    if (this.#cut.size === sweepTuning.cutsMax || this.#cut.has(group)) return [];
    const { random, baseline } = this.#source;
    // Each of the remaining visits has the same chance.
    const left = (baseline.points[group]?.count ?? 1) - visit.count + 1;
    if (left > 1 && !random.chance(1 / left)) return [];
    this.#cut.add(group);
    return [faultAt(visit, { kind: 'slice', turn: this.#position }, this.#source)];
  }

  #pickKind(possible: readonly FaultName[]): FaultName | null {
    const kinds = weightedKinds(this.#enabled, possible);
    return kinds.length === 0 ? null : pick(this.#source.random, kinds);
  }

  #generate(visit: Visit, outage: Outage): CallFault {
    const { name, group = name } = visit.point;
    if (outage.attempts > 1) this.#outages.set(group, { ...outage, attempts: outage.attempts - 1 });
    return faultAt(visit, outage, this.#source);
  }
}
