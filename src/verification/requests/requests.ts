// The search of the option `requests`. The service is its own specification: a run in which one request of a
// happy path is disturbed must end with the data of a run in which it is not.
//
//   survey.ts ─► for each request: experiments.ts ─► trial.ts ─► checks.ts ─► findings.ts ─► summary.ts
//                                  (races, faults)   (a run)       └─ references.ts (runs without faults)

import { timeOf } from '../../foundation/faults/description.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { netChanges, subjectOf } from '../effects/changes.ts';
import { checkRun, checkTrial, mustBeIdempotent, noteRefusal, type Verdict } from './checks.ts';
import { Exclusions } from './exclusions.ts';
import { listFaults, listRaces, selectCalls } from './experiments.ts';
import { addToCauses, type Cause, formatFinding } from './findings.ts';
import { matchesAny } from './http-exchange.ts';
import { References, type TrialResult } from './references.ts';
import {
  formatOutcome,
  listTargets,
  type SearchSettings,
  type Survey,
  surveyPath,
  type Target,
} from './survey.ts';
import type { Runner, TrialPlan } from './trial.ts';
import { experimentTuning } from './tuning.ts';
import type { NotCompared, RequestResult } from './types.ts';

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
  readonly #exclusions = new Exclusions();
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
    const late = `work that begins more than ${timeOf(2 * settings.options.settleMs)} after a request`;
    this.#exclusions.add([{ name: late, reason: 'late' }]);
  }

  get notCompared(): readonly NotCompared[] {
    return this.#exclusions.list();
  }

  /** With `saved`, only its request is tested: first with that plan, and if it passes, with all. */
  async run(saved?: TrialPlan): Promise<void> {
    const survey = await surveyPath(this.#runner, this.#settings);
    if ('kind' in survey) return void addToCauses(this.causes, survey);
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
        await this.#test(
          new References(survey, target, this.#runner, this.#exclusions),
          row,
          saved,
        );
      // A GET that changes no rows can still change Redis, or call an outside host.
      else this.#exclusions.add(target.requests[0].exclusions);
      if (saved !== undefined && this.causes.length > 0) break;
    }
    // These are compared as mails, which a run cannot know if none gets through.
    for (const host of survey.idle.mailServers)
      this.#exclusions.delete({ name: `messages to ${host}`, reason: 'elsewhere' });
  }

  async #test(references: References, row: Row, saved: TrialPlan | undefined): Promise<void> {
    const { target, once, twice } = references;
    const { raceSizeMax } = experimentTuning;
    const isSingle = target.requests.length === 1;
    this.#laterTargets -= 1;
    const failure = checkRun(await references.run(once));
    if (failure !== null) return this.#add(row, failure);
    await references.prepare();
    row.skipped = isSingle ? await examineEffect(references) : null;
    if (row.skipped !== null) return;
    // A refused repetition must not hide what it changes if the user has said that it changes nothing.
    await references.learnFromRefusal(!mustBeIdempotent(references));
    row.skipped = isSingle ? await examineEffect(references) : null;
    if (row.skipped !== null) return this.#add(row, noteRefusal(references));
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

  /** A path that adds ten items sends ten requests with the same writes. Faults at the first are enough. */
  async #isNewShape(references: References): Promise<boolean> {
    const calls = selectCalls(references, await references.run(references.once));
    const shapes = calls.filter(({ isWrite }) => isWrite).map(({ shape }) => shape);
    const { size } = this.#shapes;
    return (
      this.#shapes.add([references.target.name, mustBeIdempotent(references), ...shapes].join())
        .size > size
    );
  }

  /** Runs the plans until `budgetMs` ends. They are checked in order, so the report is always the same. */
  async #runTrials(references: References, row: Row, plans: readonly TrialPlan[]): Promise<void> {
    // A check can wait for a further reference run. The workers must have other runs to do meanwhile.
    const lookahead = 2 * this.#settings.workers - 1;
    const results = startAhead(plans, lookahead, (plan) => references.runTrial(plan));
    for (row.left = plans.length; row.left > 0 && monotonicMs() < this.#endMs; row.left--) {
      this.#observer.onProgress([
        `${row.left} runs left for ${row.request}`,
        `then ${this.#laterTargets} more requests`,
      ]);
      await this.#record(references, row, await results.next());
    }
  }

  async #record(references: References, row: Row, result: TrialResult): Promise<void> {
    const { plan, crashes } = result;
    row[plan.experiment.kind === 'race' ? 'races' : 'faults'] += 1;
    this.#observer.onTrial(plan);
    // If a program dies of an unhandled error, its data shows whether that has done harm.
    for (const program of crashes) this.#add(row, { note: `${program} crashes after a fault` });
    this.#add(row, await checkTrial(references, result));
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

/** Returns the results in the order of the items. Up to `lookahead` items are started before their turn. */
function startAhead<Item, Result>(
  items: readonly Item[],
  lookahead: number,
  start: (item: Item) => Promise<Result>,
): { next(): Promise<Result> } {
  const unstarted = [...items];
  const running: Promise<Result>[] = [];
  return {
    next() {
      for (const item of unstarted.splice(0, lookahead - running.length)) {
        const result = start(item);
        // An error is thrown when its turn comes. Until then, it must not count as unhandled.
        result.catch(() => undefined);
        running.push(result);
      }
      return running.shift() as Promise<Result>;
    },
  };
}

/** Returns why the request cannot be tested, if a run without it would pass as well. */
async function examineEffect(references: References): Promise<string | null> {
  const { attempts, writes, hasEmptyCommit } = await references.run(references.once);
  const without = netChanges(references.without.writes);
  const { comparison } = await references.compare(without, references.once);
  // After a fault, retries commit nothing all the time. Without one, it shows an effect such as `nextval`.
  if (hasEmptyCommit)
    references.exclusions.add([{ name: 'commits that change no rows', reason: 'elsewhere' }]);
  const [attempt] = attempts;
  if (attempt?.isSuccess === false) return `on its own, it gets ${formatOutcome(attempt)}`;
  if (comparison.missing.length > 0) return null;
  const hasWrites = references.target.requests[0].writes.length > 0 && writes?.length;
  return hasWrites ? 'none of its changes are compared' : 'it changes no rows';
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
