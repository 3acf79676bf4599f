// Tells a finding of `requests`: the few steps that matter, the rows that differ, and the remedies. The steps
// come from the simulator or from real processes.

import type { TimelineEvent } from '../../timeline/event.ts';
import { differencesIn } from '../effects/reference.ts';
import { formatSideBySide, tabulate } from '../effects/side-by-side.ts';
import { findsNothing, type Message } from '../protocols/message.ts';
import { withoutMiddle } from '../protocols/sql.ts';
import { type Cause, requestOf } from '../requests/report/causes.ts';
import {
  type Finding,
  formatFinding,
  formatRemedies,
  type Lock,
} from '../requests/report/findings.ts';
import { wrap } from '../requests/report/summary.ts';
import type { Wording } from '../requests/report/wording.ts';
import { preliminary } from '../requests/runs/call-list.ts';
import type { TrialObservations } from '../requests/runs/observations.ts';
import { formatCounterexample } from './counterexample.ts';
import { roleOf, type Step } from './steps.ts';

const stepsMax = 18;
const lineLengthMax = 220;
/** A worker that polls with SKIP LOCKED has no part in the race. */
const rowLock = /\bFOR\s+(NO\s+KEY\s+)?UPDATE\b(?!.*\bSKIP\s+LOCKED\b)/is;
const otherLock = /^\s*LOCK\s|\bpg_(try_)?advisory(_xact)?_lock\b/i;

export function formatStory(
  finding: Finding,
  steps: readonly Step[],
  trial: TrialObservations,
): readonly string[] {
  const { match } = finding;
  return [
    ...formatCounterexample(selectSteps(steps, finding, trial)).map((line) =>
      isRace(finding) ? line : withoutMiddle(line, lineLengthMax),
    ),
    ...(match ? formatSideBySide(match.comparison, ...headingsOf(finding)) : []).map(
      (line) => `  ${line}`,
    ),
  ];
}

/** Adds the rows that differ and the advice to the verdict of a page. */
export function withDifferences(
  events: readonly TimelineEvent[],
  finding: Finding,
  advice: readonly string[],
): readonly TimelineEvent[] {
  const table = finding.match ? tabulate(finding.match.comparison, ...headingsOf(finding)) : [];
  return events.map((event) =>
    event.kind === 'verdict' ? { ...event, table, story: advice } : event,
  );
}

/** Indents and wraps the sentences. An indented line is to be copied, so it stays whole. */
export function indentAdvice(advice: readonly string[]): readonly string[] {
  return advice.flatMap((each) => (each.startsWith(' ') ? `  ${each}` : wrap(`  ${each}`, '  ')));
}

/** Returns the other findings with the cause, and the remedies that fit the steps of its trial. */
export function formatAdviceOn(
  { id, example, findings }: Cause,
  steps: readonly Step[],
  hosts: readonly string[],
  wording: Wording,
): string[] {
  const others = findings.filter((each) => requestOf(each) !== requestOf(example));
  const requests = [...new Set(others.map(requestOf))];
  const ofOtherKinds = findings.filter(({ kind }) => kind !== example.kind && id.includes(kind));
  const kinds = [...Map.groupBy(ofOtherKinds, ({ kind }) => kind).values()] as [Finding][];
  return [
    ...(requests.length > 0 ? [`The same happens to ${requests.join(', ')}.`] : []),
    ...kinds.map(([first]) => `Also, ${formatFinding(first, wording)}.`),
    ...formatRemedies(example, id, wording, { hosts, lock: findLock(example, steps) }),
  ];
}

function findLock(finding: Finding, steps: readonly Step[]): Lock | undefined {
  const responses = steps.flatMap(({ event }) =>
    event.kind === 'message' && event.message.role === 'response' ? [event.message] : [],
  );
  const locks = responses.filter(({ sql = '' }) => rowLock.test(sql) || otherLock.test(sql));
  const tables = listTables(finding);
  const isContended = ({ name }: Message) => !finding.match || tables.has(name.split(' ')[1]);
  if (locks.some((each) => findsNothing(each) && isContended(each))) return 'empty';
  return locks.length > 0 ? 'taken' : undefined;
}

/** The tables that differ, without their schemas, as the name of a statement has them. */
function listTables({ match }: Finding): ReadonlySet<string | undefined> {
  return new Set(
    match && differencesIn(match.comparison).map(({ table }) => table.split('.').at(-1)),
  );
}

function isRace({ kind }: Finding): boolean {
  return kind === 'race' || kind === 'two-winners' || kind === 'race-error';
}

function headingsOf({ kind, match }: Finding): readonly [control: string, run?: string] {
  if (kind === 'partial') return ['without faults', 'before the retry'];
  if (kind === 'refusal-writes') return ['sent once', 'sent twice'];
  const requests = match?.serial.order.length ?? 1;
  return [['without the requests', 'without faults'][requests] ?? 'one after the other'];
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
function createRanking(finding: Finding, { attempts }: TrialObservations): (step: Step) => number {
  const { match } = finding;
  const tables = listTables(finding);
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
    // Two winners leave the right data, so any table may be the one that they contend for.
    const concernsTable =
      tables.has(name.split(' ')[1] ?? '') ||
      (isRace(finding) && !match && isInRequest && name.includes(' '));
    const isLaterWrite = concernsTable && !isRead && !findsNothing(event.message);
    if (role !== 'response' || !(isInRequest || isLaterWrite)) return Infinity;
    const isFirst = seen.size < seen.add(`${connection} ${name}`).size;
    if (error !== undefined || name === 'COMMIT') return 1;
    if (isRead) return isRace(finding) && concernsTable && isFirst ? 2 : Infinity;
    if (concernsTable && isFirst) return 1;
    if (preliminary.test(name)) return name === 'BEGIN' ? 3 : Infinity;
    // After a fault, the writes to other tables show which part of the request is done.
    return isFirst && !isRace(finding) ? 2 : 3;
  };
}
