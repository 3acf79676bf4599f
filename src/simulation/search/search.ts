// Searches for a seed with which a user's program fails, and shrinks the faults of that run.
//
//   baseline run ─► injection points, timers ─┐
//                                     seed ───┴─► plan ─► run ─► invalid? ─► shrink ─► counterexample
//                                                  ▲       │ new behavior?
//                                                  └───────┘ one more fault
//
// Injection points are the moments of a program at which a fault is likely to matter. The plans of a seed
// never depend on other seeds, so it can be repeated alone.

import { createHash } from 'node:crypto';
import {
  type Evidence,
  noEvidence,
  sumEvidence,
  withNothingChecked,
} from '../../verification/checkers/evidence.ts';
import { type FailureKind, Failures } from './failures.ts';
import { shortHash } from './fingerprints.ts';
import { expectSameRun } from './repetition.ts';
import { runInOrder, type Schedule } from './run-seeds.ts';
import { type Family, type Job, SearchSchedule } from './schedule.ts';
import {
  type Attempt,
  baselineSeed,
  type RunResult,
  type SearchPlan,
  type SearchTarget,
} from './target.ts';
import { searchTuning } from './tuning.ts';

/**
 * The result of a search. Its plan and run are those of the simplest failure, or else of a run that shows the
 * overall verdict.
 */
export interface SearchResult<Plan, Run> extends Attempt<Plan, Run> {
  /** The number of seeds that were run, up to the failure that has ended the search. */
  readonly seeds: number;
  /** All executions, including those that repeat a run or shrink a failure. */
  readonly runs: number;
  /** The executions up to and including the first that failed, or null if none has. */
  readonly runsUntilFailure: number | null;
  /** The seeds whose own run has the verdict `unknown`. */
  readonly undecided: number;
  /** A hash over the traces of all runs. */
  readonly traceHash: string;
  readonly evidence: Evidence;
  /** The run without faults. */
  readonly baseline: Run;
  /** One shrunk example of each kind of failure, in the order in which they were found. */
  readonly failures: readonly FailureKind<Plan, Run>[];
}

export interface SearchOptions<Run> {
  /** Called for a seed's own run. */
  readonly onSeed?: (run: Run) => void;
  /** Called for a seed's own run, and for each of its extensions. */
  readonly onRun?: (run: Run, family: Family) => void;
  /** Called before a failure is shrunk, which can take longer than finding it. */
  readonly onShrink?: (run: Run) => void;
  /** If true, a failure does not end the search. */
  readonly keepGoing?: boolean;
  /** If true, all extensions of the first seed run, so a failure that it has had in any search repeats. */
  readonly runsFirstFamily?: boolean;
  /** Asked after each run. */
  readonly isOutOfTime?: () => boolean;
}

interface Executed<Plan, Run> extends Attempt<Plan, Run> {
  readonly job: Job<Plan>;
  /** A second run of the plan, if it was repeated. */
  readonly again: Run | null;
}

/** The share of the seeds whose own run must reach a verdict. Extensions may have milder faults. */
const decidedShareMin = 0.1;

/**
 * Runs the seeds until one fails, and shrinks that failure. Rejects with `not-deterministic`, or with the
 * error of a run.
 */
export async function search<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  seeds: Iterable<string>,
  options: SearchOptions<Run> = {},
): Promise<SearchResult<Plan, Run>> {
  const plan = target.generate(baselineSeed, null);
  const run = await target.run(plan, true);
  const baseline = { plan: target.planOf?.(run) ?? plan, run };
  await expectSameRun(target, baseline, await target.run(baseline.plan, true));
  return new Search(target, baseline, options).run(run.isEndless ? [] : seeds);
}

class Search<Plan extends SearchPlan, Run extends RunResult> {
  readonly #target: SearchTarget<Plan, Run>;
  readonly #baseline: Attempt<Plan, Run>;
  readonly #options: SearchOptions<Run>;
  readonly #failures: Failures<Plan, Run>;
  readonly #latest: Record<RunResult['verdict'], Attempt<Plan, Run>>;
  readonly #hash = createHash('sha256');
  #seeds = 0;
  /** The baseline has already run twice. */
  #runs = 2;
  #runsUntilFailure: number | null = null;
  #undecided = 0;
  #evidence = noEvidence;
  #unresponsive: Attempt<Plan, Run> | undefined;

  constructor(
    target: SearchTarget<Plan, Run>,
    baseline: Attempt<Plan, Run>,
    options: SearchOptions<Run>,
  ) {
    this.#target = target;
    this.#baseline = baseline;
    this.#options = options;
    this.#failures = new Failures(target, baseline, options.onShrink);
    this.#latest = { valid: baseline, invalid: baseline, unknown: baseline };
  }

  async run(seeds: Iterable<string>): Promise<SearchResult<Plan, Run>> {
    const failures = this.#failures;
    const last = await this.#runSeeds(seeds);
    if (last !== null) await failures.add(last);
    if (this.#baseline.run.verdict === 'invalid' && failures.kinds.length === 0)
      await failures.addBaseline();
    return {
      ...this.#example(),
      baseline: this.#baseline.run,
      failures: failures.kinds,
      seeds: this.#seeds,
      runs: this.#runs + failures.runs,
      runsUntilFailure: this.#baseline.run.verdict === 'invalid' ? 1 : this.#runsUntilFailure,
      undecided: this.#undecided,
      traceHash: this.#hash.digest('hex').slice(0, 16),
      evidence: this.#evidence,
    };
  }

  /**
   * Returns the failure that has ended the search, if any. It is shrunk when no other run competes with it.
   */
  async #runSeeds(seeds: Iterable<string>): Promise<Attempt<Plan, Run> | null> {
    const target = this.#target;
    const { keepGoing = false, runsFirstFamily = false, isOutOfTime } = this.#options;
    const schedule = new SearchSchedule<Plan>(seeds, {
      runsFirstFamily,
      sweepSeeds: target.sweepSeedsOf?.(this.#baseline.run) ?? 0,
    });
    // A search without extensions learns nothing from its results, so it can look ahead as far as it likes.
    const fixed: Schedule<Job<Plan>> = {
      next: () => schedule.next(),
      lookahead: () => 2 * target.concurrency,
    };
    const execute = (job: Job<Plan>) => this.#execute(job);
    for await (const executed of runInOrder(
      target.extensionsOf ? schedule : fixed,
      execute,
      target.concurrency,
    )) {
      const { job, again, ...attempt } = executed;
      if (again !== null) await expectSameRun(target, attempt, again);
      this.#count(executed);
      const isInvalid = attempt.run.verdict === 'invalid';
      const isFirstFailure = isInvalid && !job.family.hasFailed;
      job.family.hasFailed ||= isInvalid;
      const extensions = job.family.hasFailed
        ? []
        : target.extensionsOf?.(attempt.run, this.#baseline.run);
      schedule.onResult(job, extensions ?? []);
      if (isFirstFailure && !keepGoing) return attempt;
      if (isFirstFailure) await this.#failures.add(attempt);
      if (this.#failures.kinds.length === searchTuning.failureKindsMax || isOutOfTime?.()) break;
    }
    return null;
  }

  async #execute(job: Job<Plan>): Promise<Executed<Plan, Run>> {
    const target = this.#target;
    const { seed, index } = job.family;
    const isBaseline = seed === baselineSeed;
    const given =
      job.extension?.plan ?? target.generate(seed, isBaseline ? null : this.#baseline.run);
    const run = await target.run(given, isBaseline);
    const plan = target.planOf?.(run) ?? given;
    // A failure is repeated before it is shrunk.
    const repeats =
      job.extension === null && index % searchTuning.repeatEvery === 0 && run.verdict !== 'invalid';
    const again = repeats ? await (target.repeat?.(plan) ?? target.run(plan, isBaseline)) : null;
    return { job, plan, run, again };
  }

  #count({ job, plan, run, again }: Executed<Plan, Run>): void {
    this.#runs += again === null ? 1 : 2;
    if (run.verdict === 'invalid') this.#runsUntilFailure ??= this.#runs;
    this.#evidence = sumEvidence(this.#evidence, evidenceOf(run));
    if (run.isUnresponsive) this.#unresponsive ??= { plan, run };
    this.#hash.update(run.trace);
    this.#options.onRun?.(run, job.family);
    this.#latest[run.verdict] = { plan, run };
    if (job.extension !== null) return;
    this.#seeds += 1;
    this.#undecided += Number(run.verdict === 'unknown');
    this.#options.onSeed?.(run);
  }

  /** The simplest failure, or else a run that shows the overall verdict. */
  #example(): Attempt<Plan, Run> {
    const [{ plan, run } = this.#baseline] = this.#failures.kinds;
    if (this.#failures.kinds.length > 0 || run.isEndless) return { plan, run };
    const isDecided = this.#seeds - this.#undecided >= this.#seeds * decidedShareMin;
    return this.#unresponsive ?? this.#latest[isDecided ? 'valid' : 'unknown'];
  }
}

/**
 * Returns the run's evidence. If the run has no verdict, none of its operations count as checked and none of
 * its faults as effective.
 */
function evidenceOf({ verdict, evidence }: RunResult): Evidence {
  if (verdict !== 'unknown') return evidence;
  const faults = { requested: evidence.faults?.requested ?? [], effective: {} };
  return { ...withNothingChecked(evidence, 'in runs without a verdict'), faults };
}

export function hashOf({ trace }: RunResult): string {
  return shortHash(trace, 16);
}

/** The first line of a message without its numbers, which differ between runs with the same violation. */
export function withoutNumbers(message: string): string {
  return message.split('\n')[0]?.replaceAll(/\d+/g, '#') ?? '';
}
