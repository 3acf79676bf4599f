// The faults of one run, by injection point. They are either chosen while the run happens, or taken from
// the plan of an earlier run, as in shrinking and in a replay.

import type { CallFault, PlannedFault } from '../../../verification/faults/planned-fault.ts';
import { usersLineHere } from '../../runtime/source-locations.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { baselineSeed } from '../../search/target.ts';
import type { Step } from '../../trace/steps.ts';
import {
  type InjectionPoint,
  type Observations,
  Observer,
} from '../execution/injection/injection-points.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import { behaviorOf } from './behavior.ts';
import { ExtensionFinder, type Proposal, proposeMilder, proposeMissed } from './extensions.ts';
import { FaultChooser } from './fault-chooser.ts';
import { nameOfFault } from './point-faults.ts';
import type { Target } from './sweep.ts';

export interface ProgramPlan extends FaultPlan {
  /** Absent if the run only repeats its faults, as in shrinking and in a replay. */
  readonly search?: {
    /** The observations of the fault-free run. */
    readonly baseline: Observations;
    /** 0 for a seed's own run, which chooses its faults. Each extension adds one. */
    readonly depth: number;
    /** For an extension that gets one target instead of a list of faults. */
    readonly target?: Target;
  };
}

/** An extension, without the parts of its plan that it shares with the run that has proposed it. */
export type ProposedPlan = Proposal & { readonly depth: number };

/** Only a program that logs ever new texts has more. */
const behaviorsMax = 2000;
/** A stack trace is slow, so only these many visits get one: in the run without faults, and after a fault. */
const tracedVisits = { baseline: 1000, afterFault: 20 };

export class FaultSource {
  readonly #given: FaultPlan;
  readonly #settings: Settings;
  readonly #depth: number;
  readonly #chooser: FaultChooser | null;
  readonly #finder: ExtensionFinder | null;
  readonly #observer = new Observer();
  readonly #occurrences = new Map<string, number>();
  readonly #behaviors = new Set<string>();
  readonly #reached: CallFault[] = [];
  #visitsToTrace: number;

  constructor({ search, ...given }: ProgramPlan, settings: Settings) {
    this.#given = given;
    this.#settings = settings;
    this.#visitsToTrace = given.seed === baselineSeed ? tracedVisits.baseline : 0;
    this.#depth = search?.depth ?? 0;
    const chooses = search !== undefined && (search.depth === 0 || search.target !== undefined);
    this.#chooser = chooses
      ? new FaultChooser(given.seed, search.baseline, settings, search.target)
      : null;
    this.#finder = search ? new ExtensionFinder(search.baseline, settings) : null;
  }

  proposeExtensions(isUndecided: boolean): readonly ProposedPlan[] {
    const { seed, faults } = this.#given;
    const chooser = this.#depth === 0 ? this.#chooser : null;
    const milder = isUndecided ? chooser?.milderTarget() : undefined;
    const proposals = [
      ...(milder === undefined ? [] : [proposeMilder(milder, seed)]),
      ...(this.#finder?.propose(`${seed}/${JSON.stringify(faults)}`, this.#depth, faults.length) ??
        []),
      ...(chooser?.missedTargets ?? []).filter((target) => target !== milder).map(proposeMissed),
    ];
    return proposals.map((proposal) => ({ ...proposal, depth: this.#depth + 1 }));
  }

  /** The plan of this run, with only those faults whose injection points it has reached. */
  get plan(): FaultPlan {
    return { ...this.#given, faults: this.#reached };
  }

  get observations(): Omit<Observations, 'elapsedMs'> {
    const { points, durationsMs } = this.#observer;
    return { points, durationsMs, behaviors: [...this.#behaviors] };
  }

  /**
   * The kinds of faults that the user asked for. By default, those that were possible somewhere in this
   * run.
   */
  get requested(): readonly FaultName[] {
    const { faults, hasChosenFaults } = this.#settings;
    const possible = Object.values(this.#observer.points).flatMap(({ kinds }) => kinds);
    return hasChosenFaults || possible.length === 0
      ? faults
      : faults.filter((kind) => possible.includes(kind));
  }

  noteDuration(ms: number): void {
    this.#observer.noteDuration(ms);
  }

  onStep(step: Step): void {
    this.onBehavior(behaviorOf(step));
  }

  onBehavior(behavior: string | null): void {
    if (behavior === null) return;
    this.#finder?.onBehavior(behavior);
    if (this.#given.seed === baselineSeed && this.#behaviors.size < behaviorsMax)
      this.#behaviors.add(behavior);
  }

  at(point: InjectionPoint): readonly CallFault[] {
    const occurrence = (this.#occurrences.get(point.name) ?? 0) + 1;
    const count = this.#observer.reach(point);
    const { durationsMs } = this.#observer;
    this.#occurrences.set(point.name, occurrence);
    const visit = { point, occurrence, count, durationsMs };
    const faults =
      this.#chooser?.faultsAt(visit) ??
      this.#given.faults.filter((fault) => isAt(fault, point.name, occurrence));
    if (this.#visitsToTrace-- > 0) this.onBehavior(usersLineHere());
    this.#finder?.onVisit(visit, faults);
    if (faults.length > 0 && this.#finder !== null) this.#visitsToTrace = tracedVisits.afterFault;
    this.#reached.push(...faults);
    this.#observer.points[point.group ?? point.name]?.injected.push(...faults.map(nameOfFault));
    return faults;
  }
}

function isAt(fault: PlannedFault, point: string, occurrence: number): fault is CallFault {
  const { trigger } = fault;
  return trigger.kind === 'call' && trigger.point === point && trigger.occurrence === occurrence;
}
