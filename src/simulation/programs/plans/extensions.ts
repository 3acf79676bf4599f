// Proposes further plans for a run that has reached new behavior, such as an error handler, a retry or a
// recovery. Each repeats the run exactly up to one of its visits. It then adds a fault there, or gives the
// fault that has led to the new behavior other details.

import { pick, type Random, seededRandom } from '../../../core/model/random.ts';
import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { Extension } from '../../search/corpus.ts';
import { extensionTuning } from '../../search/tuning.ts';
import { nameOfFault, type Observations, type Visit } from '../execution/injection/points.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import { faultAt } from './fault-chooser.ts';
import { breakingKinds, weightedKinds } from './fault-weights.ts';
import type { Target } from './sweep.ts';

export interface Proposal extends Omit<Extension<never>, 'plan'> {
  readonly faults: readonly CallFault[];
  /** Set instead of `faults` if the run is to get this target and nothing else. */
  readonly target?: Target;
}

/** A visit at which a proposal can branch off. */
interface Branch extends Pick<Proposal, 'behavior' | 'place' | 'promise'> {
  readonly visit: Visit;
  /** How many faults of the run come before it. */
  readonly kept: number;
  /** Set if the run has had a fault of this kind here, whose details the proposal changes. */
  readonly kind?: FaultName;
}

const { promises } = extensionTuning;
/** The faults whose effect depends much on their duration, or on what they lose. */
const variedKinds: readonly FaultName[] = [
  'delay',
  'pause',
  'split',
  'slow',
  'slow-commit',
  'power-cut',
  'failover',
];

/** Proposes a run with a target of the sweep that other faults have kept a run from reaching. */
export function proposeMissed(target: Target): Proposal {
  const behavior = `${target.kind} at ${target.group} is missed`;
  return { faults: [], target, behavior, place: '', fault: '', promise: promises.missedTarget };
}

/**
 * Proposes a second run for a seed whose test has ended with the error of a fault. Most seeds break
 * something, so a test that catches no errors would otherwise hardly ever reach its assertions.
 */
export function proposeMilder(target: Target, seed: string): Proposal {
  const behavior = `seed ${seed} is undecided`;
  return { faults: [], target, behavior, place: '', fault: '', promise: promises.milderTarget };
}

export class ExtensionFinder {
  readonly #baseline: Observations;
  readonly #settings: Settings;
  /** What this run or the run without faults has shown so far. */
  readonly #known: Set<string>;
  readonly #branches: Branch[] = [];
  /** For the position of each fault, the branch that varies it. */
  readonly #variations = new Map<number, Branch>();
  /** How often each group has been visited since the latest new behavior. */
  readonly #visits = new Map<string, number>();
  readonly #faults: CallFault[] = [];
  #latestFault: Required<Pick<Branch, 'visit' | 'kept' | 'kind'>> | null = null;
  #latestBehavior: string | null = null;

  constructor(baseline: Observations, settings: Settings) {
    this.#baseline = baseline;
    this.#settings = settings;
    this.#known = new Set([...baseline.behaviors, ...Object.keys(baseline.points)]);
  }

  /** Returns true if the behavior is new. */
  onBehavior(behavior: string): boolean {
    if (this.#known.has(behavior)) return false;
    this.#known.add(behavior);
    this.#latestBehavior = behavior;
    this.#visits.clear();
    const cause = this.#latestFault;
    if (cause !== null && variedKinds.includes(cause.kind)) {
      const place = `the ${cause.kind} before it`;
      this.#variations.set(cause.kept, {
        ...cause,
        behavior,
        place,
        promise: promises.otherDetails,
      });
    }
    return true;
  }

  /** `faults` are those that the run injects at this visit. */
  onVisit(visit: Visit, faults: readonly CallFault[]): void {
    const { name, group = name, site } = visit.point;
    // Random delays give timers of ever new lengths, which are all the same behavior.
    const isNewTimer = site.kind === 'timer' && !this.#known.has(group);
    const isNew = this.onBehavior(isNewTimer ? name : group);
    if (this.#faults.length > 0) this.#addBranch(visit, isNew);
    for (const fault of faults) {
      const kind = nameOfFault(fault);
      // Most runs have several cuts, which would hide the fault that is the real cause.
      if (kind !== 'slice') this.#latestFault = { visit, kept: this.#faults.length, kind };
      this.#faults.push(fault);
    }
  }

  /**
   * `depth` is the number of extensions that have led to this run, and `given` the number of faults that its
   * plan has had from the start. The visits before the last of those belong to an earlier run too.
   */
  propose(name: string, depth: number, given: number): readonly Proposal[] {
    const random = seededRandom(`${name}/extensions`);
    const branches = [...this.#branches, ...this.#variations.values()]
      .filter(({ kept, kind }) => kept >= given - Number(kind !== undefined))
      .flatMap((branch) => Array<Branch>(branch.promise).fill(branch));
    const proposals = new Map<string, Proposal>();
    const wanted = branches.length === 0 ? 0 : (extensionTuning.proposalsByDepth[depth] ?? 0);
    for (let tries = 3 * wanted; tries > 0 && proposals.size < wanted; tries--) {
      const proposal = this.#proposeAt(random, pick(random, branches));
      if (proposal !== null) proposals.set(`${proposal.fault} ${proposal.place}`, proposal);
    }
    return [...proposals.values()].sort((a, b) => b.promise - a.promise);
  }

  #addBranch(visit: Visit, isNew: boolean): void {
    const behavior = this.#latestBehavior;
    if (behavior === null || this.#branches.length === extensionTuning.branchesMax) return;
    const { name, group = name, site } = visit.point;
    if (!visit.point.kinds.some((kind) => this.#settings.faults.includes(kind))) return;
    const ordinal = (this.#visits.get(group) ?? 0) + 1;
    const isTimer = site.kind === 'timer';
    this.#visits.set(group, ordinal);
    if (isTimer ? ordinal > 1 : !extensionTuning.ordinals.includes(ordinal)) return;
    const promise = promises[isTimer ? 'timer' : isNew ? 'newPoint' : 'knownPoint'];
    const place = `visit ${ordinal} of ${group}`;
    this.#branches.push({ visit, kept: this.#faults.length, behavior, place, promise });
  }

  #proposeAt(random: Random, { visit, kept, kind: varied, ...branch }: Branch): Proposal | null {
    const { faults: allowed, nodes } = this.#settings;
    const kinds = varied === undefined ? weightedKinds(allowed, visit.point.kinds) : [varied];
    if (kinds.length === 0) return null;
    const kind = pick(random, kinds);
    const choice = { kind, turn: random.below(2 ** 16) };
    const fault = faultAt(
      visit,
      varied || random.chance(extensionTuning.sweptDetailsChance) ? choice : { kind },
      {
        random,
        baseline: this.#baseline,
        nodes,
      },
    );
    // An added fault that only changes the timing rarely leads to a further handler.
    const isPromising = varied !== undefined || breakingKinds.includes(kind);
    return {
      ...branch,
      faults: [...this.#faults.slice(0, kept), fault],
      fault:
        varied === undefined
          ? `${kind} ${fault.trigger.when}`
          : `details ${random.below(extensionTuning.detailsPerPlace)}`,
      promise: isPromising ? branch.promise : branch.promise / 2,
    };
  }
}
