// The seed search's part in one run. It chooses the faults, unless the plan lists them as in shrinking and in
// a replay, and watches for behavior that is worth a further run.

import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { Step } from '../../../verification/trace/steps.ts';
import { usersLineHere } from '../../guest/source-locations.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { baselineSeed } from '../../search/target.ts';
import { extensionTuning } from '../../search/tuning.ts';
import type { Chooser } from '../execution/contract.ts';
import type { Observations, Visit } from '../execution/injection/points.ts';
import type { Settings } from '../settings.ts';
import { behaviorOf } from './behavior.ts';
import { ExtensionFinder, type Proposal, proposeMilder, proposeMissed } from './extensions.ts';
import { FaultChooser } from './fault-chooser.ts';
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

export class SearchRun implements Chooser {
  readonly #given: FaultPlan;
  readonly #depth: number;
  readonly #chooser: FaultChooser | null;
  readonly #finder: ExtensionFinder | null;
  readonly #behaviors = new Set<string>();
  #visitsToTrace: number;

  constructor({ search, ...given }: ProgramPlan, settings: Settings) {
    this.#given = given;
    this.#visitsToTrace = given.seed === baselineSeed ? extensionTuning.tracedVisits.baseline : 0;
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

  get behaviors(): readonly string[] {
    return [...this.#behaviors];
  }

  onStep(step: Step): void {
    this.onBehavior(behaviorOf(step));
  }

  onBehavior(behavior: string | null): void {
    if (behavior === null) return;
    this.#finder?.onBehavior(behavior);
    if (this.#given.seed === baselineSeed && this.#behaviors.size < extensionTuning.behaviorsMax)
      this.#behaviors.add(behavior);
  }

  faultsAt(visit: Visit, planned: readonly CallFault[]): readonly CallFault[] {
    const faults = this.#chooser?.faultsAt(visit) ?? planned;
    if (this.#visitsToTrace-- > 0) this.onBehavior(usersLineHere());
    this.#finder?.onVisit(visit, faults);
    if (faults.length > 0 && this.#finder !== null)
      this.#visitsToTrace = extensionTuning.tracedVisits.afterFault;
    return faults;
  }
}
