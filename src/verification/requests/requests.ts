// The search of the option `requests`. The service is its own specification: a run in which one request of a
// happy path is disturbed must end with the data of a run in which it is not.
//
//   survey.ts ─► for each request: experiments.ts ─► trial.ts ─► checks.ts ─► findings.ts ─► summary.ts
//                                  (races, faults)   (a run)       └─ references.ts (runs without faults)

import { monotonicMs } from '../../foundation/real-time.ts';
import { netChanges, subjectOf } from '../effects/changes.ts';
import type { MaskReason } from '../effects/reference.ts';
import { checkLiveness, checkTrial, mustBeIdempotent, type Verdict } from './checks.ts';
import { listFaults, listRaces, selectCalls } from './experiments.ts';
import { addToCauses, type Cause, formatFinding } from './findings.ts';
import { matchesAny } from './http-exchange.ts';
import { References, type TrialResult } from './references.ts';
import {
  formatOutcome,
  listTargets,
  raceSizeMax,
  type SearchSettings,
  type Survey,
  surveyPath,
  type Target,
} from './survey.ts';
import type { Runner, TrialPlan } from './trial.ts';
import type { RequestResult } from './types.ts';

type Row = { -readonly [Field in keyof RequestResult]: RequestResult[Field] };

export interface SearchObserver {
  onProgress(parts: readonly string[]): void;
  /** Called for each race and fault, in the order of the report. `plan` is the object that the runner got. */
  onTrial(plan: TrialPlan): void;
}

export const outOfTime = 'budgetMs has ended';

export class RequestSearch {
  readonly rows: Row[] = [];
  readonly causes: Cause[] = [];
  /** What is not compared. `elsewhere` is an effect that is not in the log of PostgreSQL. */
  readonly masks = new Map<string, MaskReason | 'elsewhere'>();
  readonly #settings: SearchSettings;
  readonly #runner: Runner;
  readonly #observer: SearchObserver;
  readonly #endMs: number;
  /** The requests that have had faults, with their calls. */
  readonly #shapes = new Set<string>();
  #laterTargets = 0;

  constructor(settings: SearchSettings, runner: Runner, observer: SearchObserver) {
    this.#settings = settings;
    this.#runner = runner;
    this.#observer = observer;
    this.#endMs = monotonicMs() + (settings.budgetMs ?? Infinity);
  }

  /** How long after a request its effect is read. */
  get observedMs(): number {
    return 2 * this.#settings.options.settleMs;
  }

  /** With `saved`, only its request is tested: first with that plan, and if it passes, with all. */
  async run(saved?: TrialPlan): Promise<void> {
    const survey = await surveyPath(this.#runner, this.#settings);
    if ('kind' in survey) return void addToCauses(this.causes, survey);
    for (const { table, isLogged } of survey.idle.catalog)
      if (!isLogged) this.masks.set(`the unlogged table ${table}`, 'elsewhere');
    const isSaved = ({ requests }: Target) => Number(requests[0].id === saved?.experiment.at);
    const targets = listTargets(survey)
      .filter(({ name }) => saved === undefined || name === saved.experiment.name)
      .sort((a, b) => isSaved(b) - isSaved(a));
    const skips = targets.map((target) => findReasonToSkip(survey, target));
    this.#laterTargets = skips.filter((skip) => skip === null).length;
    for (const [at, target] of targets.entries()) {
      const skipped = skips[at] ?? (monotonicMs() < this.#endMs ? null : outOfTime);
      const row = {
        request: target.name,
        skipped,
        races: 0,
        faults: 0,
        left: 0,
        failures: [],
        notes: [],
      };
      this.rows.push(row);
      if (skipped === null)
        await this.#test(new References(survey, target, this.#runner), row, saved);
      if (saved !== undefined && this.causes.length > 0) return;
    }
  }

  async #test(references: References, row: Row, saved: TrialPlan | undefined): Promise<void> {
    const { target, once, twice } = references;
    this.#laterTargets -= 1;
    const failure = checkLiveness(await references.run(once));
    if (failure !== null) return this.#add(row, failure);
    await references.prepare();
    const isSingle = target.requests.length === 1;
    row.skipped = isSingle ? await this.#examineEffect(references) : null;
    if (row.skipped !== null) return;
    // A refused repetition must not hide what it changes if the user has said that it changes nothing.
    if (!mustBeIdempotent(references)) await references.learnFromRefusal();
    row.skipped = isSingle ? await this.#examineEffect(references) : null;
    if (row.skipped !== null) return;
    if (saved?.experiment.at === target.requests[0].id) {
      await this.#runTrials(references, row, [
        references.createPlan(saved.experiment, saved.faults),
      ]);
      if (this.causes.length > 0) return;
    }
    if (isSingle) this.#add(row, await checkTrial(references, await references.run(twice)));
    if (target.requests.length > raceSizeMax)
      this.#add(row, {
        note: `only the first ${raceSizeMax} of ${target.requests.length} requests race`,
      });
    const faults =
      isSingle && (await this.#isNewShape(references)) ? await listFaults(references) : [];
    await this.#runTrials(references, row, [...(await listRaces(references)), ...faults]);
  }

  /** Notes what is not compared. Returns why the request cannot be tested, if so. */
  async #examineEffect(references: References): Promise<string | null> {
    const once = await references.run(references.once);
    const reference = await references.reference(references.once);
    for (const [place, reason] of reference.masks)
      if ((this.masks.get(place) ?? 'volatile') === 'volatile') this.masks.set(place, reason);
    for (const effect of once.otherEffects) this.masks.set(effect, 'elsewhere');
    for (const host of references.survey.idle.mailServers) this.masks.delete(`messages to ${host}`);
    const [attempt] = once.attempts;
    if (attempt?.isSuccess === false) return `on its own, it gets ${formatOutcome(attempt)}`;
    if (reference.compare(netChanges(references.without.writes)).missing.length > 0) return null;
    const hasWrites = references.target.requests[0].writes.length > 0 && once.writes?.length;
    return hasWrites ? 'none of its changes are compared' : 'it changes no rows';
  }

  async #isNewShape(references: References): Promise<boolean> {
    const calls = selectCalls(references, await references.run(references.once));
    const shapes = calls.filter(({ isRead }) => !isRead).map(({ shape }) => shape);
    const { size } = this.#shapes;
    return (
      this.#shapes.add([references.target.name, mustBeIdempotent(references), ...shapes].join())
        .size > size
    );
  }

  /** Workers run ahead, but trials are checked in order, so the report is always the same. */
  async #runTrials(references: References, row: Row, plans: readonly TrialPlan[]): Promise<void> {
    const unstarted = [...plans];
    const running: Promise<TrialResult>[] = [];
    for (row.left = plans.length; row.left > 0 && monotonicMs() < this.#endMs; row.left--) {
      for (const plan of unstarted.splice(0, 2 * this.#settings.workers - 1 - running.length)) {
        running.push(references.runTrial(plan));
        // Its error is thrown when its turn comes.
        running.at(-1)?.catch(() => undefined);
      }
      this.#observer.onProgress([
        `${row.left} runs left for ${row.request}`,
        `then ${this.#laterTargets} more requests`,
      ]);
      const result = await (running.shift() as Promise<TrialResult>);
      const { plan, crashes } = result;
      row[plan.experiment.kind === 'race' ? 'races' : 'faults'] += 1;
      this.#observer.onTrial(plan);
      for (const program of crashes) this.#add(row, { note: `${program} crashes after a fault` });
      this.#add(row, await checkTrial(references, result));
    }
  }

  #add(row: Row, verdict: Verdict): void {
    if (verdict === null) return;
    if ('note' in verdict) row.notes = [...new Set([...row.notes, verdict.note])];
    else
      row.failures = [
        ...new Set([...row.failures, formatFinding(addToCauses(this.causes, verdict).first)]),
      ];
  }
}

function findReasonToSkip(
  { options, requests }: Survey,
  { requests: [request, other] }: Target,
): string | null {
  const { id, method, outcome, writes } = request;
  if (other !== undefined) return null;
  if (matchesAny(options.except, request)) return 'it is in requests.except';
  if (id === '' || outcome === null) return 'it is sent without faults';
  if (!outcome.isSuccess) return `it gets ${formatOutcome(outcome)}`;
  if (method !== 'GET') return null;
  const subjectsOf = (each: typeof writes) =>
    each.flatMap((write) => netChanges([write])).map(subjectOf);
  if (writes.length === 0) return 'it changes no rows';
  // What a GET changes together with other requests is bookkeeping, such as the time of the last visit.
  const shared = new Set(
    requests.flatMap((each) => (each.method === 'GET' ? [] : subjectsOf(each.writes))),
  );
  const isBookkeeping =
    outcome.status === 200 && subjectsOf(writes).every((subject) => shared.has(subject));
  return isBookkeeping ? 'none of its changes are compared' : null;
}
