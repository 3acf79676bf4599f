// The faults of one run, by injection point. They are either chosen while the run happens, or taken from
// the plan of an earlier run, as in shrinking and in a replay.

import type { CallFault, PlannedFault } from '../../../verification/faults/planned-fault.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import { FaultChooser } from './fault-chooser.ts';
import { type InjectionPoint, type Observations, Observer } from './injection-points.ts';
import { nameOfFault } from './point-faults.ts';

export interface ProgramPlan extends FaultPlan {
  /** The observations of the fault-free run. If they are given, this run chooses its own faults. */
  readonly baseline?: Observations;
}

export class FaultSource {
  readonly #given: FaultPlan;
  readonly #settings: Settings;
  readonly #chooser: FaultChooser | null;
  readonly #observer = new Observer();
  readonly #occurrences = new Map<string, number>();
  readonly #reached: CallFault[] = [];

  constructor({ baseline, ...given }: ProgramPlan, settings: Settings) {
    this.#given = given;
    this.#settings = settings;
    this.#chooser = baseline ? new FaultChooser(given.seed, baseline, settings) : null;
  }

  /** The plan of this run, with only those faults whose injection points it has reached. */
  get plan(): FaultPlan {
    return { ...this.#given, faults: this.#reached };
  }

  get observations(): Omit<Observations, 'elapsedMs'> {
    const { points, durationsMs } = this.#observer;
    return { points, durationsMs };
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

  at(point: InjectionPoint): readonly CallFault[] {
    const occurrence = (this.#occurrences.get(point.name) ?? 0) + 1;
    const count = this.#observer.reach(point);
    const { durationsMs } = this.#observer;
    this.#occurrences.set(point.name, occurrence);
    const faults =
      this.#chooser?.faultsAt({ point, occurrence, count, durationsMs }) ??
      this.#given.faults.filter((fault) => isAt(fault, point.name, occurrence));
    this.#reached.push(...faults);
    this.#observer.points[point.group ?? point.name]?.injected.push(...faults.map(nameOfFault));
    return faults;
  }
}

function isAt(fault: PlannedFault, point: string, occurrence: number): fault is CallFault {
  const { trigger } = fault;
  return trigger.kind === 'call' && trigger.point === point && trigger.occurrence === occurrence;
}
