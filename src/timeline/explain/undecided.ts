// Explains a workload that ended without a verdict, in a run whose messages are not recorded. It shows
// since which request a node has been failing, the faults around that time, and the last state of each
// node.

import type { OperationEvent } from '../../database/events/node-events.ts';
import { shortened } from '../../foundation/phrases.ts';
import type { ObservedNode } from '../cluster-state.ts';
import type { Row } from '../diagram.ts';
import type { VerdictEvent } from '../event.ts';
import { operationText } from '../format-event.ts';
import { startOf } from '../verdict.ts';
import { lastErrorIn } from './crash.ts';
import { type Cause, type Finding, findingAt, inOrder, noFault, summaryAt } from './findings.ts';
import { type Outage, outagesIn, outageText } from './outages.ts';
import type { RunDiagram } from './witness.ts';

type Request = Row & { readonly event: OperationEvent };

const faultsMax = 4;
const textLengthMax = 80;

export function causeOfUndecided({ t }: VerdictEvent, run: RunDiagram): Cause {
  const requests = run.rows
    .filter((row): row is Request => row.event.kind === 'operation')
    .sort((a, b) => startOf(a.event) - startOf(b.event));
  const nodes = run.stateAt(t).sortedNodes;
  const byNode = new Map(
    nodes.map(({ name }) => [name, requests.filter(({ event }) => event.node === name)]),
  );
  const [streak] = [...byNode.values()]
    .flatMap(finalFailures)
    .sort(([a], [b]) => (a?.t ?? 0) - (b?.t ?? 0));
  const first = streak?.[0] ?? requests.find(({ event }) => event.outcome === 'unknown');
  const crashes = nodes.flatMap((node) => crashOf(node, run.rows));
  const all = outagesIn(run.rows);
  const moments = [...(first ? [first] : []), ...crashes.flatMap(({ row }) => row ?? [])];
  const outages = [...new Set(moments.flatMap((row) => faultsAround(all, row)))].slice(
    0,
    faultsMax,
  );
  const findings = [
    ...(all.length === 0 && moments.length > 0 ? [noFault(Math.min(...moments.map(beginOf)))] : []),
    ...outages.map((outage) => findingAt(outage.start, outageText(outage), 'fault')),
    ...(first === undefined
      ? []
      : [requestFinding(first, streak, all.length > 0 || crashes.length > 0)]),
    ...crashes,
    ...nodes.map((node) => summaryAt(t, stateText(node, byNode.get(node.name) ?? []))),
  ];
  const rows = [
    ...findings.flatMap(({ row }) => row ?? []),
    ...outages.flatMap(({ end }) => end ?? []),
    ...[...byNode.values()].flatMap((own) =>
      [own.findLast(hasSucceeded) ?? [], own.slice(-1)].flat(),
    ),
  ];
  const failing = findings.flatMap(({ row, tone }) => (tone === 'failure' && row) || []);
  return { ...inOrder(findings, rows, run.rows), failing, outages };
}

function hasSucceeded({ event }: Request): boolean {
  // A failed compare-and-set counts as a success, because the node responded correctly.
  return event.outcome === 'ok' || (event.what === 'cas' && event.outcome === 'failed');
}

/**
 * Lists the requests that have failed at a node since its last success. It returns up to three lists: all
 * requests, only reads, and only writes. Reads or writes get no list of their own if they never succeeded at
 * this node, because a follower may always refuse them.
 */
function finalFailures(own: readonly Request[]): readonly (readonly Request[])[] {
  const isRead = ({ event }: Request): boolean => event.what === 'read';
  const kinds = [own.filter(isRead), own.filter((each) => !isRead(each))];
  return [own, ...kinds.filter((some) => some.some(hasSucceeded))]
    .map((some) => some.slice(some.findLastIndex(hasSucceeded) + 1))
    .filter(({ length }) => length > 0);
}

function beginOf({ t, event }: Row): number {
  return event.kind === 'operation' ? startOf(event) : t;
}

/** The faults that were active during a request, or else the last one before it. */
function faultsAround(all: readonly Outage[], row: Row): readonly Outage[] {
  // A request without a response has no end time, so also include faults that began shortly after it was
  // sent.
  const isOpen = row.event.kind === 'operation' && row.event.outcome === 'unknown';
  const past = all.filter(({ start }) => start.t <= row.t + (isOpen ? openMs : toleranceMs));
  const active = past.filter(({ end }) => end === null || end.t >= beginOf(row));
  return active.length > 0 ? active : past.slice(-1);
}

const openMs = 500;
const toleranceMs = 50;

function requestFinding(
  request: Request,
  streak: readonly Request[] | undefined,
  isAfterFault: boolean,
): Finding {
  const { event } = request;
  const { client, node, why } = event;
  const text = shortened(operationText({ ...event, outcome: 'ok' }), textLengthMax);
  const asked = `${text.replace(/ → (unknown|refused)$/, '')} of ${client}`;
  const error = why === null ? '' : ` (${why})`;
  if (streak === undefined) {
    const where = node === null ? '' : ` at ${node}`;
    return findingAt(request, `The first unanswered request: ${asked}${where}${error}.`, 'plain');
  }
  const { length } = streak;
  const others = length === 1 ? '' : ` The next ${length - 1} there did not succeed either.`;
  const kind = event.outcome === 'unknown' ? 'unanswered' : 'refused';
  const since = isAfterFault
    ? `${node} did not recover. Its first ${kind} request`
    : `At ${node}, requests failed from this one on`;
  return findingAt(request, `${since}: ${asked}${error}.${others}`, 'failure');
}

function crashOf({ name, condition }: ObservedNode, rows: readonly Row[]): readonly Finding[] {
  if (condition !== 'crashed') return [];
  const own = rows.filter(({ from }) => from === name);
  const crash = own.findLast(({ event }) => event.kind === 'condition');
  if (crash === undefined) return [];
  const started = own.findLast(({ kind }) => kind === 'recovery')?.t ?? 0;
  const error = lastErrorIn(own.filter(({ kind, t }) => kind === 'log' && t >= started));
  const isNew = error !== undefined && !crash.text.includes(error.text.trim());
  return [
    ...(isNew ? [findingAt(error, `${name} logged: ${error.text}`, 'plain')] : []),
    findingAt(crash, `${name} ${crash.text}.`, 'failure'),
  ];
}

/** For example `In the end, node2 is up (follower). Its last request failed: no leader`. */
function stateText({ name, condition, replicas }: ObservedNode, own: readonly Request[]): string {
  const role = replicas.get(0)?.role ?? 'none';
  const verb = condition === 'crashed' ? 'has' : 'is';
  const state = `In the end, ${name} ${verb} ${condition}${role === 'none' ? '' : ` (${role})`}.`;
  const last = own.at(-1);
  const success = own.findLast(hasSucceeded);
  if (last === undefined) return state;
  if (last === success) return `${state} Its last request succeeded.`;
  const when = success && `It last served a request at ${(success.t / 1000).toFixed(3)} s.`;
  const error = last.event.why === null ? '' : ` Its last error: ${last.event.why}`;
  return `${state} ${when ?? 'It has served no request.'}${error}`;
}
