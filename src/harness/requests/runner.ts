// The `Runner` for real processes. It undoes each run in place and waits only until the service is quiet.
// If a request cannot be repeated in that way, it falls back on restarts. A cache or a slow worker can also
// cause a false finding, so a finding is only an alarm until it has recurred from a clean start.

import { tryLongerWait } from '../../verification/requests/checks/longer-wait.ts';
import {
  differsOnlyInValues,
  type FirstTime,
  type References,
  type TrialResult,
} from '../../verification/requests/checks/references.ts';
import { isUndecided, provesNothing } from '../../verification/requests/plans/survey.ts';
import { covers, groupByCause, identify } from '../../verification/requests/report/causes.ts';
import {
  concernsJob,
  type Finding,
  isFailure,
  isFinding,
  toDoubt,
  type Verdict,
} from '../../verification/requests/report/findings.ts';
import { ofCommand } from '../../verification/requests/report/wording.ts';
import {
  type Judge,
  type Runner,
  TargetRunner,
  type TargetVerdicts,
} from '../../verification/requests/runner.ts';
import { checkLiveTrial } from './checks.ts';
import type { LiveRuns } from './live-runs.ts';
import { liveTuning } from './tuning.ts';

type RunKinds = Pick<LiveRuns, 'run' | 'restart' | 'confirm' | 'recordAgain' | 'hasBackgroundWork'>;

export function createLiveRunner(runs: RunKinds): Runner {
  const confirmed: Finding[] = [];
  return {
    run: runs.run,
    // By now, a restart may have ended the sessions of the recorded requests.
    runAlone: runs.restart,
    wording: ofCommand,
    watchFactor: 1,
    // A command has no `isSuccess`, with which the user could say that `200 {"error": …}` is a failure.
    comparesFields: true,
    // Only a race with a hold can be repeated, and so confirmed at the first try.
    prefersHolds: true,
    // Each variant takes seconds.
    skipsEqualControls: true,
    endsWaitsEarly: true,
    open: (references, verdicts) => new LiveTargetRunner(references, verdicts, runs, confirmed),
  };
}

class LiveTargetRunner extends TargetRunner {
  override readonly check = checkLiveTrial;
  readonly #verdicts: TargetVerdicts;
  readonly #runs: RunKinds;
  /** These runs begin with a new database and a restarted service. */
  readonly #clean: References;
  /** What the clean runs of all targets have found. A path may send one request several times. */
  readonly #confirmed: Finding[];
  /** The alarms that have led to such findings. */
  readonly #alarms: Finding[] = [];
  #firstTime: FirstTime | null = null;

  constructor(
    references: References,
    verdicts: TargetVerdicts,
    runs: RunKinds,
    confirmed: Finding[],
  ) {
    super(references);
    this.#verdicts = verdicts;
    this.#runs = runs;
    this.#clean = references.renew(runs.confirm);
    this.#confirmed = confirmed;
  }

  /** An undo does not restore what the service keeps in memory, and tokens expire. Slower runs may help. */
  override async attempt<Result>(work: () => Promise<Result>): Promise<Result | null> {
    const fallbacks = [this.#runs.recordAgain(), this.#runs.restart];
    for (;;)
      try {
        return await work();
      } catch (error) {
        if (this.references.survey.settings.deadline?.aborted || !isUndecided(error)) throw error;
        const run = fallbacks.shift();
        if (run === undefined) {
          const plan = this.references.createPlan({ kind: 'serial', ...this.references.once });
          const doubt = `${error.message}; ${error.hint}`;
          this.#verdicts.add({ kind: 'not-repeatable', severity: 'unknown', plan, doubt });
          return null;
        }
        this.references = this.references.renew(run);
        if (fallbacks.length === 0)
          this.#verdicts.add({
            note: 'an undo cannot repeat it, so each run restarts the service',
          });
      }
  }

  /** The undo may be why a request cannot be tested. */
  override onFailure(why: string): void {
    const { name } = this.references.target;
    throw provesNothing(`${name} cannot be repeated: ${why}`, ofCommand.passExcept(name));
  }

  override async onPrepared(references: References, skipped: string | null): Promise<void> {
    const { requests, arrangement } = references.target;
    // A moved request may be refused by right, so only its usual place shows whether its session has ended.
    for (const { id, name } of arrangement.moved === undefined ? [] : requests)
      await references.runTrial({
        experiment: { kind: 'serial', name, at: id, order: [id], gapMs: 0 },
        faults: [],
      });
    this.#firstTime = await findFirstTime(references);
    const { table } = this.#firstTime ?? {};
    if (skipped !== null && table) this.onFailure(`it no longer writes to ${table}`);
  }

  override async review(result: TrialResult, judge: Judge): Promise<readonly Verdict[]> {
    const verdicts = await judge(this.references, result);
    const alarms = verdicts.filter(isFinding).filter((each) => this.#isNew(each, this.#confirmed));
    if (alarms.length === 0) return verdicts;
    if (!alarms.some((each) => this.#isNew(each, this.#alarms))) return [];
    try {
      return await this.#repeat(result, alarms, judge);
    } catch (error) {
      const { deadline } = this.references.survey.settings;
      if (deadline?.aborted) return this.#leaveUndecided(alarms, 'No time was left to confirm it');
      if (!isUndecided(error)) throw error;
      return this.#leaveUndecided(
        alarms,
        `It cannot be checked from a clean start: ${error.message}`,
      );
    }
  }

  /** A service may read or store something only the first time, and remember it. That needs restarts. */
  override beginLastRound(): boolean {
    if (this.#firstTime === null) return false;
    const { table, reads } = this.#firstTime;
    const what = [...(table ? [`the write to ${table}`] : []), ...reads];
    this.#verdicts.add({ note: `some runs restart the service, to repeat ${what.join(', ')}` });
    this.references = this.references.renew(this.#runs.restart);
    this.references.firstTime = this.#firstTime;
    return true;
  }

  override async waitLonger(finding: Finding): Promise<Finding | null> {
    if (!this.#runs.hasBackgroundWork()) return finding;
    const { longSettleMs, cleanRunsMax } = liveTuning;
    const long = { settleMs: longSettleMs, unitMs: 1000, repeatsMax: cleanRunsMax - 1 };
    const waited = await tryLongerWait(this.#clean, finding, long);
    // Real waits are short, so work that only takes longer is no evidence of a bug.
    return waited?.wait?.isEnough ? { ...waited, severity: 'unknown' } : waited;
  }

  async #repeat(
    { plan, hasMissedFault }: TrialResult,
    alarms: readonly Finding[],
    judge: Judge,
  ): Promise<readonly Verdict[]> {
    const references = this.#clean;
    const { experiment, faults } = plan;
    // If the request fails by itself, nothing can be learned about it.
    if (experiment.kind !== 'serial' || experiment.order.length > 1) await references.learn();
    // The alarm has already withstood all variants, and each of them would now cost a start.
    references.lastVariant = (references.lastVariant ?? 1) + 1;
    let previous = alarms;
    let doubt = '';
    let failures = 0;
    for (let runs = 0; runs < liveTuning.cleanRunsMax; runs++) {
      const result = await references.runTrial(references.createPlan(experiment, faults));
      doubt = 'Its fault finds no place after a clean start; run again';
      if (result.hasMissedFault && !hasMissedFault) continue;

      const verdicts = await judge(references, result);
      // Only a failure confirms a failure, and a warning that every run has would confirm any alarm.
      const findings = verdicts
        .filter(alarms.some(isFailure) ? isFailure : isFinding)
        .filter((each) => each.severity === 'failure' || this.#isNew(each, this.#confirmed));
      doubt =
        'Clean starts do not agree on it; run again, or ignore what the service chooses at random';
      const lacksControl = verdicts.filter(isFinding).some(({ kind }) => kind === 'no-control');
      if (lacksControl && findings.length === 0) continue;
      if (findings.length > 0) failures += 1;
      const recurs = findings.some((one) => previous.some((other) => haveOneCause(one, other)));
      if (recurs && (failures === liveTuning.cleanRunsMax || !findings.every(mayBeRandom))) {
        this.#confirmed.push(...findings);
        this.#alarms.push(...alarms);
        return verdicts;
      }
      // Without a hold, a race depends on chance, so one run does not refute it.
      const isByChance = experiment.kind === 'race' && faults.length === 0;
      if (findings.length > 0) previous = findings;
      // Once a clean run has failed, one that passes only contradicts it.
      else if (previous === alarms && (!isByChance || runs === liveTuning.cleanRunsMax - 1)) {
        // What has caused a false alarm, such as a new date, would cause one in every further run.
        this.references = this.references.renew();
        return [...verdicts, { note: `a clean start refutes the alarm ${identify(alarms)}` }];
      }
    }
    return this.#leaveUndecided(alarms, doubt);
  }

  #isNew(alarm: Finding, known: readonly Finding[]): boolean {
    return !this.#verdicts.isAccepted(alarm) && !known.some((each) => covers(each, alarm));
  }

  /** A warning would pass even if it were confirmed, so it leaves no doubt. */
  #leaveUndecided(alarms: readonly Finding[], why: string): readonly Verdict[] {
    const { failOnWarnings } = this.references.survey.options;
    return alarms.map((alarm) =>
      alarm.severity === 'warning' && !failOnWarnings
        ? { note: `the alarm ${identify([alarm])} is undecided. ${why}` }
        : toDoubt(alarm, why),
    );
  }
}

/** The plain run may itself be the first after a restart, so its variant counts too. */
async function findFirstTime(references: References): Promise<FirstTime | null> {
  const once = await references.run(references.once);
  const { cached } = await references.runVariant(references.once);
  const table = once.cached?.table ?? cached?.table;
  const all = once.cached?.reads ?? [];
  const reads = all.length > liveTuning.cachedReadsMax ? [] : all;
  if (reads !== all)
    references.exclusions.add(all.map((name) => ({ name, reason: 'cached-read' })));
  if (table === undefined && reads.length === 0) return null;
  return { table, reads, usualShapes: new Set(once.calls.map(({ shape }) => shape)) };
}

/**
 * A service that chooses a value at random can make its usual choice in all runs without faults, and a rare
 * one in the alarm and in one clean run. A fault or a hold that causes the value does so in every run.
 */
function mayBeRandom(finding: Finding): boolean {
  const { plan, match } = finding;
  if (concernsJob(finding) || finding.kind === 'partial') return false;
  return plan.faults.length > 0 && match !== undefined && differsOnlyInValues(match.comparison);
}

function haveOneCause(one: Finding, other: Finding): boolean {
  return groupByCause([one, other]).length === 1;
}
