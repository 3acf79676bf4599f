// The search of the option `requests`. The service is its own specification: a run in which one request of a
// happy path is disturbed must end with the data of a run in which it is not.
//
//   plans/    survey.ts runs the path, targets.ts chooses its requests, and experiments.ts their faults
//     ▼
//   runs/     a `Runner` sends the requests of a plan, and observes responses, rows and outside calls
//     ▼
//   checks/   compares these with the controls of references.ts, which are runs too
//     ▼
//   report/   groups the findings by their causes, and names what was not compared
//
//   survey     the run of the whole path that lists its requests, and what the idle service does
//   target     a request, or several that race
//   trial      a run that stops the path at a target; an experiment is a trial with a race or a fault
//   control    a trial without either, which sends its requests one after the other: a `Serial`
//   variant    a control that is sent later, with other random numbers and ids
//   effect     the rows, cells and outside calls that a trial leaves
//   shape      a statement without its values
//   finding    a failure, a doubt or a warning of one trial; those that one fix would end have one cause
//   doubt      a finding that makes the verdict unknown, because something was not really tested
//
// docs/internals/decisions/028-only-a-control-excuses.md lists the rules.

import { assert } from '../../core/model/assert.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { timeOf } from '../../foundation/units.ts';
import { netChanges } from '../effects/changes.ts';
import { matchesPattern } from '../effects/words.ts';
import { References, type TrialResult } from './checks/references.ts';
import { checkRun } from './checks/shared.ts';
import { listFaults, listRaces, type Rounds, selectCalls } from './plans/experiments.ts';
import { Neighbors } from './plans/neighbors.ts';
import { formatOutcome, type SearchSettings, type Survey, surveyPath } from './plans/survey.ts';
import { Arranger, listTargets, type Target } from './plans/targets.ts';
import type { Trial, TrialPlan } from './plans/trial.ts';
import { accepts, type Cause, groupByCause } from './report/causes.ts';
import { type Exclusion, Exclusions } from './report/exclusions.ts';
import {
  doubts,
  type Finding,
  formatFinding,
  isFailure,
  isFinding,
  leavesData,
  toDoubt,
  type Verdict,
} from './report/findings.ts';
import type { Wording } from './report/wording.ts';
import type { Judge, Runner, TargetRunner } from './runner.ts';
import { experimentTuning } from './tuning.ts';
import type { AcceptedFinding, NotCompared, RequestResult } from './types.ts';

type Row = { -readonly [Field in keyof RequestResult]: RequestResult[Field] };

/** A target, and how far its test has come. */
interface Test {
  readonly runner: TargetRunner;
  readonly row: Row;
  /** Those that are not accepted. */
  readonly findings: Finding[];
  /** The experiments that are still to come. */
  rounds: (readonly TrialPlan[])[];
  /** For each statement that was to get a fault, whether it has come in at least one of those runs. */
  readonly reached: Map<string, boolean>;
  canRace: boolean;
}

export interface SearchObserver {
  onProgress(parts: readonly string[]): void;
  /** Called for each race and fault, always in the same order. `plan` is the object that the runner got. */
  onTrial(plan: TrialPlan): void;
  /** Called as soon as a run has a finding that is not accepted. */
  onFinding?(finding: Finding): void;
}

export class RequestSearch {
  /** What fails the test. With `failOnWarnings`, it includes the warnings. */
  readonly causes: Cause[] = [];
  readonly warnings: Cause[] = [];
  readonly doubts: Cause[] = [];
  readonly wording: Wording;
  readonly #tests: Test[] = [];
  readonly #exclusions = new Exclusions();
  readonly #settings: SearchSettings;
  readonly #runner: Runner;
  readonly #observer: SearchObserver;
  readonly #endMs: number;
  /** The requests that have had faults, with their calls. */
  readonly #shapes = new Set<string>();
  /** The findings that have been tried with a longer wait, and what has become of them. */
  readonly #waited = new Map<Finding, Finding | null>();
  /** The number of runs that each entry of `accept` has accepted. */
  readonly #accepted: Map<string, number>;
  #hasBailed = false;

  constructor(settings: SearchSettings, runner: Runner, observer: SearchObserver) {
    this.#settings = settings;
    this.wording = runner.wording;
    this.#runner = runner;
    this.#observer = observer;
    this.#endMs = monotonicMs() + (settings.budgetMs ?? Infinity);
    this.#accepted = new Map(settings.options.accept.map((id) => [id, 0]));
    const lateMs = runner.watchFactor * settings.options.settleMs;
    const late = `work that begins more than ${timeOf(lateMs)} after a request`;
    this.#exclusions.add([{ name: late, reason: 'late' }]);
  }

  get rows(): readonly RequestResult[] {
    return this.#tests.map(({ row }) => row);
  }

  /** What the budget has left no time for. */
  get left(): { readonly runs: number; readonly requests: number } {
    return {
      runs: this.rows.reduce((sum, { left }) => sum + left, 0),
      requests: this.rows.filter(({ skipped }) => skipped === this.#outOfTime).length,
    };
  }

  get hasTrials(): boolean {
    // Requests that are sent at once race even if none of them has an effect.
    return this.rows.some(
      ({ request, races, faults }) => races + faults > 0 && !request.includes(' + '),
    );
  }

  get notCompared(): readonly NotCompared[] {
    return this.#exclusions.list(this.wording);
  }

  get accepted(): readonly AcceptedFinding[] {
    return Array.from(this.#accepted, ([id, count]) => ({ id, count }));
  }

  /** With `saved`, only its request is tested: first with that plan, and if it passes, with all. */
  async run(saved?: TrialPlan): Promise<void> {
    const survey = await surveyPath(this.#runner, this.#settings);
    if ('kind' in survey) return void this.causes.push(...groupByCause([survey]));
    const isOver = () => saved !== undefined && this.#tests.some((test) => this.#hasFailed(test));
    const testAll = async (targets: AsyncIterable<Target>) => {
      for await (const target of targets) if (!isOver()) await this.#begin(survey, target, saved);
      while (!isOver() && this.#tests.some(({ rounds }) => rounds.length > 0))
        for (const test of this.#tests)
          if (!isOver()) await this.#runTrials(test, test.rounds.shift() ?? []);
    };
    await testAll(this.#findTargets(survey, saved?.experiment));
    await testAll(this.#findNeighbors(survey, saved?.experiment));
    for (const test of [...this.#tests]) await this.#runLastRound(test);
    for (const test of this.#tests)
      for (const verdict of checkMissedFaults(test)) this.#add(test, verdict);
    await this.conclude();
    // dsys cannot make up the request of a second user, and most limits break only if there is one.
    const hasRival = survey.requests.some(({ outcome }) => outcome?.isSuccess === false);
    if (!hasRival && this.rows.some(({ races }) => races > 0))
      this.#exclusions.add([{ name: 'two users who want the same thing', reason: 'no-rival' }]);
    // A replay tests only one request, so it cannot tell that the findings of others are gone.
    for (const [id, count] of this.#accepted) if (saved && count === 0) this.#accepted.delete(id);
    // These are compared as mails, which a run cannot know if none gets through.
    for (const host of survey.idle.mailServers)
      this.#exclusions.delete({ name: `messages to ${host}`, reason: 'elsewhere' });
  }

  /** Groups the findings so far by their causes. Only a search that was interrupted needs this call. */
  async conclude(): Promise<void> {
    for (const cause of groupByCause(this.#tests.flatMap(({ findings }) => findings)))
      await this.#conclude(cause);
    for (const finding of this.#checkSearch())
      if (!this.#accept(finding)) this.doubts.push(...groupByCause([finding]));
  }

  /** Names what only the runner knows to be left out. */
  exclude(exclusions: readonly Exclusion[]): void {
    this.#exclusions.add(exclusions);
  }

  get #outOfTime(): string {
    return this.#hasBailed ? '--bail has ended the search' : `${this.wording.budget} has ended`;
  }

  #hasTime(): boolean {
    return !this.#hasBailed && monotonicMs() < this.#endMs && !this.#settings.deadline?.aborted;
  }

  #hasFailed({ findings }: Test): boolean {
    return findings.some((each) => this.#fails(each));
  }

  #fails({ severity }: Finding): boolean {
    return severity === 'warning' ? this.#settings.options.failOnWarnings : severity === 'failure';
  }

  /** Returns the doubts that concern no single request. */
  #checkSearch(): readonly Finding[] {
    const doubt = { severity: 'unknown', plan: { faults: [] } } as const;
    const findings: Finding[] = this.#exclusions
      .namesFor('unfinished')
      .map((detail) => ({ ...doubt, kind: 'unfinished-work', detail }));
    const isCut = this.#settings.deadline?.aborted || this.left.runs + this.left.requests > 0;
    // A failure can end a search too, and its verdict does not depend on the rest.
    if (isCut && this.causes.length === 0) findings.push({ ...doubt, kind: 'out-of-time' });
    return findings;
  }

  async *#findTargets(survey: Survey, saved: Trial | undefined): AsyncGenerator<Target> {
    const isWanted = (target: Target) => saved === undefined || hasNameOf(target, saved);
    const isSaved = ({ arrangement }: Target) => Number(arrangement.at === saved?.at);
    yield* listTargets(survey)
      .filter(isWanted)
      .sort((a, b) => isSaved(b) - isSaved(a));
    if (saved?.name.includes(' + ') === false) return;
    const arranged = new Arranger(survey).arrange(() => this.#hasTime());
    for await (const target of arranged) if (isWanted(target)) yield target;
  }

  async *#findNeighbors(survey: Survey, saved: Trial | undefined): AsyncGenerator<Target> {
    if (saved !== undefined && (saved.moved === undefined || this.#tests.length > 0)) return;
    const cannotRace = ({ runner, row, canRace }: Test) =>
      (row.skipped !== null && row.skipped !== this.#outOfTime) || !canRace
        ? runner.references.target.requests
        : [];
    const others = this.#tests
      .filter(({ row }) => !row.request.includes(' + '))
      .flatMap(cannotRace);
    const neighbors = new Neighbors(survey, others, this.#exclusions);
    for await (const target of neighbors.arrange(() => this.#hasTime()))
      if (saved === undefined || hasNameOf(target, saved)) yield target;
  }

  /** Runs the most promising experiments of a target, so that a budget cuts only those that find less. */
  async #begin(survey: Survey, target: Target, saved: TrialPlan | undefined): Promise<void> {
    const skipped = target.skipped ?? (this.#hasTime() ? null : this.#outOfTime);
    const references = new References(survey, target, this.#runner.run, this.#exclusions);
    const test: Test = {
      runner: this.#runner.open(references, {
        add: (verdict) => this.#add(test, verdict),
        isAccepted: (finding) => this.#isAccepted(finding),
      }),
      row: {
        request: target.name,
        skipped,
        races: 0,
        faults: 0,
        left: 0,
        failures: [],
        doubts: [],
        warnings: [],
        notes: [],
      },
      findings: [],
      rounds: [],
      reached: new Map(),
      canRace: true,
    };
    const { row } = test;
    this.#tests.push(test);
    // A GET that changes no rows can still change Redis, or call an outside host.
    if (skipped !== null) return this.#exclusions.add(target.requests[0].exclusions);
    this.#observer.onProgress([`testing ${row.request}`]);
    if (!(await this.#attempt(test, () => this.#prepare(test)))) return;
    if (saved?.experiment.at === target.arrangement.at) {
      row.left = 1;
      await this.#runTrials(test, [references.createPlan(saved.experiment, saved.faults)]);
      if (this.#hasFailed(test)) return;
    }
    test.rounds = [...((await this.#attempt(test, () => this.#listExperiments(test))) ?? [])];
    row.left += test.rounds.flat().length;
    await this.#runTrials(test, test.rounds.shift() ?? []);
  }

  async #runLastRound(test: Test): Promise<void> {
    const { runner, row } = test;
    if (row.skipped !== null || !runner.beginLastRound()) return;
    row.left += 1;
    if (!this.#hasTime()) return;
    const plans = (await this.#attempt(test, () => this.#listExperiments(test)))?.flat() ?? [];
    if (this.#hasTime()) row.left = plans.length;
    await this.#runTrials(test, plans);
  }

  /** Returns null if the runner has given up on the target, or the deadline has passed. */
  async #attempt<Result>(test: Test, work: () => Promise<Result>): Promise<Result | null> {
    try {
      const result = await test.runner.attempt(work);
      if (result !== null) return result;
      test.rounds = [];
      test.row.left = 0;
    } catch (error) {
      if (!this.#settings.deadline?.aborted) throw error;
      test.row.left ||= 1;
    }
    return null;
  }

  /** Makes the first runs without faults. Returns false if the target cannot be tested. */
  async #prepare(test: Test): Promise<boolean> {
    const { runner, row } = test;
    const { references } = runner;
    const once = await references.run(references.once);
    const verdicts = await this.#check(test, once, async (_, result) => this.#checkRun(result));
    if (once.writes === null || !verdicts.filter(isFinding).every((each) => this.#isMinor(each))) {
      if (test.findings.some(isFailure)) return false;
      runner.onFailure(String(once.failure));
      row.skipped = 'it fails even without faults';
      return false;
    }
    await references.learn();
    row.skipped = references.target.requests.length > 1 ? null : await examineEffect(references);
    await runner.onPrepared(references, row.skipped);
    return row.skipped === null;
  }

  async #listExperiments(test: Test): Promise<Rounds> {
    const { references } = test.runner;
    const { length } = references.target.requests;
    const { raceSizeMax } = experimentTuning;
    await references.learn();
    if (length === 1) await this.#check(test, await references.run(references.twice));
    if (length > raceSizeMax)
      this.#add(test, { note: `only ${raceSizeMax} of its ${length} requests race` });
    const hasFaults = length === 1 && (await this.#needsFaults(references));
    const races = await listRaces(references);
    if (!hasFaults) return races;
    return (await listFaults(references)).map((faults, at) => [...(races[at] ?? []), ...faults]);
  }

  /** A refusal has no retry that could be checked. If a path polls, faults at the first poll are enough. */
  async #needsFaults(references: References): Promise<boolean> {
    const once = await references.run(references.once);
    const shapes = selectCalls(references, once).map(({ shape }) => shape);
    const key = [references.target.requests[0].hash, ...shapes].join();
    return once.attempts[0]?.isSuccess === true && this.#shapes.size < this.#shapes.add(key).size;
  }

  /** Runs the plans until `budgetMs` ends. They are checked in order, so the report is always the same. */
  async #runTrials(test: Test, plans: readonly TrialPlan[]): Promise<void> {
    const { row } = test;
    // A check can wait for a further reference run. The workers must have other runs to do meanwhile.
    const lookahead = 2 * this.#settings.workers - 1;
    const run = async (plan: TrialPlan) => {
      await test.runner.references.learn();
      return test.runner.references.runTrial(plan);
    };
    const results = startAhead(plans, lookahead, run);
    for (const plan of plans) {
      if (!this.#hasTime()) return;
      this.#observer.onProgress([`testing ${row.request}`, `at least ${this.left.runs} runs left`]);
      const started = [results.next()];
      const result = await this.#attempt(test, async () => {
        const each = await (started.pop() ?? run(plan));
        // If a program dies of an unhandled error, its data shows whether that has done harm.
        for (const program of each.crashes)
          this.#add(test, { note: `${program} crashes after a fault` });
        await this.#check(test, each);
        return each;
      });
      if (result === null) return;
      for (const { trigger } of plan.faults)
        test.reached.set(trigger.point, test.reached.get(trigger.point) || !result.hasMissedFault);
      const column = plan.experiment.kind === 'race' ? 'races' : 'faults';
      test.canRace &&= !result.limitations?.some(({ kind }) => kind === 'no-race');
      if (!result.hasMissedFault && (column === 'faults' || test.canRace)) row[column] += 1;
      row.left -= 1;
      this.#observer.onTrial(plan);
    }
  }

  /** Adds the verdicts on a run to its test, and returns them. */
  async #check(
    test: Test,
    result: TrialResult,
    judge: Judge = (...given) => this.#judge(test, ...given),
  ): Promise<readonly Verdict[]> {
    const verdicts = await test.runner.review(result, judge);
    for (const verdict of verdicts) this.#add(test, verdict);
    if (verdicts.some(isFinding)) await this.#decideEarly(test);
    return verdicts;
  }

  /** A deadline may leave no time for the longer wait, and only a failure that outlasts it ends a search. */
  async #decideEarly({ findings }: Test): Promise<void> {
    const { deadline, bails = false } = this.#settings;
    for (const cause of deadline || bails ? groupByCause(findings) : []) {
      const example = await this.#waitLonger(cause);
      if (example === null || example.wait?.isEnough) continue;
      this.#hasBailed ||= bails && this.#fails(example);
    }
  }

  async #judge(
    { runner }: Test,
    references: References,
    result: TrialResult,
  ): Promise<readonly Verdict[]> {
    this.#exclusions.add(result.exclusions);
    const findings = this.#checkRun(result);
    if (!findings.every((each) => this.#isMinor(each))) return findings;
    const verdicts = await runner.check(references, result);
    // Beside a failure, any other finding of the same run would report its cause again.
    const hasFailed = verdicts.filter(isFinding).some((each) => !this.#isMinor(each));
    return [
      ...findings,
      ...verdicts.filter((each) => !(hasFailed && isFinding(each) && !isFailure(each))),
    ];
  }

  #checkRun(result: TrialResult): readonly Finding[] {
    const findings = checkRun(result);
    return findings.slice(0, findings.findIndex((each) => !this.#isMinor(each)) + 1 || undefined);
  }

  /** Only a failure that is not accepted may keep the data of its run from being compared. */
  #isMinor(finding: Finding): boolean {
    return finding.severity !== 'failure' || (this.#isAccepted(finding) && leavesData(finding));
  }

  #isAccepted(finding: Finding): boolean {
    return [...this.#accepted.keys()].some((id) => accepts(id, finding));
  }

  /** Returns true if an entry of `accept` covers the finding, and counts it there. */
  #accept(finding: Finding): boolean {
    const ids = [...this.#accepted].filter(([id]) => accepts(id, finding));
    for (const [id, count] of ids) this.#accepted.set(id, count + 1);
    return ids.length > 0;
  }

  #add({ row, findings }: Test, verdict: Verdict): void {
    if ('note' in verdict) row.notes = [...new Set([...row.notes, verdict.note])];
    else if (!this.#accept(verdict)) {
      findings.push(verdict);
      this.#observer.onFinding?.(verdict);
    }
  }

  #testOf(finding: Finding): Test {
    const test = this.#tests.find(({ findings }) => findings.includes(finding));
    assert(test !== undefined, 'every finding belongs to a test');
    return test;
  }

  /** One finding that a longer wait does not help is enough for its cause. */
  async #waitLonger({ example, findings }: Cause): Promise<Finding | null> {
    if (findings.some((each) => this.#waited.get(each) === each)) return example;
    if (!this.#waited.has(example))
      this.#waited.set(example, await this.#testOf(example).runner.waitLonger(example));
    return this.#waited.get(example) ?? null;
  }

  async #conclude(cause: Cause): Promise<void> {
    assert(
      cause.findings.every(({ severity }) => severity === cause.example.severity),
      'a warning never hides a failure',
    );
    const example = (await this.#waitLonger(cause)) ?? toDoubt(cause.example, doubts.wait);
    const message = formatFinding(example, this.wording);
    const concluded = { ...cause, example };
    const rows = new Set(cause.findings.map((each) => this.#testOf(each).row));
    const list = (causes: Cause[], column: 'failures' | 'doubts' | 'warnings') => {
      causes.push(concluded);
      for (const row of rows) row[column] = [...row[column], message];
    };
    if (this.#fails(example)) list(this.causes, 'failures');
    if (example.severity === 'unknown') list(this.doubts, 'doubts');
    if (example.severity === 'warning') list(this.warnings, 'warnings');
  }
}

/** A service may send some statements only now and then, such as the check of an idle connection. */
function checkMissedFaults({ reached, runner: { references } }: Test): Verdict[] {
  const missed = [...reached].flatMap(([point, hasCome]) =>
    hasCome ? [] : point.replace(/^\S+ /, ''),
  );
  if (missed.length === 0) return [];
  const note = { note: `these did not come again, and so got no fault: ${missed.join(', ')}` };
  if (missed.length < reached.size) return [note];
  const plan = references.createPlan({ kind: 'serial', ...references.once });
  return [note, { kind: 'no-fault', severity: 'unknown', plan }];
}

/** The name in a replay file may lack the GETs of a race, or have a generated segment. */
function hasNameOf({ name, arrangement }: Target, saved: Trial): boolean {
  if (name === saved.name || arrangement.at !== saved.at) return name === saved.name;
  if (name.includes(' + ') !== saved.name.includes(' + ')) return false;
  return name.startsWith(`${saved.name} + GET`) || matchesPattern(name, saved.name);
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
  if (comparison.missing.length > 0) return null;
  if (attempt?.isSuccess === false) return `on its own, it gets ${formatOutcome(attempt)}`;
  const hasWrites = references.target.requests[0].writes.length > 0 && writes?.length;
  return hasWrites ? 'none of its changes are compared' : 'it changes no rows';
}
