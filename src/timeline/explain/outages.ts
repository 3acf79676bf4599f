// The faults of a run as intervals of time, and the choice of those that concern a violation.

import { timeOf } from '../../foundation/units.ts';
import type { Row } from '../diagram.ts';
import type { TimelineEvent } from '../event.ts';
import { allLanes } from './steps.ts';

/** A fault, or a node that is down or paused. */
export interface Outage {
  readonly start: Row;
  /** null: it has not ended. */
  end: Row | null;
}

export function outagesIn(rows: readonly Row[]): readonly Outage[] {
  const all: Outage[] = [];
  const open = new Map<string, Outage>();
  for (const row of rows) {
    if (row.kind !== 'fault' && row.kind !== 'recovery') continue;
    const { event } = row;
    // Skip these conditions: they are effects of a fault or a bug, not faults themselves.
    if (
      event.kind === 'condition' &&
      ['suspect', 'unreachable', 'crashed'].includes(event.condition)
    )
      continue;
    if (event.kind !== 'fault' && event.kind !== 'condition') {
      all.push({ start: row, end: row });
      continue;
    }
    const key = event.kind === 'fault' ? `fault ${event.id}` : event.node;
    const before = open.get(key);
    if (before !== undefined) before.end = row;
    open.delete(key);
    if (row.kind === 'recovery') continue;
    const outage = { start: row, end: null };
    open.set(key, outage);
    all.push(outage);
  }
  return all;
}

interface Span {
  readonly start: number;
  readonly end: number;
}

const outagesMax = 4;

interface Concern extends Readonly<Record<'first' | 'last', Span>> {
  /** The nodes that handled the two operations. */
  readonly nodes: readonly (string | null | undefined)[];
  /** The start events of the faults that dropped a message with the written value. */
  readonly droppers: ReadonlySet<TimelineEvent>;
  /** True if the run may have been reduced to the faults that its failure needs. */
  readonly isReduced: boolean;
}

/**
 * Selects the faults that may explain a violation. `first` and `last` are the times of the two
 * contradicting operations.
 */
export function relevantOutages(
  all: readonly Outage[],
  { first, last, nodes, droppers, isReduced }: Concern,
): readonly Outage[] {
  const past = all.filter(({ start }) => start.t <= last.end);
  const during = (span: Span) =>
    past.filter(({ start, end }) => start.t <= span.end && (end === null || end.t >= span.start));
  const certain = past.filter(({ start }) => droppers.has(start.event));
  const active = [...certain, ...during(first), ...during(last)];
  // If the simulator has reduced the run to the few faults that the failure needs, keep them all. Each can
  // matter long after it has ended.
  if (isReduced && certain.length === 0 && past.length <= outagesMax) return past;
  const later = past.filter(({ start }) => start.t > first.end);
  const atNodes = later.filter(({ start }) => nodes.includes(start.from));
  const next =
    certain.length > 0
      ? []
      : active.length > 0
        ? atNodes.slice(0, 1)
        : [...atNodes.slice(0, 1), ...later];
  const chosen = new Set([...active, ...next]);
  return chosen.size > 0 ? [...chosen].slice(0, outagesMax) : past.slice(-outagesMax);
}

/** For example `split n1 | n2 n3`, or `n2 was killed`. */
export function outageName({ start }: Outage): string {
  const isNamed = start.from === allLanes || start.event.kind === 'fault';
  return isNamed ? start.text : `${start.from} ${start.text}`;
}

/** For example `Fault: split n1 | n2 n3, for 1.2 s.` */
export function outageText(outage: Outage): string {
  const { start, end } = outage;
  const hasLength = end !== null && end.t - start.t >= 1;
  return `Fault: ${outageName(outage)}${hasLength ? `, for ${timeOf(Math.round(end.t - start.t))}` : ''}.`;
}
