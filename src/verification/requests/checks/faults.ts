// Checks a request that has had a fault.
//
//   the first attempt   the effect must be that of   if it is mostly less   if it is more, or other
//   succeeds            one request                  lost                   wrong
//   fails               one request, or two          half-done              leftover
//
// Two are allowed because a COMMIT whose response is lost has committed, and the client cannot know that.

import { assert } from '../../../core/model/assert.ts';
import { differencesIn } from '../../effects/reference.ts';
import { formatOutcome, isServerFailure } from '../plans/survey.ts';
import {
  doubts,
  isFailure,
  isFinding,
  type Kind,
  type Match,
  type Serial,
  toDoubt,
  type Verdict,
} from '../report/findings.ts';
import { replacesField } from '../runs/http-exchange.ts';
import { distanceOf, effectOf, type References, type TrialResult } from './references.ts';
import { checkData, checkFailedAttempt, checkRestOfPath, hasEffect } from './shared.ts';

export async function checkFault(references: References, result: TrialResult): Promise<Verdict[]> {
  const { plan, attempts, crashed } = result;
  const { once, twice } = references;
  const [first, retry] = attempts;
  assert(first !== undefined && attempts.length <= 2, 'one fault is followed by at most one retry');
  // A deploy is planned, so the service has had the chance to finish the request.
  if (retry && plan.faults[0]?.effect.kind === 'deploy')
    return [{ kind: 'dropped', severity: 'failure', plan, detail: formatOutcome(first) }];
  const check = (serials: readonly Serial[]) =>
    checkData(references, result, serials, (match) => classify(result, match));
  const controls = retry ? [once, twice] : [once];
  let verdicts = await check(controls);
  if (crashed.length > 0 && verdicts.some(isFinding)) {
    const restarted = { ...once, restarts: crashed };
    if (await succeeds(references, restarted)) {
      // A service may write something when it starts, such as a row for the new process.
      const others = await check([...controls, restarted]);
      if (!others.some(isFailure)) verdicts = others;
    } else if (retry) {
      // If sessions are kept in memory, the retry gets 401 or a redirect. A real client would log in again.
      // That retry is a first request or a repetition, unless the crash has left a part of the effect.
      const parts = await checkFailedAttempt(references, result);
      return [
        { note: 'retries after a crash are not checked, because a restart alone makes it fail' },
        ...parts.map((part) => toDoubt(part, doubts.retry)),
      ];
    }
  }
  if (retry && !verdicts.some(isFinding))
    return [...verdicts, ...(await checkFailedAttempt(references, result))];
  return verdicts;
}

function classify({ attempts }: TrialResult, { comparison }: Match): Kind {
  const isMostlyLess = comparison.missing.length > comparison.extra.length;
  // Such as a swallowed error of the only INSERT, or a pool that keeps its broken connection.
  if (!hasEffect(comparison)) return attempts.at(-1)?.isSuccess ? 'no-effect' : 'no-recovery';
  // Such as a swallowed error of the second INSERT, or a debit that the service itself repeats.
  if (attempts.length === 1) return isMostlyLess ? 'lost' : 'wrong';
  // Such as a user without a team, whose second sign-up is refused, or an order with its items twice.
  return isMostlyLess ? 'half-done' : 'leftover';
}

async function succeeds(references: References, control: Serial): Promise<boolean> {
  const [usual] = (await references.run(references.once)).attempts;
  const [attempt] = (await references.run(control)).attempts;
  return (
    attempt?.isSuccess === true &&
    attempt.redirect === usual?.redirect &&
    !replacesField(usual.fields ?? [], attempt.fields ?? [])
  );
}

/** After a repeated fault, any number of attempts may have taken effect, so only the recovery is checked. */
export async function checkRecovery(
  references: References,
  result: TrialResult,
): Promise<Verdict[]> {
  const { plan, attempts, crashed } = result;
  const last = attempts.at(-1);
  const match = await references.compare(effectOf(result), references.once, {
    omitsBookkeeping: true,
  });
  const hadAllFaults = attempts.length > Number(plan.experiment.times);
  const isRepeatable = (await references.run(references.twice)).attempts.every(
    ({ isSuccess }) => isSuccess,
  );
  const mustSucceed =
    crashed.length === 0 && (!hasEffect(match.comparison) || (hadAllFaults && isRepeatable));
  if (last && isServerFailure(last) && mustSucceed)
    return [
      {
        kind: 'no-recovery',
        severity: 'failure',
        plan,
        detail: formatOutcome(last),
        isRetryRefused: true,
      },
    ];
  if (distanceOf(match) === 0) return checkRestOfPath(references, result, match);
  const tables = differencesIn(match.comparison).map(({ table }) => table);
  references.exclusions.add(tables.map((name) => ({ name, reason: 'no-reference' })));
  return [];
}
