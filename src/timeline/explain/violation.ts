// Finds what led to a violation in a run whose messages are not recorded, such as one on real servers. It
// begins at the operations of the violation, and adds the faults and the changes of the leader around them.

import { type Row, rowsOfOperation } from '../diagram.ts';
import type { VerdictEvent } from '../event.ts';
import { lastOf, missedWriteOf, operationsOf, startOf } from '../verdict.ts';
import { type Cause, type Finding, findingAt, inOrder, noFault, summaryAt } from './findings.ts';
import { leaderFindings } from './leadership.ts';
import { outagesIn, outageText } from './outages.ts';
import { type Suspects, suspectsAmong, type Told } from './suspects.ts';
import { explainOperation, groupOf, type RunDiagram } from './witness.ts';

export function causeInOperations(verdict: VerdictEvent, run: RunDiagram): Cause {
  const operations: readonly Told[] = operationsOf(verdict);
  const last = lastOf(verdict.witness);
  const group = groupOf(last, run);
  const isFailing = ({ line, role }: Told): boolean => line === last?.line || role === 'wrong';
  const told = operations.flatMap((each) => {
    const tone = isFailing(each) ? 'failure' : 'plain';
    const { findings } = explainOperation(each, run, { group, tone });
    return findings.map((finding, at) =>
      at === findings.length - 1 ? withRemark(finding, each) : finding,
    );
  });
  const past = run.rows.filter(({ t }) => t <= verdict.t);
  const suspects = suspectsAmong(outagesIn(run.rows), operations);
  const outages = suspects.chosen.map(({ outage }) => outage);
  const facts = [...told, ...faultFindings(suspects, operations, run)];
  const first =
    operations.find(({ role }) => role === 'write' || role === 'right') ??
    missedWriteOf(verdict.witness) ??
    operations[0] ??
    last;
  // If there was no fault, only elections can explain the violation, so include all of them.
  const since = outages.length === 0 ? 0 : Math.min(...facts.map(({ t }) => t));
  const findings = [
    ...facts,
    ...crashFindings(past, since),
    ...(first === undefined ? [] : leaderFindings(past, first, { since, group })),
  ];
  const rows = [
    ...findings.flatMap(({ row }) => row ?? []),
    ...operations.flatMap((each) => rowsOfOperation(each, run.rows)),
    ...outages.flatMap(({ end }) => (end !== null && end.t <= verdict.t ? [end] : [])),
  ];
  const failing = last === undefined ? [] : rowsOfOperation(last, run.rows);
  return { ...inOrder(findings, rows, run.rows), failing, outages };
}

function withRemark(finding: Finding, { remark, why }: Told): Finding {
  const error = why === null ? '' : `Its client got the error: ${why}`;
  return { ...finding, text: [finding.text, remark, error].filter(Boolean).join(' ') };
}

function faultFindings(
  { chosen, overlaps, more }: Suspects,
  operations: readonly Told[],
  run: RunDiagram,
): readonly Finding[] {
  const start = Math.min(...operations.map(startOf));
  // A history file has no nodes and its faults are unknown, so do not claim that there were none.
  if (chosen.length === 0) return run.stateAt(Infinity).nodes.size > 0 ? [noFault(start)] : [];
  const latest = Math.max(...chosen.map(({ outage }) => outage.start.t));
  const others = `${more} more ${more === 1 ? 'fault was' : 'faults were'} active in this time.`;
  return [
    ...chosen.map(({ outage, relation }) =>
      findingAt(outage.start, `${outageText(outage)} ${relation}`, 'fault'),
    ),
    ...(overlaps ? [] : [summaryAt(start, 'No recorded fault overlaps these operations.')]),
    ...(more === 0 ? [] : [summaryAt(latest + 0.001, others)]),
  ];
}

const crashesMax = 3;

function crashFindings(past: readonly Row[], since: number): readonly Finding[] {
  return past
    .filter(({ t, event }) => t >= since && 'condition' in event && event.condition === 'crashed')
    .slice(0, crashesMax)
    .map((row) => findingAt(row, `${row.from} ${row.text}.`, 'fault'));
}
