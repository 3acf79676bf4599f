// What goes into one execution, and what comes out. An execution neither chooses faults nor gives a verdict,
// so another kind of search needs only its own `Chooser`, and its own reading of the records.

import type { TimelineEvent } from '../../../timeline/event.ts';
import type { Evidence } from '../../../verification/checkers/evidence.ts';
import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { PathObservations } from '../../../verification/requests/runs/observations.ts';
import type { Step, Transaction } from '../../../verification/trace/steps.ts';
import type { UseLog } from '../../guest/leftover-state.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { FaultName } from '../types.ts';
import type { ErrorText } from './expected-errors.ts';
import type { Observations, Visit } from './injection/points.ts';
import type { UsageProblem } from './services/service.ts';

/** Follows one run, and decides which faults it gets. */
export interface Chooser {
  /** `planned` are the faults that the plan lists for this visit. Returns those to inject. */
  faultsAt(visit: Visit, planned: readonly CallFault[]): readonly CallFault[];
  onStep(step: Step): void;
  /** Called for something that a program has done, and that no step shows. */
  onBehavior(behavior: string): void;
}

export interface RunOptions {
  /**
   * How much to collect. `explained` adds source lines to the steps; `recorded` also adds the events for
   * the web UI.
   */
  readonly detail?: 'explained' | 'recorded';
  readonly isExamined?: boolean;
  readonly onStep?: (steps: readonly Step[]) => void;
}

/** What happened in one run. */
export interface RunRecord extends Omit<Observations, 'behaviors'> {
  /** The plan that repeats the run, with the faults that were injected. */
  readonly plan: FaultPlan;
  readonly ending: Ending;
  /** True if `withoutFaults` had to wait for all programs, because the plan did not say which are servers. */
  readonly lackedRoles: boolean;
  /** The time at which the first program started. Steps count from there. */
  readonly startMs: number;
  readonly steps: readonly Step[];
  readonly transactions: readonly Transaction[];
  /** Null unless the run had a cluster and was recorded. */
  readonly clusterEvents: readonly TimelineEvent[] | null;
  readonly counts: Counts;
  /** For each label of `sometimes`, whether its condition was true. */
  readonly situations: Readonly<Record<string, boolean>>;
  readonly excuses: readonly Excuse[];
  /** The first error that a program logged about something that dsys does not simulate. */
  readonly loggedRefusal: { readonly program: string; readonly text: string } | null;
  /** Why the test may check less than its author expects. */
  readonly warnings: readonly string[];
  /** Empty except in the run without faults. */
  readonly usageProblems: readonly UsageProblem[];
  /** Empty without the option `requests`. */
  readonly path: PathObservations;
  /** Empty unless the run is examined for leftover state. */
  readonly uses: UseLog;
}

export interface Counts extends Pick<Evidence, 'operations' | 'answered'> {
  /** The faults that took effect, by kind. */
  readonly faults: Readonly<Record<string, number>>;
}

export type Ending =
  | { readonly kind: 'return' }
  | ErrorEnding
  /** `condition` is the label of the `eventually` that was still false, if any. */
  | { readonly kind: 'hang'; readonly message: string; readonly condition: string | null }
  | { readonly kind: 'no-recovery'; readonly message: string };

/** An uncaught error, a logged bug, or an exit with a code other than 0. */
export interface ErrorEnding {
  readonly kind: 'error';
  readonly message: string;
  /** Null for an exit without a known reason. */
  readonly thrown: { readonly error: unknown; readonly location: string | null } | null;
  readonly text: ErrorText;
  /** True if the rules in excuses/ blame a fault, whether or not the options let them decide. */
  readonly hasCause: boolean;
  readonly isExcused: boolean;
  readonly isCheckAfterFault: boolean;
}

/** A crash or exit of a program or the test that was caused by a fault. */
export interface Excuse {
  readonly program: string;
  readonly message: string;
  readonly text: ErrorText;
  readonly location: string | null;
  readonly fault: FaultName;
  /** True if only its timing connects the error with the fault, and the user has not accepted it. */
  readonly isGuess: boolean;
}
