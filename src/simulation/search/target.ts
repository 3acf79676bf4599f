// What a search needs to know about the system that it tests: how to make plans, and how to run them.

import type { Evidence } from '../../verification/checkers/evidence.ts';
import type { Extension } from './corpus.ts';

/** The seed of the run without faults. */
export const baselineSeed = '0';

/** Everything that a run depends on besides the program, as plain JSON. */
export interface SearchPlan {
  readonly seed: string;
  readonly faults: readonly unknown[];
}

export interface RunResult {
  /** `unknown` means that the run did not get far enough to prove anything. */
  readonly verdict: 'valid' | 'invalid' | 'unknown';
  readonly why: string;
  /** Identifies the failure: it is equal for runs that fail in the same way. */
  readonly symptom: string;
  /** The counterexample: the steps that matter, as lines for people. */
  readonly story: readonly string[];
  /** Everything that the program has done, one step on each line. */
  readonly trace: string;
  readonly evidence: Evidence;
  /** True if the system did not recover from its faults. One such run keeps the whole search from passing. */
  readonly isUnresponsive?: boolean;
  /**
   * True if the run was stopped in an endless loop. If that happens without faults, further runs would only
   * waste time.
   */
  readonly isEndless?: boolean;
}

export interface SearchTarget<Plan extends SearchPlan, Run extends RunResult> {
  /** How many runs can be in progress at the same time. */
  readonly concurrency: number;
  /**
   * Generates the plan for a seed. `baseline` is the fault-free run, or null when generating that run's own
   * plan.
   */
  generate(seed: string, baseline: Run | null): Plan;
  /** Runs a plan. If `isExamined` is true, the run collects what `suspects` needs. */
  run(plan: Plan, isExamined: boolean): Promise<Run>;
  /** Runs a plan again, to check that it is deterministic. Default: `run`. */
  repeat?(plan: Plan): Promise<Run>;
  /** Names the modules that probably made two runs of one plan differ. Absent if runs share no modules. */
  suspects?(one: Run, other: Run): readonly string[];
  /** For a run that chooses its faults while it happens: the plan that repeats it. */
  planOf?(run: Run): Plan;
  /**
   * The plans that continue a run with one more fault. They must depend only on that run and the baseline.
   */
  extensionsOf?(run: Run, baseline: Run): readonly Extension<Plan>[];
  /** How many seeds it takes to try each fault at each point once. Until then, few extensions run. */
  sweepSeedsOf?(baseline: Run): number;
  /** Plans that may fail in the same way, the simplest first. */
  simpler?(failure: Attempt<Plan, Run>): readonly Plan[];
  /** Like `simpler`, but tried only after faults have been left out. */
  variants?(failure: Attempt<Plan, Run>, baseline: Run): readonly Plan[];
}

export interface Attempt<Plan, Run> {
  readonly plan: Plan;
  readonly run: Run;
}
