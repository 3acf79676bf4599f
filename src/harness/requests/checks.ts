// Adds to the checks of a trial what only real processes need: a command has no `isSuccess`, a recorded
// request has no new tokens, and a job may wait in Redis.

import { isWithin } from '../../verification/effects/changes.ts';
import { listDifferentPlaces, pairDifferences } from '../../verification/effects/side-by-side.ts';
import { checkTrial } from '../../verification/requests/checks/checks.ts';
import type { References, TrialResult } from '../../verification/requests/checks/references.ts';
import { checkRun } from '../../verification/requests/checks/shared.ts';
import {
  isFailure,
  isFinding,
  leavesData,
  type Verdict,
} from '../../verification/requests/report/findings.ts';
import { replacesField } from '../../verification/requests/runs/http-exchange.ts';
import { explainRace, findUnusualValue } from './unusual-response.ts';

/** Laravel uses 419. */
const refusalsOfTokens = [401, 403, 419];

export async function checkLiveTrial(
  references: References,
  result: TrialResult,
): Promise<Verdict[]> {
  const verdicts: Verdict[] = [];
  for (const verdict of await checkResponses(references, result))
    verdicts.push(await explainByJob(references, result, verdict));
  return [...verdicts, ...noteAssumedFailures(result)];
}

/** Checks a trial, and then whether its responses explain the failure. */
async function checkResponses(
  references: References,
  result: TrialResult,
): Promise<readonly Verdict[]> {
  const { plan, attempts, crashed } = result;
  const { kind, order, times = 1 } = plan.experiment;
  const verdicts = await checkTrial(references, result);
  const failure = verdicts.find(isFailure);
  if (failure === undefined || failure.kind === 'two-winners') return verdicts;
  if (kind === 'race' && order.length > 1) {
    const unusual = await explainRace(references, result);
    const winners = verdicts.filter((each) => isFinding(each) && each.kind === 'two-winners');
    return unusual ? [unusual, ...winners] : verdicts;
  }
  const [first, retry] = attempts;
  if (kind !== 'fault' || times > 1 || first === undefined) return verdicts;
  if (failure.kind === 'no-recovery' && (await hasSpentToken(references, Number(retry?.status))))
    return [{ ...failure, kind: 'spent-token', severity: 'warning' }];
  const lacksEffect = !retry && (failure.kind === 'lost' || failure.kind === 'no-effect');
  const detail = lacksEffect && crashed.length === 0 && (await findUnusualValue(references, first));
  if (!detail) return verdicts;
  return [
    ...(await checkAsFailure(references, result)),
    { kind: 'unusual-response', severity: 'unknown', plan, detail },
  ];
}

/** A recorded request cannot fetch a new CSRF token, as a browser would before it tries again. */
async function hasSpentToken(references: References, status: number): Promise<boolean> {
  if (!refusalsOfTokens.includes(status)) return false;
  return (await references.run(references.twice)).attempts[1]?.status === status;
}

/** If an unusual response reports a failure, the client retries, and that must complete the request. */
async function checkAsFailure(
  references: References,
  { plan }: TrialResult,
): Promise<readonly Verdict[]> {
  const experiment = { ...plan.experiment, isAlwaysRetried: true };
  const result = await references.runTrial({ ...plan, experiment });
  if (result.hasMissedFault)
    return [{ kind: 'no-fault', severity: 'unknown', plan, doubt: 'Its retry is not checked' }];
  const failure = checkRun(result).find((each) => !leavesData(each));
  return failure ? [failure] : checkResponses(references, result);
}

/**
 * Explains a difference in the data by what has become of the request's job in Redis.
 *
 *   the job                                        finding
 *   is still in a list or a sorted set             a doubt, because it may be retried minutes later
 *   has run while its request was held             early-job
 *   has never reached a worker                     lost-job
 *   has reached one, but lacks some of its effect  failed-job
 */
async function explainByJob(
  references: References,
  { plan, jobs }: TrialResult,
  verdict: Verdict,
): Promise<Verdict> {
  if (jobs === undefined || !isFailure(verdict) || verdict.match === undefined) return verdict;
  const { comparison } = verdict.match;
  const once = await references.run(references.once);
  const ofJobs = listDifferentPlaces(await references.compareBeforeJobs());
  const lacksOnlyJobs =
    pairDifferences(comparison).every(([expected]) => expected !== undefined) &&
    listDifferentPlaces(comparison).every((place) => ofJobs.some((each) => isWithin(place, each)));
  if (lacksOnlyJobs && jobs.waitingIn.length > 0)
    return { kind: 'waiting-job', severity: 'unknown', plan, detail: jobs.waitingIn.join(', ') };
  if (verdict.kind === 'overtaken') return { ...verdict, kind: 'early-job' };
  const usual = once.jobs?.count ?? 0;
  // With more jobs than usual, the difference may also be that one has run twice.
  if (!lacksOnlyJobs || plan.experiment.kind !== 'fault' || usual === 0 || jobs.count > usual)
    return verdict;
  return { ...verdict, kind: jobs.count < usual ? 'lost-job' : 'failed-job' };
}

/** If such a response is meant as a success, the retry that follows it hides a lost write. */
function noteAssumedFailures({ plan, attempts }: TrialResult): readonly Verdict[] {
  const { fields: usual = [] } = plan.experiment;
  return attempts.flatMap(({ status, isSuccess, fields = [] }) =>
    !isSuccess && Number(status) < 400 && replacesField(usual, fields)
      ? { note: `status ${status} counts as a failure if the response has: ${fields.join(', ')}` }
      : [],
  );
}
