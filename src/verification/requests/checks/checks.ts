// Gives the verdict on one trial, by comparing it with its controls. The terms are those of requests.ts.

import { assert } from '../../../core/model/assert.ts';
import type { Finding, Verdict } from '../report/findings.ts';
import { checkFault, checkRecovery } from './faults.ts';
import { checkRace } from './races.ts';
import { distanceOf, effectOf, type References, type TrialResult } from './references.ts';
import { checkData } from './shared.ts';

export async function checkTrial(
  references: References,
  result: TrialResult,
): Promise<readonly Verdict[]> {
  assert(result.writes !== null, 'only a run that has reached its end has data to compare');
  const { kind, times = 1 } = result.plan.experiment;
  const checks = {
    serial: checkRepetition,
    race: checkRace,
    fault: times > 1 ? checkRecovery : checkFault,
  };
  return checks[kind](references, result);
}

/** Checks a request that is sent twice in a row. */
async function checkRepetition(references: References, result: TrialResult): Promise<Verdict[]> {
  const { once } = references;
  const { plan, attempts } = result;
  const [first, second] = attempts.map(({ isSuccess }) => isSuccess);
  if (first && references.mustBeIdempotent)
    return checkData(references, { ...result, failure: null }, [once], () => 'not-idempotent');
  const match = await references.compare(effectOf(result), once);
  const added = [...match.comparison.extra, ...match.comparison.repeated];
  const { idempotent } = references.survey.runner.wording;
  const note = `sent twice, it takes effect twice; if it must not, use ${idempotent}`;
  if (second) return added.length === 0 ? [] : [{ note }];
  const warning: Finding = { kind: 'refusal-writes', severity: 'warning', plan, match };
  // A request that the path expects to be refused may count its attempts, as a wrong password does.
  const hasWritten = first
    ? distanceOf(match) > 0
    : match.comparison.extra.some(({ kind }) => kind === 'insert');
  if (hasWritten) return [warning];
  return match.comparison.repeated.map(({ table }) => ({
    note: `sent again, it fails, but still changes ${table}`,
  }));
}
