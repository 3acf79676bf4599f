// Sorts the failures of a search into kinds, and shrinks one example of each.

import { expectSameRun } from './repetition.ts';
import { fewerFaults, type Reducer, shrink } from './shrink.ts';
import {
  type Attempt,
  baselineSeed,
  type RunResult,
  type SearchPlan,
  type SearchTarget,
} from './target.ts';
import { shrinkTuning } from './tuning.ts';

export interface FailureKind<Plan, Run> extends Attempt<Plan, Run> {
  /** How many seeds have failed in this way. */
  count: number;
}

/** The kinds of faults that have taken effect in a run. */
export function faultKindsOf({ evidence }: RunResult): readonly string[] {
  const counts = Object.entries(evidence.faults?.effective ?? {});
  return counts.filter(([, count]) => count > 0).map(([kind]) => kind);
}

export class Failures<Plan extends SearchPlan, Run extends RunResult> {
  /** In the order in which they were found. */
  readonly kinds: FailureKind<Plan, Run>[] = [];
  /** The runs that have repeated or shrunk a failure. */
  runs = 0;
  readonly #target: SearchTarget<Plan, Run>;
  readonly #baseline: Attempt<Plan, Run>;
  readonly #onShrink: ((run: Run) => void) | undefined;

  constructor(
    target: SearchTarget<Plan, Run>,
    baseline: Attempt<Plan, Run>,
    onShrink?: (run: Run) => void,
  ) {
    this.#onShrink = onShrink;
    this.#target = target;
    this.#baseline = baseline;
  }

  /** Counts the failure of a seed, and shrinks it if it is of a new kind. */
  async add(failure: Attempt<Plan, Run>): Promise<void> {
    if (this.#countIfKnown(failure)) return;
    if (failure.plan.faults.length > 0) this.#onShrink?.(failure.run);
    // Repeat the fault-free run too, because a crash can leave a module in a state that fails every later
    // run.
    if (this.#target.suspects) await this.#repeat(this.#baseline);
    await this.#repeat(failure);
    const shrunk = await this.#shrink(failure);
    if (!this.#countIfKnown(shrunk)) this.kinds.push({ ...shrunk, count: 1 });
  }

  /** Adds the run without faults, which can fail although no seed does. */
  async addBaseline(): Promise<void> {
    const baseline = this.#baseline;
    const example = baseline.run.isEndless ? baseline : await this.#shrink(baseline);
    this.kinds.push({ ...example, count: 0 });
  }

  /**
   * One assertion can fail for several reasons, so a failure is of a known kind only if it also has all the
   * kinds of faults that the shrunk example needs.
   */
  #countIfKnown({ run }: Attempt<Plan, Run>): boolean {
    const faults = faultKindsOf(run);
    const kind = this.kinds.find(
      (each) =>
        each.run.symptom === run.symptom &&
        faultKindsOf(each.run).every((name) => faults.includes(name)),
    );
    if (kind !== undefined) kind.count += 1;
    return kind !== undefined;
  }

  async #repeat(attempt: Attempt<Plan, Run>): Promise<void> {
    const { plan } = attempt;
    this.runs += 1;
    await expectSameRun(
      this.#target,
      attempt,
      await this.#target.run(plan, plan.seed === baselineSeed),
    );
  }

  async #shrink(failure: Attempt<Plan, Run>): Promise<Attempt<Plan, Run>> {
    const target = this.#target;
    let best = failure;
    /** The plans that have not failed in this way. Several reducers may propose the same one. */
    const rejected = new Set<string>();
    /** The runs that were started ahead of their turn. */
    const started = new Map<Plan, Promise<Run>>();
    const isNew = (plan: Plan): boolean => !rejected.has(JSON.stringify(plan));
    const fails = async (plan: Plan): Promise<boolean> => {
      if (!isNew(plan)) return false;
      this.runs += 1;
      const run = await (started.get(plan) ?? target.run(plan, false));
      const isAlike = run.verdict === 'invalid' && run.symptom === failure.run.symptom;
      if (isAlike) best = { plan, run };
      else rejected.add(JSON.stringify(plan));
      return isAlike;
    };
    const startAhead = (plan: Plan): void => {
      const run = started.get(plan) ?? target.run(plan, false);
      // Avoid an unhandled rejection. An error is thrown when its turn comes, if it ever does.
      run.catch(() => undefined);
      started.set(plan, run);
    };
    const firstOf =
      (propose: () => readonly Plan[] | undefined): Reducer<Plan> =>
      async (shrinker) => {
        const plans = (propose() ?? []).filter(isNew);
        for (const [at, plan] of plans.entries()) {
          if (shrinker.isExhausted) return;
          if (target.concurrency > 1)
            for (const each of plans.slice(at, at + target.concurrency)) startAhead(each);
          if (await shrinker.try(plan)) return;
        }
      };
    const reducers = [
      firstOf(() => target.simpler?.(best)),
      fewerFaults,
      firstOf(() => target.variants?.(best, this.#baseline.run)),
    ];
    await shrink(failure.plan, reducers, { fails, runsMax: shrinkTuning.shrinkRunsMax });
    return best;
  }
}
