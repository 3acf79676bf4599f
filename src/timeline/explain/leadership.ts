// The changes of the leader around a write, as nodes, adapters and programs have reported them.

import type { Row } from '../diagram.ts';
import type { WitnessOperation } from '../event.ts';
import { fieldOf } from '../program-events.ts';
import { type Finding, findingAt } from './findings.ts';

interface Change {
  readonly row: Row;
  /** For example `leader, term 3`. Empty: the node no longer leads. */
  readonly role: string;
}

/** The maximum number of elections that are shown before the operation, and again after it. */
const electionsMax = 3;

/**
 * Finds the leader changes around an operation. Elections before `since` are omitted. `group` is the Raft
 * group of its key.
 */
export function leaderFindings(
  rows: readonly Row[],
  operation: Pick<WitnessOperation, 't' | 'node'>,
  { since, group }: { readonly since: number; readonly group: number },
): readonly Finding[] {
  const changes = changesIn(rows, group);
  const elections = changes.filter(
    ({ row, role }) => role !== '' && row.t >= since && !('isInitial' in row.event),
  );
  const before = elections.filter(({ row }) => row.t <= operation.t).slice(-electionsMax);
  const after = elections.filter(({ row }) => row.t > operation.t).slice(0, electionsMax);
  // Also report if the node that handled the operation stopped leading afterwards. That can explain a lost
  // write, because a former leader discards the entries that the new leader lacks.
  const next = changes.find(({ row }) => row.from === operation.node && row.t > operation.t);
  const demotions = next?.role === '' && next.row.kind === 'state' ? [next.row] : [];
  return [
    ...[...before, ...after].map(({ row, role }) =>
      findingAt(row, `${row.from} became ${role}.`, 'leader'),
    ),
    ...demotions.map((row) => findingAt(row, `${row.from} was no longer the leader.`, 'plain')),
  ];
}

function changesIn(rows: readonly Row[], group: number): readonly Change[] {
  const roles = new Map<string, string>();
  return rows.flatMap((row) => {
    const role = roleIn(row, group);
    if (role === null || role === (roles.get(row.from) ?? '')) return [];
    roles.set(row.from, role);
    return [{ row, role }];
  });
}

/**
 * The leader role that a row reports, an empty string if the node does not lead, or null if the row says
 * nothing about it.
 */
function roleIn({ event, text }: Row, group: number): string | null {
  if (event.kind === 'condition') return event.condition === 'killed' ? '' : null;
  if (event.kind === 'role' && event.group === group) return event.role === 'leader' ? text : '';
  if (event.kind !== 'state') return null;
  if (fieldOf(event.fields, 'role')?.toLowerCase() !== 'leader') return '';
  const term = fieldOf(event.fields, 'term');
  return term === null ? 'leader' : `leader, term ${term}`;
}

/** The last message that a program has received before it published that it leads: usually a vote. */
export function decidingMessageOf(election: Row, rows: readonly Row[]): readonly Row[] {
  if (election.event.kind !== 'state') return [];
  const before = rows.slice(0, rows.indexOf(election));
  const message = before.findLast(
    ({ kind, to, isLost }) => kind === 'message' && to === election.from && !isLost,
  );
  return message === undefined ? [] : [message];
}
