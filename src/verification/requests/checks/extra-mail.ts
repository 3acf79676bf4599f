// SMTP has no idempotency key, and a mail and a commit are two steps. So some runs must be allowed more mail
// than their controls, but only as much as a correct service cannot avoid.
//
//   the run has                                duplicates   other mail, as to an administrator
//   a crash, or a fault and a client's retry   any number   yes
//   a 503 from an outside host                 none         yes
//   another fault                              one          yes
//   no fault, as in a race                     none         only if a request has failed
//
// One duplicate is that of a job which loses the server's response, or cannot record the mail as sent.

import { fingerprint, type MaskedChange } from '../../effects/reference.ts';
import { isServerFailure } from '../plans/survey.ts';
import type { TrialPlan } from '../plans/trial.ts';
import type { Match } from '../report/findings.ts';
import type { TrialObservations } from '../runs/observations.ts';

export interface MailAllowance {
  readonly duplicatesMax: number;
  readonly allowsOthers: boolean;
}

export function allowMail(run: TrialObservations & { readonly plan: TrialPlan }): MailAllowance {
  const { plan, attempts, crashed } = run;
  if (plan.experiment.kind !== 'fault')
    return { duplicatesMax: 0, allowsOthers: attempts.some(isServerFailure) };
  if (attempts.length > 1 || crashed.length > 0)
    return { duplicatesMax: Infinity, allowsOthers: true };
  const isRefused = plan.faults.some(
    ({ effect }) => 'how' in effect && effect.how === 'http-error',
  );
  return { duplicatesMax: isRefused ? 0 : 1, allowsOthers: true };
}

/** A comparison allows any further mail. This turns what exceeds the allowance into a difference. */
export function limitMail(
  match: Match,
  servers: readonly string[],
  { duplicatesMax, allowsOthers }: MailAllowance,
): Match {
  const { equal, missing, extra, repeated } = match.comparison;
  const usual = new Set(equal.map(fingerprint));
  const isDuplicate = (mail: MaskedChange) => usual.has(fingerprint(mail));
  const mails = repeated.filter(({ table }) => servers.includes(table));
  const allowsDuplicates = mails.filter(isDuplicate).length <= duplicatesMax;
  const excess = mails.filter((mail) => !(isDuplicate(mail) ? allowsDuplicates : allowsOthers));
  if (excess.length === 0) return match;
  const comparison = {
    ...match.comparison,
    extra: [...extra, ...excess],
    repeated: repeated.filter((change) => !excess.includes(change)),
  };
  return { ...match, comparison, addsOnlyMail: missing.length + extra.length === 0 };
}
