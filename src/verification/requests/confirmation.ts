// On real processes, the search undoes each run in place and waits only until the service is quiet. A cache
// or a slow worker can then cause a false alarm, so a finding counts only if it recurs from a clean start.

import { covers, groupByCause, identify } from './causes.ts';
import { concernsJob, type Finding, isFailure, isFinding, type Verdict } from './findings.ts';
import { differsOnlyInValues, type References, type TrialResult } from './references.ts';
import { noControl } from './shared-checks.ts';
import { isUndecided } from './survey.ts';
import { trialTuning } from './tuning.ts';

export type Judge = (references: References, result: TrialResult) => Promise<readonly Verdict[]>;

/** Confirms the alarms of one target. */
export class Confirmation {
  /** These runs begin with a new database and a restarted service. */
  readonly references: References;
  /** The number of alarms that have not recurred. */
  refuted = 0;
  readonly #isAccepted: (finding: Finding) => boolean;
  /** What the clean runs of all targets have found. A path may send one request several times. */
  readonly #findings: Finding[];
  /** The alarms that have led to such findings. */
  readonly #alarms: Finding[] = [];

  constructor(
    references: References,
    findings: Finding[],
    isAccepted: (finding: Finding) => boolean,
  ) {
    this.references = references;
    this.#findings = findings;
    this.#isAccepted = isAccepted;
  }

  /** Returns the verdicts that count for a run of the search. */
  async review(
    result: TrialResult,
    verdicts: readonly Verdict[],
    judge: Judge,
  ): Promise<readonly Verdict[]> {
    const alarms = verdicts.filter(isFinding).filter((each) => this.#isNew(each, this.#findings));
    if (alarms.length === 0) return verdicts;
    if (!alarms.some((each) => this.#isNew(each, this.#alarms))) return [];
    try {
      return await this.#repeat(result, alarms, judge);
    } catch (error) {
      const { deadline } = this.references.survey.settings;
      if (deadline?.aborted) return [this.#describeDoubt(alarms, 'no time was left to confirm it')];
      if (!isUndecided(error)) throw error;
      return [
        this.#describeDoubt(alarms, `cannot be checked from a clean start: ${error.message}`),
      ];
    }
  }

  async #repeat(
    { plan, hasMissedFault }: TrialResult,
    alarms: readonly Finding[],
    judge: Judge,
  ): Promise<readonly Verdict[]> {
    const { references } = this;
    const { experiment, faults } = plan;
    // If the request fails by itself, nothing can be learned about it.
    if (experiment.kind !== 'serial' || experiment.order.length > 1) await references.learn();
    // The alarm has already withstood all variants, and each of them would now cost a start.
    references.lastVariant = (references.lastVariant ?? 1) + 1;
    let previous = alarms;
    let doubt = '';
    let failures = 0;
    for (let runs = 0; runs < trialTuning.cleanRunsMax; runs++) {
      const result = await references.runTrial(references.createPlan(experiment, faults));
      doubt = 'its fault finds no place after a clean start';
      if (result.hasMissedFault && !hasMissedFault) continue;

      const verdicts = await judge(references, result);
      // A warning confirms no failure, and one that every run has would confirm any alarm.
      const findings = verdicts
        .filter(alarms.some(isFailure) ? isFailure : isFinding)
        .filter((each) => !each.isWarning || this.#isNew(each, this.#findings));
      doubt = 'clean starts do not agree on it';
      if (verdicts.includes(noControl)) continue;
      if (findings.length > 0) failures += 1;
      const recurs = findings.some((one) => previous.some((other) => haveOneCause(one, other)));
      if (recurs && (failures === trialTuning.cleanRunsMax || !findings.every(mayBeRandom))) {
        this.#findings.push(...findings);
        this.#alarms.push(...alarms);
        return verdicts;
      }
      // Without a hold, a race depends on chance, so one run does not refute it.
      const isByChance = experiment.kind === 'race' && faults.length === 0;
      if (findings.length > 0) previous = findings;
      // Once a clean run has failed, one that passes only contradicts it.
      else if (previous === alarms && (!isByChance || runs === trialTuning.cleanRunsMax - 1)) {
        this.refuted += 1;
        return [...verdicts, { note: `a clean start refutes the alarm ${identify(alarms)}` }];
      }
    }
    return [this.#describeDoubt(alarms, doubt)];
  }

  #isNew(alarm: Finding, known: readonly Finding[]): boolean {
    return !this.#isAccepted(alarm) && !known.some((each) => covers(each, alarm));
  }

  #describeDoubt(alarms: readonly Finding[], why: string): Verdict {
    const isDoubt = this.references.survey.options.failOnWarnings || alarms.some(isFailure);
    return { note: `the alarm ${identify(alarms)} is undecided: ${why}`, isDoubt };
  }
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
