// Runs the trial of a finding again, for its few steps, their lines in the user's code, and the page.

import { differencesIn } from '../../../verification/effects/reference.ts';
import { formatSideBySide } from '../../../verification/effects/side-by-side.ts';
import { withOrigins } from '../../guest/origins.ts';
import { findsNothing } from '../../network/protocols/message.ts';
import { formatCounterexample } from '../../trace/counterexample.ts';
import { messageOf, roleOf, type Step } from '../../trace/steps.ts';
import type { RunRecord } from '../execution/contract.ts';
import { execute } from '../execution/execution.ts';
import { CallLog } from '../execution/trials/call-log.ts';
import type { TrialObservations } from '../execution/trials/observations.ts';
import type { Settings } from '../settings.ts';
import { checkRun, type RunVerdict } from '../verdicts/run-verdict.ts';
import { type Finding, formatFinding, trialOf } from './findings.ts';
import { formatOutcome } from './survey.ts';

export interface ExplainedFinding extends RunVerdict {
  /** The line of the test that sends the request. */
  readonly location: string | null;
}

export async function explainFinding(
  finding: Finding,
  settings: Settings,
  detail: 'explained' | 'recorded',
): Promise<ExplainedFinding> {
  const { kind, match } = finding;
  const trial = trialOf(finding);
  // A replay learns the expected response again, which also keeps its values out of the file.
  const plan =
    trial === null
      ? finding.plan
      : { ...finding.plan, experiment: { ...trial, expected: undefined } };
  const given = kind === 'path' ? finding.plan : plan;
  const record = (await withOrigins(() =>
    execute(given, new CallLog(settings), settings, { detail }),
  )) as RunRecord;
  const observed = record.path.trial;
  const why = formatFinding(finding);
  if (observed === null) return { ...checkRun(record, settings, { detail }), why, location: null };
  const { location } = observed;
  const steps = record.steps.map((step) => withResponse(step, observed));
  const table = match
    ? formatSideBySide(match.comparison, headingOf(match.serial.order.length))
    : [];
  const failure = {
    t: record.elapsedMs,
    who: 'test',
    event: { kind: 'failure', message: why },
    location,
  } as const;
  const ending = { kind: 'no-recovery', message: [why, ...table].join('\n') } as const;
  const checked = checkRun({ ...record, steps: [...steps, failure], ending }, settings, { detail });
  const story = [
    ...formatCounterexample(selectSteps(steps, finding, observed)),
    ...table.map((line) => `  ${line}`),
  ];
  return { ...checked, plan, why, symptom: `${kind} ${trial?.name}`, story, location };
}

function headingOf(requests: number): string {
  return ['without the requests', 'without faults'][requests] ?? 'one after the other';
}

/** Adds the body to the status of a failed attempt, or of one that has got a fault. */
function withResponse(step: Step, { attempts }: TrialObservations): Step {
  const { t, who, event } = step;
  if (
    event.kind !== 'message' ||
    (who !== 'test' && t !== attempts.find(({ endedMs }) => endedMs >= t)?.endedMs)
  )
    return step;
  const { message } = event;
  const attempt = attempts.find(
    ({ endedMs, status }) => t <= endedMs && String(status) === message.result,
  );
  if (attempt === undefined || t < attempt.sentMs) return step;
  return { ...step, event: { ...event, message: { ...message, result: formatOutcome(attempt) } } };
}

/** Keeps the requests and their writes, the faults, and what concerns the tables that differ. */
function selectSteps(
  steps: readonly Step[],
  { kind, match }: Finding,
  trial: TrialObservations,
): readonly Step[] {
  const tables = new Set(
    match && differencesIn(match.comparison).map(({ table }) => table.split('.').at(-1)),
  );
  const isInRequest = ({ t }: Step) =>
    trial.attempts.some(({ sentMs, endedMs }) => t >= sentMs && t <= endedMs);
  return steps.filter((step) => {
    const { t, who, event } = step;
    const message = messageOf(event);
    if (t < trial.beganMs || event.kind === 'log' || event.kind === 'late-message') return false;
    if (
      who === 'test' ||
      ['fault', 'failure'].includes(roleOf(event)) ||
      ['restart', 'exit'].includes(event.kind)
    )
      return true;
    if (event.kind !== 'message' || message === undefined)
      return event.kind === 'lock-wait' && isInRequest(step);
    if (message.role === 'request') return false;
    if (message.mail !== undefined || (message.route !== undefined && !message.isRead)) return true;
    const concernsTable = tables.has(message.name.split(' ')[1] ?? '');
    if (!isInRequest(step)) return concernsTable && !message.isRead && !findsNothing(message);
    return !message.isRead || message.error !== undefined || (kind === 'race' && concernsTable);
  });
}
