// Decides which plan a search runs next: that of the next seed, or an extension of an earlier run.
//
// A seed stands for a small family of plans: its own, and the extensions of that. The family depends only on
// the seed. What the search has learned from other seeds only decides which members are worth running. So a
// failure of any member is found again by running the whole family of its seed.

import { Corpus, type Extension } from './corpus.ts';
import type { Schedule } from './run-seeds.ts';
import { scheduleTuning } from './tuning.ts';

export interface Family {
  readonly seed: string;
  /** The number of seeds before this one. */
  readonly index: number;
  hasFailed: boolean;
}

export interface Job<Plan> {
  readonly family: Family;
  /** Null for the seed's own plan. */
  readonly extension: Extension<Plan> | null;
}

interface ScheduleOptions {
  /** If true, all plans of the first seed run before the second seed begins. */
  readonly runsFirstFamily: boolean;
  /** How many seeds it takes to try each fault at each point once. */
  readonly sweepSeeds: number;
}

type ExtensionJob<Plan> = Extension<Plan> & { readonly family: Family };

export class SearchSchedule<Plan> implements Schedule<Job<Plan>> {
  readonly #seeds: Iterator<string>;
  readonly #corpus = new Corpus<ExtensionJob<Plan>>();
  readonly #options: ScheduleOptions;
  /** The members of the first family that have yet to run, if all of them must. */
  readonly #required: ExtensionJob<Plan>[] = [];
  #seedCount = 0;
  #jobs = 0;
  #results = 0;
  #isInFirstFamily: boolean;
  /** How many extensions may run before the next seed. Each seed allows one more. */
  #credit = 0;

  constructor(seeds: Iterable<string>, options: ScheduleOptions) {
    this.#seeds = seeds[Symbol.iterator]();
    this.#options = options;
    this.#isInFirstFamily = options.runsFirstFamily;
  }

  lookahead(): number {
    return Math.min(
      scheduleTuning.lookaheadMin + Math.floor(this.#results / scheduleTuning.resultsPerLookahead),
      scheduleTuning.lookaheadMax,
    );
  }

  next(): Job<Plan> | undefined {
    const job = this.#choose();
    if (job !== undefined) this.#jobs += 1;
    return job;
  }

  /** Must be called with the result of each job, in their order. */
  onResult({ family }: Job<Plan>, extensions: readonly Extension<Plan>[]): void {
    this.#results += 1;
    const isRequired = this.#options.runsFirstFamily && family.index === 0;
    for (const extension of extensions)
      if (isRequired) this.#required.push({ ...extension, family });
      else this.#corpus.add({ ...extension, family });
  }

  #choose(): Job<Plan> | undefined {
    if (this.#isInFirstFamily && this.#jobs > 0) {
      const required = this.#required.shift();
      if (required !== undefined) {
        this.#corpus.markTried(required);
        return { family: required.family, extension: required };
      }
      if (this.#results < this.#jobs) return undefined;
      this.#isInFirstFamily = false;
    }
    const rankMin = this.#seedCount < this.#options.sweepSeeds ? scheduleTuning.urgentRank : 0;
    const extension = this.#credit > 0 ? this.#corpus.take(rankMin) : undefined;
    if (extension === undefined) return this.#nextSeed();
    this.#credit -= 1;
    return { family: extension.family, extension };
  }

  #nextSeed(): Job<Plan> | undefined {
    const { done, value: seed } = this.#seeds.next();
    if (done) return undefined;
    this.#credit = Math.min(this.#credit + 1, scheduleTuning.creditMax);
    const index = this.#seedCount++;
    if (this.#seedCount % scheduleTuning.seedsPerRound === 0) this.#corpus.forgetTried();
    return { family: { seed, index, hasFailed: false }, extension: null };
  }
}
