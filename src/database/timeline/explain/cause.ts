// What has led to a violation: the faults, the changes of the leader and the lost messages that concern the
// operations that contradict each other. It reports what was recorded, and does not guess at the bug.

import type { ClusterState } from '../cluster-state.ts';
import { type Row, rowOfOperation } from '../diagram.ts';
import type { TimelineEvent, VerdictEvent, WitnessOperation } from '../event.ts';
import { operationText } from '../format-event.ts';
import { fieldOf, stateText } from '../program-events.ts';
import { lastOf, missedWriteOf, startOf } from '../verdict.ts';
import { type Outage, outagesIn, outageText, relevantOutages } from './outages.ts';
import { explainSpread, namesOf } from './spread.ts';
import { allLanes } from './steps.ts';

export interface Cause {
  /** In order of time. */
  readonly findings: readonly Finding[];
  /** The part of the diagram that shows them. */
  readonly rows: readonly Row[];
  /** Those of the rows that belong to the operation or the step that has failed. */
  readonly failing: ReadonlySet<Row>;
  /** The faults among the findings, unless they are steps of a program. */
  readonly outages: readonly Outage[];
}

export interface Finding {
  readonly row: Row | null;
  readonly t: number;
  readonly text: string;
  readonly tone: 'fault' | 'failure' | 'leader' | 'plain';
}

export interface RecordedRun {
  readonly rows: readonly Row[];
  stateAt(t: number): ClusterState;
  /** The Raft group of a key of the store. */
  groupOf(key: string, partitions: number): number;
}

/** Before the write, and after it. */
const leadersMax = 3;

export function causeOf(verdict: VerdictEvent, run: RecordedRun): Cause {
  const isOfPrograms = run.stateAt(verdict.t).opening?.programs !== undefined;
  return isOfPrograms ? causeInSteps(run.rows) : new Investigation(verdict, run).cause();
}

/** The search of `simulate` has already left out every fault that the failure does not need. */
function causeInSteps(all: readonly Row[]): Cause {
  const rows = all.filter(({ event }) => event.kind === 'step' && event.isRelevant);
  const findings = rows.flatMap((row): Finding[] => {
    const { t, kind, from, to, text } = row;
    if (kind !== 'fault' && kind !== 'failure') return [];
    const who = from === allLanes ? '' : to === null ? `${from}: ` : `${from} → ${to}: `;
    return [{ row, t, text: `${who}${text}`, tone: kind }];
  });
  const hasFaults = all.some(({ kind }) => kind === 'fault');
  return {
    findings: hasFaults ? findings : [noFault(findings[0]?.t ?? 0), ...findings],
    rows,
    failing: new Set(rows.filter(({ kind }) => kind === 'failure')),
    outages: [],
  };
}

function noFault(t: number): Finding {
  return { row: null, t, text: 'No fault had been injected.', tone: 'plain' };
}

class Investigation {
  readonly #verdict: VerdictEvent;
  readonly #run: RecordedRun;
  readonly #last: WitnessOperation | undefined;
  readonly #write: WitnessOperation | undefined;
  /** Until the violation. */
  readonly #past: readonly Row[];
  readonly #group: number;
  readonly #findings: Finding[] = [];
  readonly #rows = new Set<Row>();
  /** The starts of the faults that have dropped the written value. */
  readonly #droppers = new Set<TimelineEvent>();

  constructor(verdict: VerdictEvent, run: RecordedRun) {
    this.#verdict = verdict;
    this.#run = run;
    this.#last = lastOf(verdict.witness);
    this.#write = missedWriteOf(verdict.witness);
    this.#past = run.rows.filter(({ t }) => t <= verdict.t);
    const [key] = this.#last?.keys ?? [];
    const { partitions = 0, consensus } = run.stateAt(verdict.t).opening ?? {};
    const hasGroups = key !== undefined && partitions > 0 && consensus !== 'pbft';
    this.#group = hasGroups ? run.groupOf(key, partitions) : 0;
  }

  cause(): Cause {
    const { witness, t } = this.#verdict;
    const failing = new Set<Row>();
    for (const operation of witness) {
      const rows = this.#addOperation(operation);
      if (operation === this.#last) for (const row of rows) failing.add(row);
    }
    if (this.#write !== undefined) this.#addSpread(this.#write);
    const earlier = this.#write ?? witness.find((each) => each !== this.#last) ?? this.#last;
    const spanOf = (each?: WitnessOperation) => ({
      start: each ? startOf(each) : t,
      end: each?.t ?? t,
    });
    const [first, last] = [spanOf(earlier), spanOf(this.#last)];
    const outages = relevantOutages(outagesIn(this.#run.rows), {
      first,
      last,
      nodes: [earlier?.node, this.#last?.node],
      droppers: this.#droppers,
    });
    this.#addOutages(outages);
    this.#addLeaders(first.end);
    if (this.#write !== undefined) this.#addDemotion(this.#write);
    if (witness.length === 0) this.#addEnding();
    const order = new Map(
      this.#run.rows.flatMap((row, at) => (this.#rows.has(row) ? [[row, at]] : [])),
    );
    const positionOf = (row: Row | null) => (row === null ? -1 : (order.get(row) ?? -1));
    return {
      findings: this.#findings.sort((a, b) => a.t - b.t || positionOf(a.row) - positionOf(b.row)),
      rows: [...this.#rows].sort((a, b) => a.t - b.t || positionOf(a) - positionOf(b)),
      failing,
      outages,
    };
  }

  #report(row: Row, text: string, tone: Finding['tone']): void {
    this.#rows.add(row);
    this.#findings.push({ row, t: row.t, text, tone });
  }

  #addOperation(operation: WitnessOperation): readonly Row[] {
    const rows = this.#rowsOf(operation);
    for (const row of rows) this.#rows.add(row);
    const isTold =
      [this.#last, this.#write].includes(operation) || this.#verdict.witness.length < 3;
    const [row] = rows.slice(-1);
    if (!isTold || row === undefined) return rows;
    const { node } = operation;
    const state = this.#past.findLast(
      (each) => each.event.kind === 'state' && each.from === node && each.t <= row.t,
    );
    if (state !== undefined) this.#rows.add(state);
    const tone = operation === this.#last ? 'failure' : 'plain';
    this.#report(row, this.#sentenceOf(operation, row.t), tone);
    return rows;
  }

  /** Its request and its response, or else the operation itself. */
  #rowsOf(operation: WitnessOperation): readonly Row[] {
    const { client, t } = operation;
    const [name, start] = [client.replace('client ', 'c'), startOf(operation)];
    const isOwn = ({ kind, event }: Row): boolean =>
      kind === 'client' &&
      (event.kind === 'message'
        ? event.from === name && event.t >= Math.floor(start)
        : event.kind === 'operation' && event.client === client && Math.abs(event.t - t) < 0.001);
    const candidates = this.#run.rows.filter(isOwn).filter((row) => row.t <= t + 1);
    // In simulated time, a client can make several requests in one millisecond.
    const isAlike = ({ event }: Row) => event.kind === 'message' && event.what === operation.what;
    const request =
      candidates.find((row) => row.t >= start && isAlike(row)) ??
      candidates.findLast(isAlike) ??
      candidates[0];
    if (request === undefined) return [rowOfOperation(operation)];
    const id = requestOf(request);
    const isResponse = (row: Row) => row !== request && requestOf(row) === id;
    const response = id === undefined ? undefined : this.#run.rows.find(isResponse);
    return response === undefined || operation.outcome === 'unknown'
      ? [request]
      : [request, response];
  }

  /** For example `n2 (leader in term 3) answered read → 5 while it was cut off from n1.` */
  #sentenceOf(operation: WitnessOperation, t: number): string {
    const { node, client, outcome, written } = operation;
    const what = operationText(operation);
    if (node === null) return `${client}: ${what}`;
    const clusterState = this.#run.stateAt(t);
    const verb =
      outcome === 'unknown' ? 'was sent' : written === null ? 'answered' : 'acknowledged';
    const cuts = [...clusterState.faults.values()].flatMap((fault) => fault.cuts);
    const cutOff = new Set(cuts.flatMap((link) => (link.includes(node) ? link : [])));
    cutOff.delete(node);
    const when = cutOff.size === 0 ? '' : ` while it was cut off from ${namesOf([...cutOff])}`;
    return `${node}${this.#roleOf(node, clusterState)} ${verb} ${what}${when}.`;
  }

  #roleOf(node: string, clusterState: ClusterState): string {
    const { published = null, replicas } = clusterState.nodes.get(node) ?? {};
    const own = published?.filter(([name]) => name === 'role' || name === 'term') ?? [];
    if (own.length > 0) return ` (${stateText(own)})`;
    const replica = replicas?.get(this.#group);
    if (replica === undefined) return '';
    const { words, isForeign } = clusterState;
    return ` (${words[replica.role]}${isForeign ? '' : `, ${words.term} ${replica.term}`})`;
  }

  #addSpread(operation: WitnessOperation): void {
    const { written: value, node } = operation;
    const [request] = this.#rowsOf(operation);
    if (value === null || node === null || request?.event.kind !== 'message') return;
    const nodes = [...this.#run.stateAt(this.#verdict.t).nodes.keys()];
    const [write, reader] = [{ value, node, t: request.t }, this.#last?.node ?? null];
    const { losses, summary, rows } = explainSpread(write, this.#past, { nodes, reader });
    for (const row of rows) this.#rows.add(row);
    for (const { row, text } of losses) this.#report(row, text, 'fault');
    for (const start of losses.flatMap(({ row }) => row.lostBy ?? [])) this.#droppers.add(start);
    // It holds until the last operation, and is told just before it.
    const t = Math.max(request.t, startOf(this.#last ?? operation) - 0.001);
    for (const text of summary) this.#findings.push({ row: null, t, text, tone: 'plain' });
  }

  #addOutages(outages: readonly Outage[]): void {
    const { t, witness } = this.#verdict;
    const { nodes } = this.#run.stateAt(t);
    // Of a history file, the faults are not known.
    if (outages.length === 0 && nodes.size > 0)
      this.#findings.push(noFault(Math.min(t, ...witness.map(startOf))));
    for (const outage of outages) {
      this.#report(outage.start, outageText(outage), 'fault');
      if (outage.end !== null && outage.end.t <= t) this.#rows.add(outage.end);
    }
  }

  #addLeaders(around: number): void {
    const leaders: Row[] = [];
    const roles = new Map<string, string>();
    for (const row of this.#past) {
      const role = this.#leadershipIn(row);
      if (role === null) continue;
      if (role !== '' && roles.get(row.from) !== role) leaders.push(row);
      roles.set(row.from, role);
    }
    const before = leaders.filter(({ t }) => t <= around).slice(-leadersMax);
    const after = leaders.filter(({ t }) => t > around).slice(0, leadersMax);
    const since = Math.min(around, ...this.#findings.map(({ t }) => t));
    // Who led before everything else happened is told with the operations.
    for (const row of [...before, ...after].filter(
      ({ t, event }) => t >= since && !('isInitial' in event),
    ))
      this.#report(row, `${row.from} became ${this.#leadershipIn(row)}.`, 'leader');
  }

  /** A former leader gives up the writes that the new one does not have. */
  #addDemotion({ node, t }: WitnessOperation): void {
    const own = this.#past.filter((row) => row.from === node && this.#leadershipIn(row) !== null);
    const next = own.findIndex((row) => row.t > t && this.#leadershipIn(row) === '');
    const [before, row] = [own[next - 1], own[next]];
    if (before === undefined || row?.kind !== 'state' || this.#leadershipIn(before) === '') return;
    this.#report(row, `${node} was no longer the leader.`, 'plain');
  }

  /** For example `leader, term 3`. Empty: the node does not lead. null: the row does not tell. */
  #leadershipIn({ event, text }: Row): string | null {
    if (event.kind === 'condition') return event.condition === 'killed' ? '' : null;
    if (event.kind === 'role' && event.group === this.#group)
      return event.role === 'leader' ? text : '';
    if (event.kind !== 'state') return null;
    const term = fieldOf(event.fields, 'term');
    if (fieldOf(event.fields, 'role')?.toLowerCase() !== 'leader') return '';
    return term === null ? 'leader' : `leader, term ${term}`;
  }

  /** A crash or a broken invariant has no operations, so the last rows show it best. */
  #addEnding(): void {
    for (const row of this.#past.slice(-12)) this.#rows.add(row);
  }
}

function requestOf({ event }: Row): number | undefined {
  return event.kind === 'message' ? event.program?.request : undefined;
}
