// Finds what led to a violation: the faults, the changes of the leader and the lost messages that concern
// the operations that contradict each other. It reports what was recorded, and does not guess at the bug.
//
//   verdict ─► witness.ts ─► spread.ts ─► outages.ts ─► leadership.ts ─► findings, and their rows
//              operations    the value    faults        leaders
//
// A run without recorded messages is explained by violation.ts or, if it has no verdict, by undecided.ts.

import { clusterStateAt } from '../cluster-state.ts';
import { diagramOf, type Row, rowsOfOperation } from '../diagram.ts';
import type { CauseEvent, TimelineEvent, VerdictEvent, WitnessOperation } from '../event.ts';
import { withConnection } from '../program-events.ts';
import { lastOf, missedWriteOf, startOf } from '../verdict.ts';
import { explainCrash } from './crash.ts';
import { type Cause, findingAt, inOrder, noFault, summaryAt } from './findings.ts';
import { decidingMessageOf, leaderFindings } from './leadership.ts';
import { outagesIn, outageText, relevantOutages } from './outages.ts';
import { explainSpread } from './spread.ts';
import { allLanes } from './steps.ts';
import { causeOfUndecided } from './undecided.ts';
import { causeInOperations } from './violation.ts';
import { explainOperation, groupOf, type RunDiagram } from './witness.ts';

/**
 * A protocol or invariant violation has no witness operations, so this many rows before it are shown
 * instead.
 */
const endingRows = 12;

/** Returns null if the timeline has no verdict, or one about which there is nothing to say. */
export function findCause(events: readonly TimelineEvent[]): Cause | null {
  const verdict = events.findLast((event) => event.kind === 'verdict');
  if (verdict === undefined) return null;
  const { verdict: word, t, explanation } = verdict;
  if (word === 'valid' && explanation === undefined) return null;
  const run = { rows: diagramOf(events).rows, stateAt: (t: number) => clusterStateAt(events, t) };
  const hasClues =
    explanation !== undefined || (hasOnlyOperations(run) && run.stateAt(t).nodes.size > 0);
  return word === 'invalid' || hasClues ? causeOf(verdict, run) : null;
}

/** Returns the event that gives a page the cause, if there is one. */
export function causeEvents(events: readonly TimelineEvent[]): readonly CauseEvent[] {
  const cause = findCause(events);
  const t = events.at(-1)?.t ?? 0;
  return cause === null ? [] : [{ t, kind: 'cause', json: JSON.stringify(cause) }];
}

function causeOf(verdict: VerdictEvent, run: RunDiagram): Cause {
  if (verdict.explanation !== undefined)
    return causeOfFailedTest(verdict.t, verdict.explanation, run);
  if (run.stateAt(verdict.t).opening?.programs !== undefined) return causeInSteps(run.rows);
  if (!hasOnlyOperations(run)) return causeInCluster(verdict, run);
  if (verdict.verdict === 'unknown') return causeOfUndecided(verdict, run);
  return (verdict.witness.length > 0 ? causeInOperations : causeInCluster)(verdict, run);
}

/** True for a workload or a history file, of which dsys has seen the operations but no messages. */
function hasOnlyOperations({ rows }: RunDiagram): boolean {
  const has = (kind: string): boolean => rows.some(({ event }) => event.kind === kind);
  return has('operation') && !has('message');
}

function causeOfFailedTest(
  t: number,
  { sentences, times }: NonNullable<VerdictEvent['explanation']>,
  run: RunDiagram,
): Cause {
  const named = run.rows.filter((row) => times.includes(row.t));
  const rows = named.length > 0 ? named : run.rows.slice(-endingRows);
  const findings = sentences.map((text) => summaryAt(t, text.trim()));
  return { findings, rows, failing: [], outages: [] };
}

const lockWaitsMax = 4;

/**
 * Explains a failure of `simulate` by listing its faults, and the last waits for SQL locks. The faults need
 * no further selection, because the simulator has already removed all that the failure does not need.
 */
function causeInSteps(all: readonly Row[]): Cause {
  const rows = all.filter(({ event }) => event.kind === 'step' && event.isRelevant);
  const waits = rows.filter(({ event }) => 'waitsFor' in event).slice(-lockWaitsMax);
  const findings = rows.flatMap((row) => {
    const { kind, from, to, text, connection } = row;
    const tone = kind === 'fault' || kind === 'failure' ? kind : 'plain';
    if (tone === 'plain' && !waits.includes(row)) return [];
    const ends = (to === null ? [from] : [from, to]).map((lane) =>
      withConnection(lane, connection),
    );
    return [findingAt(row, from === allLanes ? text : `${ends.join(' → ')}: ${text}`, tone)];
  });
  const hasFaults = all.some(({ kind }) => kind === 'fault');
  return {
    findings: hasFaults ? findings : [noFault(findings[0]?.t ?? 0), ...findings],
    rows,
    failing: rows.filter(({ kind }) => kind === 'failure'),
    outages: [],
  };
}

function causeInCluster({ witness, t }: VerdictEvent, run: RunDiagram): Cause {
  const past = run.rows.filter((row) => row.t <= t);
  const { nodes, opening, isForeign } = run.stateAt(t);
  const last = lastOf(witness);
  const write = missedWriteOf(witness);
  const first = write ?? witness.find((each) => each !== last) ?? last;
  const group = groupOf(last, run);
  const told = [...new Set([first, last])].flatMap((each) =>
    each === undefined
      ? []
      : [explainOperation(each, run, { group, tone: each === last ? 'failure' : 'plain' })],
  );
  const spread =
    write && last && spreadFindings(write, last, { rows: past, nodes: [...nodes.keys()] });
  const spanOf = (each?: WitnessOperation) => ({
    start: each ? startOf(each) : t,
    end: each?.t ?? t,
  });
  const outages = relevantOutages(outagesIn(run.rows), {
    first: spanOf(first),
    last: spanOf(last),
    nodes: [first?.node, last?.node],
    isReduced: opening?.source === 'simulated',
    droppers: new Set(spread?.findings.flatMap(({ row }) => row?.lostBy ?? [])),
  });
  // Report a node's crash as the cause only if the nodes are a user's program. A dsys cluster must survive
  // crashes.
  const crash = witness.length === 0 && isForeign ? explainCrash(past) : null;
  const facts = [
    ...(crash?.findings ?? []),
    // A history file has no nodes and its faults are unknown, so do not claim that there were none.
    ...(outages.length === 0 && nodes.size > 0
      ? [noFault(Math.min(spanOf(first).start, crash?.findings[0]?.t ?? t))]
      : []),
    ...outages.map((outage) => findingAt(outage.start, outageText(outage), 'fault')),
    ...told.flatMap(({ findings }) => findings),
    ...(spread?.findings ?? []),
  ];
  // If there was no fault, only elections can explain the violation, so include all of them.
  const since = outages.length === 0 ? 0 : Math.min(...facts.map((finding) => finding.t));
  const findings = [
    ...facts,
    ...leaderFindings(past, first ?? { t, node: null }, { since, group }),
  ];
  const rows = [
    ...findings.flatMap(({ row }) => row ?? []),
    ...witness.flatMap((each) => rowsOfOperation(each, run.rows)),
    ...told.flatMap(({ states }) => states),
    ...findings.flatMap(({ row, tone }) =>
      row && tone === 'leader' ? decidingMessageOf(row, past) : [],
    ),
    ...(spread?.rows ?? []),
    ...outages.flatMap(({ end }) => (end !== null && end.t <= t ? [end] : [])),
    ...(witness.length === 0 ? (crash?.rows ?? past.slice(-endingRows)) : []),
  ];
  const failing =
    last === undefined
      ? findings.flatMap(({ row, tone }) => (tone === 'failure' && row ? [row] : []))
      : rowsOfOperation(last, run.rows);
  return { ...inOrder(findings, rows, run.rows), failing, outages };
}

function spreadFindings(
  write: WitnessOperation,
  last: WitnessOperation,
  { rows: past, nodes }: { readonly rows: readonly Row[]; readonly nodes: readonly string[] },
): Pick<Cause, 'findings' | 'rows'> {
  const { written: value, node } = write;
  const [request] = rowsOfOperation(write, past);
  if (value === null || node === null || request?.event.kind !== 'message')
    return { findings: [], rows: [] };
  const { losses, summary, rows } = explainSpread({ value, node, t: request.t }, past, {
    nodes,
    reader: last.node,
  });
  // Place the summary just before the last operation, because it describes the state up to then.
  const t = Math.max(request.t, startOf(last) - 0.001);
  const findings = [
    ...losses.map(({ row, text }) => findingAt(row, text, 'fault')),
    ...summary.map((text) => ({ row: null, t, text, tone: 'plain' }) as const),
  ];
  return { findings, rows };
}
