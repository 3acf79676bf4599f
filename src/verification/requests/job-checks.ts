// On real processes, explains a difference in the data by what has become of the request's job in Redis.
//
//   the job                                        finding
//   is still in a list or a sorted set             a warning, because it may be retried minutes later
//   has run while its request was held             early-job
//   has never reached a worker                     lost-job
//   has reached one, but lacks some of its effect  failed-job

import { isWithin } from '../effects/changes.ts';
import { listDifferentPlaces, pairDifferences } from '../effects/side-by-side.ts';
import { isFailure, type Verdict } from './findings.ts';
import type { References, TrialResult } from './references.ts';

export async function explainByJob(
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
    return { kind: 'waiting-job', plan, detail: jobs.waitingIn.join(', '), isWarning: true };
  if (verdict.kind === 'overtaken') return { ...verdict, kind: 'early-job' };
  const usual = once.jobs?.count ?? 0;
  // With more jobs than usual, the difference may also be that one has run twice.
  if (!lacksOnlyJobs || plan.experiment.kind !== 'fault' || usual === 0 || jobs.count > usual)
    return verdict;
  return { ...verdict, kind: jobs.count < usual ? 'lost-job' : 'failed-job' };
}
