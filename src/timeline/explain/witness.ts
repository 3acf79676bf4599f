// Finds an operation of a violation in the diagram, and describes the state of the node that handled it.

import { groupOfKey } from '../../foundation/wire/key-hash.ts';
import type { ClusterState } from '../cluster-state.ts';
import { type Row, rowOfOperation, rowsOfOperation } from '../diagram.ts';
import type { WitnessOperation } from '../event.ts';
import { operationText } from '../format-event.ts';
import { stateText } from '../program-events.ts';
import { type Finding, findingAt } from './findings.ts';
import { outagesIn } from './outages.ts';
import { namesOf } from './spread.ts';

export interface RunDiagram {
  readonly rows: readonly Row[];
  stateAt(t: number): ClusterState;
}

/** The Raft group whose leaders concern the operation. */
export function groupOf(operation: WitnessOperation | undefined, run: RunDiagram): number {
  const [key] = operation?.keys ?? [];
  const { partitions = 0, consensus } = run.stateAt(operation?.t ?? 0).opening ?? {};
  const isPartitioned = key !== undefined && partitions > 0 && consensus !== 'pbft';
  return isPartitioned ? groupOfKey(key, partitions) : 0;
}

interface Situation {
  /** For example `n2 (leader, term 3)`. */
  readonly who: string;
  readonly cutOffFrom: readonly string[];
  /** What the node had published last. */
  readonly state: Row | undefined;
}

/** For example `n2 (leader, term 3) answered read → 5 while it was cut off from n1.` */
export function explainOperation(
  operation: WitnessOperation,
  run: RunDiagram,
  { group, tone }: { readonly group: number; readonly tone: Finding['tone'] },
): { readonly findings: readonly Finding[]; readonly states: readonly Row[] } {
  const { node, client, outcome, written } = operation;
  const [first = rowOfOperation(operation), last = first] = rowsOfOperation(operation, run.rows);
  const what = operationText(operation);
  if (node === null)
    return { findings: [findingAt(last, `${client}: ${what}.`, tone)], states: [] };
  const [before, after] = [first, last].map((row) => situationAt(row, node, run, group)) as [
    Situation,
    Situation,
  ];
  const sentence = ({ who, cutOffFrom }: Situation, verb: string): string => {
    const when = cutOffFrom.length === 0 ? '' : ` while it was cut off from ${namesOf(cutOffFrom)}`;
    return `${who} ${verb} ${what}${when !== '' && what.includes(', ') ? ',' : ''}${when}.`;
  };
  const verb = outcome === 'unknown' ? 'received' : written === null ? 'answered' : 'acknowledged';
  const hasChanged = written !== null && before.who !== after.who;
  const findings = [
    ...(hasChanged ? [findingAt(first, sentence(before, 'received'), 'plain')] : []),
    findingAt(last, sentence(after, verb), tone),
  ];
  // A node often publishes the effect of an operation just after its response.
  const next = run.rows
    .slice(run.rows.indexOf(last) + 1)
    .find((row) => row.t > last.t || (row.from === node && row.kind === 'state'));
  const effect = written !== null && next?.t === last.t ? [next] : [];
  return { findings, states: [...(after.state === undefined ? [] : [after.state]), ...effect] };
}

/**
 * The node's situation at a row. It goes by row order, because several things can happen in one simulated
 * millisecond.
 */
function situationAt(row: Row, node: string, run: RunDiagram, group: number): Situation {
  const at = run.rows.indexOf(row);
  const past = at === -1 ? run.rows.filter(({ t }) => t <= row.t) : run.rows.slice(0, at);
  const cuts = outagesIn(past).flatMap(({ start: { event }, end }) =>
    end === null && event.kind === 'fault' ? event.cuts : [],
  );
  const peers = cuts.flatMap((link) => (link.includes(node) ? link : []));
  const cutOffFrom = [...new Set(peers)].filter((peer) => peer !== node);
  const own = past.findLast(
    ({ from, event }) =>
      from === node &&
      (event.kind === 'state' || (event.kind === 'condition' && event.condition === 'killed')),
  );
  const role =
    own?.event.kind === 'state'
      ? stateText(own.event.fields.filter(([name]) => name === 'role' || name === 'term'))
      : reportedRole(run.stateAt(row.t), node, group);
  const state = own?.event.kind === 'state' ? own : undefined;
  return { who: role === '' ? node : `${node} (${role})`, cutOffFrom, state };
}

function reportedRole(
  { nodes, words, isForeign }: ClusterState,
  node: string,
  group: number,
): string {
  const replica = nodes.get(node)?.replicas.get(group);
  if (replica === undefined) return '';
  const where = group === 0 ? '' : ` of partition ${group}`;
  return `${words[replica.role]}${where}${isForeign ? '' : `, ${words.term} ${replica.term}`}`;
}
