// Work that seems lost may only wait for a lease to expire, or for a backoff. So before the report blames it,
// the same trial runs once more with a longer `settleMs`.

import { ignoreFailure } from '../../../foundation/errors.ts';
import { isWithin, type Write } from '../../effects/changes.ts';
import { listDifferentPlaces } from '../../effects/side-by-side.ts';
import { type Finding, type Kind, trialOf } from '../report/findings.ts';
import { allowMail } from './extra-mail.ts';
import { effectOf, type References } from './references.ts';

const unfinished: readonly Kind[] = [
  'no-effect',
  'lost',
  'wrong',
  'half-done',
  'leftover',
  'no-recovery',
  'early-job',
  'lost-job',
  'failed-job',
];

export interface LongWait {
  readonly settleMs: number;
  /** The `settleMs` that the report suggests is a multiple of this. */
  readonly unitMs: number;
  /** How often a run is repeated whose work ends in the usual time. With 0, the wait has helped anyway. */
  readonly repeatsMax: number;
}

/** Returns the finding, with the `settleMs` that helps, if there is one. Null if the time is up. */
export async function tryLongerWait(
  references: References,
  finding: Finding,
  long: LongWait,
  repeats = 0,
): Promise<Finding | null> {
  const { kind, plan, match, isRetryRefused } = finding;
  const trial = trialOf(finding);
  if (trial === null || finding.severity !== 'failure' || !unfinished.includes(kind))
    return finding;
  const { options, settings } = references.survey;
  const settleMs = Math.max(long.settleMs, 2 * options.settleMs);
  // A retry that has succeeded stays where it is, because its token may not last.
  const gapMs = isRetryRefused ? settleMs : trial.gapMs;
  const experiment = { ...trial, settleMs, gapMs, expected: undefined };
  // In so much time, background work can exceed the limit for rows, or the user can press Ctrl-C.
  const result = await references.runTrial({ ...plan, experiment }).catch(ignoreFailure);
  if (!result?.writes) return settings.deadline?.aborted ? null : finding;
  const isRetryAccepted = isRetryRefused && result.attempts.at(-1)?.isSuccess;
  if (match === undefined)
    return isRetryAccepted ? { ...finding, wait: { settleMs, isEnough: true } } : finding;
  // The reference keeps its short wait, or rows that expire in both runs would seem to be repaired.
  const { comparison } = await references.compare(effectOf(result), match.serial, {
    relations: ['amount'],
    mail: allowMail(result),
  });
  const remaining = listDifferentPlaces(comparison);
  const places = listDifferentPlaces(match.comparison);
  // A row that is missing altogether has none of its columns repaired.
  const repaired = places.filter((place) => !remaining.some((other) => isWithin(place, other)));
  if (repaired.length === 0) return finding;
  const isRepair = ({ table }: Write) => repaired.some((place) => isWithin(place, table));
  const lastMs = result.writes.findLast(isRepair)?.atMs ?? settleMs;
  // If runs vary, the same fault may do no harm the next time. Such a run needs no longer wait.
  const usualEndMs = Number(result.attempts.at(-1)?.endedMs) + options.settleMs;
  const wasUnused = long.repeatsMax > 0 && !isRetryAccepted && lastMs <= usualEndMs;
  if (wasUnused && repeats < long.repeatsMax)
    return tryLongerWait(references, finding, long, repeats + 1);
  const neededMs = isRetryAccepted || wasUnused ? settleMs : Math.min(settleMs, lastMs);
  const isEnough = repaired.length === places.length;
  if (wasUnused && !isEnough) return finding;
  const roundedMs = Math.ceil(neededMs / long.unitMs) * long.unitMs;
  return { ...finding, wait: { settleMs: roundedMs, isEnough, wasUnused } };
}
