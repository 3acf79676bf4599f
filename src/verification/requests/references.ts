// The runs without faults with which the trials of one target are compared. Most are needed only if a trial
// differs from the first, so each is made when it is first asked for.

import { type Change, netChanges, subjectOf, type Write } from '../effects/changes.ts';
import { type Comparison, differencesIn, type Noise, Reference } from '../effects/reference.ts';
import type { Match, Serial } from './findings.ts';
import type { Attempt, PathRun, TimedWrite, TrialObservations } from './observations.ts';
import { formatOutcome, provesNothing, type Survey, type Target } from './survey.ts';
import {
  type ExpectedResponse,
  type Plan,
  pauseMs,
  type Runner,
  type Trial,
  type TrialPlan,
} from './trial.ts';

export interface TrialResult extends TrialObservations {
  readonly plan: TrialPlan;
  readonly crashes: PathRun['crashes'];
  /** Why the run has failed, during the trial or in the rest of the path. */
  readonly failure: string | null;
}

/** A random value from a small range can be the same in one variant by chance. */
const variantsMax = 5;
const tooManyRequests = 429;

export class References {
  readonly survey: Survey;
  readonly target: Target;
  /** The first request of the target, sent once and twice. */
  readonly once: Serial;
  readonly twice: Serial;
  /** What the programs do in `settleMs` if the request is not sent. */
  without: Pick<TrialResult, 'calls'> & { readonly writes: readonly Write[] } = {
    calls: [],
    writes: [],
  };
  readonly #runner: Runner;
  readonly #serials = new Map<string, Promise<TrialResult>>();
  #gapMs: number;
  #expected: ExpectedResponse;
  readonly #noise: Noise[] = [];

  constructor(survey: Survey, target: Target, runner: Runner) {
    const [{ id, outcome }] = target.requests;
    this.survey = survey;
    this.target = target;
    this.once = { order: [id] };
    this.twice = { order: [id, id] };
    this.#runner = runner;
    this.#gapMs = survey.options.settleMs;
    this.#expected = { status: Number(outcome?.status), leaves: {} };
  }

  /** Learns what the first request responds, and what changes without it. Must be called first. */
  async prepare(): Promise<void> {
    const { idle, requests, options } = this.survey;
    const once = await this.run(this.once);
    const variant = await this.runVariant(this.once);
    const late = await this.run({
      ...this.once,
      variant: { number: 1, delayMs: options.settleMs },
    });
    this.without = { calls: late.calls, writes: writesBetween(late, 0, late.attempts[0]?.sentMs) };
    this.#gapMs = variant.plan.experiment.variant?.delayMs ?? this.#gapMs;
    const [{ leaves } = { leaves: {} }] = once.attempts;
    const stable = Object.entries<string>(leaves).filter(
      ([path, value]) => variant.attempts[0]?.leaves[path] === value,
    );
    this.#expected = { ...this.#expected, leaves: Object.fromEntries(stable) };
    const settledMs = (once.attempts[0]?.endedMs ?? 0) + options.settleMs;
    const periodic = separately([...idle.writes, ...writesBetween(once, settledMs)]);
    const subjects = new Set(periodic.map(subjectOf));
    // Other changes before the variant's request are the unfinished work of earlier requests.
    const earlier = separately(this.without.writes).filter((each) => subjects.has(subjectOf(each)));
    const reads = requests.filter(
      ({ method, name, outcome }) =>
        method === 'GET' && outcome?.status === 200 && name !== this.target.name,
    );
    // A GET may happen to coincide with the request's background work, which must still be compared.
    const direct = new Set(
      separately(this.target.requests.flatMap(({ writes }) => writes)).map(subjectOf),
    );
    const ofReads = reads
      .flatMap(({ writes }) => netChanges(writes))
      .filter((change) => direct.has(subjectOf(change)));
    this.#noise.push(
      { reason: 'background', changes: [...periodic, ...earlier] },
      { reason: 'read', changes: ofReads },
    );
  }

  /** What a refused request changes is bookkeeping, such as a log of attempts. A payment is not. */
  async learnFromRefusal(): Promise<void> {
    const twice = await this.run(this.twice);
    const [, { status = 0, sentMs = 0, endedMs = 0 } = {}] = twice.attempts;
    const changes = netChanges(writesBetween(twice, sentMs, endedMs + pauseMs)).filter(
      ({ table }) => !this.survey.settings.hosts.includes(table),
    );
    if (Number(status) >= 400 && Number(status) < 500)
      this.#noise.push({ reason: 'refusal', changes });
  }

  createPlan(
    trial: Serial & Pick<Trial, 'kind' | 'times'>,
    faults: Plan['faults'] = [],
  ): TrialPlan {
    const { name, requests } = this.target;
    const expected = requests.length === 1 ? this.#expected : undefined;
    const redirect = this.survey.options.isSuccess ? undefined : expected?.leaves.redirect;
    return {
      faults,
      experiment: { name, at: requests[0].id, gapMs: this.#gapMs, ...trial, expected, redirect },
    };
  }

  async runTrial(plan: TrialPlan): Promise<TrialResult> {
    const run = await this.#runner(plan);
    if (run.trial === null) throw this.#differs(run.failure ?? 'it is not sent');
    return { ...run.trial, plan, crashes: run.crashes, failure: this.#findFailure(run) };
  }

  run(serial: Serial): Promise<TrialResult> {
    const key = JSON.stringify(serial);
    const result =
      this.#serials.get(key) ?? this.runTrial(this.createPlan({ kind: 'serial', ...serial }));
    this.#serials.set(key, result);
    return result;
  }

  /** A variant is sent as late as a retry. If a token has expired by then, both are sent sooner. */
  async runVariant(serial: Serial, number = 1): Promise<TrialResult> {
    const successes = ({ attempts }: TrialResult) =>
      attempts.map(({ isSuccess }) => isSuccess).join();
    const plain = await this.run(serial);
    const late = await this.run({ ...serial, variant: { number, delayMs: this.#gapMs } });
    if (successes(late) === successes(plain) && late.writes !== null) return late;
    const soon = await this.run({ ...serial, variant: { number, delayMs: pauseMs } });
    if (successes(soon) === successes(plain) && soon.writes !== null) return soon;
    throw this.#differs(
      soon.failure ?? `it gets ${soon.attempts.map(formatOutcome).join(', then ')}`,
    );
  }

  async reference(serial: Serial, variants = 1): Promise<Reference> {
    const numbers = Array.from({ length: variants }, (_, at) => at + 1);
    const results = await Promise.all(numbers.map((number) => this.runVariant(serial, number)));
    return new Reference({
      effect: effectOf(await this.run(serial)),
      variants: results.map(effectOf),
      noise: this.#noise,
      ignore: this.survey.options.ignore,
      atLeastOnce: this.survey.options.atLeastOnce,
    });
  }

  /** Returns the first serial that has this effect, or else the closest. Null if one of them fails. */
  async match(effect: readonly Change[], serials: readonly Serial[]): Promise<Match | null> {
    const matches: Match[] = [];
    for (const variants of [1, variantsMax])
      for (const [at, serial] of serials.entries()) {
        if (variants > 1 && !differsOnlyInValues((matches[at] as Match).comparison)) continue;
        if ((await this.run(serial)).writes === null) return null;
        matches[at] = {
          serial,
          comparison: (await this.reference(serial, variants)).compare(effect),
        };
        if (distanceOf(matches[at]) === 0) return matches[at];
      }
    return matches.toSorted((a, b) => distanceOf(a) - distanceOf(b))[0] ?? null;
  }

  /** A path may have no assertions, so a request that fails only in this run counts too. */
  #findFailure(run: PathRun): string | null {
    const { name, outcome } =
      run.requests.find(
        ({ method, outcome, isWebhook }) =>
          !isWebhook &&
          outcome?.isSuccess === false &&
          !this.survey.requests.some(
            (usual) => usual.method === method && isSameRefusal(usual.outcome, outcome),
          ),
      ) ?? {};
    // The additional requests of a trial may have used up a rate limit.
    if (outcome?.status === tooManyRequests) return null;
    if (outcome) return `${name} gets ${formatOutcome(outcome)}`;
    return run.failure;
  }

  #differs(why: string): Error {
    const { name, requests } = this.target;
    return provesNothing(
      `${name} behaves differently with other random numbers, even without faults: ${why}`,
      `take generated ids from the responses, or pass requests: { except: ['${requests[0].name}'] }`,
    );
  }
}

export function effectOf({ writes }: TrialResult): readonly Change[] {
  return netChanges(writes ?? []);
}

export function distanceOf({ comparison }: Match): number {
  return comparison.isLinkBroken ? 1 : differencesIn(comparison).length;
}

function isSameRefusal(
  one: Pick<Attempt, 'status' | 'isSuccess'> | null,
  other: Pick<Attempt, 'status'>,
): boolean {
  return one?.isSuccess === false && one.status === other.status;
}

function differsOnlyInValues({ missing, extra }: Comparison): boolean {
  return missing.map(subjectOf).sort().join() === extra.map(subjectOf).sort().join();
}

/** The times are those of steps. */
function writesBetween(
  { writes, beganMs }: TrialResult,
  fromMs: number,
  untilMs = Infinity,
): readonly TimedWrite[] {
  return (writes ?? []).filter(({ atMs }) => beganMs + atMs >= fromMs && beganMs + atMs < untilMs);
}

/** Periodic work can be caught between two writes that cancel out, so each write counts by itself too. */
function separately(writes: readonly Write[]): readonly Change[] {
  return [...writes.flatMap((write) => netChanges([write])), ...netChanges(writes)];
}
