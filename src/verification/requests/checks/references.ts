// The controls with which the trials of one target are compared. Most are needed only if a trial
// differs from the first, so each is made when it is first asked for.

import { assert } from '../../../core/model/assert.ts';
import {
  type Change,
  identifyRows,
  netChanges,
  placeOf,
  subjectOf,
  type Write,
} from '../../effects/changes.ts';
import { type Comparison, fingerprint, Reference } from '../../effects/reference.ts';
import type { Relation } from '../../effects/relations.ts';
import { pairDifferences } from '../../effects/side-by-side.ts';
import { parseTimeMs } from '../../effects/times.ts';
import { matchesPattern } from '../../effects/words.ts';
import { formatOutcome, provesNothing, type Survey } from '../plans/survey.ts';
import type { Target } from '../plans/targets.ts';
import type { ExpectedResponse, Plan, Run, Trial, TrialPlan } from '../plans/trial.ts';
import type { Exclusion, Exclusions } from '../report/exclusions.ts';
import type { Match, Serial } from '../report/findings.ts';
import { matchesAny } from '../runs/http-exchange.ts';
import type {
  Attempt,
  Cached,
  PathRequest,
  PathRun,
  TimedWrite,
  TrialObservations,
} from '../runs/observations.ts';
import { distances, trialTuning, variantTuning } from '../tuning.ts';
import { limitMail, type MailAllowance } from './extra-mail.ts';

export interface TrialResult extends TrialObservations {
  readonly plan: TrialPlan;
  readonly crashes: PathRun['crashes'];
  /** Why the run has failed, during the trial or in the rest of the path. */
  readonly failure: string | null;
}

/** What a service does only the first time, and the shapes of the calls that it makes each time. */
export interface FirstTime extends Cached {
  readonly usualShapes: ReadonlySet<string>;
}

export interface CompareOptions {
  readonly omitsBookkeeping?: boolean;
  /** If true, all variants show what to leave out. */
  readonly isThorough?: boolean;
  readonly relations?: readonly Relation['kind'][] | undefined;
  /** Without it, any further mail is allowed. */
  readonly mail?: MailAllowance;
}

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
  /**
   * If set, a difference in values gets only one further variant, with this number. A confirmation raises it
   * for each alarm, so that a value which has changed since the plain run differs there too.
   */
  lastVariant: number | null = null;
  /** If set, only the cached reads get faults, and the writes from the first unusual one on. */
  firstTime: FirstTime | null = null;
  /** What the runs and comparisons so far have left out. */
  readonly exclusions: Exclusions;
  readonly #runPlan: Run;
  readonly #serials = new Map<string, Promise<TrialResult>>();
  readonly #references = new Map<string, Reference>();
  #gapMs: number;
  #expected: ExpectedResponse;
  #fields: readonly string[] = [];
  #background: readonly Change[] = [];
  /** The kinds of changes that background work has made to the request's rows in any control. */
  #laterWork = new Map<string, Change>();
  #learned: Promise<void> | undefined;
  /** Shared with the renewed references. */
  #plain = { hasSucceeded: false };

  constructor(survey: Survey, target: Target, runPlan: Run, exclusions: Exclusions) {
    const [{ id, outcome }] = target.requests;
    this.survey = survey;
    this.target = target;
    this.once = { order: [id] };
    this.twice = { order: [id, id] };
    this.#runPlan = runPlan;
    this.exclusions = exclusions;
    this.#gapMs = survey.options.settleMs;
    this.#expected = { status: Number(outcome?.status), leaves: {} };
  }

  get mustBeIdempotent(): boolean {
    const { idempotent } = this.survey.options;
    return this.target.requests.some(
      (each) => each.hasIdempotencyKey || each.isWebhook || matchesAny(idempotent, each),
    );
  }

  /** Returns references for the same target that have made no runs yet. */
  renew(runPlan = this.#runPlan): References {
    const references = new References(this.survey, this.target, runPlan, this.exclusions);
    references.firstTime = this.firstTime;
    references.#laterWork = this.#laterWork;
    references.#plain = this.#plain;
    return references;
  }

  /** Learns what the first request responds, and what changes without it. */
  learn(): Promise<void> {
    this.#learned ??= this.#learn();
    return this.#learned;
  }

  async #learn(): Promise<void> {
    const once = await this.run(this.once);
    this.#expectSuccessAsBefore(once);
    const variant = await this.runVariant(this.once);
    this.#gapMs = variant.plan.experiment.variant?.delayMs ?? this.#gapMs;
    this.#expected = { ...this.#expected, leaves: findFixedLeaves(once, variant) };
    const [ours = [], theirs = []] = [once, variant].map(({ attempts }) => attempts[0]?.fields);
    this.#fields = ours.filter((field) => theirs.includes(field));
    // This run waits before it sends the request, and so shows what the service does without it.
    const late = await this.run({
      ...this.once,
      variant: { number: 1, delayMs: this.survey.options.settleMs },
    });
    this.without = { calls: late.calls, writes: writesBetween(late, 0, late.attempts[0]?.sentMs) };
    this.#background = this.#findBackgroundChanges(once);
  }

  /** After a quota has run out, controls and trials agree, but only because all of them are refused. */
  #expectSuccessAsBefore({ attempts: [attempt] }: TrialResult): void {
    if (attempt?.isSuccess) this.#plain.hasSucceeded = true;
    else if (attempt !== undefined && this.#plain.hasSucceeded) {
      const { name } = this.target.requests[0];
      const why = `${name} cannot be repeated: it now gets ${formatOutcome(attempt)}`;
      throw provesNothing(why, this.survey.runner.wording.passExcept(name));
    }
  }

  /**
   * Such as an access log, or the time of the last visit: what a GET or a refused repetition changes too.
   * It is compared like the rest, but many services mean to write it outside the request's transaction.
   */
  async #findBookkeeping(): Promise<readonly Change[]> {
    const { survey, target } = this;
    const isRead = ({ method, outcome }: PathRequest) =>
      method === 'GET' && outcome?.status === 200;
    const isOwn = ({ name }: PathRequest) => target.requests.some((each) => each.name === name);
    const listChanges = (requests: readonly PathRequest[]) =>
      requests.flatMap(({ writes }) => separately(writes));
    // A GET that polls seems to make the writes of a job, so a second request must make them too.
    const listShared = (reads: readonly PathRequest[], others: readonly PathRequest[]) => {
      const subjects = new Set(listChanges(others).map(subjectOf));
      return listChanges(reads.filter(isRead)).filter((change) => subjects.has(subjectOf(change)));
    };
    const ofReads = [
      ...listShared(
        survey.requests.filter((each) => !isOwn(each)),
        target.requests,
      ),
      ...listShared(
        target.requests,
        survey.requests.filter(({ method }) => method !== 'GET'),
      ),
    ];
    const twice = await this.run(this.twice);
    const [first, second] = twice.attempts;
    const isRefused =
      first?.isSuccess && second?.isSuccess === false && /^4/.test(`${second.status}`);
    if (!isRefused || this.mustBeIdempotent) return ofReads;
    const ownRows = new Set((await this.run(this.once)).writes?.flatMap(identifyRows));
    // A second payment, or a second debit of the same account, is no bookkeeping.
    const ofRefusal = writesBetween(twice, second.sentMs, second.endedMs + trialTuning.aftermathMs)
      .filter(({ table }) => !this.#hosts.includes(table))
      .filter((write) => !write.before || !identifyRows(write).some((row) => ownRows.has(row)));
    return [...ofReads, ...netChanges(ofRefusal)];
  }

  createPlan(
    trial: Serial & Pick<Trial, 'kind' | 'times'>,
    faults: Plan['faults'] = [],
  ): TrialPlan {
    const { name, requests, arrangement } = this.target;
    const isSingle = requests.length === 1;
    const expected = isSingle ? this.#expected : 'any';
    const checksRedirect = isSingle && this.survey.options.isSuccess === undefined;
    const redirect = checksRedirect ? this.#expected.leaves.redirect : undefined;
    const fields = isSingle && this.survey.runner.comparesFields && { fields: this.#fields };
    return {
      faults,
      experiment: {
        name,
        gapMs: this.#gapMs,
        ...trial,
        ...arrangement,
        expected,
        redirect,
        ...fields,
      },
    };
  }

  async runTrial(plan: TrialPlan): Promise<TrialResult> {
    const run = await this.#runPlan(plan);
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

  /** Returns the first of these variants in which the requests succeed and fail as in the plain run. */
  async runVariant(serial: Serial, number = 1): Promise<TrialResult> {
    const plain = await this.run(serial);
    // A variant is sent as late as a retry. If a token has expired by then, both are sent sooner.
    const delays = [this.#gapMs, trialTuning.earlyRetryMs].map((ms) => ({
      number,
      delayMs: ms + (number - 1) * variantTuning.phaseMs,
    }));
    // An id above 1000 may not fit a `varchar(3)`, or any partition.
    const variants = [...delays, ...delays.map((each) => ({ ...each, hasSmallShift: true }))];
    let result = plain;
    for (const variant of variants) {
      result = await this.run({ ...serial, variant });
      if (isSameOutcome(result, plain)) return result;
    }
    throw this.#differs(
      result.failure ?? `it gets ${result.attempts.map(formatOutcome).join(', then ')}`,
    );
  }

  /** Compares an effect with that of a serial. */
  async compare(
    effect: readonly Change[],
    serial: Serial,
    { isThorough = false, omitsBookkeeping = false, relations, mail }: CompareOptions = {},
  ): Promise<Match> {
    assert(this.#learned !== undefined, 'a comparison needs the changes of background work');
    const omitted = omitsBookkeeping ? await this.#findBookkeeping() : [];
    const key = JSON.stringify([serial, isThorough && (this.lastVariant ?? 0), omitted.length]);
    const reference =
      this.#references.get(key) ?? (await this.#createReference(serial, isThorough, omitted));
    this.#references.set(key, reference);
    const comparison = reference.compare(effect, relations);
    if (!omitsBookkeeping)
      this.exclusions.add(Array.from(reference.masks, ([name, reason]) => ({ name, reason })));
    const { idle, options } = this.survey;
    const servers = idle.mailServers.filter((server) => !options.atLeastOnce.includes(server));
    return mail ? limitMail({ serial, comparison }, servers, mail) : { serial, comparison };
  }

  /** Returns the first control that has this effect, or else the closest. Null if none can be completed. */
  async match(
    effect: readonly Change[],
    serials: readonly Serial[],
    options: CompareOptions = {},
  ): Promise<Match | null> {
    const matches = new Map<Serial, Match>();
    for (const isThorough of [false, true])
      for (const serial of serials) {
        const earlier = matches.get(serial);
        if (isThorough && !(earlier && (await this.#mayBeGenerated(earlier)))) continue;
        if (!isThorough && !(await this.#addsOutcome(serial, [...matches.keys()], options)))
          continue;
        const match = await this.compare(effect, serial, { ...options, isThorough });
        if (distanceOf(match) === 0) return match;
        matches.set(serial, match);
      }
    return [...matches.values()].sort((a, b) => distanceOf(a) - distanceOf(b))[0] ?? null;
  }

  /** Jobs in Redis are held until the response, so what the control lacks at that time is their work. */
  async compareBeforeJobs(): Promise<Comparison> {
    const once = await this.run(this.once);
    return (await this.compare(effectOf(once, once.attempts[0]?.endedMs), this.once)).comparison;
  }

  /** Further variants can only show that a value is generated. One that a job has yet to replace is not. */
  async #mayBeGenerated({ comparison }: Match): Promise<boolean> {
    if (!differsOnlyInValues(comparison)) return false;
    if (!(await this.run(this.once)).jobs?.count) return true;
    const unfinished = new Set((await this.compareBeforeJobs()).extra.map(fingerprint));
    return !comparison.extra.every((change) => unfinished.has(fingerprint(change)));
  }

  async #addsOutcome(
    serial: Serial,
    earlier: readonly Serial[],
    options: CompareOptions,
  ): Promise<boolean> {
    const result = await this.run(serial);
    if (result.writes === null) return false;
    for (const other of this.survey.runner.skipsEqualControls ? earlier : [])
      if (distanceOf(await this.compare(effectOf(result), other, options)) === 0) return false;
    return true;
  }

  async #createReference(
    serial: Serial,
    isThorough: boolean,
    omitted: readonly Change[],
  ): Promise<Reference> {
    const plain = await this.run(serial);
    const variants = isThorough
      ? await this.#runAllVariants(serial)
      : [await this.runVariant(serial)];
    const { ignore, atLeastOnce, settleMs } = this.survey.options;
    const tablesOf = ({ tables }: TrialResult) => [...tables, ...this.#hosts];
    const generated = (plain.writes ?? []).flatMap(({ table, generated = [] }) =>
      generated.map((column) => placeOf({ table, column })),
    );
    this.exclusions.add(plain.exclusions);
    if (this.survey.runner.endsWaitsEarly && `${serial.order}` === `${this.once.order}`)
      this.exclusions.add(this.#findUnfinished([plain, ...variants]));
    return new Reference({
      effect: effectOf(plain),
      variants: variants.map((variant) => effectOf(variant)),
      tables: [tablesOf(plain), ...variants.map(tablesOf)],
      generated,
      ids: (plain.writes ?? []).flatMap(listIds),
      spanMs: 2 * settleMs + variantTuning.clockSlackMs,
      noise: [...this.#background, ...omitted],
      ignore,
      atLeastOnce: [...atLeastOnce, ...this.survey.idle.mailServers],
    });
  }

  /** If a control lacks the end of the request's job, it would also excuse a run that loses that job. */
  #findUnfinished(controls: readonly TrialResult[]): readonly Exclusion[] {
    const { ignore } = this.survey.options;
    const periodic = new Set(this.#background.map(subjectOf));
    for (const change of controls.flatMap((run) => listLaterWork(run, periodic)))
      if (!ignore.includes(change.table) && !ignore.includes(placeOf(change)))
        this.#laterWork.set(subjectOf(change), change);
    const done = controls.map(({ writes }) => new Set(separately(writes ?? []).map(subjectOf)));
    return [...this.#laterWork]
      .filter(([subject]) => done.some((subjects) => !subjects.has(subject)))
      .map(([, { table }]) => ({ name: table, reason: 'unfinished' }));
  }

  /** The tables that stand for outside hosts and mail servers. */
  get #hosts(): readonly string[] {
    return [...this.survey.settings.hosts, ...this.survey.idle.mailServers];
  }

  /**
   * A service may store the id of the request, from a counter that a failed attempt advances too. A probe
   * advances it without a fault. If the probe changes data, other values could differ because of that.
   */
  async #runAllVariants(serial: Serial): Promise<readonly TrialResult[]> {
    const { lastVariant } = this;
    const length = lastVariant === null ? variantTuning.variantsMax : 1;
    const numbers = Array.from({ length }, (_, at) => at + 1);
    const variant = { number: lastVariant ?? 1, delayMs: trialTuning.aftermathMs, hasProbe: true };
    const [probed, ...others] = await Promise.all([
      this.run({ ...serial, variant }),
      ...numbers.map((number) => this.runVariant(serial, number)),
    ]);
    const isHarmless =
      isSameOutcome(probed, await this.run(serial)) &&
      writesBetween(probed, 0, probed.attempts[0]?.sentMs).length === 0;
    if (isHarmless) return [...others, probed];
    return lastVariant === null ? others : [...others, await this.runVariant(serial, lastVariant)];
  }

  /** Such as the heartbeat of a worker, or the row that a service writes when it starts. */
  #findBackgroundChanges(once: TrialResult): readonly Change[] {
    const { idle, options } = this.survey;
    const { sentMs = 0, endedMs = 0 } = once.attempts[0] ?? {};
    const subjectsOf = (writes: readonly Write[]) => new Set(separately(writes).map(subjectOf));
    const direct = subjectsOf(writesBetween(once, sentMs, endedMs + 1));
    const around = subjectsOf([...this.without.writes, ...writesBetween(once, endedMs + 1)]);
    // A later request may have started the survey's work, so only a control excuses what this one updates.
    const applies = (change: Change) =>
      change.kind !== 'update' || !direct.has(subjectOf(change)) || around.has(subjectOf(change));
    const periodic = [
      ...separately(idle.writes).filter(applies),
      // The request's own work has ended after `settleMs`. A job for midnight may not have run in the survey.
      ...separately(writesBetween(once, endedMs + options.settleMs)),
    ];
    // The time before a late request shows more rows of that work. Its other changes, such as the mail for
    // an earlier order, are the unfinished work of earlier requests, and must still be compared.
    const subjects = new Set(periodic.map(subjectOf));
    const earlier = separately(this.without.writes).filter((each) => subjects.has(subjectOf(each)));
    return [...periodic, ...earlier];
  }

  /** A path may have no assertions, so a request that fails only in this run counts too. */
  #findFailure(run: PathRun): string | null {
    const { id, name, outcome } =
      run.requests.find(
        ({ method, outcome, isWebhook }) =>
          !isWebhook &&
          outcome?.isSuccess === false &&
          !this.survey.requests.some(
            (usual) => usual.method === method && isSameRefusal(usual.outcome, outcome),
          ),
      ) ?? {};
    if (!outcome) return run.failure;
    // Only the names of the survey are without generated segments.
    const usual = this.survey.requests.find((each) => each.id === id)?.name ?? '';
    return `${matchesPattern(usual, String(name)) ? usual : name} gets ${formatOutcome(outcome)}`;
  }

  #differs(why: string): Error {
    const { name, requests } = this.target;
    const { passExcept } = this.survey.runner.wording;
    return provesNothing(
      `${name} behaves differently with other random numbers and ids, even without faults: ${why}`,
      `take generated ids from the responses, or ${passExcept(requests[0].name)}`,
    );
  }
}

/** With `untilMs`, only the writes before that time count. */
export function effectOf(result: TrialResult, untilMs?: number): readonly Change[] {
  const { attempts, beganMs, beganWallMs } = result;
  const writes = writesBetween(result, -Infinity, untilMs);
  const sentMs = (attempts[0]?.sentMs ?? beganMs) - beganMs;
  const lastMs = writes.reduce((last, { atMs }) => Math.max(last, atMs), sentMs);
  const clock = { sentMs: beganWallMs + sentMs, lastedMs: lastMs - sentMs };
  return netChanges(writes).map((change) => ({ ...change, clock }));
}

/**
 * 0 if the effects are equal. After a retry, the closest reference decides what the report blames:
 *
 * - One order with the id `req-2` is one request with another value, not two requests that lack a row.
 * - Two debits with one log entry are two requests that lack a row, not one with another balance.
 */
export function distanceOf({ comparison }: Match): number {
  const weights = pairDifferences(comparison).map(([left, right]) => {
    if (left === undefined || right === undefined) return distances.missingRow;
    return left.kind === 'insert' ? distances.otherRow : distances.otherUpdate;
  });
  return weights.reduce((sum, weight) => sum + weight, 0);
}

/** A time may well be a part of a longer key, as in a table of measurements. */
function listIds({ uniqueColumns = [], after }: Write): readonly string[] {
  return uniqueColumns.flatMap((column) => after?.[column] ?? []);
}

/** The values of the response that are not generated. */
function findFixedLeaves(plain: TrialResult, variant: TrialResult): Attempt['leaves'] {
  const entries = Object.entries(plain.attempts[0]?.leaves ?? {});
  return Object.fromEntries(
    entries.filter(([path, value]) => variant.attempts[0]?.leaves[path] === value),
  );
}

function isSameOutcome(variant: TrialResult, plain: TrialResult): boolean {
  const successes = ({ attempts }: TrialResult) =>
    attempts.map(({ isSuccess }) => isSuccess).join();
  return variant.writes !== null && successes(variant) === successes(plain);
}

function isSameRefusal(
  one: Pick<Attempt, 'status' | 'isSuccess'> | null,
  other: Pick<Attempt, 'status'>,
): boolean {
  return one?.isSuccess === false && one.status === other.status;
}

export function differsOnlyInValues({ missing, extra }: Comparison): boolean {
  return missing.map(subjectOf).sort().join() === extra.map(subjectOf).sort().join();
}

/** What happens after a response: to the rows of its request, or with a job in Redis, to any rows. */
function listLaterWork(run: TrialResult, periodic: ReadonlySet<string>): readonly Change[] {
  const { sentMs = 0, endedMs = 0 } = run.attempts.at(-1) ?? {};
  const ownRows = new Set(writesBetween(run, sentMs, endedMs).flatMap(identifyRows));
  const isOfJob = (change: Change) => run.jobs?.count && !periodic.has(subjectOf(change));
  const later = writesBetween(run, endedMs).filter(
    (write) =>
      netChanges([write]).some(isOfJob) || identifyRows(write).some((row) => ownRows.has(row)),
  );
  // Whether a time in whole seconds changes depends on when the work is done.
  return separately(later).filter(({ previous = '' }) => Number.isNaN(parseTimeMs(previous)));
}

/** The times count from the start of the run, like those of attempts. */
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
