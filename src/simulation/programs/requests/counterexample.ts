// Runs the trial of a finding again, for its few steps, their lines in the user's code, and the page.

import { differencesIn } from '../../../verification/effects/reference.ts';
import {
  describeDifferences,
  formatSideBySide,
} from '../../../verification/effects/side-by-side.ts';
import { type Finding, formatFinding, trialOf } from '../../../verification/requests/findings.ts';
import type { TrialObservations } from '../../../verification/requests/observations.ts';
import { formatOutcome } from '../../../verification/requests/survey.ts';
import { withOrigins } from '../../guest/origins.ts';
import { findsNothing } from '../../network/protocols/message.ts';
import { withoutMiddle } from '../../network/protocols/sql.ts';
import { formatCounterexample } from '../../trace/counterexample.ts';
import { roleOf, type Step } from '../../trace/steps.ts';
import type { RunRecord } from '../execution/contract.ts';
import { execute } from '../execution/execution.ts';
import { CallLog, preliminary } from '../execution/trials/call-log.ts';
import { checkRun, type RunVerdict } from '../verdicts/run-verdict.ts';
import type { SimulatedRuns } from './simulated-runs.ts';

export interface ExplainedFinding extends RunVerdict {
  /** The line of the test that sends the request. */
  readonly location: string | null;
}

const stepsMax = 18;
const lineLengthMax = 220;

export async function explainFinding(
  finding: Finding,
  simulated: SimulatedRuns,
  detail: 'explained' | 'recorded',
): Promise<ExplainedFinding> {
  const { kind, match } = finding;
  const { settings } = simulated;
  const trial = trialOf(finding);
  const whole = simulated.complete(finding.plan);
  // A replay learns the expected response again, which also keeps its values out of the file.
  const plan = trial === null ? whole : { ...whole, experiment: { ...trial, expected: undefined } };
  const given = kind === 'path' ? whole : plan;
  const record = (await withOrigins(() =>
    execute(given, new CallLog(settings), settings, { detail }),
  )) as RunRecord;
  const observed = record.path.trial;
  const why = formatFinding(finding);
  if (observed === null) return { ...checkRun(record, settings, { detail }), why, location: null };
  const { location } = observed;
  const steps = record.steps
    .filter(({ event }) => event.kind !== 'heal')
    .map((step) => withResponse(step, observed));
  const heading = headingOf(match?.serial.order.length ?? 1);
  const table = match ? formatSideBySide(match.comparison, heading) : [];
  const failures = [...(match ? describeDifferences(match.comparison, heading) : []), why].map(
    (message): Step => ({
      t: record.elapsedMs,
      who: 'test',
      event: { kind: 'failure', message },
      location: message === why ? location : null,
    }),
  );
  const ending = { kind: 'no-recovery', message: why } as const;
  const checked = checkRun({ ...record, steps: [...steps, ...failures], ending }, settings, {
    detail,
  });
  const story = [
    ...formatCounterexample(selectSteps(steps, finding, observed)).map((line) =>
      kind === 'race' ? line : withoutMiddle(line, lineLengthMax),
    ),
    ...table.map((line) => `  ${line}`),
  ];
  return { ...checked, plan, why, symptom: `${kind} ${trial?.name}`, story, location };
}

function headingOf(requests: number): string {
  return ['without the requests', 'without faults'][requests] ?? 'one after the other';
}

/** Adds the beginning of the body to the status of an attempt. */
function withResponse(step: Step, { attempts }: TrialObservations): Step {
  const { t, event } = step;
  if (event.kind !== 'message') return step;
  const { message } = event;
  const attempt = attempts.find(
    ({ endedMs, status }) => t === endedMs && String(status) === message.result,
  );
  if (attempt === undefined) return step;
  return { ...step, event: { ...event, message: { ...message, result: formatOutcome(attempt) } } };
}

/** Adds less and less important steps, as long as they fit on a screen. */
function selectSteps(
  steps: readonly Step[],
  finding: Finding,
  trial: TrialObservations,
): readonly Step[] {
  const rank = createRanking(finding, trial);
  const ranks = steps.map((step) => (step.t < trial.beganMs ? Infinity : rank(step)));
  const upTo = (rankMax: number) => steps.filter((_, at) => Number(ranks[at]) <= rankMax);
  return [3, 2].map(upTo).find(({ length }) => length <= stepsMax) ?? upTo(1);
}

/** The returned function must get the steps in their order. */
function createRanking(
  { kind, match }: Finding,
  { attempts }: TrialObservations,
): (step: Step) => number {
  const tables = new Set(
    match && differencesIn(match.comparison).map(({ table }) => table.split('.').at(-1)),
  );
  const seen = new Set<string>();
  return ({ t, who, event }) => {
    const isInRequest = attempts.some(({ sentMs, endedMs }) => t >= sentMs && t <= endedMs);
    if (event.kind === 'log' || event.kind === 'late-message') return Infinity;
    if (who === 'test' || ['fault', 'failure'].includes(roleOf(event))) return 1;
    if (event.kind === 'restart' || event.kind === 'exit') return 1;
    if (event.kind !== 'message') return event.kind === 'lock-wait' && isInRequest ? 2 : Infinity;
    const { role, name, connection, route, mail, error, effect } = event.message;
    const isRead = event.message.isRead && effect === undefined;
    if (mail !== undefined || (role === 'response' && route !== undefined && !isRead)) return 1;
    const concernsTable = tables.has(name.split(' ')[1] ?? '');
    const isLaterWrite = concernsTable && !isRead && !findsNothing(event.message);
    if (role !== 'response' || !(isInRequest || isLaterWrite)) return Infinity;
    const isFirst = seen.size < seen.add(`${connection} ${name}`).size;
    if (error !== undefined || name === 'COMMIT') return 1;
    if (isRead) return kind === 'race' && concernsTable && isFirst ? 2 : Infinity;
    if (concernsTable && isFirst) return 1;
    if (preliminary.test(name)) return name === 'BEGIN' ? 3 : Infinity;
    // After a fault, the writes to other tables show which part of the request is done.
    return isFirst && kind !== 'race' ? 2 : 3;
  };
}
