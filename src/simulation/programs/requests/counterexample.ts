// Runs the trial of a finding again, for its few steps, their lines in the user's code, and the page.

import { formatOutcome } from '../../../verification/requests/plans/survey.ts';
import type { Cause } from '../../../verification/requests/report/causes.ts';
import { formatFinding, trialOf } from '../../../verification/requests/report/findings.ts';
import { ofLibrary } from '../../../verification/requests/report/wording.ts';
import type {
  Attempt,
  TrialObservations,
} from '../../../verification/requests/runs/observations.ts';
import {
  formatAdviceOn,
  formatStory,
  withDifferences,
} from '../../../verification/trace/finding-story.ts';
import type { Step } from '../../../verification/trace/steps.ts';
import { withOrigins } from '../../guest/origins.ts';
import type { RunRecord } from '../execution/contract.ts';
import { execute } from '../execution/execution.ts';
import { CallLog } from '../execution/trials/call-log.ts';
import { checkRun, type RunVerdict } from '../verdicts/run-verdict.ts';
import type { SimulatedRuns } from './simulated-runs.ts';

export interface ExplainedFinding extends RunVerdict {
  /** The line of the test that sends the request. */
  readonly location: string | null;
  /** The other findings with its cause, and the remedies. */
  readonly advice: readonly string[];
}

export async function explainCause(
  cause: Cause,
  simulated: SimulatedRuns,
  detail: 'explained' | 'recorded',
): Promise<ExplainedFinding> {
  const { example: finding } = cause;
  const { kind } = finding;
  const { settings } = simulated;
  const trial = trialOf(finding);
  const whole = simulated.complete(finding.plan);
  // A replay learns the expected response again, which also keeps its values out of the file.
  const plan = trial === null ? whole : { ...whole, experiment: { ...trial, expected: undefined } };
  const given = simulated.addRecording(kind === 'path' ? whole : plan);
  const record = (await withOrigins(() =>
    execute(given, new CallLog(settings), settings, { detail }),
  )) as RunRecord;
  const observed = record.path.trial;
  const why = formatFinding(finding, ofLibrary);
  const ofTrial = record.steps.filter(({ t }) => t >= (observed?.beganMs ?? 0));
  const advice = formatAdviceOn(cause, ofTrial, [...settings.hosts.keys()], ofLibrary);
  if (observed === null)
    return { ...checkRun(record, settings, { detail }), plan, why, location: null, advice };
  const { location } = observed;
  const steps = record.steps
    .filter(({ event }) => event.kind !== 'heal')
    .map(createLabeler(observed));
  const failure: Step = {
    t: record.elapsedMs,
    who: 'test',
    event: { kind: 'failure', message: why },
    location,
  };
  const ending = { kind: 'no-recovery', message: why } as const;
  const checked = checkRun({ ...record, steps: [...steps, failure], ending }, settings, { detail });
  return {
    ...checked,
    plan,
    why,
    symptom: `${kind} ${trial?.name}`,
    story: formatStory(finding, steps, observed),
    events: withDifferences(checked.events, finding, advice),
    location,
    advice,
  };
}

/** Adds the beginnings of the bodies to the steps of the attempts. Two attempts can have the same times. */
function createLabeler({ attempts }: TrialObservations): (step: Step) => Step {
  const unlabeled = { request: new Set(attempts), response: new Set(attempts) };
  return (step) => {
    const { t, event } = step;
    if (event.kind !== 'message' || event.message.role === 'data') return step;
    const { role, text, result } = event.message;
    const isAt = ({ writtenMs, endedMs, status }: Attempt) =>
      role === 'request' ? t === writtenMs : t === endedMs && String(status) === result;
    const attempt = [...unlabeled[role]].find(
      (each) => isAt(each) && `${each.label} `.startsWith(`${text} `),
    );
    if (attempt === undefined) return step;
    unlabeled[role].delete(attempt);
    const outcome = role === 'response' && { result: formatOutcome(attempt) };
    const message = { ...event.message, text: attempt.label, ...outcome };
    return { ...step, event: { ...event, message } };
  };
}
